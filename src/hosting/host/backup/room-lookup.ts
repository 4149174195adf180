/**
 * Finds out which room to restore, given a name and a moment. Backups are stored by room id, and a
 * name can be used again: if "chess" was deleted and created anew on Tuesday, a restore to Monday
 * needs the former room. Other hosts may even have owned the backup at that moment.
 *
 * SAVE13  A name means the room that the owner of that moment had under it. The local registry
 *       knows that only for the time since its history last began anew (its *generation*,
 *       `names.ts`). For other moments, the registry's backup decides.
 */
import { HarmonyError, isHarmonyError } from '../../../base/errors.ts'
import type { RoomRow } from '../ports.ts'
import type { BackupDeps } from './backup-deps.ts'
import type { Bucket } from './bucket.ts'
import { CommitLog } from './commit-log.ts'
import { skewMsMax } from './commit-times.ts'
import type { EncryptedObjectStore } from './encrypted-object-store.ts'
import { highWaterOfRegistry } from './epochs.ts'
import { type Generation, isSameGeneration, newestFirst, registryFolder, roomFolder } from './names.ts'
import type { Ownership } from './ownership.ts'
import { type Deleted, deletedPrefix, savedRegistry } from './registry-rows.ts'
import { survey } from './survey.ts'

type Source = RoomRow | Deleted

interface Lookup {
  readonly deps: BackupDeps
  readonly objectStore: EncryptedObjectStore
  readonly ownership: Ownership
  readonly name: string
  readonly atMs: number
}

const latest = Number.POSITIVE_INFINITY

/**
 * The room that had the name at the moment, or else the nearest one.
 * @throws ABSENT; LOCKED for the latest moment on a fenced host; as `replay`.
 */
export async function roomAt(lookup: Lookup): Promise<{ source: Source; isLive: boolean }> {
  const { deps, objectStore, name, atMs } = lookup
  const saved = (await isOwnMoment(lookup)) ? undefined : await savedRoom(lookup)
  const known = await roomsNamed(deps, name)
  const source =
    saved === undefined
      ? await nearest(objectStore.bucket, known, atMs, deps.platform.clock.wall())
      : (known.find(({ id }) => id === saved.id) ?? saved)
  if (source !== undefined) return { source, isLive: known.includes(source) && 'state' in source }
  throw new HarmonyError('ABSENT', `there is no room "${name}", and no deleted one of this name has a backup`)
}

/** The deleted rooms of this name that the registry remembers, and then the present one. */
export async function roomsNamed({ registry }: BackupDeps, name: string): Promise<readonly Source[]> {
  const row = await registry.get(name)
  const live = row?.state === 'ready' ? row : undefined
  const rows = await registry.db.scan<Deleted>({ prefix: [...deletedPrefix, name] }).toArray()
  return [...rows.map(({ value }) => value).filter(({ id }) => id !== live?.id), ...(live ? [live] : [])]
}

async function isOwnMoment({ deps, objectStore, ownership, atMs }: Lookup): Promise<boolean> {
  try {
    await ownership.check()
  } catch (error) {
    // The newest objects may be those of another host.
    if (atMs === latest || !isHarmonyError(error, 'LOCKED')) throw error
    return false
  }
  if (atMs === latest) return true
  const { cluster } = new CommitLog(deps.registry.core)
  let own: Generation | undefined
  for await (const { generation, timeMs } of newestFirst(objectStore.bucket, registryFolder)) {
    own ??= { folder: registryFolder, cluster, number: Math.max(generation.number, ownership.epoch) }
    if (!isSameGeneration(generation, own)) return false
    if (timeMs <= atMs || own.number === 0) break
  }
  return !ownership.isFenced
}

async function savedRoom({ deps, objectStore, name, atMs }: Lookup): Promise<Source | undefined> {
  const nowMs = deps.platform.clock.wall()
  const highWater = await highWaterOfRegistry(objectStore.bucket)
  const saved = await savedRegistry(objectStore, atMs, nowMs, highWater).catch(error => {
    // An idle room keeps older moments than the registry does.
    if (!isHarmonyError(error, 'ABSENT')) throw error
  })
  if (saved === undefined) return undefined
  if (saved.gap !== undefined) throw saved.gap
  const rooms = [...saved.deleted, ...saved.rooms.filter(({ state }) => state === 'ready')]
  const named = rooms.filter(room => room.name === name)
  return lastOf(named, nowMs)
}

async function nearest(bucket: Bucket, rooms: readonly Source[], atMs: number, nowMs: number) {
  const all = rooms.toSorted((a, b) => a.createdMs - b.createdMs)
  const begun = all.filter(({ createdMs }) => createdMs <= atMs)
  // After a change of owner, an older room can outlive a newer one.
  let found = begun.findLast(room => endOf(room, nowMs) > atMs) ?? lastOf(begun, nowMs) ?? all[0]
  // A fast clock has dated these rooms. Each may have begun with the end of its predecessor.
  for (const next of all.filter(({ createdMs }) => createdMs > Math.max(atMs, nowMs))) {
    if (found === undefined || !('deletedMs' in found)) break
    const former = await survey(bucket, roomFolder(found.id))
    if (Math.min(former?.newest.timeMs ?? 0, nowMs) < atMs) found = next
  }
  return found
}

/** The room that has had the name last. */
const lastOf = (rooms: readonly Source[], nowMs: number): Source | undefined =>
  rooms.toSorted((a, b) => endOf(a, nowMs) - endOf(b, nowMs) || a.createdMs - b.createdMs).at(-1)

/** A wrong clock may have dated a deletion in the future, or before the creation. */
function endOf(room: Source, nowMs: number): number {
  if (!('deletedMs' in room)) return latest
  return room.deletedMs > nowMs + skewMsMax ? room.createdMs : Math.max(room.createdMs, room.deletedMs)
}
