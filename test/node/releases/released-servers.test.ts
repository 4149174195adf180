/**
 * Three `serve` processes roll from release 0.7 to this build with `--servers 3`, while a learner
 * runs the tutorial's counter. Then each loses its disk, as soon as `/ready` allows it. At last,
 * they roll back.
 */
import { rmSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, onTestFinished, test } from 'vitest'
import { type Database, openDatabase, startSignalingServer } from '../../../platform/node/entry.ts'
import type { ClusterStatus } from '../../../src/index.ts'
import { room } from '../../released/app.ts'
import { entriesOf } from '../../released/builds.ts'
import { bundle, eventOf, type Listening, runHere, startServe, temporaryFolder, type Watched } from '../cli-kit.ts'

const patiently = { timeout: 120_000 }
const names = ['a', 'b', 'c']

const nextTicket = (db: Database): Promise<number> =>
  db.transaction(async tx => {
    const next = ((await tx.get<number>('last')) ?? 0) + 1
    tx.put('last', next)
    return next
  })

test('no ticket is given twice, and none is lost', { timeout: 600_000 }, async () => {
  const folder = temporaryFolder()
  const signal = await startSignalingServer({ host: '127.0.0.1', port: 0 })
  const signaling = `ws://127.0.0.1:${new URL(signal.url).port}/signal`
  const servers = new Map<string, Watched & Listening>()
  const tickets: number[] = []
  let isOver = false
  let counting: Promise<void> | undefined
  onTestFinished(async () => {
    isOver = true
    await counting
    await Promise.all([...servers.values()].map(server => server.stop('SIGKILL')))
    await signal.close()
    folder.remove()
  })
  const [old, now] = [entriesOf('0.7').cli, (await bundle()).cli]

  const start = async (name: string, cli: string, ...flags: string[]): Promise<void> => {
    const args = ['--dir', folder.in(name), '--room', room.room, '--signaling', signaling, ...flags]
    servers.set(name, await startServe(cli, args, { env: { HARMONYDB_SECRET: room.secret } }))
  }
  const ask = async (name: string, path: string) => (await fetch(`${servers.get(name)!.url}${path}`)).json()
  const untilJoined = (name: string) => servers.get(name)!.line(text => eventOf(text, 'joined'), 'the join')
  const untilReady = (...some: string[]) =>
    expect
      .poll(() => Promise.all(some.map(name => ask(name, 'ready'))), patiently)
      .toEqual(some.map(() => ({ ready: true })))
  const goOn = () => expect.poll(() => tickets.length, patiently).toBeGreaterThan(tickets.length + 2)

  await start('a', old)
  await untilJoined('a')
  await Promise.all(['b', 'c'].map(name => start(name, old, '--no-bootstrap')))
  const cluster = { ...room, signaling, role: 'learner', bootstrap: false } as const
  const teller = await openDatabase({ name: 'teller', storage: 'memory', cluster })
  counting = (async () => {
    for (; !isOver; await sleep(100)) await nextTicket(teller).then(ticket => tickets.push(ticket), ignore)
    await teller.close()
  })()
  const voters = () => teller.cluster.members().filter(({ role }) => role === 'voter').length
  await expect.poll(voters, patiently).toBe(3)
  await goOn()
  const { clusterId } = teller.cluster.status()

  for (const name of names) {
    await servers.get(name)!.stop()
    await start(name, now, '--servers', '3')
    await untilReady(name)
    await goOn()
  }

  for (const name of names) {
    await untilReady(...names.filter(other => other !== name))
    await servers.get(name)!.stop('SIGKILL')
    rmSync(folder.in(name), { recursive: true })
    await goOn()
    await start(name, now, '--servers', '3')
  }

  await untilReady(...names)
  for (const name of names) {
    const given = Math.max(...tickets)
    expect(Number((await runHere(['get', 'last', '--dir', folder.in(name)])).out)).toBeGreaterThanOrEqual(given)
    expect(((await ask(name, 'health')) as ClusterStatus).clusterId).toBe(clusterId)
  }

  for (const name of names) {
    await servers.get(name)!.stop()
    await start(name, old)
    await untilJoined(name)
    await goOn()
  }
  expect(voters()).toBe(3)
  expect(tickets).toEqual([...new Set(tickets)].sort((a, b) => a - b))
})

function ignore(): void {}
