/**
 * Levels let peers of different releases share a room. `docs/internals/levels.md` says how to add a
 * format.
 *
 * LEVEL1  A room has one level, in the configuration of space 0. It says which formats may appear
 *       in the log, in snapshots, keys and values. Level 1 needs no field.
 * LEVEL2  Every peer writes at the room's level. So a rollback works until the level rises.
 * LEVEL3  The level rises when the application first uses a feature that needs it. It never falls.
 *       `levelMax` on the caller or on a voter holds it down.
 */

import { detailsOf, withDetails } from './error-details.ts'
import { HarmonyError } from './errors.ts'

/**
 * Each format that one peer writes and others read, with the level from which it may appear. A
 * format that changes gets a new row. `test/golden/levels` has the bytes of each row.
 */
export const formatLevels = {
  configuration: 1,
  configurationWithEveryone: 1,
  sessionCommand: 1,
  dissolveCommand: 1,
  writesCommand: 1,
  phaseCommand: 1,
  applyNote: 1,
  snapshotPiece: 1,
  spaceRow: 1,
  key: 1,
  storedValue: 1,
  value: 1,
  document: 1,
  indexEntry: 1,
  catalog: 1,
  /** 0.2 reads it, and does not write it (K11). */
  catalogWithEmpties: 1,
  draftMark: 1,
  guestRow: 1,
  /** Only hosts of many rooms have these, and 0.2 is none. */
  hostRow: 1,
  /** 0.2 stores it with the other reserved rows, and runs no timers. */
  timerRow: 1,
  /** 0.2 keeps these rows, and does not read them. */
  callResultRow: 1,
  /** With totals, or indexes with `words` or `fold`. 0.2 would not maintain them. */
  catalogFormat2: 2,
  /** With a Blob or a File, also as a document. 0.2 cannot decode it. */
  valueWithBlob: 2,
  /** 0.3 would wait for a voter that it cannot reach. */
  configurationWithWitness: 3,
  /** Compressed, and as deltas. Only a witness stores them so. */
  packedEntry: 4,
  packedPiece: 4,
}

/** The highest level that this build can read. */
export const buildLevel: number = Math.max(...Object.values(formatLevels))

/** What a build of protocol version 1 reads: neither documents, nor spaces, nor `everyone`. */
export const firstReleaseLevel = 0

/** Levels have 16 bits. As `levelMax`, this number holds nothing down. */
export const anyLevel = 0xffff

export const levelTooHigh = (level: number): HarmonyError =>
  new HarmonyError(
    'VERSION_MISMATCH',
    `this database is at level ${level}, but this version of HarmonyDB supports only level ${buildLevel}: use a newer one`,
  )

/** Refuses a call because the level of its room cannot rise. */
export const levelRefusal = (level: number, obstacle: string): HarmonyError =>
  withDetails(new HarmonyError('VERSION_MISMATCH', `this call needs level ${level}, but ${obstacle}`), { level })

export const isLevelRefusal = (error: HarmonyError): boolean => detailsOf(error).level !== undefined

/** Which of two builds is the old one, seen from the peer that reports it. */
export type OutdatedSide = 'self' | 'other'

/** A VERSION_MISMATCH between two running builds, for which it is known which one is old. */
export class OutdatedError extends HarmonyError {
  readonly side: OutdatedSide

  constructor(side: OutdatedSide, message: string) {
    super('VERSION_MISMATCH', message)
    this.side = side
  }
}

/** The other side has proved that it belongs to the room, and this build is too old for it. */
export class BelowLevelError extends OutdatedError {}
