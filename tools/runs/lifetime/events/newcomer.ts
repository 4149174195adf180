/**
 * A new device joins over a slow line: without data, with a merge, or with `discard-local`. Its
 * user goes on meanwhile. The other events reach the device only once it is in the room.
 */
import type { Live } from '../../../../src/api/types.ts'
import { isHarmonyError } from '../../../../src/base/errors.ts'
import { decodeLink } from '../../../../src/kv/encoding/link.ts'
import type { AppDatabase } from '../app.ts'
import { codeOf } from '../context.ts'
import { during } from '../course.ts'
import { Device } from '../device.ts'
import { albumOf, days, diaryOf, entryOf } from '../diary.ts'
import { anyMomentMs } from '../impatience.ts'
import { takeTicket } from '../lookups.ts'
import type { DiaryEdit, Newcomer } from '../oracle/history.ts'
import type { Fields } from '../releases.ts'
import { watch } from '../watchful.ts'
import { attempt, inTurn, mishapOf, persist } from './attempts.ts'
import { updatedDb } from './own-room.ts'
import { type Events, occupy, planHas, type Scene } from './scene.ts'

/** A user edits only what is on the screen. Each entry gets one edit, which no other can hide. */
function edit({ context, random }: Scene, newcomer: Newcomer, db: AppDatabase, screen: readonly Fields[]): void {
  const { edits } = newcomer
  const open = screen.map(entryOf).filter(({ id }) => !edits.some(({ seen }) => seen.id === id))
  if (open.length === 0) return
  const seen = random.pick(open)
  const type = days.some(day => day === seen.id) && random.chance(0.3) ? 'delete' : 'update'
  const made: DiaryEdit = { type, seen, mark: edits.length + 1, isKept: false }
  edits.push(made)
  context.tell(`${newcomer.device} drafts the ${type} of the entry ${seen.id} by the ${seen.author}`)
  const draft = type === 'delete' ? db.draft.diary.delete(seen.id) : db.draft.diary.update(seen.id, { mark: made.mark })
  draft.kept.then(
    () => {
      made.isKept = true
    },
    () => {},
  )
  draft.committed.catch(error => context.tell(`  the ${type} of ${seen.id} ends with ${codeOf(error)}`))
}

async function writeDirectly(scene: Scene, newcomer: Newcomer, db: AppDatabase): Promise<void> {
  const { context, device } = scene
  const id = `written at ${Math.round(context.nowMs)}`
  const call = async (): Promise<void> => {
    if (newcomer.way === 'empty')
      return void newcomer.tickets.push({ isFound: await takeTicket(db), atMs: context.nowMs })
    await db.collections.diary.insert({ id, author: 'newcomer', mark: 0 })
    newcomer.written.push(id)
  }
  await call().catch(error => {
    if (!isHarmonyError(error)) context.crash(error)
    else if (!device.isEndedByLeave(error)) context.failure('call', `a direct write of ${device.name}`)(error)
  })
}

async function goOn(scene: Scene, newcomer: Newcomer, isOver: () => boolean): Promise<void> {
  const { context, device, random } = scene
  const screens = new Map<AppDatabase, Live<readonly Fields[]>>()
  // A direct write is named after its millisecond, so two must not share one.
  for (; !isOver(); await context.sleep(Math.max(1, anyMomentMs(random) / 2))) {
    const { db } = device
    if (db === undefined) continue
    if (!screens.has(db))
      screens
        .set(db, db.collections.diary.live())
        .get(db)!
        .subscribe(() => {})
    if (newcomer.fromMs > context.nowMs) continue
    if (random.chance(0.3)) writeDirectly(scene, newcomer, db).catch(context.crash)
    else edit(scene, newcomer, db, screens.get(db)!.current ?? [])
  }
}

/** Resolves with whether the device is in the room, or finds it by itself. */
async function tryJoin(scene: Scene, newcomer: Newcomer, attempts: number): Promise<boolean> {
  const { context, device, random } = scene
  const link = context.link!
  const isFirst = newcomer.way === 'empty' && newcomer.givenUpMs === undefined
  const db = await updatedDb(scene)
  if (db === undefined) return false
  device.moveTo({ type: 'link', link })
  // A first join that has failed may have left the device with writes of its own.
  device.onConflict = isFirst ? undefined : newcomer.way === 'merge' ? 'merge' : 'discard-local'
  const { onConflict } = device
  if (onConflict === 'discard-local') context.history.discarding.add(device.name)
  const isUnderWay = newcomer.givenUpMs === undefined && db.cluster.status().room === decodeLink(link).room
  if (isUnderWay) return true
  const opensLink = random.chance(0.3)
  if (opensLink) await device.close()
  newcomer.fromMs = Math.min(newcomer.fromMs, context.nowMs)
  if (opensLink) return true
  const ending = await attempt(scene, `the join of ${device.name}`, mishapOf(scene, attempts), limits => {
    void limits.signal?.addEventListener('abort', () => {
      newcomer.givenUpMs ??= context.nowMs
    })
    // The call leaves the room before it rejects.
    if (limits.timeoutMs !== undefined) newcomer.givenUpMs ??= context.nowMs + limits.timeoutMs
    return db.cluster.join(link, { ...limits, onConflict })
  })
  if (ending !== undefined && 'error' in ending) newcomer.givenUpMs ??= context.nowMs
  return ending === undefined || 'value' in ending
}

async function join(scene: Scene, newcomer: Newcomer): Promise<void> {
  const { context, device, random } = scene
  const isIn = (): boolean => {
    const { health, merge } = device.db?.cluster.status() ?? {}
    return health === 'ok' && merge === undefined && device.hasShownData
  }
  const isOutdated = () => device.pages.some(({ viewer }) => viewer.release !== context.newest)
  const { shape } = device.line
  device.line.reshape({ bytesPerMs: random.pick([30, 100, 300]) })
  let isOver = false
  goOn({ ...scene, random: random.fork() }, newcomer, () => isOver).catch(context.crash)
  // Its user has the diary on the screen.
  await context.sleep(1500)
  await persist(scene, 'join', async attempts => {
    const isOnItsWay = await occupy(scene, `joins (${newcomer.way})`, () => tryJoin(scene, newcomer, attempts))
    // A cancelled call rejects at once, and the device may look well until it has left.
    if (!isOnItsWay) return false
    await context.until(() => isIn() || isOutdated(), 120_000)
    return isIn()
  })
  isOver = true
  device.line.reshape(shape)
}

export const newcomerEvents = {
  newcomer(scene) {
    const { context, devices, random } = scene
    // The oracle takes the room's diary for lasting, and the other events do not count this device.
    if (planHas(scene, ['recover', 'device-restored', 'eviction', 'witness-put-back', 'witness-wiped'])) return
    if (planHas(scene, ['move-forced', 'import-interrupted', 'large-import'])) return
    if (!context.traits.includes('diaries')) return
    return inTurn(scene, async () => {
      if (context.history.newcomer !== undefined) return
      const device = new Device(context, 'eve', { type: 'apart' })
      const own = { ...scene, device }
      device.release = context.newest
      const page = device.open()
      await context.until(() => page.db !== undefined, 10_000)
      const way = random.pick(['empty', 'merge', 'discard-local'] as const)
      if (way !== 'empty') await page.db!.collections.diary.insertMany(diaryOf('newcomer'))
      const newcomer: Newcomer = {
        device: device.name,
        way,
        fromMs: Number.POSITIVE_INFINITY,
        days,
        albums: { room: albumOf('room'), newcomer: albumOf('newcomer') },
        edits: [],
        tickets: [],
        written: [],
        conflicts: [],
      }
      context.history.newcomer = newcomer
      watch(context, device)
      await during(device, 'rejoins', () => join(own, newcomer))
      devices.push(device)
    })
  },
} satisfies Events
