/** Turns errors into answers that tell a guest nothing of the host and of closed data. */
import { HarmonyError, isHarmonyError } from '../base/errors.ts'
import type { Answer } from './answers.ts'

/** An error that was made for the guest, so its message can be sent. */
export class ForGuest extends Error {
  readonly error: HarmonyError

  constructor(error: HarmonyError) {
    super(error.message)
    this.error = error
  }
}

export const overLimit = (name: string, meaning: string): ForGuest =>
  new ForGuest(new HarmonyError('TIMEOUT', `too much at once: ${meaning} (limit ${name}); wait a moment, then retry`))

/** The messages of a host may speak of its files, and of data that the guest may not read. */
const told: Readonly<Record<string, string>> = {
  NO_QUORUM: 'the room has no leader at the moment; retry',
  TIMEOUT: 'the host did not finish in time; retry',
  SNAPSHOT_TOO_OLD: 'this state has expired; read again from the beginning',
  CLOSED: 'this watch has ended; start a new one',
  COMMIT_UNKNOWN: 'the host does not know whether this write took effect; read the keys',
}

/**
 * U12  What a guest is told depends on nothing that it may not read.
 * @param report Receives what the guest is not told.
 */
export function errorAnswer(error: unknown, report: (error: unknown) => void): Answer & { readonly type: 'error' } {
  if (error instanceof ForGuest) {
    const { code, retryable, message, issues } = error.error
    return { type: 'error', code, retryable, message, issues }
  }
  const code = !isHarmonyError(error) ? 'TIMEOUT' : error.maybeCommitted ? 'COMMIT_UNKNOWN' : error.code
  const message = isHarmonyError(error) ? told[code] : undefined
  if (message !== undefined) {
    return { type: 'error', code, retryable: code === 'NO_QUORUM' || code === 'TIMEOUT', message }
  }
  report(error)
  return { type: 'error', code: 'TIMEOUT', retryable: true, message: 'the host cannot answer at the moment; retry' }
}

/** Errors of the database, in contrast to those of a rule. */
export const isPassing = (error: unknown): boolean =>
  (['NO_QUORUM', 'TIMEOUT', 'CONFLICT', 'SNAPSHOT_TOO_OLD', 'CLOSED'] as const).some(code =>
    isHarmonyError(error, code),
  )
