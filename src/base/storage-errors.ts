/**
 * Checks and errors that all storage adapters share, and the advice that goes with damaged files: a
 * user reads the same words on every platform.
 */
import { assert } from './assert.ts'
import { HarmonyError } from './errors.ts'

/**
 * A cluster counts on each member to remember its votes and the entries that it acknowledged. An
 * old copy has forgotten some, so only a database outside a cluster may be restored from one.
 */
const remedy =
  'If this peer is in a cluster, delete its storage and join again as a new member; never restore an old copy. ' +
  'A database that is not in a cluster can be restored from a copy made while it was closed.'

/** CORRUPT, with what to do next. `problem` is a sentence without its full stop. */
export function damagedStorage(problem: string): HarmonyError {
  return new HarmonyError('CORRUPT', `${problem}. ${remedy}`)
}

/** A log file in a message. The main one is called `log`. */
export const shownLog = (name: string): string => (name === 'log' ? 'the log' : `the log "${name}"`)

const kindNames = { log: 'a log file', pages: 'a page file' } as const

/** `found` is the kind that the file has; the caller asked for the other one. */
export function wrongKind(name: string, found: keyof typeof kindNames): HarmonyError {
  const asked = found === 'log' ? 'pages' : 'log'
  return new HarmonyError('CORRUPT', `cannot open "${name}" as ${kindNames[asked]}: it is ${kindNames[found]}`)
}

export function alreadyOpen(name: string): HarmonyError {
  return new HarmonyError('LOCKED', `cannot open "${name}": it is open already`)
}

export function openWhenRemoved(name: string): HarmonyError {
  return new HarmonyError('LOCKED', `cannot remove "${name}": it is open; close it first`)
}

/** The error of a read outside the log's range; undefined if the read is within it. */
export function readOutsideLog(
  name: string,
  log: { readonly start: number; readonly end: number },
  offset: number,
  length: number,
): HarmonyError | undefined {
  const { start, end } = log
  if (length >= 0 && offset >= start && offset + length <= end) return undefined
  const asked = `bytes ${offset} to ${offset + length}`
  return new HarmonyError('CORRUPT', `cannot read ${asked} of the log "${name}": it holds bytes ${start} to ${end}`)
}

const nameForm = /^[a-z0-9-]{1,32}$/

export function assertFileName(name: string): void {
  assert(nameForm.test(name), `a file name has 1 to 32 of a-z, 0-9 and '-': ${name}`)
}

/** Page files are read and written in whole sectors, up to a limit at once. */
export function assertExtent(
  pages: { readonly sectorBytes: number; readonly extentBytesMax: number },
  offset: number,
  length: number,
): void {
  const { sectorBytes, extentBytesMax } = pages
  assert(offset >= 0 && offset % sectorBytes === 0 && length % sectorBytes === 0, 'an extent has whole sectors')
  assert(length > 0 && length <= extentBytesMax, 'an extent has 1 to extentBytesMax bytes')
}
