/**
 * The hash of a draft's room follows the random digits of its id, where every outbox and every
 * release keeps it (D33).
 */

export const idBytes = 16

export const withRoom = (id: string, room: number | undefined): string => id + (room?.toString(16) ?? '')

/** Empty for a draft of a lone database, of a release up to 0.5, or of an outbox of one room. */
export const roomDigitsOf = (id: string): string => id.slice(2 * idBytes)
