/**
 * Encodes the state machine's *metadata*: all of its state that is not in the rows of the engine,
 * such as sessions and prepared transactions. Checkpoints and snapshots carry it beside the rows.
 * With it, a restart continues at the checkpoint instead of at the start of the log, and still
 * answers a repeated request with its first answer.
 *
 * Format 6:
 *   u8 format | id128 cluster | u64 applied | u64 timestamp | bool everWritten | bool dissolved
 *   | u32 fingerprint
 *   | varint sessions, each: id128 id | varint floor
 *     | varint outcomes, each: varint serial | outcome
 *   | varint keys, each: text key | outcome
 *   | u64 behind
 *   | varint idle writes, each: varint index and varint timestamp, less those of the one before
 *     (the first: less `behind` and 0)
 *   | varint prepared, each: u64 since | write (`raft-group/state-machine/command.ts`)
 *   | varint decided, each: text id | u8 decision | u64 at
 *   | varint commits, each: id128 | u64 at | varint others, each: varint group
 *   | varint rollbacks, each: id128 | u64 at
 *   | u64 forgotten
 *
 * Format 5 ends before `commits`: there was no transaction across spaces. It is written then,
 * because it is shorter. Format 4 ends before `prepared`: there are none. Format 1
 * ends before `behind`: nothing is known of the entries up to `applied`. (2 is the format of
 * `raft-group/state-machine/checkpoint-metadata.ts`, in whose place metadata of format 1 may stand.
 * 3 was never released.)
 *
 * Outcome: u8 type (0 committed: u64 at; 1 conflict: varint check, u64 found; 2 noSession; 3 stale;
 * 4 held: text id; 5 exists; 6 full; 7 unknown; 8 decided: u8 decision; 9 unready; since format 6:
 * 10 busy: text id; 11 late; 12 repeated: u64 at).
 *
 * Sessions, keys, decided transactions and rollbacks are in the order in which they will be
 * forgotten. The epochs and skips are among the outcomes (`metadata-extension.ts`). The decoder
 * never throws.
 */
import { ByteReader, ByteWriter } from '../../../base/byte-codec.ts'
import { HarmonyError } from '../../../base/errors.ts'
import { type ClusterId, clusterId, type Index, index, type Timestamp, timestamp } from '../../../base/ids.ts'
import type { Result } from '../../../platform.ts'
import type { Skip } from '../version-base.ts'
import { decodeWrite, encodeWrite } from './command.ts'
import {
  type CommitRecord,
  commitsMax,
  type DecisionRecordTable,
  noDecisionRecords,
  rollbacksMax,
} from './decision-records.ts'
import type { EpochTable } from './epochs.ts'
import type { IdleTable, IdleWrite } from './idle-writes.ts'
import { splitExtension, withExtension } from './metadata-extension.ts'
import { type Decision, decisions, decodeGroups, encodeGroups, idBytesMax, isAcrossSpaces, isStored } from './phase.ts'
import { type Kept, type PreparedTable, tableOf } from './prepared.ts'
import { decidedMax, preparedMax } from './prepared-limits.ts'
import { idempotencyKeysMax, type Outcome, outcomesPerSessionMax, type SessionTable, sessionsMax } from './sessions.ts'

export interface ApplyMetadata {
  readonly cluster: ClusterId
  readonly applied: Index
  readonly timestamp: Timestamp
  readonly everWritten: boolean
  readonly dissolved: boolean
  readonly fingerprint: number
  readonly sessions: SessionTable
  readonly idle: IdleTable
  readonly prepared: PreparedTable
  readonly decisionRecords: DecisionRecordTable
  readonly epochs?: EpochTable
  readonly skips?: readonly Skip[]
}

const format = 6
/** Written unless format 6 is needed. */
const usualFormat = 5

export function encodeMetadata(metadata: ApplyMetadata): Uint8Array {
  const writer = new ByteWriter(1024)
  const isUsual = !hasSeveralSpaces(metadata)
  writer
    .u8(isUsual ? usualFormat : format)
    .id128(metadata.cluster)
    .u64(metadata.applied)
    .u64(metadata.timestamp)
  writer.bool(metadata.everWritten).bool(metadata.dissolved).u32(metadata.fingerprint)
  const { keys } = metadata.sessions
  const sessions = withExtension(metadata.sessions.sessions, metadata.epochs, metadata.skips)
  writer.varint(sessions.length)
  for (const { id, floor, outcomes } of sessions) {
    writer.id128(id).varint(floor).varint(outcomes.length)
    for (const [serial, outcome] of outcomes) writeOutcome(writer.varint(serial), outcome)
  }
  writer.varint(keys.length)
  for (const [key, outcome] of keys) writeOutcome(writer.text(key), outcome)
  const { behind, writes } = metadata.idle
  writer.u64(behind).varint(writes.length)
  let before: IdleWrite = { index: behind, at: timestamp(0) }
  for (const write of writes) {
    writer.varint(write.index - before.index).varint(write.at - before.at)
    before = write
  }
  writePrepared(writer, metadata.prepared)
  if (!isUsual) writeDecisionRecords(writer, metadata.decisionRecords)
  return writer.finish()
}

/** Whether something is left of a transaction across spaces, also an answer to a client. */
function hasSeveralSpaces({ sessions, prepared, decisionRecords }: ApplyMetadata): boolean {
  const { commits, rollbacks, forgotten } = decisionRecords
  const isNew = ([, { type }]: readonly [unknown, Outcome]): boolean =>
    type === 'busy' || type === 'late' || type === 'repeated'
  return (
    commits.length > 0 ||
    rollbacks.length > 0 ||
    forgotten > 0 ||
    prepared.kept.some(({ write }) => isAcrossSpaces(write.phase)) ||
    sessions.keys.some(isNew) ||
    sessions.sessions.some(({ outcomes }) => outcomes.some(isNew))
  )
}

function writeDecisionRecords(writer: ByteWriter, { commits, rollbacks, forgotten }: DecisionRecordTable): void {
  writer.varint(commits.length)
  for (const [id, { at, others }] of commits) encodeGroups(writer.id128(id).u64(at), others)
  writer.varint(rollbacks.length)
  for (const [id, at] of rollbacks) writer.id128(id).u64(at)
  writer.u64(forgotten)
}

function writePrepared(writer: ByteWriter, { kept, decided }: PreparedTable): void {
  writer.varint(kept.length)
  for (const { sinceMs, write } of kept) encodeWrite(writer.u64(sinceMs), write)
  writer.varint(decided.length)
  for (const [id, { decision, at }] of decided) writer.text(id).u8(decisions.indexOf(decision)).u64(at)
}

function writeOutcome(writer: ByteWriter, outcome: Outcome): void {
  switch (outcome.type) {
    case 'committed':
      writer.u8(0).u64(outcome.at)
      return
    case 'conflict':
      writer.u8(1).varint(outcome.check).u64(outcome.found)
      return
    case 'noSession':
      writer.u8(2)
      return
    case 'stale':
      writer.u8(3)
      return
    case 'held':
      writer.u8(4).text(outcome.by)
      return
    case 'busy':
      writer.u8(10).text(outcome.by)
      return
    case 'repeated':
      writer.u8(12).u64(outcome.at)
      return
    case 'decided':
      writer.u8(8).u8(decisions.indexOf(outcome.decision))
      return
    default:
      writer.u8(bare[outcome.type])
  }
}

const bare = { exists: 5, full: 6, unknown: 7, unready: 9, late: 11 } as const

export function decodeMetadata(bytes: Uint8Array): Result<ApplyMetadata> {
  const reader = new ByteReader(bytes)
  const found = reader.u8()
  if (found > format) {
    const message = 'this checkpoint was written by a newer version of HarmonyDB: upgrade this one'
    return { ok: false, error: new HarmonyError('VERSION_MISMATCH', message) }
  }
  const cluster = clusterId(reader.id128())
  const applied = index(reader.u64())
  const at = timestamp(reader.u64())
  const everWritten = reader.bool()
  const dissolved = reader.bool()
  const fingerprint = reader.u32()
  const listed = readSessions(reader)
  const { sessions, ...extension } = (listed && splitExtension(listed)) ?? {}
  const keys = readKeys(reader)
  const idle = found === 1 ? { behind: applied, writes: [] } : readIdle(reader)
  const prepared = found < usualFormat ? { kept: [], decided: [] } : readPrepared(reader, found)
  const decisionRecords = found < format ? noDecisionRecords : readDecisionRecords(reader)
  if (
    (found !== 1 && found < 4) ||
    sessions === undefined ||
    keys === undefined ||
    idle === undefined ||
    prepared === undefined ||
    decisionRecords === undefined ||
    !reader.done()
  ) {
    return {
      ok: false,
      error: new HarmonyError('CORRUPT', `the state note of a checkpoint (${bytes.length} bytes) is malformed`),
    }
  }
  const value = {
    cluster,
    applied,
    timestamp: at,
    everWritten,
    dissolved,
    fingerprint,
    sessions: { sessions, keys },
    idle,
    prepared,
    decisionRecords,
    ...extension,
  }
  return { ok: true, value }
}

function readSessions(reader: ByteReader): SessionTable['sessions'] | undefined {
  const count = reader.varint()
  if (count > sessionsMax) return undefined
  const sessions = []
  for (let i = 0; i < count && !reader.failed; i++) {
    const id = reader.id128()
    const floor = reader.varint()
    const outcomeCount = reader.varint()
    if (outcomeCount > outcomesPerSessionMax) return undefined
    const outcomes: [number, Outcome][] = []
    for (let j = 0; j < outcomeCount && !reader.failed; j++) {
      const serial = reader.varint()
      const outcome = readOutcome(reader)
      if (outcome === undefined) return undefined
      outcomes.push([serial, outcome])
    }
    sessions.push({ id, floor, outcomes })
  }
  return sessions
}

function readKeys(reader: ByteReader): SessionTable['keys'] | undefined {
  const count = reader.varint()
  if (count > idempotencyKeysMax) return undefined
  const keys: [string, Outcome][] = []
  for (let i = 0; i < count && !reader.failed; i++) {
    const key = reader.text()
    const outcome = readOutcome(reader)
    if (outcome === undefined) return undefined
    keys.push([key, outcome])
  }
  return keys
}

function readIdle(reader: ByteReader): IdleTable | undefined {
  const behind = index(reader.u64())
  const writes: IdleWrite[] = []
  let before: IdleWrite = { index: behind, at: timestamp(0) }
  for (let count = reader.count(2); count > 0 && !reader.failed; count--) {
    const steps = [reader.varint(), reader.varint()] as const
    const write = { index: index(before.index + steps[0]), at: timestamp(before.at + steps[1]) }
    const isPossible = write.index > behind && steps[1] > 0
    if (!isPossible || !Number.isSafeInteger(write.index) || !Number.isSafeInteger(write.at)) return undefined
    writes.push(write)
    before = write
  }
  return { behind, writes }
}

function readPrepared(reader: ByteReader, found: number): PreparedTable | undefined {
  const kept: Kept[] = []
  for (let count = reader.count(8); count > 0 && !reader.failed; count--) {
    const sinceMs = reader.u64()
    const write = decodeWrite(reader, found < format ? 3 : 4)
    if (write === undefined || !isStored(write.phase) || kept.length === preparedMax) return undefined
    kept.push({ sinceMs, write: { ...write, phase: write.phase } })
  }
  const decided: [string, { readonly decision: Decision; readonly at: Timestamp }][] = []
  for (let count = reader.count(10); count > 0 && !reader.failed; count--) {
    const id = reader.text(idBytesMax)
    const decision = decisions[reader.u8()]
    if (decision === undefined || decided.length === decidedMax) return undefined
    decided.push([id, { decision, at: timestamp(reader.u64()) }])
  }
  return reader.failed ? undefined : tableOf(kept, decided)
}

function readDecisionRecords(reader: ByteReader): DecisionRecordTable | undefined {
  const commits: [string, CommitRecord][] = []
  for (let count = reader.count(25); count > 0; count--) {
    commits.push([reader.id128(), { at: timestamp(reader.u64()), others: decodeGroups(reader) }])
  }
  const rollbacks: [string, Timestamp][] = []
  for (let count = reader.count(24); count > 0; count--) rollbacks.push([reader.id128(), timestamp(reader.u64())])
  const forgotten = timestamp(reader.u64())
  const ids = new Set([...commits, ...rollbacks].map(([id]) => id))
  const isPossible =
    commits.length <= commitsMax && rollbacks.length <= rollbacksMax && ids.size === commits.length + rollbacks.length
  return isPossible ? { commits, rollbacks, forgotten } : undefined
}

function readOutcome(reader: ByteReader): Outcome | undefined {
  switch (reader.u8()) {
    case 0:
      return { type: 'committed', at: timestamp(reader.u64()) }
    case 1: {
      const check = reader.varint()
      return { type: 'conflict', check, found: timestamp(reader.u64()) }
    }
    case 2:
      return { type: 'noSession' }
    case 3:
      return { type: 'stale' }
    case 4:
      return { type: 'held', by: reader.text(idBytesMax) }
    case 5:
      return { type: 'exists' }
    case 6:
      return { type: 'full' }
    case 7:
      return { type: 'unknown' }
    case 8: {
      const decision = decisions[reader.u8()]
      return decision && { type: 'decided', decision }
    }
    case 9:
      return { type: 'unready' }
    case 10:
      return { type: 'busy', by: reader.text(idBytesMax) }
    case 11:
      return { type: 'late' }
    case 12:
      return { type: 'repeated', at: timestamp(reader.u64()) }
    default:
      return undefined
  }
}
