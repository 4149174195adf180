/**
 * What a checkpoint stores besides the pages: where the log continues after it, and the part of the
 * state machine that is not in its keys.
 *
 * Format 2: u8 format | u64 LSN where the log is read from
 *   | u64 index and u64 term of the entry before the log's first
 *   | bytes configuration in force there
 *   | u64 term | bool voted, then the vote (id128) if it is true
 *   | the state machine's metadata to the end (`apply-metadata.ts`)
 *
 * Format 1 was the state machine's metadata alone, with a log that was never cut. The decoder never
 * throws.
 */
import { ByteReader, ByteWriter } from '../../../base/byte-codec.ts'
import { HarmonyError } from '../../../base/errors.ts'
import { index, type Lsn, lsn, type PeerId, peerId, type Term, term } from '../../../base/ids.ts'
import type { Result } from '../../../platform.ts'
import { decodeConfiguration, encodeConfiguration } from '../../raft/configuration.ts'
import type { LogBase } from '../../raft/types.ts'
import { type ApplyMetadata, decodeMetadata } from './apply-metadata.ts'

/** Start of a log that was cut at its front. */
export interface LogBegin {
  /** The offset in the write-ahead log from which a restart reads. */
  readonly from: Lsn
  /** The last entry that was dropped, and the configuration at that entry. */
  readonly base: LogBase
  /** The term and the vote as of the checkpoint. Later records of the log may have newer ones. */
  readonly term: Term
  readonly vote: PeerId | undefined
}

export interface CheckpointMetadata {
  /** Undefined if the log was never cut. */
  readonly log: LogBegin | undefined
  readonly machine: ApplyMetadata
}

const format = 2

/** @param machine As encoded by `encodeMetadata`. */
export function encodeCheckpointMetadata(log: LogBegin, machine: Uint8Array): Uint8Array {
  const { from, base, term: of, vote } = log
  const writer = new ByteWriter(machine.length + 256)
  writer.u8(format).u64(from).u64(base.index).u64(base.term).bytes(encodeConfiguration(base.configuration))
  writer.u64(of).bool(vote !== undefined)
  if (vote !== undefined) writer.id128(vote)
  return writer.raw(machine).finish()
}

/** Errors: CORRUPT, VERSION_MISMATCH. */
export function decodeCheckpointMetadata(bytes: Uint8Array): Result<CheckpointMetadata> {
  if (bytes[0] !== format) {
    const machine = decodeMetadata(bytes)
    return machine.ok ? { ok: true, value: { log: undefined, machine: machine.value } } : machine
  }
  const reader = new ByteReader(bytes, 1)
  const from = lsn(reader.u64())
  const at = { index: index(reader.u64()), term: term(reader.u64()) }
  const configuration = decodeConfiguration(reader.bytes())
  if (!configuration.ok && configuration.error.code === 'VERSION_MISMATCH') return configuration
  const of = term(reader.u64())
  const vote = reader.bool() ? peerId(reader.id128()) : undefined
  const rest = reader.rest()
  if (!reader.done() || !configuration.ok || (at.index === 0) !== (at.term === 0) || at.term > of) {
    return { ok: false, error: new HarmonyError('CORRUPT', 'the log note of a checkpoint is malformed') }
  }
  const machine = decodeMetadata(rest)
  if (!machine.ok) return machine
  const log = { from, base: { ...at, configuration: configuration.value }, term: of, vote }
  return { ok: true, value: { log, machine: machine.value } }
}
