/** The errors of a write that ends without an outcome from the state machine. */
import * as advice from '../../../base/advice.ts'
import { withDetails } from '../../../base/error-details.ts'
import { HarmonyError } from '../../../base/errors.ts'
import type { ReturnReason } from '../network/wire.ts'
import { noSpacesBesideWitness, witnessIsFull } from '../peer-errors.ts'

/** The error for a write that the leader returned for good. Undefined: it is sent again. */
export function finalRefusal(reason: ReturnReason, maybeCommitted: boolean): HarmonyError | undefined {
  if (reason === 'quota')
    return withDetails(new HarmonyError('QUOTA', witnessIsFull, { maybeCommitted }), { limit: 'bytes' })
  if (reason === 'no-spaces') return noSpacesBesideWitness()
  const message = 'the leader does not support this write: update all peers to the same version'
  return reason === 'invalid' ? new HarmonyError('VERSION_MISMATCH', message) : undefined
}

export const backlogError = (count: number, bytes: number): HarmonyError =>
  new HarmonyError(
    'TIMEOUT',
    `${count} writes (${bytes} bytes) wait already; await some of them before you send more`,
    {
      retryable: true,
    },
  )

export const unknownError = (why: string): HarmonyError =>
  new HarmonyError(
    'COMMIT_UNKNOWN',
    `it is unknown whether the write was committed: ${why}. Read the key before you try again`,
  )

export const sessionGoneError = (): HarmonyError =>
  unknownError('it was under way when another tab took over the database, and its session or its cluster is gone')

export const busyError = (): HarmonyError =>
  new HarmonyError(
    'CONFLICT',
    'a transaction across spaces had locked a key of this write, and was not decided in time; nothing was written. Try again',
    { retryable: true },
  )

export const discardedError = (): HarmonyError =>
  new HarmonyError(
    'CONFLICT',
    'this peer has given up its data to join another cluster; nothing was written there. Read again and retry',
    { retryable: false },
  )

export function timeoutError(everSent: boolean): HarmonyError {
  if (everSent) return unknownError('no answer came in time')
  return new HarmonyError(
    'TIMEOUT',
    `the write did not reach a leader in time and was not made; try again, or set ${advice.longerTimeout}`,
  )
}

export const behindPreparedError = (maybeCommitted: boolean): HarmonyError =>
  new HarmonyError(
    'TIMEOUT',
    'an earlier write still waits for a prepared transaction, so this one was not sent; decide that transaction, and try again',
    { maybeCommitted },
  )
