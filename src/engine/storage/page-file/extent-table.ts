/**
 * A copy-on-write table from numbers to extents (ranges of sectors in the page file). It is split
 * into pieces of one page each, so a checkpoint writes only those that changed. The page store has
 * two such tables: the page table, by page id, and the directory of the page table's pieces.
 *
 * Versions share pieces: `fork` copies only an array of references, and a newer version copies a
 * piece before its first change. So the tables of the durable checkpoint and of one being written
 * never change, and cost only what changed since. Each piece records the generation (checkpoint)
 * that made it; only that generation may change it in place.
 *
 * Format of a piece: entries of 16 bytes, all u32 little-endian: first sector, number of sectors,
 * CRC-32C of the extent, epoch that it was written for. An unused entry is zeros.
 */
import { assert } from '../../../base/assert.ts'
import type { Extent } from './extent-format.ts'

export const entryBytes = 16

/** Whether an entry that was read from the file is plausible. */
export type SoundExtent = (sector: number, sectors: number, epoch: number) => boolean

interface Piece {
  readonly words: Uint32Array
  readonly generation: number
  entries: number
}

export class ExtentTable {
  readonly entriesPerPiece: number
  private readonly pieces: (Piece | undefined)[]

  constructor(entriesPerPiece: number, pieces: (Piece | undefined)[] = []) {
    this.entriesPerPiece = entriesPerPiece
    this.pieces = pieces
  }

  /** From now on the two versions change independently. */
  fork(): ExtentTable {
    return new ExtentTable(this.entriesPerPiece, this.pieces.slice())
  }

  pieceOf(index: number): number {
    return Math.floor(index / this.entriesPerPiece)
  }

  get(index: number): Extent | undefined {
    const piece = this.pieces[this.pieceOf(index)]
    return piece === undefined ? undefined : entryAt(piece.words, (index % this.entriesPerPiece) * 4)
  }

  /**
   * @param generation The checkpoint that the change belongs to.
   * @param later A newer version that shares pieces with this one. It keeps sharing those that it
   *   has not changed itself.
   */
  set(index: number, extent: Extent | undefined, generation: number, later?: ExtentTable): void {
    const number = this.pieceOf(index)
    const piece = this.writable(number, generation, later)
    const at = (index % this.entriesPerPiece) * 4
    const { words } = piece
    piece.entries += (extent === undefined ? 0 : 1) - (words[at] === 0 ? 0 : 1)
    words[at] = extent?.sector ?? 0
    words[at + 1] = extent?.sectors ?? 0
    words[at + 2] = extent?.crc ?? 0
    words[at + 3] = extent?.epoch ?? 0
  }

  forEach(visit: (index: number, extent: Extent) => void): void {
    for (let number = 0; number < this.pieces.length; number++) this.forEachOf(number, visit)
  }

  /** Visits the numbers that have an extent, as ranges of consecutive numbers within a piece. */
  forEachRun(visit: (first: number, count: number) => void): void {
    const { entriesPerPiece } = this
    for (const [number, piece] of this.pieces.entries()) {
      if (piece === undefined) continue
      const first = number * entriesPerPiece
      // Most pieces are full.
      let to = piece.entries === entriesPerPiece ? entriesPerPiece : 0
      for (let from = 0; from < entriesPerPiece; from = ++to) {
        while (to < entriesPerPiece && piece.words[to * 4] !== 0) to++
        if (to > from) visit(first + from, to - from)
      }
    }
  }

  forEachOf(number: number, visit: (index: number, extent: Extent) => void): void {
    const words = this.pieces[number]?.words
    if (words === undefined) return
    for (let i = 0; i < this.entriesPerPiece; i++) {
      const extent = entryAt(words, i * 4)
      if (extent !== undefined) visit(number * this.entriesPerPiece + i, extent)
    }
  }

  /** Leaves out the entries of `without`. Undefined if the piece has no others. */
  encodePiece(number: number, without?: ReadonlySet<number>): Uint8Array | undefined {
    const piece = this.pieces[number]
    if (piece === undefined || piece.entries === 0) return undefined
    const bytes = encodeWords(piece.words)
    if (without === undefined || without.size === 0) return bytes
    let { entries } = piece
    this.forEachOf(number, index => {
      if (!without.has(index)) return
      const at = (index % this.entriesPerPiece) * entryBytes
      bytes.fill(0, at, at + entryBytes)
      entries--
    })
    return entries === 0 ? undefined : bytes
  }

  /**
   * Installs a piece read from the file. Returns false, and installs nothing, if an entry is
   * impossible. It allocates nothing per entry: at each start it sees every page, and is not
   * optimised yet.
   */
  decodePiece(number: number, bytes: Uint8Array, sound: SoundExtent): boolean {
    if (bytes.length !== this.entriesPerPiece * entryBytes) return false
    const words = decodeWords(bytes)
    let entries = 0
    for (let at = 0; at < words.length; at += 4) {
      const sector = words[at]!
      if (sector === 0) {
        if (words[at + 1] !== 0 || words[at + 2] !== 0 || words[at + 3] !== 0) return false
      } else if (!sound(sector, words[at + 1]!, words[at + 3]!)) return false
      else entries++
    }
    while (this.pieces.length < number) this.pieces.push(undefined)
    this.pieces[number] = { words, generation: 0, entries }
    return true
  }

  private writable(number: number, generation: number, later: ExtentTable | undefined): Piece {
    const old = this.pieces[number]
    if (old !== undefined && old.generation === generation) return old
    assert(old === undefined || old.generation < generation, 'an old version of a table does not change')
    const words = old === undefined ? new Uint32Array(this.entriesPerPiece * 4) : old.words.slice()
    const made: Piece = { words, generation, entries: old?.entries ?? 0 }
    this.put(number, made)
    if (later !== undefined && later.pieces[number] === old) later.put(number, made)
    return made
  }

  private put(number: number, piece: Piece): void {
    while (this.pieces.length < number) this.pieces.push(undefined)
    this.pieces[number] = piece
  }
}

function entryAt(words: Uint32Array, at: number): Extent | undefined {
  const sector = words[at] as number
  if (sector === 0) return undefined
  return {
    sector,
    sectors: words[at + 1] as number,
    crc: words[at + 2] as number,
    epoch: words[at + 3] as number,
  }
}

function encodeWords(words: Uint32Array): Uint8Array {
  const bytes = new Uint8Array(words.length * 4)
  const view = new DataView(bytes.buffer)
  for (let i = 0; i < words.length; i++) view.setUint32(i * 4, words[i] as number, true)
  return bytes
}

const isLittleEndian = new Uint8Array(Uint16Array.of(1).buffer)[0] === 1

function decodeWords(bytes: Uint8Array): Uint32Array {
  const words = new Uint32Array(new Uint8Array(bytes).buffer)
  if (isLittleEndian) return words
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
  for (let i = 0; i < words.length; i++) words[i] = view.getUint32(i * 4, true)
  return words
}
