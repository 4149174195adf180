/**
 * An ordered map from bytes to bytes, for `memory-engine.ts`. It keeps its rows in short sorted
 * chunks, so that a change moves few of them. Copies of the map share chunks until those change.
 */
import { compareBytes, equalBytes } from '../../base/bytes.ts'
import { partitionPoint } from '../../base/search.ts'
import type { Row } from './engine.ts'

const chunkRowsMax = 256

type Chunk = Row[]

export class SortedRows {
  /** In order. None is empty. */
  private chunks: Chunk[] = []
  /** The chunks that no copy shares. They change in place. */
  private own = new WeakSet<Chunk>()

  /** From now on the two maps change independently. */
  copy(): SortedRows {
    const copy = new SortedRows()
    copy.chunks = this.chunks.slice()
    this.own = new WeakSet()
    return copy
  }

  find(key: Uint8Array): Row | undefined {
    const [number, at] = this.positionOf(key)
    const row = this.chunks[number]?.[at]
    return row !== undefined && equalBytes(row.key, key) ? row : undefined
  }

  /** As `View.scan`. */
  scan(from: Uint8Array | undefined, to: Uint8Array | undefined, reverse: boolean, visit: (row: Row) => boolean): void {
    const { chunks } = this
    const [first, firstAt] = from === undefined ? [0, 0] : this.positionOf(from)
    const [last, endAt] = to === undefined ? [chunks.length, 0] : this.positionOf(to)
    for (let i = 0; i <= last - first; i++) {
      const number = reverse ? last - i : first + i
      const rows = chunks[number]?.slice(number === first ? firstAt : 0, number === last ? endAt : undefined) ?? []
      if (!(reverse ? rows.reverse() : rows).every(visit)) return
    }
  }

  /**
   * Keeps references to `key` and `value`. An undefined value deletes the key.
   * @returns The value that the key had.
   */
  set(key: Uint8Array, value: Uint8Array | undefined): Uint8Array | undefined {
    const [number, at] = this.positionOf(key)
    const known = this.chunks[number] ?? []
    const previous = at < known.length && equalBytes(known[at]!.key, key) ? known[at]!.value : undefined
    const chunk = this.own.has(known) ? known : known.slice()
    this.own.add(chunk)
    const added = value === undefined ? [] : [{ key, keyBytes: key.length, value, valueFrom: 0, valueTo: value.length }]
    chunk.splice(at, previous === undefined ? 0 : 1, ...added)
    this.chunks[number] = chunk
    if (chunk.length === 0) this.chunks.splice(number, 1)
    else if (chunk.length > chunkRowsMax) this.chunks.splice(number + 1, 0, chunk.splice(chunkRowsMax / 2))
    return previous
  }

  /** The chunk in which the key is or belongs, and its position there. */
  private positionOf(key: Uint8Array): readonly [chunk: number, at: number] {
    const number = Math.max(0, partitionPoint(this.chunks, chunk => compareBytes(chunk[0]!.key, key) <= 0) - 1)
    return [number, partitionPoint(this.chunks[number] ?? [], row => compareBytes(row.key, key) < 0)]
  }
}
