/**
 * Finds the *bases* of a write: values that its receiver probably has, so that it can travel as a
 * delta over them. These are the former values of its keys, and the parts that were uploaded ahead
 * of it (`uploads.ts`).
 */
import { ByteWriter } from '../../../base/byte-codec.ts'
import { partsOf } from '../../../base/compression/parts.ts'
import { keyText } from '../../../base/key-map.ts'
import type { Entry } from '../../raft/types.ts'
import { partRowOf } from '../../raft-group/part-rows.ts'
import { isPartKey } from '../../raft-group/part-tag.ts'
import { decodeCommand, encodeOps, type Write, type WriteOp } from '../../raft-group/state-machine/command.ts'
import { headBytes } from '../../raft-group/versioned.ts'
import { firstKey, type GroupEngine, type View } from '../../storage/engine.ts'
import { type Base, unpackedBytesMax } from './packed.ts'

/** A delta of a shorter value does not pay for the read of its base. */
const deltaBytesMin = 1024

type Changes = Pick<Write, 'ops'>
export type Values = readonly (Uint8Array | undefined)[]

export function writesIn({ kind, data }: Pick<Entry, 'kind' | 'data'>): readonly Write[] {
  const decoded = kind === 'command' ? decodeCommand(data) : undefined
  return decoded?.ok && decoded.value.command.type === 'writes' ? decoded.value.command.writes : []
}

/** The last long value of each key, and all parts. */
export function longPuts(writes: readonly Changes[]): Base[] {
  const found = new Map<string, Base>()
  for (const { ops } of writes)
    for (const op of ops)
      if (op.type === 'put' && (op.value.length >= deltaBytesMin || isPartKey(op.key))) found.set(keyText(op.key), op)
  return [...found.values()]
}

/** The keys of the parts that were uploaded for this write. A mere cleanup has none. */
export function partKeysOf({ ops }: Changes): Uint8Array[] {
  return ops.length === 0 || isPartKey(ops[0]!.key) ? [] : ops.filter(op => isPartKey(op.key)).map(op => op.key)
}

/** The bytes of a write that are cut into parts. Its log entry contains the same bytes. */
export function contentOf(ops: readonly WriteOp[]): Uint8Array {
  const writer = new ByteWriter()
  encodeOps(writer, ops)
  return writer.finish()
}

/**
 * Recomputes the parts of a write. So a leader can use them as bases after it has deleted them, for
 * a follower that still has them.
 */
export function partsIn(write: Changes): Base[] {
  const keys = partKeysOf(write)
  if (keys.length === 0) return []
  const parts = partsOf(contentOf(write.ops.filter(op => !isPartKey(op.key))))
  const byDigest = new Map(parts.map(({ digest, bytes }) => [keyText(digest), bytes]))
  return basesOf(
    keys,
    keys.map(key => byDigest.get(partRowOf(key).digest)),
  )
}

export const basesOf = (keys: readonly Uint8Array[], values: Values): Base[] =>
  keys.flatMap((key, at) => (values[at] === undefined ? [] : [{ key, value: values[at] }]))

export const valueIn = (view: View, key: Uint8Array): Uint8Array | undefined =>
  (key[0] ?? 0) < firstKey[0]! ? undefined : view.get(key)?.subarray(headBytes)

/**
 * Reads one value at a time, because together they may not fit into the cache. It completes at once
 * if all are in memory. What cannot be read, or is past the limit for bases, counts as missing.
 */
export function readValues(
  engine: Pick<GroupEngine, 'read'>,
  keys: readonly Uint8Array[],
  done: (values: Values) => void,
): void {
  const values: (Uint8Array | undefined)[] = []
  let bytes = 0
  const next = (): void => {
    while (values.length < keys.length && bytes <= unpackedBytesMax) {
      const at = values.length
      let resume = (): void => {}
      engine.read(
        view => valueIn(view, keys[at]!),
        result => {
          values.push(result.ok ? result.value : undefined)
          bytes += values[at]?.length ?? 0
          resume()
        },
      )
      resume = next
      if (values.length === at) return
    }
    done(values)
  }
  next()
}
