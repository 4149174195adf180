/**
 * The host's timers as they were when this module was loaded. Test runners replace the global ones
 * (`vi.useFakeTimers()`, `jest.useFakeTimers()`), and an open database must go on all the same.
 */
import * as timers from 'node:timers'

export const { setTimeout, clearTimeout, setInterval, clearInterval, setImmediate } = timers
export const soon = globalThis.queueMicrotask
export const { nextTick } = process
/** Milliseconds, with fractions, by a clock that never goes back. */
export const nowMs: () => number = performance.now.bind(performance)
