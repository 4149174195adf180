/**
 * Tells the errors that an app throws to refuse a call from those that happen to it. Messages of
 * the second kind name files, addresses, queries and code, which a visitor must not read.
 */

import { hasNodeStack, quotes } from '../../../../base/error-text.ts'
import { isHarmonyError } from '../../../../base/errors.ts'

/** What the engine throws for bugs, and `assert` for broken assumptions. */
const bugs: ReadonlySet<unknown> = new Set([
  'TypeError',
  'ReferenceError',
  'RangeError',
  'SyntaxError',
  'URIError',
  'EvalError',
  'AggregateError',
  'AssertionError',
])
/** Fields in errors of system calls, child processes, and the drivers of PostgreSQL and MySQL. */
const systemFields = ['errno', 'syscall', 'cmd', 'stderr', 'routine', 'sqlState']
/** Codes that Node does not write into the stack, and those of SQLite and of HTTP clients. */
const systemCodes =
  /^(?:ERR_(?:OSSL|SSL|TLS|CRYPTO|DLOPEN|SQLITE|FS|MODULE|ACCESS_DENIED)|MODULE_NOT_FOUND|SQLITE_|UND_ERR_|E(?:CONN|TIMEDOUT|NOTFOUND))/
const causesMax = 8

/** Whether the error is one of the system, or a bug, or has the message of one in its own. */
export function tellsOfSystem(error: unknown, message: string): boolean {
  let cause = error
  for (let i = 0; i < causesMax && typeof cause === 'object' && cause !== null; i++) {
    if (isOfSystem(cause) && (cause === error || quotes(message, cause))) return true
    cause = (cause as Partial<Error>).cause
  }
  return false
}

function isOfSystem(error: object): boolean {
  if (isHarmonyError(error)) return false
  const { name, code, stack } = error as Readonly<Record<string, unknown>>
  if (bugs.has(name) || systemFields.some(field => field in error)) return true
  if (Object.prototype.toString.call(error) === '[object DOMException]') return true
  // Apps have codes, too.
  return typeof code === 'string' && (systemCodes.test(code) || hasNodeStack({ name, code, stack }))
}
