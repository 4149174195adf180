/**
 * A draft belongs to the data that its user saw. It changes no document of an unrelated database
 * that merely has the same id.
 *
 * D40  A draft is refused if it edits or deletes a document that `discard-local` has dropped for an
 *      unrelated database. `../record/sights.ts` marks it while the document is still there.
 */
import { HarmonyError } from '../../base/errors.ts'
import { historyIn } from '../../core-ports/conflicts.ts'
import { verdictRow } from '../../core-ports/merge-verdicts.ts'
import { readDefaults } from '../../core-ports/options.ts'
import { rawRows } from '../../core-ports/own-row.ts'
import type { StatusSnapshot } from '../../core-ports/ports.ts'
import type { CoreTransaction } from '../../database/transaction/transaction.ts'
import { roomDigitsOf, sightOf } from '../format/draft-id.ts'
import type { Call } from '../life/call.ts'

const keysAtOnce = 1000

/**
 * Whether the draft was made on another cluster than the present one and its predecessor. A draft
 * of release 0.6 tells only its room.
 */
export function isOfOtherData({ id }: Call, status: StatusSnapshot): boolean {
  const [sight, room] = [sightOf(id), roomDigitsOf(id)]
  const { clusterId } = status.cluster
  if (sight !== undefined) return sight.history !== historyIn(clusterId) && !clusterId.endsWith(sight.history)
  return room !== '' && room !== status.draftRooms?.current?.toString(16)
}

/** @throws ABSENT, which refuses the draft. */
export function assertNotDropped({ id, defaults }: Call, { draftData }: StatusSnapshot): void {
  const sight = sightOf(id)
  if (sight === undefined || !(sight.hasDocument || defaults.base.isOnStored)) return
  if (!draftData?.dropped.some(cluster => historyIn(cluster) === sight.history)) return
  throw new HarmonyError('ABSENT', "it changes data of this device that a join with 'discard-local' has deleted")
}

/**
 * D41. Call it after the draft has run. It may throw for an earlier draft of the transaction, too:
 * D20 then runs this one by itself.
 * @throws ABSENT, which refuses the draft, and the errors of a read.
 */
export async function assertNoVerdict(tx: CoreTransaction, { cluster }: StatusSnapshot, checked: Set<object>) {
  const ops = tx.writes.ops.filter(op => !checked.has(op))
  for (let at = 0; at < ops.length; at += keysAtOnce) {
    const rows = ops.slice(at, at + keysAtOnce).map(({ key }) => verdictRow(cluster, key))
    if (!rawRows(await tx.reads.unrecorded(rows, readDefaults)).some(Boolean)) continue
    const reason = "it changes this device's version of a document, and the room has kept its own in a merge"
    throw new HarmonyError('ABSENT', reason)
  }
  for (const op of ops) checked.add(op)
}
