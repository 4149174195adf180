/** A device with data of its own enters the room by a merge: a new one, or one that has left it. */
import { isHarmonyError } from '../../../../src/base/errors.ts'
import { decodeLink } from '../../../../src/kv/encoding/link.ts'
import { type AppDatabase, sharedNotes } from '../app.ts'
import { during } from '../course.ts'
import { Device } from '../device.ts'
import { via } from '../open.ts'
import { deviceNames } from '../plan.ts'
import { type } from './app.ts'
import { attempt, inTurn, mishapOf, persist } from './attempts.ts'
import { type Events, occupy, planHas, type Scene } from './scene.ts'

/** Resolves with whether the call has succeeded. */
const succeeds = ({ context }: Scene, subject: string, call: Promise<unknown>): Promise<boolean | undefined> =>
  context.within(30_000, call).then(() => true, context.failure('call', subject))

/** A page of an older release could not merge what a newer one has migrated. */
export async function updatedDb({ context, device }: Scene): Promise<AppDatabase | undefined> {
  if (device.db !== undefined && device.pages.every(({ viewer }) => viewer.release === context.newest)) return device.db
  device.release = context.newest
  device.kill()
  const page = device.open()
  await context.until(() => page.db !== undefined, 10_000)
  return page.db
}

/** The user calls `join` again as long as the device is in no room. */
async function merge(scene: Scene): Promise<void> {
  const { context, device } = scene
  const link = context.link!
  const { room } = decodeLink(link)
  const step = async (attempts: number): Promise<boolean> => {
    const db = await updatedDb(scene)
    if (db === undefined) return false
    const present = db.cluster.status().room
    if (device.isApart && present !== undefined && !(await succeeds(scene, 'leave', db.cluster.leave()))) return false
    device.moveTo({ type: 'link', link })
    device.onConflict = 'merge'
    context.history.merging.add(device.name)
    if (present === room && attempts > 0) return true
    const ending = await attempt(scene, `the merge of ${device.name}`, mishapOf(scene, attempts), limits =>
      db.cluster.join(link, { ...limits, onConflict: 'merge' }),
    )
    return ending !== undefined && 'value' in ending
  }
  await persist(scene, 'merge', attempts => occupy(scene, 'enters the room with a merge', () => step(attempts)))
}

/** Does the work if the device can leave. Its waiting edits would commit in the wrong room. */
async function whenAway(scene: Scene, work: () => Promise<void>): Promise<void> {
  const { context, device, devices } = scene
  const isInOrder = ({ db, hasConflict, line }: Device): boolean => {
    const { health, merge, witness = 'ok', clusterId } = db?.cluster.status() ?? {}
    // After a recovery, both sides look healthy until they meet.
    if (clusterId !== device.db?.cluster.status().clusterId) return false
    return health === 'ok' && merge === undefined && witness === 'ok' && !hasConflict && line.state === 'up'
  }
  const isIdle = () =>
    device.pages.every(page => page.db?.drafts.current && page.waiting.length === 0 && !page.unanswered)
  const isReady = () => isIdle() && devices.every(one => one.isApart || (isInOrder(one) && one.hasShownData))
  if (device.isApart || !(await context.until(() => device.state === 'free' && isReady(), 15_000))) return
  // `until` has resolved in an earlier turn.
  if (device.state !== 'free' || !isReady()) return
  await during(device, 'away', async () => {
    await occupy(scene, 'leaves the room', async () => {
      device.moveTo({ type: 'apart' })
      await succeeds(scene, 'leave', device.db!.cluster.leave())
    })
    await work()
  })
}

/** A device that could not pass on its vote has to return with it. */
async function othersCanWrite(scene: Scene): Promise<boolean> {
  const db = scene.devices.find(one => !one.isApart && one.db !== undefined)?.db
  return db !== undefined && (await succeeds(scene, 'a write', db.put('after the leave', 0))) === true
}

/** None of these writes is an edit of the first room, so that room must show none of them. */
async function shareAndClearOut(scene: Scene): Promise<void> {
  const { context, device, random } = scene
  const db = await updatedDb(scene)
  if (db === undefined || !(await succeeds(scene, 'share', db.cluster.share({ via })))) return
  deleteLate(scene, db)
  const { notes } = db.collections
  const clearOut = async (): Promise<void> => {
    const isOwn = (id: unknown) => context.history.edits.some(one => one.isApart && one.text === `insert ${id}`)
    for (const { id } of await notes.find()) {
      if (id === sharedNotes[0] || isOwn(id) || random.chance(0.2)) continue
      context.tell(`  ${device.name} deletes ${id} in its own room`)
      context.history.deletedElsewhere.add(`${id}`)
      await notes.delete(`${id}`)
    }
    await notes.update(sharedNotes[0], { amount: -1 })
  }
  await succeeds(scene, 'a write in its own room', clearOut())
  if (random.chance(0.7)) return
  // The user opens the first invitation again, and has not left the own room.
  await context.within(30_000, db.cluster.join(context.link!, { onConflict: 'merge' })).then(
    () => context.history.stuck.push(`the join of ${device.name} resolves, but it is in another room`),
    error => isHarmonyError(error, 'VALIDATION') || context.failure('call', 'a join from another room')(error),
  )
}

/** The user will delete a note of the copy as the merge begins, so that this draft is pending. */
function deleteLate({ context, device }: Scene, db: AppDatabase): void {
  if (!context.traits.includes('late deletions') || db.cluster.status().merge !== undefined) return
  const end = db.cluster.subscribe(({ merge }) => {
    if (merge === undefined) return
    end()
    if (merge !== 'waiting') return
    context.tell(`  ${device.name} deletes b in its own room, with a draft`)
    context.history.deletedElsewhere.add('b')
    const draft = db.draft.notes.delete('b')
    draft.committed.catch(() => draft.dismiss()).catch(() => {})
  })
}

async function leaveAndReturn(scene: Scene): Promise<void> {
  const { witness } = scene
  // A copy would lose its place, too. The others must keep a copy of the room, and its votes.
  const losesWitness = planHas(scene, ['witness-put-back', 'witness-wiped', 'witness-move'])
  const mayLoseStores = planHas(scene, ['eviction', 'device-restored'])
  if (planHas(scene, ['device-copied']) || (mayLoseStores && (witness === undefined || losesWitness))) return
  await whenAway(scene, () => shareAndReturn(scene))
}

async function shareAndReturn(scene: Scene): Promise<void> {
  const { context, device, forMs } = scene
  if (await othersCanWrite(scene)) {
    await occupy(scene, 'shares its copy', () => shareAndClearOut(scene))
    await type(scene)
    await context.sleep(forMs / 2)
  }
  await merge(scene)
  const isBack = ({ health, merge } = device.db?.cluster.status() ?? { health: '', merge: undefined }) =>
    health === 'ok' && merge === undefined
  await context.until(() => isBack(), 600_000)
  // Its screens follow in the next frames.
  await context.sleep(1000)
}

export const ownRoomEvents = {
  'leave-and-share': scene => inTurn(scene, () => leaveAndReturn(scene)),
  async 'join-interrupted'(scene) {
    const { context, devices, forMs } = scene
    const name = deviceNames[devices.length]
    if (name === undefined) return
    const own = { ...scene, device: new Device(context, name, { type: 'apart' }) }
    devices.push(own.device)
    own.device.open()
    await context.sleep(500)
    await type(own)
    await context.sleep(forMs / 4)
    await inTurn(own, () => during(own.device, 'rejoins', () => merge(own)))
  },
} satisfies Events
