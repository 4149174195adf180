/**
 * The last 16 bits of the fingerprint of a guest's rights (`rights-watch.ts`) stand for the history
 * of the data. In another one, which a host gets when it gives up its data to join a room, the same
 * versions name other data.
 */
const values = 2 ** 16

export const fingerprintOf = (rights: number, history: number): number => rights * values + history

/** As `historyOf` returns it for the names of states. */
export const historyIn = (fingerprint: number): string => (fingerprint % values).toString(16).padStart(8, '0')

/** The same from `About.history`, which has more bits: a replica may be years old. */
export const timelineOf = (history: string): string => history.slice(0, 4).padStart(8, '0')
