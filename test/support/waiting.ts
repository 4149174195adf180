/** Waits in real time. These use the global timers, so a page can sleep, too. */

export const sleep = (ms: number): Promise<void> => new Promise(resolve => setTimeout(resolve, ms))

/** Resolves after all pending promise reactions have run. Only in Node. */
export const nextTurn = (): Promise<void> => new Promise(resolve => setImmediate(resolve))

/** The limit only ends what hangs. */
export async function until(condition: () => boolean, what: string, timeoutMs = 60_000): Promise<void> {
  const end = performance.now() + timeoutMs
  while (!condition()) {
    if (performance.now() > end) throw new Error(`did not happen within ${timeoutMs} ms: ${what}`)
    await sleep(5)
  }
}
