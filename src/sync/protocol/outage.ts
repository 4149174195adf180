/** Tells an outage from a refusal in what the app's code for sign-ins throws. */

/** What `fetch` says in Node, Chromium, Firefox and WebKit. */
const failedFetch = /^(fetch failed|Failed to fetch|NetworkError when|Load failed)/
const timeouts: readonly unknown[] = ['TimeoutError', 'JWKSTimeout']

/** Whether a server could not be reached, so that the same sign-in may succeed later. */
export function isOutage(error: unknown): boolean {
  if (typeof error !== 'object' || error === null) return false
  const { retryable, syscall, name, message } = error as Readonly<Record<string, unknown>>
  if (typeof retryable === 'boolean') return retryable
  return syscall !== undefined || timeouts.includes(name) || (typeof message === 'string' && failedFetch.test(message))
}
