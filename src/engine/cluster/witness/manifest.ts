/**
 * The manifest describes the snapshot on a witness, and the log that follows it. It is encrypted,
 * so only devices can read it.
 *
 *   manifest = u16 the room's level | the fields below
 */
import { ByteReader, ByteWriter } from '../../../base/byte-codec.ts'
import { HarmonyError } from '../../../base/errors.ts'
import type { ClusterId, Index, PeerId, Term, Timestamp } from '../../../base/ids.ts'
import { buildLevel, levelTooHigh } from '../../../base/levels.ts'
import { predecessorsMax } from '../../raft/configuration.ts'
import { readEpochs, writeEpochs } from '../../raft-group/state-machine/epochs.ts'
import { id, list, struct, text, type ValueOf, varint } from '../../witness/fields.ts'
import type { WitnessKeys } from './keys.ts'

const fields = struct({
  cluster: id<ClusterId>(),
  log: id<PeerId>(),
  snapshot: id(),
  /** These three are as in `WitnessConfiguration`. */
  address: text,
  generation: varint(),
  predecessors: list(id<ClusterId>(), predecessorsMax),
  position: struct({
    index: varint<Index>(),
    term: varint<Term>(),
    at: varint<Timestamp>(),
    epochs: { write: writeEpochs, read: readEpochs },
  }),
  /** The size of the data without compression, as `Replica.dataBytes` counts it. */
  dataBytes: varint(),
})

export type Manifest = ValueOf<typeof fields> & { readonly level?: number }

export const notAuthentic = (what: string): HarmonyError =>
  new HarmonyError('CORRUPT', `the witness has sent ${what} that is not authentic, so its storage is damaged`)

export function encryptManifest(keys: WitnessKeys, level: number, manifest: Manifest): Uint8Array {
  const writer = new ByteWriter().u16(level)
  fields.write(writer, manifest)
  return keys.encrypt(writer.finish(), 'manifest')
}

/** Errors: CORRUPT, VERSION_MISMATCH. */
export function decryptManifest(keys: WitnessKeys, bytes: Uint8Array): Manifest | HarmonyError {
  const reader = new ByteReader(keys.decrypt(bytes, 'manifest') ?? new Uint8Array(0))
  const level = reader.u16()
  if (level > buildLevel) return levelTooHigh(level)
  const manifest = fields.read(reader)
  return reader.done() ? { ...manifest, level } : notAuthentic('a snapshot')
}
