/**
 * The clock by which calls time out. For the client of a host, it stands still while data are being
 * transferred, so that a timeout measures silence, and a large transfer on a slow link does not
 * fail. Other cores use their ordinary clock.
 */
import type { Clock } from '../../platform.ts'
import type { Data } from '../ports/ports.ts'

/** The clock for deadlines. Its times cannot be compared with those of `clock`. */
export const timeoutClock = (clock: Data['clock']): Pick<Clock, 'now' | 'after'> => clock.timeouts ?? clock

export const withTimeouts = (clock: Data['clock'], timeouts: Pick<Clock, 'now' | 'after'>): Data['clock'] => ({
  now: () => clock.now(),
  wall: () => clock.wall(),
  after: (delayMs, run, onClosed) => clock.after(delayMs, run, onClosed),
  soon: run => clock.soon(run),
  afterMicrotasks: clock.afterMicrotasks,
  timeouts,
})
