/** A wait with a time limit, whose timer ends with it. */

/** Undefined if the time is over first. */
export function atMost<T>(ms: number, work: Promise<T>): Promise<T | undefined> {
  return new Promise((resolve, reject) => {
    const timer = setTimeout(resolve, ms)
    void work.then(resolve, reject).then(() => clearTimeout(timer))
  })
}

export const whenAborted = (signal: AbortSignal): Promise<unknown> =>
  new Promise(resolve => (signal.aborted ? resolve(undefined) : signal.addEventListener('abort', resolve)))
