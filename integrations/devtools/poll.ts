/**
 * Keeps a view current by reading it again and again. A live result would do that with less work,
 * but it would be one of those that the devtools observe, and could delay the app's own.
 */

const everyMs = 1_000
const gapMsMin = 150
const gapMsMax = 15_000
/** The pause after a read is this many times as long as the read, so large data is read rarely. */
const restFactor = 10

export interface Poll {
  /** Reads at once, and goes on until `stop`. An answer to an earlier read is dropped. */
  start(): void
  stop(): void
  /** Something has changed. Reads as soon as the pause after the last read allows. */
  soon(): void
}

/**
 * @param isCheap The read costs next to nothing, so it needs no pause. If it is slow, the machine
 *   is busy, and a pause of ten times that would only keep an old answer on the screen.
 */
export function poll<T>(
  read: () => Promise<T>,
  show: (answer: T) => void,
  fail: (error: unknown) => void,
  { isCheap = false } = {},
): Poll {
  let run: { isWanted: boolean; timer?: ReturnType<typeof setTimeout> } | undefined

  async function again(): Promise<void> {
    stop()
    const mine: typeof run = { isWanted: false }
    run = mine
    const begunMs = performance.now()
    const tell = await read().then(
      answer => () => show(answer),
      error => () => fail(error),
    )
    if (run !== mine) return
    const endedMs = performance.now()
    const check = (): void => {
      const isDue = mine.isWanted || performance.now() - endedMs >= everyMs
      if (isDue && !document.hidden) void again()
      else mine.timer = setTimeout(check, gapMsMin)
    }
    const restMs = isCheap ? 0 : (endedMs - begunMs) * restFactor
    mine.timer = setTimeout(check, Math.min(gapMsMax, Math.max(gapMsMin, restMs)))
    tell()
    if (isCheap && mine.isWanted && run === mine) void again()
  }

  function stop(): void {
    clearTimeout(run?.timer)
    run = undefined
  }

  return {
    start: () => void again(),
    stop,
    soon() {
      if (run === undefined) return
      run.isWanted = true
      // A read that is under way has no timer yet, and is followed by another one.
      if (isCheap && run.timer !== undefined) void again()
    },
  }
}
