/**
 * Exit statuses: one for each kind of failure, so that scripts can tell them apart without reading
 * the text.
 */
import { readFileSync } from 'node:fs'
import { messageOf } from '../../src/base/errors.ts'
import { type ErrorCode, HarmonyError, isHarmonyError } from '../../src/index.ts'
import { forCommands } from './advice.ts'

export const exitStatus = {
  done: 0,
  failed: 1,
  usage: 2,
  notFound: 3,
  unavailable: 4,
  locked: 5,
  corrupt: 6,
  conflict: 7,
  refused: 8,
} as const

export type ExitStatus = (typeof exitStatus)[keyof typeof exitStatus]

export const exitStatusHelp = `Exit status:
  0  success
  1  other failure (see the message); import: some records were not imported; check: the history violates the model
  2  usage: unknown option, or an invalid key, value or file
  3  no such key, room or timer
  4  temporarily unavailable: no quorum, time-out, unknown outcome; check: undecided
  5  locked: the directory or the port is in use by another process
  6  the stored data is damaged, lost, or has an unsupported version
  7  conflict: a condition or a bound does not hold, or two rooms cannot merge
  8  refused: wrong secret, not a member`

/** Ends the command with this status. The message, unless empty, goes to standard error. */
export class CommandExit extends Error {
  override readonly name = 'CommandExit'
  readonly status: ExitStatus

  constructor(status: ExitStatus, message: string) {
    super(message)
    this.status = status
  }
}

export const usage = (message: string): CommandExit => new CommandExit(exitStatus.usage, message)

export function statusOfCode(code: ErrorCode): ExitStatus {
  switch (code) {
    case 'VALIDATION':
    case 'INVALID_KEY':
    case 'INVALID_VALUE':
    case 'TOO_LARGE':
      return exitStatus.usage
    case 'NO_QUORUM':
    case 'TIMEOUT':
    case 'COMMIT_UNKNOWN':
    case 'DEADLOCK':
    case 'ABORTED':
    case 'CLOSED':
    case 'SNAPSHOT_TOO_OLD':
      return exitStatus.unavailable
    case 'LOCKED':
      return exitStatus.locked
    case 'CORRUPT':
    case 'STORAGE_LOST':
    case 'VERSION_MISMATCH':
      return exitStatus.corrupt
    case 'CONFLICT':
    case 'UNIQUE':
    case 'BOUND':
    case 'EXISTS':
    case 'ABSENT':
    case 'REFERENCED':
    case 'ROOM_CONFLICT':
      return exitStatus.conflict
    case 'UNAUTHORIZED':
    case 'NOT_MEMBER':
    case 'READ_ONLY':
    case 'REFUSED':
    case 'FORBIDDEN':
      return exitStatus.refused
    case 'QUOTA':
      return exitStatus.failed
  }
}

export interface Failure {
  readonly status: ExitStatus
  /** For standard error; empty for none. */
  readonly text: string
}

export function failureOf(error: unknown): Failure {
  if (error instanceof CommandExit) return { status: error.status, text: forCommands(error.message) }
  if (isHarmonyError(error)) return { status: statusOfCode(error.code), text: describe(error) }
  // A bug or a failure of the system: a report needs the stack.
  const text = error instanceof Error ? (error.stack ?? error.message) : String(error)
  return { status: exitStatus.failed, text }
}

export function describe(error: unknown): string {
  if (!isHarmonyError(error)) return messageOf(error)
  const effect = error.maybeCommitted ? ' (the write may have been committed)' : ''
  return `${error.code}: ${forCommands(error.message)}${effect}`
}

/** Wraps the error of a system call in a HarmonyError. */
export function systemFailure(what: string, cause: unknown): HarmonyError {
  const { code = '', message = String(cause) } = cause as NodeJS.ErrnoException
  return new HarmonyError(isFull(cause) ? 'QUOTA' : 'VALIDATION', `${what}: ${code === '' ? message : code}`, { cause })
}

/** Reads a file that an option names. @throws HarmonyError */
export function readNamedFile(path: string): Buffer {
  try {
    return readFileSync(path)
  } catch (cause) {
    throw systemFailure(`${path} cannot be read`, cause)
  }
}

/** Whether a system call failed because the disk, the quota or the file is full. */
export const isFull = (cause: unknown): boolean =>
  ['ENOSPC', 'EDQUOT', 'EFBIG'].includes((cause as NodeJS.ErrnoException).code ?? '')
