/** Waits in real time. These use the global timers, so a page can sleep, too. */

export const sleep = (ms: number): Promise<void> => new Promise(resolve => setTimeout(resolve, ms))

/** Resolves after all pending promise reactions have run. Only in Node. */
export const nextTurn = (): Promise<void> => new Promise(resolve => setImmediate(resolve))
