/**
 * The lock status of a peer that has no lock table. It has a file of its own, so that a browser
 * page that only connects to a host can report it without loading the table's code.
 */
import type { LockStatus } from './lock-service.ts'

export const noLocks: LockStatus = {
  spans: 0,
  waiting: 0,
  granted: 0,
  waited: 0,
  deadlocks: 0,
  wounds: 0,
  deaths: 0,
}
