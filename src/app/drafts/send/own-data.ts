/**
 * Refuses a draft that would change a document of an unrelated database merely because it has the
 * same id. That can happen after a device has joined a room, and has discarded or merged its own
 * data. A merge marks each row that the room has kept against the device's with a *verdict* (D41).
 *
 * D40  A draft is refused if it edits or deletes a document that `discard-local` has dropped for an
 *      unrelated database. `../record/room-checks.ts` marks it while the document is still there.
 *      After the drop, each document looks absent until the room's data arrive. A put or an upsert
 *      of that time is refused if it would replace values of the room's document.
 */
import { HarmonyError } from '../../../base/errors.ts'
import type { DonePart } from '../../../kv/database/transaction/across-spaces.ts'
import type { CoreTransaction } from '../../../kv/database/transaction/transaction.ts'
import { isOperator } from '../../../kv/encoding/operator.ts'
import { type VerdictOwner, verdictRow } from '../../../kv/merge/verdicts.ts'
import { readDefaults } from '../../../kv/options/options.ts'
import { historyIn } from '../../../kv/ports/conflicts.ts'
import type { StatusSnapshot } from '../../../kv/ports/ports.ts'
import { catalogRow } from '../../../kv/rows/backup-rows.ts'
import { rawRows } from '../../../kv/rows/own-row.ts'
import { decodeBuiltIn } from '../format/built-in.ts'
import { emptiedHistory, seenBy } from '../format/draft-id.ts'
import type { Call } from '../lifecycle/call.ts'

const keysAtOnce = 1000

/** Tells the app's keys and documents from the rows of indexes and totals. */
export type DataIn = (catalog: Uint8Array | undefined) => (key: Uint8Array) => boolean

/** Whether an earlier draft has written this row. */
type IsDrafted = (space: string, key: Uint8Array) => boolean

export function isOfDropped({ id }: Call, { draftData }: StatusSnapshot): boolean {
  const history = seenBy(id)?.history
  return draftData?.dropped.some(cluster => historyIn(cluster) === history) === true
}

export const isOfEmptied = ({ id }: Call): boolean => seenBy(id)?.history === emptiedHistory

/** Whether the draft creates an absent document, and replaces values of a stored one. */
function createsOrReplaces(call: Call): boolean {
  const draft = decodeBuiltIn(call.mutator, call.argument())
  return draft?.kind === 'put' || (draft?.kind === 'upsert' && !Object.values(draft.change).every(isOperator))
}

const dropped = (): HarmonyError =>
  new HarmonyError('ABSENT', "it changes data of this device that a join with 'discard-local' has deleted")

/** One run of a draft for which `isOfOtherData` holds. */
export interface ForeignRun {
  readonly status: StatusSnapshot
  /** The writes of the transaction that are known to have no verdict. */
  readonly checked: Set<object>
  /** Afterwards the transaction has all writes of the draft. */
  write(): Promise<void> | undefined
}

/**
 * Runs a draft, and refuses it if it changes a document of other data than its user saw (D40, D41).
 * For the sender and for previews.
 * @throws As `assertNoVerdict`.
 */
export async function runChecked(
  tx: CoreTransaction,
  call: Call,
  run: ForeignRun,
  dataIn: DataIn,
  isDrafted: IsDrafted,
) {
  const isOnDropped = isOfDropped(call, run.status)
  if (isOnDropped && (seenBy(call.id)!.hasDocument || call.defaults.base.isOnStored)) throw dropped()
  await run.write()
  await assertNoVerdict(tx, verdictOwnersOf(call, run.status), run.checked)
  // A screen shows dropped data for a moment longer, and a mutator of that time has never run on
  // them. Of the room's rows, its user has seen only those that the drafts before it have written.
  const isUnchecked = isOnDropped && call.isOfApp && call.defaults.base.isOnStored === undefined
  if (isUnchecked && (await changesStored(tx, dataIn, isDrafted))) throw dropped()
  if (isOfEmptied(call) && createsOrReplaces(call) && (await changesStored(tx, dataIn, isDrafted)))
    throw new HarmonyError(
      'ABSENT',
      "it was made before the room's data had arrived, and would replace the room's document",
    )
}

/** Whether the transaction changes a stored key or document, other than a drafted one. */
export async function changesStored(tx: CoreTransaction, dataIn: DataIn, isDrafted?: IsDrafted): Promise<boolean> {
  for (const part of tx.parts) {
    const keys = part.writes.ops.map(({ key }) => key).filter(key => !isDrafted?.(part.ref.name, key))
    const [catalog] = rawRows(await part.reads.unrecorded([catalogRow], readDefaults))
    if (await hasAny(part, keys.filter(dataIn(catalog?.value)))) return true
  }
  return false
}

/**
 * The identities under which verdicts may be stored: the peer as it is now, and as it was when it
 * merged the data of this draft.
 */
function verdictOwnersOf({ id }: Call, { cluster, draftData }: StatusSnapshot): readonly VerdictOwner[] {
  const history = seenBy(id)?.history
  const former = (draftData?.merges ?? []).filter(
    ({ self, clusterId, origins }) =>
      (self !== cluster.self || clusterId !== cluster.clusterId) && origins.some(one => historyIn(one) === history),
  )
  return [cluster, ...former]
}

/**
 * Throws if the transaction writes a row with a verdict (D41). Call it after the draft has run. It
 * may throw for an earlier draft of the transaction, too: D20 then runs this one by itself.
 * @throws ABSENT, which refuses the draft, and the errors of a read.
 */
async function assertNoVerdict(tx: CoreTransaction, owners: readonly VerdictOwner[], checked: Set<object>) {
  const rows = tx.parts.flatMap(({ ref, writes }) =>
    writes.ops.filter(op => !checked.has(op)).flatMap(({ key }) => owners.map(one => verdictRow(one, ref.name, key))),
  )
  if (await hasAny(tx, rows)) {
    const reason = "it changes this device's version of a document, and the room has kept its own in a merge"
    throw new HarmonyError('ABSENT', reason)
  }
  for (const op of tx.writes.ops) checked.add(op)
}

/** Whether one of these rows was stored before the transaction. */
async function hasAny({ reads }: DonePart, keys: readonly Uint8Array[]): Promise<boolean> {
  for (let at = 0; at < keys.length; at += keysAtOnce)
    if (rawRows(await reads.unrecorded(keys.slice(at, at + keysAtOnce), readDefaults)).some(Boolean)) return true
  return false
}
