/**
 * Clock, randomness and memory of a Node process. Timers do not keep the process running
 * (`keep-alive.ts`).
 */

import { randomFillSync } from 'node:crypto'
import { totalmem } from 'node:os'
import { provideAsyncContexts } from '../../src/base/async-context.ts'
import type { Clock, Random, WebAssemblyHost } from '../../src/platform.ts'
import { nodeContexts } from './async-contexts.ts'
import { clearTimeout, nextTick, nowMs, setImmediate, setTimeout, soon } from './timers.ts'

// Here, because all that runs a database in Node takes its clock from this file.
provideAsyncContexts(nodeContexts)

/** The longest delay that `setTimeout` takes. */
const delayMsMax = 2 ** 31 - 1

export const nodeClock: Clock = {
  now: nowMs,
  wall: () => Date.now(),
  after(delayMs, run) {
    const dueMs = nowMs() + delayMs
    let timer: NodeJS.Timeout
    // Node's timers may fire a fraction of a millisecond early by this clock; then the timer is set
    // again for the rest (CLOCK3).
    const arm = () => {
      const leftMs = Math.min(delayMsMax, Math.max(1, Math.ceil(dueMs - nowMs())))
      timer = setTimeout(() => (nowMs() < dueMs ? arm() : run()), leftMs)
      // A peer's ticks must not keep the process running. Calls and rooms do (`keep-alive.ts`).
      timer.unref()
    }
    arm()
    // Node has a list for each delay. It keeps that of a cleared timer until the delay has passed,
    // unless the timer is referenced. Short delays recur, so their lists are worth keeping.
    return () => clearTimeout(delayMs > 60_000 ? timer.ref() : timer)
  },
  soon: run => soon(run),
  // A tick that a microtask asks for runs after all other microtasks, and costs far less than a
  // turn of the event loop. Only Node itself promises that order.
  afterMicrotasks:
    process.versions.bun || process.versions.deno ? setImmediate : run => void Promise.resolve(run).then(nextTick),
}

/** Runs the callback after due timers and I/O. */
export const nextTurn = (run: () => void): void => void setImmediate(run)

export const nodeRandom: Random = {
  fill: bytes => void randomFillSync(bytes),
}

/** Node's types do not declare it. `node --jitless` has none. */
export const nodeWebAssembly = (globalThis as { readonly WebAssembly?: WebAssemblyHost }).WebAssembly

const mebibyte = 1024 * 1024

/** Asking the system reads four files. */
let system: { readonly machineBytes: number; readonly containerBytes: number } | undefined
const systemMemory = () => {
  system ??= { machineBytes: totalmem(), containerBytes: process.constrainedMemory() }
  return system
}

/**
 * The default of `cacheBytes`: an eighth of the machine's memory, or of the container's, from 64
 * MiB to 1 GiB. The cache grows to this size as pages are used.
 */
export function cacheBytesOf(
  machineBytes = systemMemory().machineBytes,
  containerBytes = systemMemory().containerBytes,
): number {
  // Without a limit, this is 0 or more than there is.
  const bytes = containerBytes > 0 ? Math.min(machineBytes, containerBytes) : machineBytes
  return Math.min(1024 * mebibyte, Math.max(64 * mebibyte, Math.floor(bytes / 8)))
}
