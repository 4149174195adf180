/**
 * A move whose calls are cut short, and whose history may fork: by `force`, or by another event.
 * `link.ts` has the move of a room with one history.
 */
import { isHarmonyError } from '../../../../src/base/errors.ts'
import { createDatabase } from '../../../../src/index.ts'
import { decodeLink } from '../../../../src/kv/encoding/link.ts'
import type { Context } from '../context.ts'
import { during } from '../course.ts'
import { type OnConflict, openStore } from '../open.ts'
import { attempt, inTurn, mishapOf, persist } from './attempts.ts'
import { interrupt } from './connection.ts'
import { lose } from './grants.ts'
import { type Events, occupy, planHas, type Scene } from './scene.ts'

/** Resolves with the new link. A move that a crash has interrupted ends by itself. */
async function move(scene: Scene, force: boolean): Promise<string | undefined> {
  const { context, device } = scene
  const old = decodeLink(context.link!).room
  let link: string | undefined
  await persist(scene, 'move the room', async attempts => {
    await occupy(scene, `moves the room${force ? ' with force' : ''}`, async () => {
      const cluster = device.db?.cluster
      const room = cluster?.status().room
      if (cluster === undefined || room === undefined) return
      const call = () => (room === old ? cluster.move({ force }) : cluster.share())
      link = (
        await attempt(scene, 'the move', mishapOf(scene, attempts, ['broken line', 'kill', 'kill at a step']), call)
      )?.value
      if (link === undefined) return
      context.link = link
      device.moveTo({ type: 'link', link })
    })
    return link !== undefined
  })
  return link
}

/**
 * The user opens the new link until the device is in that room, and answers a conflict on the way.
 * The app passes the old link to `openDatabase` until then, unless the user has opened it with the
 * new one.
 */
async function follow(scene: Scene, link: string, movedMs: number): Promise<void> {
  const { context, device, random, forMs } = scene
  const { history } = context
  let onConflict: OnConflict
  const reopen = (): void => {
    device.moveTo({ type: 'link', link })
    device.kill()
  }
  const step = async (attempts: number): Promise<boolean> => {
    const { db } = device
    if (device.isApart) return true
    if (attempts === 0) {
      const late = history.edits.filter(edit => edit.device === device.name && edit.madeMs > movedMs && !edit.isApart)
      for (const edit of late) if (edit.outcome?.type === 'committed') history.inOldRoom.add(edit)
    }
    // A first join that fails leaves the room, so a device without data only opens the link.
    if (attempts === 0 && (db === undefined || !device.hasShownData || random.chance(0.2))) reopen()
    if (device.db === undefined) return false
    const { cluster } = device.db
    const { room, health, witness } = cluster.status()
    if (room === decodeLink(link).room) return health === 'ok' || witness === 'lost' || device.hasConflict
    // A device that was opened with the new link, and has reported a conflict, waits for its user.
    const awaitsAnswer = witness === 'moved' && device.hasConflict
    if (attempts > 0 && room === undefined && device.hasShownData && !awaitsAnswer) {
      history.stuck.push(`${device.name} is in no room after a switch that was cut short`)
      reopen()
      return true
    }
    // A conflict with the old room no longer matters.
    if (context.forks.length > 0) device.hasConflict = false
    const ending = await attempt(scene, `the switch of ${device.name}`, mishapOf(scene, attempts), limits =>
      cluster.join(link, { ...limits, onConflict }),
    )
    if (onConflict === undefined && isHarmonyError(ending?.error, 'ROOM_CONFLICT')) {
      onConflict = context.decide(device.name)
      if (onConflict === 'merge') history.merging.add(device.name)
    }
    return ending !== undefined && 'value' in ending
  }
  await during(device, 'awaits link', async () => {
    await context.sleep(random.below(forMs))
    await persist(scene, 'follow the move', attempts => occupy(scene, 'opens the new link', () => step(attempts)))
    if (!device.isApart) device.moveTo({ type: 'link', link })
  })
}

async function moveAndFollow(scene: Scene, force: boolean): Promise<void> {
  const { context, device, devices, witness, random } = scene
  // A copy has no user of its own to bring it the link. A backup may lack the only new room.
  if (planHas(scene, ['device-copied']) || (witness === undefined && planHas(scene, ['device-restored']))) return
  if (device.isApart || !(await context.until(() => device.hasShownData, 5000))) return
  const old = context.link!
  const isWitnessed = witness !== undefined && !planHas(scene, ['witness-move'])
  if (witness !== undefined) witness.votesSinceMs = Number.POSITIVE_INFINITY
  if (force && random.chance(0.6)) interrupt(scene, 'offline').catch(context.crash)
  const loss = force ? lose(scene, 0) : undefined
  if (loss !== undefined) {
    loss.untilMs = Number.POSITIVE_INFINITY
    context.notify(device.name)
  }
  const link = await move(scene, force)
  if (link === undefined) return
  if (isWitnessed && !force) context.sealedLinks.push(old)
  const others = devices.filter(other => other !== device)
  await Promise.all(others.map(other => follow({ ...scene, device: other }, link, context.nowMs)))
}

/** When all is in order again, a lost device must not get in by a link that was sealed. */
export async function tryOldLinks(context: Context): Promise<void> {
  for (const [at, link] of context.sealedLinks.entries()) {
    const process = context.cluster.world.process(`lost device ${at}`)
    const { cluster } = createDatabase(await openStore(process))
    await cluster.join(link, { timeoutMs: 5000 }).then(
      () => context.history.stuck.push('a link that was sealed leads to its room again'),
      () => {},
    )
    process.crash()
  }
}

export const moveEvents = {
  'move-interrupted': scene => inTurn(scene, () => moveAndFollow(scene, false)),
  'move-forced': scene => inTurn(scene, () => moveAndFollow(scene, true)),
} satisfies Events
