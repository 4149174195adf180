/** What a session shares with its callers, which may run on a page without the engine. */

/** References to serials (`chained-checks.ts`) begin above the highest base of versions (BASE1). */
export const firstReference = 2 ** 52 + 2 ** 50
export const firstTag = 2 ** 52 + 2 ** 51
/** How many tagged writes a session remembers, and how many commands a leader. */
export const referableMax = 1024

/** An idle session may leave this many outcomes in the state machine (WRITE11). */
export const outcomesLeftMax = 16
