/**
 * Commits on their way to a watch, packed into one buffer.
 *
 *   varint batches, each: varint version (a timestamp) | u8 flags: 1 resync, 2 transaction, 4
 *   source, 8 goes on
 *     | [id128 transaction] | [varint source] | varint events, each: bool put | bytes key | [bytes
 *     value]
 *
 * `unpackBatches` treats malformed bytes as a bug, so data from outside must pass `isPackedBatches`
 * first.
 */
import { assert } from '../../base/assert.ts'
import { ByteReader, ByteWriter } from '../../base/byte-codec.ts'
import type { CoreOp } from './ports.ts'

export interface CoreBatch {
  readonly version: number
  readonly resync: boolean
  readonly ops: readonly CoreOp[]
  /** Id of the transaction across spaces that this is a part of. */
  readonly transaction?: string | undefined
  /** In a watch on several spaces: the position of the space in its request. */
  readonly source?: number | undefined
  /** The next batch belongs together with this one. */
  readonly goesOn?: boolean | undefined
}

const resyncFlag = 1
const transactionFlag = 2
const sourceFlag = 4
const goesOnFlag = 8

export function packBatches(batches: readonly CoreBatch[]): Uint8Array {
  const writer = new ByteWriter(1024).varint(batches.length)
  for (const { version, resync, ops, transaction, source, goesOn } of batches) {
    const flags =
      (resync ? resyncFlag : 0) |
      (transaction === undefined ? 0 : transactionFlag) |
      (source === undefined ? 0 : sourceFlag) |
      (goesOn ? goesOnFlag : 0)
    writer.varint(version).u8(flags)
    if (transaction !== undefined) writer.id128(transaction)
    if (source !== undefined) writer.varint(source)
    writer.varint(ops.length)
    for (const op of ops) {
      writer.bool(op.type === 'put').bytes(op.key)
      if (op.type === 'put') writer.bytes(op.value)
    }
  }
  return writer.finish()
}

/** Keys and values are views. */
export function unpackBatches(packed: Uint8Array): CoreBatch[] {
  const reader = new ByteReader(packed)
  const batches: CoreBatch[] = []
  for (let left = reader.varint(); left > 0 && !reader.failed; left--) {
    const version = reader.varint()
    const flags = reader.u8()
    const transaction = flags & transactionFlag ? reader.id128() : undefined
    const source = flags & sourceFlag ? reader.varint() : undefined
    const ops: CoreOp[] = []
    for (let events = reader.varint(); events > 0 && !reader.failed; events--) {
      const put = reader.bool()
      const key = reader.bytes()
      ops.push(put ? { type: 'put', key, value: reader.bytes() } : { type: 'delete', key })
    }
    const resync = (flags & resyncFlag) !== 0
    if (flags <= resyncFlag) batches.push({ version, resync, ops })
    else batches.push({ version, resync, ops, transaction, source, goesOn: (flags & goesOnFlag) !== 0 })
  }
  assert(reader.done(), 'packed batches have the form that this build gives them')
  return batches
}

/** Checks untrusted data: returns whether `unpackBatches` takes it. */
export function isPackedBatches(packed: Uint8Array): boolean {
  const reader = new ByteReader(packed)
  for (let left = reader.count(1); left > 0 && !reader.failed; left--) {
    reader.varint()
    const flags = reader.u8()
    if (flags >= 2 * goesOnFlag) reader.fail()
    if (flags & transactionFlag) reader.id128()
    if (flags & sourceFlag) reader.varint()
    for (let events = reader.count(1); events > 0 && !reader.failed; events--) {
      const isPut = reader.bool()
      reader.bytes()
      if (isPut) reader.bytes()
    }
  }
  return reader.done()
}
