/**
 * Builds and parses the id of a draft. The id also records on which data the draft was made,
 * because it is a field that every outbox and every release preserves:
 *
 *   23 random digits | a letter | 8 digits of the cluster that the user saw | the room's hash (D33)
 *
 * The letter is `s` if the user saw the draft's document there, and else `u` (D40, D41). Up to
 * release 0.6, and for a host, all 32 digits before the room are random.
 */

export const idBytes = 16

const letterAt = 23
const roomAt = 2 * idBytes

/** Stands for the cluster while live results are empty, because `discard-local` awaits the room. */
export const emptiedHistory = 'nnnnnnnn'

/** What the user saw when a draft was made. */
export interface Seen {
  /** Names the cluster whose data were shown: the start of the snapshot's name (`historyOf`). */
  readonly history: string
  readonly hasDocument: boolean
}

export function draftId(random: string, seen: Seen | undefined, room: number | undefined): string {
  const mark = seen === undefined ? '' : (seen.hasDocument ? 's' : 'u') + seen.history
  return random.slice(0, roomAt - mark.length) + mark + (room?.toString(16) ?? '')
}

/** Empty for a draft of a lone database, of a release up to 0.5, or of an outbox of one room. */
export const roomDigitsOf = (id: string): string => id.slice(roomAt)

export function seenBy(id: string): Seen | undefined {
  const letter = id[letterAt]
  if (letter !== 's' && letter !== 'u') return undefined
  return { history: id.slice(letterAt + 1, roomAt), hasDocument: letter === 's' }
}
