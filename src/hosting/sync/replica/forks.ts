/**
 * Handles a *fork*: a member's replica has commits that its host lacks, because an older directory
 * was put back there. The replica may be their last copy, so the app decides whether they are
 * merged or discarded. `Fork` in `replica-layout.ts` has the states. They are stored in the
 * replica's head row, so all tabs and openings agree.
 *
 * REPL6  A replica with commits that its host lacks is neither changed nor replaced until the app
 *        has decided, or a host proves that it has them.
 *
 * If a member has merged back the commit of an unanswered draft, that draft does not run again, and
 * gets `COMMIT_UNKNOWN`. A merge also brings back lost timers, unless the room has since been
 * restored or created again. An `error` event then says how many are lost. If the host's directory
 * is empty, the room counts as deleted, and the replica conflicts with a new room of that name.
 */

import { concatBytes, equalBytes, keySuccessor } from '../../../base/bytes.ts'
import { HarmonyError, unwrap } from '../../../base/errors.ts'
import { decodeValue } from '../../../kv/encoding/value-decode.ts'
import { historyUpTo } from '../../../kv/merge/branch.ts'
import { isNote } from '../../../kv/merge/notes.ts'
import { listedIn } from '../../../kv/merge/own-batches.ts'
import { EntryReader } from '../../../kv/ports/entries.ts'
import type { CoreOp } from '../../../kv/ports/ports.ts'
import { isCatalog, isUsers } from '../../../kv/rows/backup-rows.ts'
import type { Verdict } from '../protocol/ancestry.ts'
import { type Executed, executedRow } from '../protocol/replicated-rows.ts'
import type { OnConflict } from './own-data.ts'
import { stagedPrefix } from './own-rows.ts'
import {
  type Fork,
  forkOf,
  type Head,
  headOp,
  rowPrefixBytes,
  sideOf,
  versionAt,
  versionBytes,
} from './replica-layout.ts'
import { StagedState } from './staged-branch.ts'
import { keysIn, type Owned, type StoredReplica } from './stored-replica.ts'

const rowsAtOnce = 500
const decisions = { fail: 'undecided', merge: 'staging', 'discard-local': 'replacing' } as const

export const forkConflict = (): HarmonyError =>
  new HarmonyError(
    'ROOM_CONFLICT',
    "the copy on this device has changes that the host has lost, probably because an older directory was put back there; open it with cluster: { onConflict: 'merge' } to add them to the room, or with 'discard-local' to give them up",
  )

/** Stores what a host has said of this state, and what the app has decided. */
export async function noteVerdict(
  stored: StoredReplica,
  state: Owned,
  verdict: Verdict | undefined,
  onConflict: OnConflict,
): Promise<void> {
  const { generation } = state.head
  const fieldsOf = (head: Head): Partial<Head> | undefined => {
    const known = forkOf(head)
    if (head.generation !== generation || (known !== undefined && known.state !== 'undecided')) return undefined
    if (verdict?.type === 'contained') return known && { fork: undefined }
    const found = verdict?.type === 'forked' ? verdict : known
    if (found === undefined) return undefined
    // Without epochs, a host seems to share more with each commit of its own.
    const shared = Math.min(found.shared, known?.shared ?? found.shared)
    const fork: Fork = {
      generation,
      shared,
      state: stored.state.changed > shared ? decisions[onConflict] : 'replacing',
    }
    return fork.state === known?.state && shared === known.shared ? undefined : { fork, filling: undefined }
  }
  if (fieldsOf(stored.state.head ?? state.head) !== undefined) await stored.amend(fieldsOf)
}

/**
 * Sets aside for a merge ("stages") the rows that were written after the fork, with the catalog
 * that explains them. Of the others, a merge needs only the keys. Returns false if the head has
 * changed meanwhile.
 */
export async function stage(stored: StoredReplica, state: Owned, fork: Fork): Promise<boolean> {
  const { head } = state
  const prefix = stagedPrefix(head.generation)
  let { from, to } = sideOf(head.generation).range({ from: undefined, to: undefined })
  let mergedDrafts: Executed | undefined
  const former = new StagedState(stored.local, head.generation)
  // The catalog comes before the documents.
  let collections: readonly number[] = []
  for (let done = false; !done;) {
    const page = await stored.local.scan({ ...keysIn({ from, to }, rowsAtOnce), keysOnly: false })
    const ops: CoreOp[] = []
    for (const row = new EntryReader(page.entries); row.next();) {
      const key = row.key().subarray(rowPrefixBytes)
      const value = row.bytes.slice(row.valueFrom + versionBytes, row.valueTo)
      if (isCatalog({ key })) collections = listedIn(value).map(({ number }) => number)
      if (isUsers(key) || isNote(key) || collections.includes(key[1]! * 256 + key[2]!)) {
        const kept = row.bytes.slice(row.valueFrom, isNote(key) ? row.valueTo : row.valueFrom + versionBytes)
        ops.push({ type: 'put', key: former.versionRow(key), value: kept })
      }
      if (equalBytes(key, executedRow)) mergedDrafts = unwrap(decodeValue(value)) as Executed
      else if (isCatalog({ key }) || versionAt(row.bytes, row.valueFrom) > fork.shared)
        ops.push({ type: 'put', key: concatBytes(prefix, key), value })
      from = keySuccessor(row.key())
    }
    if (ops.length > 0 && !(await stored.change(state, ops))) return false
    done = page.done
  }
  const staged = [...(head.staged ?? []), head.generation]
  const id = `${head.owner.visitor.slice(0, 12)}.${head.generation}.${state.ancestry?.at(-1)?.id}.${state.version}`
  const histories = [historyUpTo(state.ancestry ?? [], state.version)]
  const branch = former.branchOp({ id, histories, isWhole: true, shared: fork.shared, hasNotes: true })
  return stored.change(state, [
    branch,
    headOp({ ...head, staged, mergedDrafts, fork: { ...fork, state: 'replacing' } }),
  ])
}

export async function dropStaged(stored: StoredReplica, generation: number): Promise<void> {
  const range = { from: stagedPrefix(generation), to: stagedPrefix(generation + 1) }
  for (let isEmpty = false; !isEmpty;) isEmpty = await stored.clear((await stored.refresh()) as Owned, range)
  await stored.amend(({ staged }) => ({ staged: staged?.filter(one => one !== generation) }))
}

/**
 * Call it before the replica gets another owner.
 * @param onConflict `merge` only if the new owner may have the former one's data.
 * @throws ROOM_CONFLICT, and as a write.
 */
export async function settleFork(stored: StoredReplica, onConflict: OnConflict): Promise<void> {
  for (;;) {
    const state = (await stored.refresh()) as Owned
    const { staged = [], generation } = state.head
    const fork = forkOf(state.head)
    const isStaged = fork === undefined || fork.state === 'replacing'
    if (isStaged && staged.length === 0) return
    if (onConflict === 'fail') throw forkConflict()
    if (onConflict === 'discard-local') {
      for (const one of [...staged, generation]) await dropStaged(stored, one)
      return
    }
    if (isStaged || (await stage(stored, state, fork))) return
  }
}
