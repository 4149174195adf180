/**
 * Workarounds for node-datachannel (libdatachannel in this process):
 *
 * - A JavaScript exception inside one of its callbacks aborts the process. `shielded` catches it
 *   and throws it again in a separate event-loop turn, as an ordinary uncaught exception.
 * - It closes connections and channels that JavaScript collects. `keep` retains them until they
 *   have closed.
 * - It must not run in `worker_threads`, because it aborts the process when the thread ends
 *   (`assertMainThread`).
 * - Its threads and closing connections keep the process alive for a moment: close the transport,
 *   then call `process.exit()`. The library's `cleanup()` is not called, because it crashes once
 *   channels were collected.
 * - If a channel's `close()` meets the other side's, the library may never report the close. That
 *   callback then keeps the process alive for good. So only the connection is closed, unless it is
 *   an adopted one.
 * - All channels of a connection share SCTP's send buffer, 1 MiB by default, so urgent messages
 *   wait behind bulk data. `tune` reduces it to 256 KiB for the whole process. Measured: a message
 *   beside a full bulk lane arrives after 20 ms instead of 120, and bulk transfer is no slower. The
 *   cost is a limit of 256 KiB for each round trip on long paths.
 */
import os from 'node:os'
import { isMainThread } from 'node:worker_threads'
import { HarmonyError } from '../../../src/base/errors.ts'
import { loadPackage } from '../native-package.ts'

export const nodeDataChannel = loadPackage<typeof import('node-datachannel')>('node-datachannel')

import { clearTimeout, setImmediate, setTimeout } from '../timers.ts'

/** @throws HarmonyError VALIDATION in a worker thread. */
export function assertMainThread(): void {
  if (isMainThread) return
  throw new HarmonyError(
    'VALIDATION',
    'WebRTC in Node works on the main thread only: open the database there, not in worker_threads',
  )
}

let tuned = false

/** Must run before the first connection of the process. */
export function tune(): void {
  if (tuned) return
  tuned = true
  nodeDataChannel.setSctpSettings({ sendBufferSize: 262_144 })
}

export function shielded<A extends readonly unknown[]>(callback: (...args: A) => void): (...args: A) => void {
  return (...args) => {
    try {
      callback(...args)
    } catch (error) {
      setImmediate(() => {
        throw error
      })
    }
  }
}

/** After this time, everything has closed, whether the library reported it or not. */
const closingMsMax = 5_000

/** An object that is closing has a timer. */
const kept = new Map<object, NodeJS.Timeout | undefined>()

export function keep(object: object): void {
  kept.set(object, undefined)
}

export function release(object: object): void {
  clearTimeout(kept.get(object))
  kept.delete(object)
}

/** The library sometimes does not report a close. */
export function releaseAtLatest(object: object): void {
  if (kept.has(object)) kept.set(object, setTimeout(() => release(object), closingMsMax).unref())
}

/** For tests: the number of connections and channels that have not closed yet. */
export function keptCount(): number {
  return kept.size
}

/** The library offers no address of loopback or of this interface, which containers use. */
const ignoredInterface = 'docker0'

/**
 * '127.0.0.1' if the library would offer no address at all: without a network, peers on the same
 * machine still connect. Ask before each connection, because networks come and go.
 */
export function bindAddressNeeded(interfaces = os.networkInterfaces()): string | undefined {
  for (const [name, addresses] of Object.entries(interfaces)) {
    if (name === ignoredInterface) continue
    for (const address of addresses ?? []) {
      const linkLocal = address.family === 'IPv6' && address.address.toLowerCase().startsWith('fe80:')
      if (!address.internal && !linkLocal) return undefined
    }
  }
  return '127.0.0.1'
}
