/**
 * Judges a device that is joining. A successful export has all that the device showed as committed.
 * `ok` means that it has the room's data. An edit never changes another database's document.
 */
import type { Allowance } from './allowance.ts'
import { isLeftOut } from './full-room.ts'
import type { Backup, Entry, History } from './history.ts'
import type { Standing } from './items.ts'

const at = (ms: number): string => `at ${(ms / 1000).toFixed(3)} s`

export function* faultsOfJoins(history: History, standing: Standing, allowance: Allowance): Iterable<string> {
  const { backups, reports, newcomer, end } = history
  for (const backup of backups) {
    const lack = lackOfNotes(history, standing, backup) ?? lackOfDiary(history, allowance, backup)
    if (lack === undefined) continue
    yield `Restore: ${at(backup.madeMs)}, ${backup.call} succeeds, but lacks ${lack}`
    break
  }
  const wrong = reports.find(({ answer }) => answer !== 'found')
  if (wrong !== undefined)
    yield `Agreement: ${at(wrong.atMs)}, ${wrong.viewer.name} reports ok, but a local read gives ${wrong.answer}`
  if (newcomer === undefined) return
  const ticket = newcomer.tickets.find(({ isFound }) => !isFound)
  if (ticket !== undefined)
    yield `Strict serializability: ${at(ticket.atMs)}, ${newcomer.device} gives out a ticket without the room's counter`
  if (end?.diary !== undefined)
    for (const fault of faultsOfDiary(history, allowance, end.diary)) yield `Intent: ${fault}`
}

function lackOfNotes({ edits, deletedElsewhere }: History, standing: Standing, backup: Backup): string | undefined {
  const { viewer, shown, has, madeMs, isOfRoom, isInRoom, hasOwnData } = backup
  const isOwed = (id: string): boolean => {
    const writers = edits.filter(({ writes }) => `${id}.amount` in writes)
    const [creator] = writers
    if (creator === undefined || standing.mayBeLost(creator) || (creator.isApart && isOfRoom)) return false
    if (deletedElsewhere.has(id) || writers.some(({ writes }) => writes[`${id}.amount`] === undefined)) return false
    const { device, outcome } = creator
    const isDrafted = writers.some(edit => edit !== creator && edit.device === viewer.device)
    return device === viewer.device ? outcome?.type === 'committed' && outcome.atMs < madeMs : !isDrafted
  }
  // Every copy of the room has the note `a`.
  const always = shown.includes('a') || (isInRoom && !hasOwnData) ? ['a'] : []
  return [...always, ...shown.filter(isOwed)].map(id => `notes/${id}`).find(name => !has.includes(name))
}

/** A newcomer has the diary of either side whole. Only a merge has to keep its own. */
function lackOfDiary(history: History, allowance: Allowance, backup: Backup): string | undefined {
  const { newcomer } = history
  const { viewer, has, madeMs, atMs, isOfRoom } = backup
  if (newcomer?.device !== viewer.device) return undefined
  const { way, albums, fromMs } = newcomer
  const [own, theirs] = [albums.newcomer, albums.room].map(ids =>
    ids
      .filter(id => !has.includes(`diary/${id}`) && !isLeftOut(history, allowance, id, atMs))
      .map(id => `diary/${id}`)
      .at(0),
  )
  if (way === 'empty') return fromMs < madeMs ? theirs : undefined
  return way === 'merge' && !isOfRoom ? own : own && theirs
}

function* faultsOfDiary(history: History, allowance: Allowance, diary: readonly Entry[]): Iterable<string> {
  const { way, days, albums, edits, written } = history.newcomer!
  const own = way === 'merge' ? [...albums.newcomer, ...written] : []
  for (const id of new Set([...days, ...albums.room, ...own])) {
    const author = own.includes(id) ? 'newcomer' : 'room'
    const entry = diary.find(one => one.id === id)
    if (entry === undefined && own.includes(id) && isLeftOut(history, allowance, id, Number.POSITIVE_INFINITY)) continue
    const edit = edits.find(({ seen }) => seen.id === id)
    const isDone = edit?.type === 'delete' ? entry === undefined : entry !== undefined && entry.mark === edit?.mark
    const name = `the entry ${id} by the ${author}`
    if (isDone && edit!.seen.author !== author)
      yield `the ${edit!.type} of an entry by the ${edit!.seen.author} has reached ${name}`
    else if (!isDone && entry?.author !== author) yield `in the end the room lacks ${name}`
    else if (!isDone && edit?.isKept && edit.seen.author === author) yield `in the end ${name} lacks its ${edit.type}`
  }
  if (way === 'discard-local' && diary.some(({ id }) => albums.newcomer.includes(id)))
    yield 'the room has entries that were discarded'
}
