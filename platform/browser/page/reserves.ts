/**
 * Scripts that a page needs only later, when its network may be gone: the one for a log-out, and
 * the copy of its worker. Loading them at once would delay the first rows, so they wait a moment.
 */

/** Long enough for the first query and the first paint, on a slow device too. */
const delayMs = 1000

const waiting = new Set<() => Promise<unknown>>()
let timer: ReturnType<typeof setTimeout> | undefined

/** A failure is ignored here. The call that needs the script tries again, and reports it. */
export function keepInReserve(load: () => Promise<unknown>): void {
  waiting.add(load)
  timer ??= setTimeout(loadReserves, delayMs)
}

/** Ends the delay. A page that closes or deletes a database is likely to need its reserves next. */
export function loadReserves(): void {
  clearTimeout(timer)
  timer = undefined
  for (const load of waiting) load().catch(() => {})
  waiting.clear()
}
