/**
 * The one error type that users see. It is recognised by a brand, not by `instanceof`, which fails
 * across a worker boundary and between two copies of the package in one program.
 *
 * A loop that repeats a `final` error (`failureOf`) says why. One that reads its conditions again
 * may repeat a CONFLICT, and one that outlives the closed host, room or tab may repeat CLOSED.
 */
import { type Details, detailsOf, withDetails } from './error-details.ts'

export const errorCodes = [
  'CONFLICT',
  'DEADLOCK',
  'NO_QUORUM',
  'COMMIT_UNKNOWN',
  'TIMEOUT',
  'ABORTED',
  'READ_ONLY',
  'SNAPSHOT_TOO_OLD',
  'QUOTA',
  'STORAGE_LOST',
  'CORRUPT',
  'LOCKED',
  'VALIDATION',
  'UNIQUE',
  'EXISTS',
  'ABSENT',
  'TOO_LARGE',
  'INVALID_KEY',
  'INVALID_VALUE',
  'NOT_MEMBER',
  'ROOM_CONFLICT',
  'UNAUTHORIZED',
  'VERSION_MISMATCH',
  'REFERENCED',
  'REFUSED',
  'FORBIDDEN',
  'CLOSED',
  'BOUND',
] as const

export type ErrorCode = (typeof errorCodes)[number]

/** Codes whose cause may pass within moments: the same call can be made again unchanged. */
const retryableByNature: ReadonlySet<ErrorCode> = new Set<ErrorCode>(['DEADLOCK', 'NO_QUORUM', 'TIMEOUT'])

const noIssues: readonly Issue[] = Object.freeze([])
const brand = '@harmonydb/error'

/** What is wrong with a part of a document, in the form that Standard Schema gives it. */
export interface Issue {
  readonly message: string
  /** Names of fields and positions in arrays, from the outside in. Empty: the whole document. */
  readonly path: readonly (string | number)[]
}

export interface ErrorDetails {
  /** Can the same call succeed if it is made again unchanged? Default: by the code. */
  readonly retryable?: boolean
  /** Can the write have been committed nevertheless? Default: only for COMMIT_UNKNOWN. */
  readonly maybeCommitted?: boolean
  readonly cause?: unknown
  readonly issues?: readonly Issue[] | undefined
}

/**
 * Every failure that a user can meet: a `code`, what is known of its effect, and a message that
 * says what to do next.
 */
export class HarmonyError extends Error {
  override readonly name = 'HarmonyError'
  readonly code: ErrorCode
  /** Whether the same call can succeed if you retry it unchanged. */
  readonly retryable: boolean
  /** Whether the write may have been committed despite the error. */
  readonly maybeCommitted: boolean
  /** For documents of collections: which fields are wrong, taken or missing. Otherwise empty. */
  readonly issues: readonly Issue[]
  /**
   * Why the app has refused this, in its own words: the text that a rule has returned, or a call
   * has thrown. For a draft, it is `Draft.reason`. Show `error.reason ?? error.message`.
   */
  declare readonly reason?: string

  constructor(code: ErrorCode, message: string, details: ErrorDetails = {}) {
    super(message, details.cause === undefined ? undefined : { cause: details.cause })
    this.code = code
    this.retryable = details.retryable ?? retryableByNature.has(code)
    this.maybeCommitted = details.maybeCommitted ?? code === 'COMMIT_UNKNOWN'
    this.issues = details.issues ?? noIssues
    Object.defineProperty(this, brand, { value: true })
    // With the same code, it only rewords its cause.
    if (isHarmonyError(details.cause, code)) withDetails(this, detailsOf(details.cause))
  }

  /** Returns the error as plain data, so that `JSON.stringify` includes the message. */
  toJSON(): object {
    const { name, code, message, retryable, maybeCommitted, issues, reason } = this
    return { name, code, message, retryable, maybeCommitted, issues, ...(reason && { reason }) }
  }
}

/**
 * Creates an error without a stack, for places where the stack would hold only frames of the
 * library. Collecting it costs ten times as much as the rest, and some errors come thousands of
 * times a second. Only V8 has this limit; other platforms collect the stack.
 */
export function withoutStack<E extends Error>(make: () => E): E {
  const host = Error as { stackTraceLimit?: number }
  const { stackTraceLimit } = host
  // Hardened realms make the limit read-only.
  const isWritable = Object.getOwnPropertyDescriptor(Error, 'stackTraceLimit')?.writable === true
  if (stackTraceLimit === undefined || !isWritable) return make()
  host.stackTraceLimit = 0
  try {
    return make()
  } finally {
    host.stackTraceLimit = stackTraceLimit
  }
}

/**
 * Tells whether an error comes from HarmonyDB, and has this `code` if you name one. Unlike
 * `instanceof`, it works across workers and copies of the package.
 * @example
 * ```ts
 * import { isHarmonyError } from 'harmonydb'
 *
 * try {
 *   await db.collections.tasks.insert({ id: 'milk', title: 'Buy milk' })
 * } catch (error) {
 *   console.log(isHarmonyError(error, 'EXISTS')) // true
 * }
 * ```
 */
export function isHarmonyError(error: unknown, code?: ErrorCode): error is HarmonyError {
  if (typeof error !== 'object' || error === null) return false
  if ((error as Record<string, unknown>)[brand] !== true) return false
  return code === undefined || (error as HarmonyError).code === code
}

/**
 * What an error means to a loop that could repeat the failed step.
 * - `outage`: others did not answer. The step had no effect, and may succeed once they are back.
 * - `throttled`: a rate limit or a full backlog has refused it. It may succeed after a pause.
 * - `race`: it has lost against other work. An attempt that reads again may succeed.
 * - `unknown-outcome`: one of those, but the step may have committed. Repeat it only if it cannot
 *   take effect twice.
 * - `final`: the same step would fail again, or must not run again. It may be `maybeCommitted`, as
 *   when the device has left its room during a write.
 */
export type Failure = 'outage' | 'throttled' | 'race' | 'unknown-outcome' | 'final'

/** Anything but a `HarmonyError` is a bug or the app's own error, and so it is final. */
export function failureOf(error: unknown): Failure {
  if (!isHarmonyError(error)) return 'final'
  const failure = failureByCode(error)
  return error.maybeCommitted && failure !== 'final' ? 'unknown-outcome' : failure
}

function failureByCode(error: HarmonyError): Failure {
  const { code, retryable, maybeCommitted } = error
  switch (code) {
    case 'NO_QUORUM':
    case 'TIMEOUT':
      // Without either flag, the app's own function does not return.
      if (!retryable && !maybeCommitted) return 'final'
      return detailsOf(error).limit === undefined ? 'outage' : 'throttled'
    case 'CLOSED': // Retryable while a recovery or a merge replaces the peer.
      return retryable ? 'outage' : 'final'
    case 'TOO_LARGE': // Retryable if too many calls wait, or too much is prepared.
      return retryable ? 'throttled' : 'final'
    case 'CONFLICT': // Not retryable if a condition of the request is false, as it will stay.
      return retryable ? 'race' : 'final'
    case 'DEADLOCK': // The other transaction can go on now.
    case 'SNAPSHOT_TOO_OLD': // The next attempt takes a new snapshot.
      return 'race'
    case 'COMMIT_UNKNOWN':
      return 'unknown-outcome'
    // The request itself is wrong.
    case 'VALIDATION':
    case 'INVALID_KEY':
    case 'INVALID_VALUE':
    case 'READ_ONLY':
    // The stored data rule it out.
    case 'UNIQUE':
    case 'EXISTS':
    case 'ABSENT':
    case 'REFERENCED':
    case 'BOUND':
    // The app or its rules have decided against it.
    case 'ABORTED':
    case 'REFUSED':
    case 'FORBIDDEN':
    case 'UNAUTHORIZED':
    // This peer is not in the room for which it was meant. A repetition could commit elsewhere.
    case 'NOT_MEMBER':
    case 'ROOM_CONFLICT':
    // A person has to free space, restore the store, end another process, or update the app.
    case 'QUOTA':
    case 'STORAGE_LOST':
    case 'CORRUPT':
    case 'LOCKED':
    case 'VERSION_MISMATCH':
      return 'final'
    default:
      // A newer release may send a code that this one lacks.
      code satisfies never
      return 'final'
  }
}

/** An error as it crosses a worker boundary: structured clone drops `code` and the brand. */
export interface ErrorRecord {
  readonly code: ErrorCode
  readonly message: string
  readonly retryable: boolean
  readonly maybeCommitted: boolean
  readonly issues?: readonly Issue[]
  readonly stack?: string
  /** A tab or a worker that is too old may refuse without them. */
  readonly details?: Details | undefined
}

export function errorToRecord(error: HarmonyError): ErrorRecord {
  const { code, message, retryable, maybeCommitted, issues, stack } = error
  const details = detailsOf(error)
  const record = { code, message, retryable, maybeCommitted, details, ...(stack === undefined ? {} : { stack }) }
  return issues.length === 0 ? record : { ...record, issues }
}

/** An error that another thread, tab or platform has sent. */
export const receivedError = (sent: Pick<ErrorRecord, 'code' | 'message' | 'details'> & ErrorDetails): HarmonyError =>
  withDetails(new HarmonyError(sent.code, sent.message, sent), sent.details ?? {})

export function errorFromRecord(record: ErrorRecord): HarmonyError {
  const error = receivedError(record)
  if (record.stack !== undefined) error.stack = record.stack
  return error
}

export const databaseClosed = (): HarmonyError => new HarmonyError('CLOSED', 'this database was closed; open it again')

/** The text of anything that was thrown. */
export const messageOf = (error: unknown): string => (error instanceof Error ? error.message : String(error))

/** Returns the value of a `Result`, or throws its error. */
export function unwrap<T>(
  result: { readonly ok: true; readonly value: T } | { readonly ok: false; readonly error: HarmonyError },
): T {
  if (result.ok) return result.value
  throw result.error
}
