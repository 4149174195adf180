/**
 * Decides at the start whether the bucket is this cell's, and brings a whole cell back from it.
 *
 * SAVE7  A cell without rooms does not start beside the backup of another one, unless it restores
 *       that. A cell whose restore has not ended does not start without it.
 *
 * The rooms are founded in the ordinary way, under their former ids, so none is `ready` before it
 * is whole. Until the last one is there, no call passes, no timer runs and nothing is uploaded. So
 * a restore that fails or is killed can go on, or begin again with another moment.
 */
import { HarmonyError, isHarmonyError, messageOf } from '../../base/errors.ts'
import { pause } from '../../core/pause.ts'
import { isPassing } from '../../sync/protocol/errors.ts'
import { hostClosed } from '../hibernation.ts'
import type { RoomRow } from '../ports.ts'
import type { BackupHost } from './backup-host.ts'
import { CommitLog } from './commit-log.ts'
import type { Vault } from './encrypted-object-store.ts'
import { fillFrom } from './fill.ts'
import { newestFirst, registerFolder } from './names.ts'
import type { WholeRestore } from './options.ts'
import {
  deletedKey,
  deletedOf,
  placeKey,
  restoredKey,
  restoringKey,
  type SavedRegister,
  savedRegister,
} from './registry-rows.ts'
import { shownTime } from './replay.ts'
import { forEachOf } from './waits.ts'

const latest = Number.POSITIVE_INFINITY
const roomsAtOnce = 8
const pollMs = 250
/** A room this young may have reached the register's backup, and no backup of its own. */
const youngMs = 60_000
const problemsShown = 10
const batchRows = 1000

const howToRestore = 'with --restore (the option restore of createHost)'

const unfinishedRestore = (): HarmonyError =>
  new HarmonyError('EXISTS', `the restore of this cell has not ended; start again with --backup and ${howToRestore}`)

/** In place of `admit`, for a host without a backup. @throws EXISTS */
export async function assertNoRestore({ db }: BackupHost['register']): Promise<false> {
  if ((await db.get(restoringKey)) !== undefined) throw unfinishedRestore()
  return false
}

/**
 * Returns whether a restore has to run. It asks the bucket only if that is new to this cell.
 * @throws EXISTS, ABSENT, and the errors of the bucket.
 */
export async function admit(host: BackupHost, vault: Vault, wish: WholeRestore | undefined): Promise<boolean> {
  const { db, core } = host.register
  const { place } = vault.bucket
  const isKnown = (await db.get(placeKey)) === place
  const { value: newest } = isKnown ? { value: undefined } : await newestFirst(vault.bucket, registerFolder).next()
  const isForeign = newest !== undefined && newest.generation.cluster !== new CommitLog(core).cluster
  // A wrong key must be refused before the register is sealed with it.
  if (isForeign && wish !== undefined) vault.assertKey(newest)
  return db.transaction(async tx => {
    if ((await tx.get(restoringKey)) !== undefined) {
      if (wish === undefined) throw unfinishedRestore()
      return true
    }
    const isOwn = (await tx.get(placeKey)) === place
    const isEmpty = (await tx.scan({ prefix: ['room'] }, { limit: 1 }).toArray()).length === 0
    if (isEmpty && !isOwn && wish !== undefined) {
      if (!isForeign) throw new HarmonyError('ABSENT', `${place} has no backup to restore; check its name`)
      tx.put(restoringKey, wish.atMs)
      return true
    }
    if (isForeign && !isOwn) {
      const message = isEmpty
        ? `this cell is empty, but ${place} has a backup. Bring it back ${howToRestore}, or name another place for the backup`
        : `${place} has the backup of another cell. Give each cell a prefix of its own, or restore into empty directories`
      throw new HarmonyError('EXISTS', message)
    }
    if (wish !== undefined && wish.atMs !== latest && (await tx.get(restoredKey)) !== wish.atMs) {
      const message = `this cell has data, so it is not restored to ${shownTime(wish.atMs)}. Start in empty directories, or restore single rooms`
      throw new HarmonyError('EXISTS', message)
    }
    if (!isOwn) tx.put(placeKey, place)
    return false
  })
}

/**
 * The leader of the register does the work. Other hosts wait for it, and take its place.
 * @throws CORRUPT (a gap), ABSENT, UNAUTHORIZED, CLOSED, and the errors of the bucket.
 */
export async function restoreAll(
  host: BackupHost,
  vault: Vault,
  wish: WholeRestore,
  onRetry: (error: unknown) => void,
): Promise<void> {
  const isAlone = host.cell.hosts.length === 1
  const { db, core } = host.register
  const log = new CommitLog(core)
  for (;;) {
    if (!host.isOpen) throw hostClosed()
    try {
      if ((await db.get(restoringKey)) === undefined) return
      if (isAlone || log.leads) {
        await work(host, vault, wish)
        continue
      }
    } catch (error) {
      // The hosts of a cell start one after the other, and any may be gone for a moment.
      if (isAlone || !(isPassing(error) || isHarmonyError(error, 'COMMIT_UNKNOWN'))) throw error
      onRetry(error)
    }
    await pause(host.platform.clock, pollMs)
  }
}

async function work(host: BackupHost, vault: Vault, wish: WholeRestore): Promise<void> {
  const { register, changes } = host
  const { db } = register
  const saved = await savedRegister(vault, wish.atMs)
  if (saved.gap !== undefined && !wish.isPartial) throw withAdvice([saved.gap])
  if (saved.gap !== undefined) host.report(saved.gap)
  const begun = await db.get(restoringKey)
  if (begun === undefined) return
  if (begun !== wish.atMs) {
    await forEachOf(register.rows(), roomsAtOnce, async ({ name }) => void (await changes.delete(name)))
    await db.put(restoringKey, wish.atMs)
  }
  const problems: HarmonyError[] = []
  const rooms = saved.rooms.filter(({ state }) => state === 'ready')
  await forEachOf(rooms, roomsAtOnce, async row => {
    const problem = await restoreRoom(host, vault, wish, row)
    if (problem === undefined) return
    const isYoung = problem.code === 'ABSENT' && row.createdMs > saved.momentMs - youngMs
    if (!wish.isPartial && !isYoung) problems.push(problem)
    else host.report(new HarmonyError(problem.code, `this room is left out: ${problem.message}`), row.name)
  })
  if (problems.length > 0) throw withAdvice(problems)
  await rememberOthers(host, vault, wish, saved)
  await db.batch([
    { type: 'put', key: placeKey, value: vault.bucket.place },
    { type: 'put', key: restoredKey, value: wish.atMs },
    { type: 'delete', key: restoringKey },
  ])
}

/** Returns why the backup does not have the room. */
async function restoreRoom(host: BackupHost, vault: Vault, wish: WholeRestore, row: RoomRow) {
  const { register, changes } = host
  const { name, limits, labels, creator, timersPaused, continues } = row
  if ((await changes.readyRow(name)) !== undefined || (await register.db.get(restoringKey)) !== wish.atMs) return
  let problem: HarmonyError | undefined
  try {
    const hold = await changes.create(name, {
      ...{ limits, labels, origin: row },
      ...(creator !== undefined && { creator }),
      ...(timersPaused !== undefined && { timersPaused }),
      ...(continues !== undefined && { continues }),
      async fill(room) {
        const { gap } = await fillFrom(vault, row, wish.atMs, room.local).catch(error => {
          if (isHarmonyError(error, 'ABSENT') || isHarmonyError(error, 'CORRUPT')) problem = error
          throw error
        })
        if (gap === undefined) return
        if (wish.isPartial) return host.report(gap, name)
        problem = gap
        throw gap
      },
    })
    hold?.release()
    return undefined
  } catch (cause) {
    if (problem !== undefined) return problem
    if (!isHarmonyError(cause, 'ABSENT')) throw cause
    throw new HarmonyError('TIMEOUT', `another host has given up the restore of the room "${name}"`, { cause })
  }
}

/** Rooms that are in the bucket and not in this cell count as deleted, so they can be restored. */
async function rememberOthers(host: BackupHost, vault: Vault, wish: WholeRestore, saved: SavedRegister) {
  const { register, platform } = host
  const newest = wish.atMs === latest ? saved : await savedRegister(vault, latest).catch(unlessDamaged(saved))
  const nowMs = Math.floor(platform.clock.wall())
  const rooms = [...saved.rooms, ...newest.rooms].filter(({ state }) => state !== 'creating')
  const all = [...rooms.map(row => deletedOf(row, nowMs)), ...saved.deleted, ...newest.deleted]
  const others = new Map(all.map(row => [row.id, row]))
  for await (const { id } of register.rows()) others.delete(id)
  const ops = [...others.values()].map(value => ({ type: 'put', key: deletedKey(value), value }) as const)
  while (ops.length > 0) await register.db.batch(ops.splice(0, batchRows))
}

const unlessDamaged =
  <T>(instead: T) =>
  (error: unknown): T => {
    if (!isHarmonyError(error, 'CORRUPT')) throw error
    return instead
  }

function withAdvice(problems: readonly HarmonyError[]): HarmonyError {
  const lines = problems.slice(0, problemsShown).map(messageOf)
  if (problems.length > lines.length) lines.push(`${problems.length - lines.length} more rooms cannot be restored`)
  const advice = 'Restore to another moment with --at, or take what there is with --partial (restore: { at, partial })'
  return new HarmonyError('CORRUPT', [...lines, advice].join('.\n'))
}
