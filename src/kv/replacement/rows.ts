/**
 * How an import is stored while it runs (`replacement.ts`): a head row with its
 * progress, and the parts of the file that are still to be written. These rows are in space 0, even
 * if the import is into another space.
 *
 *   60 0008 00                       the head: u8 1 | u8 phase | varint id | varint next
 *                                    | varint parts | varint bytes | varint wallMs | bool isWhole
 *                                    | varint spaces { bytes name }
 *   60 0008 01 | u32 part | u8 chunk   a part, in chunks: bytes space
 *                                    | varint ops { bool isDelete | bytes key | [bytes value] }
 */

import { ByteReader, ByteWriter } from '../../base/byte-codec.ts'
import { type ByteRange, equalBytes } from '../../base/bytes.ts'
import { HarmonyError } from '../../base/errors.ts'
import { rangeOf, systemRows } from '../../engine/raft-group/system-rows.ts'
import type { CoreOp } from '../ports/ports.ts'

export const headRow = systemRows.stagedHead.from
export const partRows: ByteRange = rangeOf(systemRows.stagedParts)
/** Only a part with a single long value has several chunks. */
export const chunkBytes = 240 * 1024

const format = 1
const phases = ['staging', 'discarding', 'dropping', 'clearing', 'writing'] as const

export interface Head {
  readonly phase: (typeof phases)[number]
  /** The version of the first head of this import, or 0 in the first head itself. */
  readonly id: number
  /** The position of the space to clear, or of the part to write. */
  readonly next: number
  readonly parts: number
  /** What the staged rows will take as data. */
  readonly bytes: number
  /** When the last part was staged. */
  readonly wallMs: number
  /** All spaces that are not listed are dropped. */
  readonly isWhole: boolean
  /**
   * The encoded names of the spaces to replace; empty for the database itself. Before the commit,
   * only the first is listed.
   */
  readonly spaces: readonly Uint8Array[]
}

export interface Part {
  readonly space: Uint8Array
  readonly ops: readonly CoreOp[]
}

export const isCommitted = ({ phase }: Head): boolean => phase !== 'staging' && phase !== 'discarding'

export const isHead = ({ key }: CoreOp): boolean => equalBytes(key, headRow)

export function encodeHead({ phase, id, next, parts, bytes, wallMs, isWhole, spaces }: Head): Uint8Array {
  const writer = new ByteWriter(64).u8(format).u8(phases.indexOf(phase))
  for (const number of [id, next, parts, bytes, wallMs]) writer.varint(number)
  writer.bool(isWhole).varint(spaces.length)
  for (const name of spaces) writer.bytes(name)
  return writer.finish()
}

/** @throws CORRUPT, VERSION_MISMATCH */
export function decodeHead(value: Uint8Array): Head {
  const reader = new ByteReader(value)
  if (reader.u8() !== format)
    throw new HarmonyError('VERSION_MISMATCH', 'a newer version of HarmonyDB began an import here; finish it there')
  const phase = phases[reader.u8()]
  const counts = { id: reader.varint(), next: reader.varint(), parts: reader.varint(), bytes: reader.varint() }
  const [wallMs, isWhole] = [reader.varint(), reader.bool()]
  const spaces = Array.from({ length: reader.count(1) }, () => reader.bytes())
  if (phase === undefined || !reader.done() || (phase === 'clearing' && counts.next >= spaces.length)) throw damaged()
  return { phase, ...counts, wallMs, isWhole, spaces }
}

const chunkRow = (part: number, chunk: number): Uint8Array =>
  Uint8Array.of(...partRows.from!, part >>> 24, part >>> 16, part >>> 8, part, chunk)

export const rowsOfPart = (part: number): ByteRange => ({ from: chunkRow(part, 0), to: chunkRow(part + 1, 0) })

export function encodePart({ space, ops }: Part): Uint8Array {
  const writer = new ByteWriter(1024).bytes(space).varint(ops.length)
  for (const op of ops) {
    writer.bool(op.type === 'delete').bytes(op.key)
    if (op.type === 'put') writer.bytes(op.value)
  }
  return writer.finish()
}

export const putChunks = (part: number, bytes: Uint8Array): CoreOp[] =>
  Array.from({ length: Math.ceil(bytes.length / chunkBytes) }, (_, chunk) => ({
    type: 'put',
    key: chunkRow(part, chunk),
    value: bytes.slice(chunk * chunkBytes, (chunk + 1) * chunkBytes),
  }))

/** Returns views into `bytes`. @throws CORRUPT */
export function decodePart(bytes: Uint8Array): Part {
  const reader = new ByteReader(bytes)
  const space = reader.bytes()
  const ops = Array.from({ length: reader.count(2) }, (): CoreOp => {
    const [isDelete, key] = [reader.bool(), reader.bytes()]
    return isDelete ? { type: 'delete', key } : { type: 'put', key, value: reader.bytes() }
  })
  if (!reader.done()) throw damaged()
  return { space, ops }
}

const damaged = (): HarmonyError =>
  new HarmonyError('CORRUPT', 'an unfinished import in this database is damaged; import the file into a new database')
