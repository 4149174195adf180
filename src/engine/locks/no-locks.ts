/**
 * What is reported without a lock table: the peer does not lead, or there is no peer. Kept apart
 * from the tables, because pages that only visit a host report it too.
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
