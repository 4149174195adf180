/**
 * Three `serve` processes of 0.6, or of 0.7, have counted to 3 and have stopped. All start on this
 * build, while a learner hands out the numbers of the tutorial's counter. Then they lose disks.
 */
import { readFileSync, rmSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, onTestFinished, test, vi } from 'vitest'
import { type Database, openDatabase, startSignalingServer } from '../../../platform/node/entry.ts'
import type { ClusterStatus } from '../../../src/index.ts'
import { room } from '../../released/app.ts'
import { entriesOf } from '../../released/builds.ts'
import { type Files, lastRelease, putFiles, readFixture } from '../../released/fixture.ts'
import { startProxy } from '../../support/tcp-proxy.ts'
import { bundle, eventOf, type Listening, runHere, startServe, temporaryFolder, type Watched } from '../cli-kit.ts'

vi.setConfig({ testTimeout: 600_000 })

const patiently = { timeout: 120_000 }
const names = ['a', 'b', 'c']

const nextTicket = (db: Database): Promise<number> =>
  db.transaction(async tx => {
    const next = ((await tx.get<number>('last')) ?? 0) + 1
    tx.put('last', next)
    return next
  })

function ignore(): void {}

async function restarted(release: string, flags: readonly string[]) {
  const { files, clusterId } = readFixture<{ files: Files; clusterId: string }>(release, 'counter')
  const folder = temporaryFolder()
  putFiles(folder.path, files)
  const signal = await startSignalingServer({ host: '127.0.0.1', port: 0 })
  const direct = `ws://127.0.0.1:${signal.port}/signal`
  const servers = new Map<string, Watched & Listening>()
  const tickets = [1, 2, 3]
  let isOver = false
  let counting: Promise<void> | undefined
  onTestFinished(async () => {
    isOver = true
    await Promise.all([...servers.values()].map(server => server.stop('SIGKILL')))
    await counting
    await signal.close()
    folder.remove()
  })
  const now = (await bundle()).cli

  async function start(name: string, { cli = now, signaling = direct } = {}): Promise<void> {
    const args = ['--dir', folder.in(name), '--room', room.room, '--signaling', signaling, ...flags]
    servers.set(name, await startServe(cli, args, { env: { HARMONYDB_SECRET: room.secret } }))
  }
  async function loseDisk(name: string): Promise<void> {
    await servers.get(name)!.stop('SIGKILL')
    rmSync(folder.in(name), { recursive: true })
  }
  const ask = async (name: string, path: string) => (await fetch(`${servers.get(name)!.url}${path}`)).json()
  const statusOf = async (name: string): Promise<ClusterStatus> =>
    JSON.parse((await command(name, 'status', '--json')).out).cluster
  const untilOk = (name: string) => expect.poll(async () => (await statusOf(name)).health, patiently).toBe('ok')
  const command = (name: string, ...args: string[]) => runHere([...args, '--dir', folder.in(name)])
  const goOn = () => expect.poll(() => tickets.length, patiently).toBeGreaterThan(tickets.length + 2)

  await Promise.all(names.map(name => start(name)))
  for (const name of names) await untilOk(name)
  const cluster = { ...room, signaling: direct, role: 'learner', bootstrap: false } as const
  const teller = await openDatabase({ name: 'teller', storage: 'memory', cluster })
  counting = (async () => {
    for (; !isOver; await sleep(100)) await nextTicket(teller).then(ticket => tickets.push(ticket), ignore)
    await teller.close()
  })()
  const voters = () => teller.cluster.members().filter(({ role }) => role === 'voter').length
  await expect.poll(voters, patiently).toBe(3)
  await goOn()

  async function expectOneCount(): Promise<void> {
    for (const name of names) expect((await statusOf(name)).clusterId).toBe(clusterId)
    expect(tickets).toEqual([...new Set(tickets)].sort((a, b) => a - b))
  }
  return {
    folder,
    signal,
    servers,
    tickets,
    start,
    loseDisk,
    ask,
    statusOf,
    untilOk,
    command,
    goOn,
    voters,
    expectOneCount,
  }
}

test('servers of 0.6 give no ticket twice, and make no empty backup while a new disk is cut off', async () => {
  const site = await restarted('0.6', ['--no-bootstrap'])
  const { command, goOn } = site
  /** The counter in a new backup. Undefined if the backup fails. */
  const backUp = async (name: string, ...flags: string[]): Promise<number | undefined> => {
    const file = site.folder.in('backup.jsonl')
    if ((await command(name, 'backup', file, ...flags)).status !== 0) return undefined
    const rows = readFileSync(file, 'utf8').trim().split('\n')
    return rows.map(row => JSON.parse(row) as { value?: number }).find(row => 'value' in row)?.value ?? 0
  }
  const expectWholeBackup = async (name: string): Promise<void> => {
    const given = Math.max(...site.tickets)
    let saved: number | undefined
    await expect.poll(async () => (saved = await backUp(name)), patiently).toBeDefined()
    expect(saved).toBeGreaterThanOrEqual(given)
  }
  for (const name of names) await expectWholeBackup(name)

  const line = await startProxy(site.signal.port)
  onTestFinished(() => line.close())
  await site.loseDisk('c')
  line.hold()
  await site.start('c', { signaling: `ws://${line.address}/signal` })
  const { health, role } = await site.statusOf('c')
  expect(['electing', 'no-quorum']).toContain(health)
  expect(role).not.toBe('leader')
  const added = await command('c', 'add', 'last', '1')
  expect(added).toMatchObject({ out: '', err: expect.stringMatching(/NO_QUORUM|TIMEOUT/) })
  expect([await backUp('c'), await backUp('c', '--consistency', 'local')]).toEqual([undefined, undefined])
  await goOn()

  line.release()
  await site.untilOk('c')
  await expectWholeBackup('c')
  await goOn()
  await site.expectOneCount()
})

test('servers of 0.7 gain --servers, lose each disk as soon as /ready allows it, and roll back to the last release', async () => {
  const site = await restarted('0.7', ['--servers', '3'])
  const { servers, goOn } = site
  const untilReady = (some: readonly string[]) =>
    expect
      .poll(() => Promise.all(some.map(name => site.ask(name, 'ready'))), patiently)
      .toEqual(some.map(() => ({ ready: true })))

  for (const name of names) {
    await untilReady(names.filter(other => other !== name))
    await site.loseDisk(name)
    await goOn()
    await site.start(name)
  }
  await untilReady(names)
  for (const name of names) {
    const given = Math.max(...site.tickets)
    expect(Number((await site.command(name, 'get', 'last')).out)).toBeGreaterThanOrEqual(given)
  }

  for (const name of names) {
    await servers.get(name)!.stop()
    await site.start(name, { cli: entriesOf(lastRelease).cli })
    await servers.get(name)!.line(text => eventOf(text, 'joined'), 'the join')
    await goOn()
  }
  expect(site.voters()).toBe(3)
  await site.expectOneCount()
})
