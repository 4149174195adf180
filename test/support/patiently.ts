/**
 * Options for `vi.waitFor` and `vi.waitUntil`. Their own limit is one second, which a busy machine
 * may spend on another process. This one only ends what hangs, like that of `expect.poll`.
 */
export const patiently = { timeout: 60_000, interval: 10 }
