/** Decides when each job starts. */
// @ts-check

/** @import { Job } from './plan.mjs' */

/**
 * Starts the jobs in their order, each when a lane is free and its builds have ended.
 * @param {readonly Job[]} jobs
 * @param {number} lanes
 * @param {(job: Job) => Promise<void>} run
 */
export async function inLanes(jobs, lanes, run) {
  const waiting = new Set(jobs)
  /** @type {Map<Job, Promise<unknown>>} */
  const running = new Map()
  /** @param {Job} job */
  const isReady = ({ needs, playwright }) =>
    ![...waiting, ...running.keys()].some(({ name }) => needs?.includes(name)) &&
    // Playwright empties the folders of its projects when it starts.
    ![...running.keys()].some(other => other.playwright?.some(project => playwright?.includes(project)))
  for (;;) {
    for (const job of waiting) {
      if (running.size === lanes || !isReady(job)) continue
      waiting.delete(job)
      const ended = run(job).then(() => running.delete(job))
      running.set(job, ended)
    }
    if (running.size === 0) return
    await Promise.race(running.values())
  }
}
