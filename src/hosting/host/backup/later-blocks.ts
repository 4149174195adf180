/**
 * Carries blocks (`Cluster.revoke`) over a restore. Otherwise a rollback to before a thief's writes
 * would admit the revoked token again.
 *
 * SAVE20  Before a restored room is `ready`, it gets every block that a room of its source's name
 *       has had since the moment, and those of the room that it replaces.
 *
 * A block is never deleted, and its time only rises. So no replay is needed: the greatest time for
 * each user counts, in whatever order the objects are read, and also behind a gap.
 *
 * A crash right after the exchange loses the replaced room's last blocks, like any write of those
 * moments.
 */
import { isInRange } from '../../../base/bytes.ts'
import { HarmonyError, messageOf } from '../../../base/errors.ts'
import { keyOfText, keyText } from '../../../base/key-map.ts'
import { systemRows } from '../../../engine/raft-group/system-rows.ts'
import { parseVersion } from '../../../engine/raft-group/versioned.ts'
import { changeRow } from '../../../kv/database/cluster/guest-access.ts'
import { decodeValue } from '../../../kv/encoding/value-decode.ts'
import { inState, readDefaults } from '../../../kv/options/options.ts'
import { EntryReader, lastKey } from '../../../kv/ports/entries.ts'
import type { CoreOp, CoreScan, Data } from '../../../kv/ports/ports.ts'
import type { Listed } from '../local-list.ts'
import type { RoomRow } from '../ports.ts'
import type { BackupDeps } from './backup-deps.ts'
import { rowsOfBase } from './base.ts'
import type { EncryptedObjectStore } from './encrypted-object-store.ts'
import { type Changes, type Generation, isSameGeneration, newestFirst, roomFolder, type Saved } from './names.ts'
import type { Deleted } from './registry-rows.ts'
import { commitsOf, isUnreadable } from './replay.ts'
import { forEachOf } from './waits.ts'

const blockRows = { from: systemRows.blockedGuests.from, to: systemRows.blockedGuests.to }
const pageRows = 1000
const requestsAtOnce = 16

/**
 * The source, and those of the rooms with its name that have existed after the moment. An operator
 * revokes in the room that has the name then, and each rollback gives the name to a new one.
 */
export function roomsSince<R extends RoomRow | Deleted>(atMs: number, source: R, named: readonly R[]): readonly R[] {
  if (!Number.isFinite(atMs)) return []
  const later = named.filter(room => !('deletedMs' in room) || room.deletedMs > atMs)
  return [...new Map([source, ...later].map(room => [room.id, room])).values()]
}

export class LaterBlocks {
  private readonly deps: BackupDeps
  private readonly objectStore: EncryptedObjectStore
  /** The times of the blocks that have yet to be stored, by the `keyText` of their rows. */
  private readonly times = new Map<string, number>()

  constructor(deps: BackupDeps, objectStore: EncryptedObjectStore) {
    this.deps = deps
    this.objectStore = objectStore
  }

  /**
   * Reads the room itself, whose newest blocks the bucket may lack.
   * @returns The version that it has read. Undefined if the room is lost, or does not answer.
   */
  readRoom(listed: Listed): Promise<number | undefined> {
    return this.inRoom(listed, core => this.readRows(core)).catch(() => undefined)
  }

  /**
   * Damage does not stop the restore, because it may be the reason for it. It is reported.
   * @param restoredMs The moment, if the new room was filled from this backup.
   * @throws The errors of the bucket.
   */
  async readBackup({ id, name }: Listed, restoredMs = Number.NEGATIVE_INFINITY): Promise<void> {
    if (await this.readObjects(id, ({ kind, timeMs }) => kind === 'base' && timeMs <= restoredMs)) return
    const message = `a later part of the backup of the room "${name}" is missing or unreadable, so the restored room may admit users whom you have blocked since its moment; revoke them again`
    this.deps.report(new HarmonyError('CORRUPT', message), name)
  }

  /**
   * A replaced room takes writes until the exchange, and uploads them as it closes. This gives the
   * new room the blocks among those. The restore has succeeded by then, so a failure is reported.
   * @param old With the version that `readRoom` has returned.
   */
  async catchUp(restored: Listed, old: Listed & { readonly version: number }): Promise<void> {
    try {
      await this.readObjects(old.id, ({ last }) => last <= old.version)
      if (this.times.size > 0) await this.inRoom(restored, core => this.storeIn(core))
    } catch (cause) {
      const message = `the room "${restored.name}" may admit users whom you have blocked during its restore; revoke them again: ${messageOf(cause)}`
      this.deps.report(new HarmonyError('TIMEOUT', message, { cause }), restored.name)
    }
  }

  /** Stores what was read since the last call. @throws As a write. */
  async storeIn(core: Data): Promise<void> {
    await forEachOf(this.times, requestsAtOnce, ([key, timeMs]) =>
      changeRow(core, keyOfText(key), [], ([own]) => (typeof own === 'number' && own >= timeMs ? undefined : timeMs)),
    )
    this.times.clear()
  }

  private async inRoom<T>(listed: Listed, work: (core: Data) => Promise<T>): Promise<T> {
    const { room, release } = await this.deps.attend(listed)
    // In a cell, only a use keeps the room awake on the other hosts.
    const use = room.hold()
    try {
      return await work(room.local)
    } finally {
      use?.release()
      release()
    }
  }

  private async readRows(core: Data): Promise<number | undefined> {
    const { name, version } = await core.snapshot(readDefaults)
    try {
      const scan = { ...inState(readDefaults, name), ...blockRows, reverse: false, keysOnly: false, limit: pageRows }
      for (let continuation: CoreScan['continuation']; ;) {
        const { entries, done } = await core.scan({ ...scan, continuation })
        for (const row = new EntryReader(entries); row.next();)
          this.note({ type: 'put', key: row.key(), value: row.bytes.subarray(row.valueFrom, row.valueTo) })
        if (done) return parseVersion(version)
        continuation = { snapshot: name, after: lastKey(entries) }
      }
    } finally {
      core.release(name)
    }
  }

  /**
   * Reads the newest base of each generation, and the changes after it. An earlier generation may
   * have blocks that a takeover has dropped.
   * @param isKnown True for an object at which to stop.
   * @returns Whether no commit was missing.
   */
  private async readObjects(id: string, isKnown: (saved: Saved) => boolean): Promise<boolean> {
    const { objectStore } = this
    const changes: Changes[] = []
    let isWhole = true
    let generation: Generation | undefined
    /** The commits of the generation up to this version are still needed. */
    let needed = 0
    for await (const saved of newestFirst(objectStore.bucket, roomFolder(id))) {
      if (saved.kind === 'part') continue
      if (generation === undefined || !isSameGeneration(generation, saved.generation)) {
        isWhole &&= needed === 0
        generation = saved.generation
        needed = saved.last
      }
      isWhole &&= saved.last >= needed
      if (isKnown(saved)) {
        needed = 0
        break
      }
      if (needed === 0) continue
      if (saved.kind === 'changes') {
        changes.push(saved)
        needed = Math.min(needed, saved.after)
      } else if (await this.noteAll(rowsOfBase(objectStore, saved))) needed = 0
    }
    async function* opsOf(saved: Changes) {
      for (const { ops } of await commitsOf(objectStore, saved)) yield ops
    }
    await forEachOf(changes, requestsAtOnce, async saved => {
      if (!(await this.noteAll(opsOf(saved)))) isWhole = false
    })
    return isWhole && needed === 0
  }

  /** Returns whether the object was readable. */
  private async noteAll(batches: AsyncIterable<readonly CoreOp[]>): Promise<boolean> {
    try {
      for await (const ops of batches) for (const op of ops) this.note(op)
      return true
    } catch (error) {
      if (isUnreadable(error)) return false
      throw error
    }
  }

  private note(op: CoreOp): void {
    const decoded = op.type === 'put' && isInRange(op.key, blockRows) ? decodeValue(op.value) : undefined
    if (!decoded?.ok || typeof decoded.value !== 'number') return
    const key = keyText(op.key)
    this.times.set(key, Math.max(decoded.value, this.times.get(key) ?? 0))
  }
}
