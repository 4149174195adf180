/**
 * Vitest cannot end a test that never returns to the event loop, and then does not name it either.
 * So a thread watches whether the timers of this process run. Where it computes for minutes without
 * running them, the thread prints the last test that began and the present stack, and ends the
 * process, which counts as a failure.
 */
import { url as debuggerUrl } from 'node:inspector'
import { Worker } from 'node:worker_threads'
import { beforeEach } from 'vitest'
import { isDeep } from '../support/seeds.ts'

const isWatched = Symbol.for('harmonydb.hangWatch')
const beatMs = 1_000
/** A long search for a failing seed may compute for many minutes. */
const usualMsMax = (isDeep ? 60 : 5) * 60_000
const nameBytesMax = 1_000
const known = globalThis as { [isWatched]?: Buffer }

/** Returns the memory for the name of the present test. */
function watch(): Buffer {
  const beats = new Int32Array(new SharedArrayBuffer(4))
  const name = new SharedArrayBuffer(nameBytesMax)
  setInterval(() => Atomics.add(beats, 0, 1), beatMs).unref()
  const silentMsMax = Number(process.env.HANG_MS ?? usualMsMax)
  const workerData = { beats, name, silentMsMax }
  new Worker(new URL('hang-watch-thread.mjs', import.meta.url), { workerData }).unref()
  return Buffer.from(name)
}

if (debuggerUrl() === undefined) {
  // Test files share a process.
  known[isWatched] ??= watch()
  const name = known[isWatched]
  beforeEach(({ task }) => {
    name.fill(0)
    name.write(`${task.file.name} > ${task.name}`)
  })
}
