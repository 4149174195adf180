/** Adds a runner to a database that was opened with jobs or actions. Only then is this loaded. */
import type { Database } from '../../api/types.ts'
import { addRunner } from '../../kv/database/core-database.ts'
import { type RunnerOptions, TimerRunner } from './runner.ts'

/** The database stops the runner when it closes. */
export function openTimers(db: object, options: Omit<RunnerOptions, 'db'>): TimerRunner {
  const runner = new TimerRunner({ ...options, db: db as Database })
  addRunner(db, runner)
  return runner
}
