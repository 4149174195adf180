/**
 * Keeps the versions of a restored database apart from those of the database that was lost. Both
 * would count from 1, and an app that has stored version 9 of the lost one would go on watching, or
 * overwrite a key, as if that were version 9 of the new one.
 *
 * BASE1  With the first write of an import or a restore, a group's versions skip to a *base* that
 *       no other history uses. It comes from the leader's clock, so that a later restore has
 *       greater versions, and from chance, for clocks that agree. Further imports keep it.
 * BASE2  A version that a group has skipped belongs to another history. A watch from it gets
 *       `resync`, and a read at it is refused. No key has it, so a condition on it fails.
 * BASE3  A restored witness takes its rooms back in time, so their next leaders take a new base.
 *       They learn of the restore from a leap of the term (`raft/random-terms.ts`).
 * BASE4  No epoch begins with a leap. An epoch lasts until the next one's first version, so the one
 *       before would seem to have the skipped versions, and a merge would leave lost commits out.
 *       So the leader begins its epoch with an empty command, whose version counts as skipped too.
 *
 * A write asks for the base with a condition that always holds, and the base is just the timestamp
 * of its entry. So followers apply it like any other.
 *
 * With a correct clock, the new versions are greater than the lost ones, unless those come from a
 * restore within the last minute.
 *
 *   skips = varint count, each: varint after | varint before
 */
import type { ByteReader, ByteWriter } from '../../base/byte-codec.ts'
import { equalBytes } from '../../base/bytes.ts'
import { type Timestamp, timestamp } from '../../base/ids.ts'
import type { Command, WriteCheck } from './state-machine/command.ts'
import { systemRows } from './system-rows.ts'

/** No group gets this far by counting. */
const baseMin = 2 ** 48
/** More than a group can commit, so its versions never reach the base of a later restore. */
const versionsPerMs = 1024
/** The year 2109. A version stays a safe integer, however wrong the clock is. */
const wallMsMax = 2 ** 42

export const asksForBase: WriteCheck = { key: systemRows.versionBase.from, at: timestamp(0) }

const isRequest = ({ key }: WriteCheck): boolean => equalBytes(key, asksForBase.key)

export const wantsBase = (command: Command): boolean =>
  command.type === 'writes' && command.writes.some(({ checks }) => checks.some(isRequest))

export const hasBase = (at: number): boolean => at >= baseMin

/** @param random 32 bits. They shift the base by up to 16 seconds' worth of versions. */
export const newBase = (wallMs: number, random: number): Timestamp =>
  timestamp(baseMin + Math.min(wallMs, wallMsMax) * versionsPerMs + (random >>> 8))

/** The versions between these two were never used. */
export interface Skip {
  readonly after: number
  readonly before: number
}

/** Shorter gaps come from lost proposals, whose versions no app has seen. */
const skipMin = 2 ** 20
const skipsMax = 16

export const isLeap = (last: Timestamp, at: Timestamp): boolean => at - last >= skipMin

/** The empty command of BASE4. No client has this session. */
export const beforeLeap = { type: 'openSession', session: 'f'.repeat(32) } as const

const added = (skips: readonly Skip[], skip: Skip): readonly Skip[] => [...skips.slice(1 - skipsMax), skip]

/** The skips once `beforeLeap` has taken the version `at`, which a lost commit may have had. */
export const withSkipOf = (skips: readonly Skip[], at: Timestamp): readonly Skip[] =>
  added(skips, { after: at - 1, before: at + 1 })

/**
 * The newest skips of a group, once the command `at` has followed `last`. A recovery from a lost
 * majority skips versions, too.
 */
export const withSkip = (skips: readonly Skip[], last: Timestamp, at: Timestamp): readonly Skip[] =>
  // The version before a commit stands for the state before it.
  isLeap(last, at) ? added(skips, { after: last, before: at - 1 }) : skips

export const isSkipped = (skips: readonly Skip[], at: Timestamp): boolean =>
  skips.some(({ after, before }) => after < at && at < before)

export function writeSkips(writer: ByteWriter, skips: readonly Skip[]): void {
  writer.varint(skips.length)
  for (const { after, before } of skips) writer.varint(after).varint(before)
}

/** Never throws: any error fails the reader. */
export const readSkips = (reader: ByteReader): readonly Skip[] =>
  Array.from({ length: reader.count(2) }, () => ({ after: reader.varint(), before: reader.varint() }))
