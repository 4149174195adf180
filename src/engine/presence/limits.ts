/** The limits and times of presence. Tabs observe them, and hosts enforce them on guests. */

/** The largest state, and the largest data of a message, as encoded values. */
export const presenceBytesMax = 8 * 1024
export const nameLengthMax = 128
/** The limit for a user's id together with the claims that others see. */
export const whoBytesMax = 4 * 1024
export const messagesPerSecond = 50
export const messagesBurst = 200
/** Tabs of one peer that use presence. */
export const sessionsMax = 2_000

/** A tab sends at most one request with a state or messages in this time. */
export const sayEveryMs = 40
/** A hub sends news to each receiver at most once in this time. */
export const flushEveryMs = 25

export const tickMs = 1_000
/** After this many ticks of silence, a hub asks for a sign of life. */
export const askTicks = 4
/** After this many, it drops the tab, or the tabs of a neighbour. */
export const silentTicks = 8
/**
 * How long an absent tab is still shown, by the reason for its absence. Most tabs that lose their
 * connection come back at once. A silent one was already waited for, and gets only the time for a
 * relay to take over.
 */
export const graceMs = { left: 0, lost: 3_000, silent: 400 } as const
/** The most that a guest's request takes besides a state, or the name and data of one message. */
export const requestBytes = 64
