/** The limits and times of presence. Tabs keep them, and hosts enforce them on guests. */

/** Of a state, and of the data of a message, as encoded values. */
export const presenceBytesMax = 8 * 1024
export const nameLengthMax = 128
/** Of the id of a user together with the claims that others see. */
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
/** After so many ticks without a word, a hub asks for one. */
export const askTicks = 4
/** After so many, it gives up the tab, or the tabs of a neighbour. */
export const silentTicks = 8
/**
 * How long a tab is still shown, by the reason for its absence. After a connection has ended, most
 * come back at once. A silent one has had its time, and only a relay may still know of it.
 */
export const graceMs = { left: 0, lost: 3_000, silent: 400 } as const
/** What a guest's request has beside a state, or the name and the data of one message, at most. */
export const requestBytes = 64
