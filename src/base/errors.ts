/**
 * The one error type that users see. It is recognised by a brand, not by `instanceof`, which fails
 * across a worker boundary and between two copies of the package in one program.
 */
import { type Details, detailsOf, withDetails } from './error-details.ts'
import { legacyDetails } from './error-text.ts'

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

/** An error as it crosses a worker boundary: structured clone drops `code` and the brand. */
export interface ErrorRecord {
  readonly code: ErrorCode
  readonly message: string
  readonly retryable: boolean
  readonly maybeCommitted: boolean
  readonly issues?: readonly Issue[]
  readonly stack?: string
  /** Releases up to 0.3 send none. */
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
  withDetails(new HarmonyError(sent.code, sent.message, sent), sent.details ?? legacyDetails(sent))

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
