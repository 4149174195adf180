/**
 * Judges what no loss excuses, because every copy of a room has it or none may. A device that had
 * data never answers "nothing" without an error. A merge deletes only what a user has deleted in
 * that room, and a switch to a new link brings no commits unless the app asks for a merge.
 */
import type { Allowance } from './allowance.ts'
import { described, type End, type History, type Screen } from './history.ts'
import type { Standing } from './items.ts'

/** The note `a` is older than any event, and no user deletes it. */
export const hasNotes = (shown: Screen['shown']): boolean => typeof shown !== 'string' && 'a.amount' in shown

/** A waiting upsert shows that note on a device without data, too. */
const isUpserted = ({ edits }: History, { viewer, atMs }: Screen): boolean =>
  edits.some(
    ({ queue, text, madeMs, outcome }) =>
      queue === viewer.queue &&
      text === 'draft upsert of a' &&
      madeMs <= atMs &&
      (outcome === undefined || atMs <= outcome.atMs),
  )

export const hasShownData = (history: History, store: string, untilMs: number): boolean =>
  history.screens.some(
    one => one.viewer.store === store && one.atMs <= untilMs && hasNotes(one.shown) && !isUpserted(history, one),
  )

export function* faultsOfAnswers(history: History, allowance: Allowance): Iterable<string> {
  const { screens, lookups, discarding } = history
  // The store of a member is replaced by that of another user, which `judge.ts` knows.
  const blank = screens
    .filter(({ viewer, shown }) => viewer.user === undefined && typeof shown !== 'string' && !hasNotes(shown))
    .map(({ viewer, atMs }) => ({ viewer, call: 'the screen', madeMs: atMs, atMs }))
  const reported = new Set<string>()
  for (const { viewer, call, madeMs, atMs } of [...blank, ...lookups.filter(({ isFound }) => !isFound)]) {
    if (reported.has(call) || !hasShownData(history, viewer.store, madeMs)) continue
    if (discarding.has(viewer.device) && allowance.allows('discarded data')) continue
    reported.add(call)
    yield `at ${(atMs / 1000).toFixed(3)} s, ${call} of ${viewer.name} finds nothing, but its device had data`
  }
}

export function* faultsOfMerges(history: History, standing: Standing, { room }: End): Iterable<string> {
  const { edits, deletedElsewhere, inOldRoom, merging } = history
  for (const id of deletedElsewhere) {
    const register = `${id}.amount`
    const writers = edits.filter(({ writes }) => register in writes)
    const isDeleted = writers.some(edit => edit.writes[register] === undefined && standing.mayStand(edit))
    const isInEveryCopy = id === 'b' || writers.some(edit => standing.isSure(edit))
    if (room[register] === undefined && isInEveryCopy && !isDeleted)
      yield `a merge has deleted the note ${id}, which a user deleted only in another room`
  }
  if (merging.size > 0) return
  for (const edit of inOldRoom)
    if (Object.keys(edit.writes).some(register => edit.number > 1 && room[register] === edit.number))
      yield `the moved room has ${described(edit)} from the old one, but no app has asked for a merge`
}
