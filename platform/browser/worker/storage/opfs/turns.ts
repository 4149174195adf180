/** Decides in which turn of the event loop a flush runs. */

const turns = new MessageChannel()
const due: (() => void)[] = []
let isUrgent = false
turns.port1.onmessage = () => {
  isUrgent = false
  due.shift()?.()
}

/**
 * Defers a flush until the events that are already queued have been handled, so that their writes
 * share it.
 */
export function nextTurn(run: () => void): void {
  if (isUrgent) return queueMicrotask(run)
  due.push(run)
  turns.port2.postMessage(undefined)
}

/**
 * Runs work whose flushes wait for no other task. Chromium lets a worker that it terminates finish
 * its task, but starts no further one.
 */
export function withinThisTask(work: () => void): void {
  isUrgent = true
  turns.port2.postMessage(undefined)
  for (const run of due.splice(0)) queueMicrotask(run)
  work()
}

export const mayWaitForTask = (): boolean => !isUrgent
