/**
 * Three `serve` processes roll from release 0.6 to this build, while a fourth peer hands out the
 * numbers of the tutorial's counter. Then one gets a new disk while it is cut off.
 */
import { readFileSync, rmSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, onTestFinished, test } from 'vitest'
import { type Database, openDatabase, startSignalingServer } from '../../../platform/node/entry.ts'
import type { ClusterStatus } from '../../../src/index.ts'
import { room } from '../../released/app.ts'
import { entriesOf } from '../../released/builds.ts'
import { startProxy } from '../../support/tcp-proxy.ts'
import { bundle, eventOf, type Listening, runHere, startServe, temporaryFolder, type Watched } from '../cli-kit.ts'

const patiently = { timeout: 120_000 }

const nextTicket = (db: Database): Promise<number> =>
  db.transaction(async tx => {
    const next = ((await tx.get<number>('last')) ?? 0) + 1
    tx.put('last', next)
    return next
  })

test('no ticket is given twice, and no backup is empty', { timeout: 600_000 }, async () => {
  const folder = temporaryFolder()
  const signal = await startSignalingServer({ host: '127.0.0.1', port: 0 })
  const line = await startProxy(Number(new URL(signal.url).port))
  const servers = new Map<string, Watched & Listening>()
  const tickets: number[] = []
  let isOver = false
  let counting: Promise<void> | undefined
  onTestFinished(async () => {
    isOver = true
    await Promise.all([...servers.values()].map(server => server.stop('SIGKILL')))
    await counting
    line.close()
    await signal.close()
    folder.remove()
  })
  const [old, now] = [entriesOf('0.6').cli, (await bundle()).cli]
  const direct = `ws://127.0.0.1:${new URL(signal.url).port}/signal`

  const start = async (name: string, cli: string, ...flags: string[]): Promise<void> => {
    const via = flags.includes('--signaling') ? [] : ['--signaling', direct]
    const args = ['--dir', folder.in(name), '--room', room.room, ...via, ...flags]
    servers.set(name, await startServe(cli, args, { env: { HARMONYDB_SECRET: room.secret } }))
  }
  const statusOf = async (name: string) =>
    (await (await fetch(`${servers.get(name)!.url}health`)).json()) as ClusterStatus
  const untilOk = (name: string) => expect.poll(async () => (await statusOf(name)).health, patiently).toBe('ok')
  const goOn = () => expect.poll(() => tickets.length, patiently).toBeGreaterThan(tickets.length + 2)
  const command = (name: string, ...args: string[]) => runHere([...args, '--dir', folder.in(name)])
  /** The counter in a new backup. Undefined if the backup fails. */
  const backUp = async (name: string, ...flags: string[]): Promise<number | undefined> => {
    const file = folder.in('backup.jsonl')
    if ((await command(name, 'backup', file, ...flags)).status !== 0) return undefined
    const rows = readFileSync(file, 'utf8').trim().split('\n')
    return rows.map(row => JSON.parse(row) as { value?: number }).find(row => 'value' in row)?.value ?? 0
  }
  const expectWholeBackup = async (name: string): Promise<void> => {
    const given = Math.max(...tickets)
    let saved: number | undefined
    await expect.poll(async () => (saved = await backUp(name)), patiently).toBeDefined()
    expect(saved).toBeGreaterThanOrEqual(given)
  }

  await start('a', old)
  await servers.get('a')!.line(text => eventOf(text, 'joined'), 'the join')
  await Promise.all(['b', 'c'].map(name => start(name, old, '--no-bootstrap')))
  const cluster = { ...room, signaling: direct, role: 'learner', bootstrap: false } as const
  const teller = await openDatabase({ name: 'teller', storage: 'memory', cluster })
  counting = (async () => {
    for (; !isOver; await sleep(100)) await nextTicket(teller).then(ticket => tickets.push(ticket), ignore)
    await teller.close()
  })()
  const voters = () => teller.cluster.members().filter(({ role }) => role === 'voter').length
  await expect.poll(voters, patiently).toBe(3)
  await goOn()

  for (const name of ['a', 'b', 'c']) {
    await servers.get(name)!.stop()
    await start(name, now, '--no-bootstrap')
    await untilOk(name)
    await goOn()
    await expectWholeBackup(name)
  }

  await expect.poll(voters, patiently).toBe(3)
  await servers.get('c')!.stop('SIGKILL')
  rmSync(folder.in('c'), { recursive: true })
  line.hold()
  await start('c', now, '--no-bootstrap', '--signaling', `ws://${line.address}/signal`)
  const { health, role } = await statusOf('c')
  expect(['electing', 'no-quorum']).toContain(health)
  expect(role).not.toBe('leader')
  const added = await command('c', 'add', 'last', '1')
  expect(added).toMatchObject({ out: '', err: expect.stringMatching(/NO_QUORUM|TIMEOUT/) })
  expect([await backUp('c'), await backUp('c', '--consistency', 'local')]).toEqual([undefined, undefined])
  await goOn()

  line.release()
  await untilOk('c')
  expect((await statusOf('c')).clusterId).toBe(teller.cluster.status().clusterId)
  await expectWholeBackup('c')
  await goOn()
  expect(tickets).toEqual([...new Set(tickets)].sort((a, b) => a - b))
})

function ignore(): void {}
