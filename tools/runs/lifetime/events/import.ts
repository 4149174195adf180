/** A user restores a file with `replace`. It is staged, and exchanged over several commits. */
import { isHarmonyError } from '../../../../src/base/errors.ts'
import { encodeText } from '../../../../src/base/text.ts'
import type { AppDatabase } from '../app.ts'
import type { Device } from '../device.ts'
import { withLookups } from '../lookups.ts'
import { attempt, mishapOf } from './attempts.ts'
import { disturb, lose } from './grants.ts'
import { type Events, ifFree, occupy, planHas, type Scene } from './scene.ts'

/** More than one commit takes. */
const paddingKeys = 10_000
const padding = () =>
  encodeText(Array.from({ length: paddingKeys }, (_, n) => `{"key":["~",${n}],"value":0}\n`).join(''))

type Data = 'former' | 'imported'

/** Resolves with what is wrong. @param due Default: either, if it is whole. */
async function faultAfterImport({ context, devices }: Scene, due?: Data): Promise<string | undefined> {
  let fault: string | undefined
  for (const endMs = context.nowMs + 90_000; context.nowMs < endMs; await context.sleep(1000)) {
    const device = devices.find(one => !one.isApart && one.db !== undefined)
    if (device === undefined) continue
    const keys = ['before the import', ['~', 0], ['~', paddingKeys - 1]]
    // Without a quorum, a plain read of this app answers from its device, which may be behind.
    const options = due === undefined ? {} : ({ consistency: 'linearizable' } as const)
    const found = await context.within(15_000, device.db!.getMany(keys, options)).catch(error => {
      if (!device.isEndedByLeave(error)) context.failure('call', 'a read')(error)
    })
    if (found === undefined) continue
    const [former, first, last] = found.map(value => value !== undefined)
    const data: Data = former ? 'former' : 'imported'
    if (first === last && first !== former)
      return (due ?? data) === data ? undefined : `the room has the ${data} data, but the import has said otherwise`
    fault = `an import has left a part of the data: ${found}`
  }
  return fault
}

/** Exports the data, and marks the state after that. Undefined: the import does not happen. */
async function prepare(scene: Scene) {
  const { context, device, devices } = scene
  const { db } = device
  // A merge would bring former data back.
  if (planHas(scene, ['recover', 'device-restored', 'witness-put-back', 'witness-wiped', 'new-device'])) return
  if (planHas(scene, ['move-forced', 'leave-and-share', 'join-interrupted'])) return
  if (db === undefined) return
  const fromMs = context.nowMs
  const chunks: Uint8Array[] = []
  async function* file() {
    yield* [...chunks, padding()]
  }
  const save = async (db: AppDatabase) => {
    for await (const chunk of db.export({ format: 'jsonl' })) chunks.push(chunk)
    await db.put('before the import', 0)
    return true
  }
  if (!(await context.within(10_000, save(db)).catch(context.failure('call', 'the export'))) || device.db !== db) return
  const loss = lose(scene, fromMs)
  loss.untilMs = Number.POSITIVE_INFINITY
  for (const { name } of devices) context.notify(name)
  return { db, file, loss }
}

function hasQuorum({ db, line }: Device): boolean {
  const { health, merge } = db?.cluster.status() ?? {}
  return line.state === 'up' && health === 'ok' && merge === undefined
}

/**
 * The stated limit: the screens of a peer may lag while it has no quorum. That ends once the import
 * is over and the peer is connected, because only then is it sure to have whole data.
 */
async function excuseWithoutQuorum(scene: Scene, isOver: () => boolean): Promise<void> {
  const { context, device } = scene
  const regain = async () => void (await context.until(() => hasQuorum(device), Number.POSITIVE_INFINITY))
  do {
    if (!hasQuorum(device)) await disturb(scene, 'import without quorum', regain)
    else await context.sleep(100)
  } while (!isOver())
}

/** The stated limit: from when a device finds the witness full, until the import has ended. */
async function excuseFullWitness(scene: Scene, isOver: () => boolean): Promise<void> {
  const { context, devices, witness } = scene
  const isFull = () =>
    witness?.limits !== undefined && devices.some(({ db }) => db?.cluster.status().witness === 'full')
  const wait = async () => void (await context.until(isOver, Number.POSITIVE_INFINITY))
  while (!isOver()) {
    if (!isFull()) await context.sleep(100)
    else await Promise.all(devices.map(device => disturb({ ...scene, device }, 'import on a full witness', wait)))
  }
}

/** Resolves with the data that the room must have, if the call has said that. */
async function importWithMishap(
  scene: Scene,
  db: AppDatabase,
  file: AsyncIterable<Uint8Array>,
): Promise<Data | undefined> {
  const { context, devices, random } = scene
  const mishap = mishapOf(scene, 0, ['none', 'signal', 'kill', context.hasPeers ? 'broken line' : 'none'])
  // Another device may be the one whose line breaks.
  const device = mishap === 'broken line' ? random.pick(devices) : scene.device
  const ending = await attempt({ ...scene, device }, 'the import', mishap, ({ signal }) =>
    db.import(file, { replace: true, signal }),
  )
  if (ending === undefined) return undefined
  if ('value' in ending) return 'imported'
  return isHarmonyError(ending.error) && !ending.error.maybeCommitted ? 'former' : undefined
}

export const importEvents = {
  /** The device is killed meanwhile. */
  async 'import-interrupted'(scene) {
    const { context, device, devices, random } = scene
    const prepared = device.state === 'free' ? await prepare(scene) : undefined
    if (prepared === undefined) return
    const { db, file, loss } = prepared
    const interrupted = async (): Promise<void> => {
      await ifFree(scene, 'imports a file, and is killed', async () => {
        db.import(file(), { replace: true }).catch(context.failure('call', 'the import'))
        await context.sleep(random.unit() * random.pick([30, 150, 1000]))
        device.kill()
        await context.sleep(scene.forMs)
      })
      const fault = await faultAfterImport(scene)
      if (fault !== undefined) context.history.stuck.push(fault)
    }
    const running = interrupted()
    const peers = (context.hasPeers ? devices : []).map(one => ({ ...scene, device: one }))
    await Promise.all([running, ...peers.map(peer => disturb(peer, 'import without quorum', () => running))])
    loss.untilMs = context.nowMs
    for (const peer of peers) excuseWithoutQuorum(peer, () => true).catch(context.crash)
  },

  /** All devices read and run transactions meanwhile, and the call may be cut short. */
  async 'large-import'(scene) {
    const { context, devices } = scene
    if (planHas(scene, ['import-interrupted'])) return
    let isOver = false
    const imported = await occupy(scene, 'restores a large file', async () => {
      const prepared = await prepare(scene)
      if (prepared === undefined) return undefined
      for (const device of context.hasPeers ? devices : [])
        excuseWithoutQuorum({ ...scene, device }, () => isOver).catch(context.crash)
      if (planHas(scene, ['witness-room-full', 'witness-full']))
        excuseFullWitness(scene, () => isOver).catch(context.crash)
      return { loss: prepared.loss, due: await importWithMishap(scene, prepared.db, prepared.file()) }
    })
    if (imported === undefined) return
    const { loss, due } = imported
    const faults = await withLookups(scene, () =>
      Promise.all(devices.map(one => faultAfterImport({ ...scene, devices: [one] }, due))),
    )
    context.history.stuck.push(...new Set(faults.flatMap(fault => fault ?? [])))
    isOver = true
    loss.untilMs = context.nowMs
    // An import that has changed nothing excuses no loss.
    if (due === 'former') context.history.losses.splice(context.history.losses.indexOf(loss), 1)
  },
} satisfies Events
