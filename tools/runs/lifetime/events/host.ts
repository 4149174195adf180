/** Events of the server: what happens to the hosts and their bucket, and what operators do. */
import { isHarmonyError } from '../../../../src/base/errors.ts'
import { dayMs } from '../../hosts/bucket.ts'
import type { HostMachine } from '../../hosts/machine.ts'
import { roomName } from '../open.ts'
import { type Server, sleepAfterMs } from '../server.ts'
import { interrupt } from './connection.ts'
import { expectFence, grant, lose } from './grants.ts'
import { type Events, type Scene, seconds } from './scene.ts'

export type HostScene = Scene & { readonly server: Server; readonly machine: HostMachine }

const hosted = (event: (scene: HostScene) => unknown) => (scene: Scene) =>
  event({ ...scene, server: scene.server!, machine: scene.random.pick(scene.server!.machines) })

/** An event that keeps the operator busy until it is over. */
export const task = (text: string, work: (scene: HostScene) => Promise<unknown>) =>
  hosted(scene => scene.server.inTurn(text, () => work(scene)))

export const hostEvents = {
  'host-restart': task('a host restarts', ({ server, machine }) => server.restart(machine, 'close')),
  'host-kill': task('a host dies', ({ context, server, machine, random, forMs }) =>
    server.restart(machine, random.pick(['kept', 'lost']), () => context.sleep(forMs / 2)),
  ),
  'room-sleeps': scene =>
    Promise.all(scene.devices.map(device => interrupt({ ...scene, device, forMs: 2 * sleepAfterMs }, 'offline'))),
  'host-disk-full': task('the disk of a host is full', async ({ context, machine, forMs }) => {
    machine.setFull(true)
    await context.sleep(forMs)
    machine.setFull(false)
  }),
  'room-limit': task('the room reaches a limit', async scene => {
    const { context, server, random, forMs } = scene
    const limit = random.pick(['bytes', 'writesPerSecond'])
    const onSpace = limit === 'bytes' ? grant(scene, 'full room') : undefined
    await server.insist(host => host.rooms.update(roomName, { limits: { [limit]: 1 } }))
    await context.sleep(forMs / 2)
    await server.insist(host => host.rooms.update(roomName, { limits: { [limit]: null } }))
    onSpace?.()
  }),
  'directory-put-back': task('the directory of the host is copied', async scene => {
    const { context, server, machine, forMs } = scene
    const [fromMs, putBack] = [context.nowMs, machine.copyDirectories()]
    await context.sleep(forMs)
    context.tell('the directory of the host is put back')
    await server.restart(machine, 'close', () => {
      putBack()
      expectFence(scene)
      lose(scene, fromMs)
    })
    await server.untilSaved(120_000)
  }),
  'room-replaced': task('the operator notes the time', async scene => {
    const { context, server, forMs } = scene
    const [fromMs, at] = [context.nowMs, Math.ceil(context.wallMs)]
    await context.sleep(forMs / 2)
    await server.untilSaved(120_000)
    context.tell(`the room is rolled back to ${seconds(fromMs)}`)
    const loss = lose(scene, fromMs)
    await server.machines[0]!.host.rooms.restore(roomName, { at, replace: true }).catch(error => {
      context.failure('restore', 'the rollback')(error)
      // The moment was refused, so nothing is lost.
      const { losses } = context.history
      if (isHarmonyError(error, 'ABSENT') || isHarmonyError(error, 'VALIDATION')) losses.splice(losses.indexOf(loss), 1)
    })
    await server.insist(host => host.rooms.update(roomName, { timersPaused: false }))
    loss.untilMs = context.nowMs
  }),
  'room-imported': task('the room is exported', async scene => {
    const { context, server, devices, forMs } = scene
    const fromMs = context.nowMs
    const chunks = await server.use(async db => {
      const all: Uint8Array[] = []
      for await (const chunk of db.export()) all.push(chunk)
      return all
    })
    async function* file() {
      yield* chunks
    }
    await context.sleep(forMs / 4)
    context.tell('the export replaces the data of the room')
    // An import consists of ordinary commits, so no event tells of it.
    const loss = lose(scene, fromMs)
    for (const { name } of devices) context.notify(name)
    await server.use(db => db.import(file(), { replace: true }))
    loss.untilMs = context.nowMs
  }),
  'key-change': task('the host key is changed', async ({ server, random }) => {
    const key = `hs1_${Array.from({ length: 26 }, () => random.pick([...'abcdefgh'])).join('')}`
    const former = server.keys
    for (const keys of [former.concat(key), [key, ...former]]) {
      server.keys = keys
      await server.restartAll()
    }
  }),
  'second-host': task('a second host restores from the bucket, and writes', async scene => {
    const { context, server, forMs } = scene
    // In the first moments of a run, and right after a move, the bucket may not be whole.
    if (context.nowMs < 5000 || server.hasNewBucket) await server.untilSaved(120_000)
    expectFence(scene)
    // Right after a change of the key, the backup still needs the former one.
    const options = { keys: server.keys }
    // The restore has succeeded by then. The write may fail like any other, as in a full room.
    const onFailure = context.failure('call', 'the write of the second host')
    await server
      .withSpare(
        server.bucket,
        db => db.put(['register', 'second host'], forMs).then(() => context.sleep(forMs), onFailure),
        { options },
      )
      .catch(context.failure('restore', 'the second host'))
    // An idle host looks every 30 seconds, and a request may hang for a minute.
    await context.until(() => server.isFenced, 130_000)
    await server.untilSaved(120_000)
  }),
  'restore-rehearsed': task('the operator restores a copy of the bucket', ({ server }) => server.rehearseRestore()),
  'host-clock-jump': task('the clock of a host is 40 days ahead', async ({ context, machine, forMs }) => {
    context.setClock(machine.process, 40 * dayMs)
    context.hostAheadUntilMs = Math.max(context.hostAheadUntilMs, context.nowMs + forMs)
    await context.sleep(forMs)
    context.setClock(machine.process)
  }),
  'bucket-fails': hosted(async ({ context, server: { bucket }, random, forMs }) => {
    bucket.state = random.pick(['down', 'shaky', 'hanging'])
    context.tell(`the bucket is ${bucket.state} for ${seconds(forMs)}`)
    await context.sleep(forMs)
    bucket.state = 'up'
  }),
  'bucket-unsorted': task('the bucket lists out of order', async ({ server }) => {
    server.bucket.listing = 'unsorted'
  }),
  'bucket-empty-pages': task('the bucket lists empty pages', async ({ server }) => {
    server.bucket.listing = 'sparse'
  }),
  'bucket-moved': task('the bucket is copied to another endpoint', async ({ context, server, forMs }) => {
    const copy = server.bucket.copy()
    await context.sleep(forMs)
    context.tell('the hosts get the new endpoint')
    server.bucket = copy
    server.hasNewBucket = true
    await server.restartAll()
  }),
} satisfies Events
