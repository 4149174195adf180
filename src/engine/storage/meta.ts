/**
 * What a checkpoint records about the tree, besides its pages. Format (little-endian): u8 1, u32
 * root page, u64 applied index, u64 keys, u64 bytes of keys and values. The last three are those of
 * group 0.
 *
 * With a history (`storage/mvcc/`) the first byte is 2, and there follow: varint runs, the
 * oldest first, each with the overflow chain that describes it: u32 first page, u32 bytes.
 */
import { ByteReader, ByteWriter } from '../../base/byte-codec.ts'
import { HarmonyError } from '../../base/errors.ts'
import { type Index, index } from '../../base/ids.ts'
import { damagedStorage } from '../../base/storage-errors.ts'
import type { Result } from '../../platform.ts'
import type { PageId } from './buffer-pool/page-source.ts'
import type { SupersededChain } from './mvcc/superseded-rows.ts'

/** The content of a checkpoint besides its pages. */
export interface Meta {
  readonly root: PageId
  readonly applied: Index
  readonly keys: number
  readonly bytes: number
  /** Descriptions of the runs of past versions, the oldest first. */
  readonly history?: readonly SupersededChain[] | undefined
}

/** Without a history, the format is the first one. */
const metaVersionPlain = 1
const metaVersion = 2
export function encodeMeta({ root, applied, keys, bytes, history }: Meta): Uint8Array {
  const writer = new ByteWriter(32).u8(history === undefined ? metaVersionPlain : metaVersion)
  writer.u32(root).u64(applied).u64(keys).u64(bytes)
  if (history === undefined) return writer.finish()
  writer.varint(history.length)
  for (const { first, total } of history) writer.u32(first).u32(total)
  return writer.finish()
}

/** Whether a checkpoint with this metadata has past versions. */
export const storesHistory = (meta: Uint8Array | undefined): boolean => meta?.[0] === metaVersion

/** Never throws. */
export function decodeMeta(from: Uint8Array): Result<Meta> {
  const reader = new ByteReader(from)
  const version = reader.u8()
  if (version > metaVersion && !reader.failed) {
    const message = `the checkpoint has format ${version}, this version reads formats up to ${metaVersion}: open it with a newer HarmonyDB`
    return { ok: false, error: new HarmonyError('VERSION_MISMATCH', message) }
  }
  const root = reader.u32() as PageId
  const applied = index(reader.u64())
  const keys = reader.u64()
  const bytes = reader.u64()
  const history = version === metaVersion ? decodeRuns(reader) : undefined
  if (reader.done() && version > 0 && root > 0) return { ok: true, value: { root, applied, keys, bytes, history } }
  return { ok: false, error: damagedStorage('the metadata of the checkpoint is malformed') }
}

function decodeRuns(reader: ByteReader): readonly SupersededChain[] {
  const runs = Array.from({ length: reader.count(8) }, () => ({ first: reader.u32() as PageId, total: reader.u32() }))
  if (runs.some(({ first, total }) => first === 0 || total === 0)) reader.fail()
  return runs
}
