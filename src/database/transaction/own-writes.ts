/** The uncommitted writes of a transaction: the last one for each key, encoded, and additions. */

import { compareBytes } from '../../base/bytes.ts'
import { KeyMap } from '../../base/key-map.ts'
import { partitionPoint } from '../../base/search.ts'
import { AdditionError } from '../../core-ports/addition-error.ts'
import { hasBlob } from '../../core-ports/encoding/blobs.ts'
import { batchBytesMax, batchOpsMax } from '../../core-ports/limits.ts'
import type { CoreOp } from '../../core-ports/ports.ts'
import { type Addition, append, type KeyAdditions, numberAfter } from '../../raft-group/additions/addition.ts'
import { opAfter } from '../additions.ts'
import { tooMany } from '../reader.ts'

export interface OwnChange {
  readonly op: CoreOp
  /**
   * False: the key is again what it was before the transaction. Its reads see the write, and its
   * commit leaves it out.
   */
  readonly isChange: boolean
}

/** The writes of one moment, in key order. */
export class WritesThen {
  private readonly sorted: readonly CoreOp[]
  /** Of the other keys, in any order. */
  private readonly added: readonly KeyAdditions[]

  constructor(sorted: readonly CoreOp[], added: readonly KeyAdditions[] = []) {
    this.sorted = sorted
    this.added = added
  }

  get size(): number {
    return this.sorted.length + this.added.length
  }

  /** The additions to keys with from ≤ key < to that have no write. */
  addedWithin(from: Uint8Array | undefined, to: Uint8Array | undefined): readonly KeyAdditions[] {
    return this.added.filter(
      ([{ key }]) =>
        (from === undefined || compareBytes(key, from) >= 0) && (to === undefined || compareBytes(key, to) < 0),
    )
  }

  /** The writes with from ≤ key < to, in key order. */
  within(from: Uint8Array | undefined, to: Uint8Array | undefined): CoreOp[] {
    const placeOf = (end: Uint8Array): number => partitionPoint(this.sorted, ({ key }) => compareBytes(key, end) < 0)
    return this.sorted.slice(from && placeOf(from), to && placeOf(to))
  }
}

const noWrites = new WritesThen([])

export class OwnWrites {
  private readonly byKey = new KeyMap<CoreOp>()
  /** Keys that are again what they were before the transaction. Undefined until there is one. */
  private unchanged: KeyMap<boolean> | undefined
  /** Those that came before any write of their key. Undefined until there is one. */
  private added: KeyMap<[Addition, ...Addition[]]> | undefined
  private addedCount = 0
  /** The first addition to a written key that was refused. It refuses the commit, as others do. */
  private refusal: AdditionError | undefined
  private bytes = 0
  /** Whether one of them has had a Blob. */
  hasBlobs = false
  /** Undefined until needed, and after each change. */
  private present: WritesThen | undefined
  /** Positions in `byKey`, in the order of their keys. Undefined until needed. */
  private order: number[] | undefined

  get size(): number {
    return this.byKey.size + this.addedCount
  }

  /** What the commit adds, before its `ops`. Undefined if there is nothing. */
  get additions(): readonly Addition[] | undefined {
    return this.added?.values.flat()
  }

  /** The additions to a key, in order. */
  addedTo(key: Uint8Array): KeyAdditions | undefined {
    return this.added?.get(key)?.slice() as KeyAdditions | undefined
  }

  get hasAdditions(): boolean {
    return this.added !== undefined
  }

  /** @throws BOUND, INVALID_VALUE */
  assertNotRefused(): void {
    if (this.refusal !== undefined) throw this.refusal
  }

  /** @throws TOO_LARGE, without changing anything. */
  add(addition: Addition): void {
    this.setAll([], [addition])
  }

  private keepAddition(addition: Addition): void {
    this.present = undefined
    const known = this.byKey.get(addition.key)
    if (known === undefined) {
      this.added ??= new KeyMap()
      const before = this.added.get(addition.key)?.length ?? 0
      append(this.added, addition)
      this.addedCount += this.added.get(addition.key)!.length - before
      return
    }
    try {
      this.keep(opAfter(numberAfter(known), [addition]), true)
    } catch (error) {
      if (!(error instanceof AdditionError)) throw error
      this.refusal ??= error
    }
  }

  /** What the commit writes. */
  get ops(): readonly CoreOp[] {
    const { unchanged } = this
    if (unchanged === undefined) return this.byKey.values.slice()
    return this.byKey.values.filter(({ key }) => unchanged.get(key) !== true)
  }

  /** @throws TOO_LARGE, without changing anything. */
  set(op: CoreOp): void {
    const known = this.byKey.get(op.key)
    const bytes = this.bytes + growth(op, known)
    assertRoom(this.size + (known === undefined ? 1 : 0), bytes)
    this.keep(op, true)
    this.bytes = bytes
  }

  /**
   * Sets all of them or none: the application may commit what it has written before the error.
   * @param changes With different keys.
   * @throws TOO_LARGE, without changing anything.
   */
  setAll(changes: readonly OwnChange[], additions: readonly Addition[] = []): void {
    let { bytes } = this
    let keys = this.size
    for (const { key, total } of additions) {
      if (this.byKey.get(key) !== undefined || (total !== undefined && this.added?.get(key) !== undefined)) continue
      bytes += key.length
      keys++
    }
    for (const { op } of changes) {
      const known = this.byKey.get(op.key)
      bytes += growth(op, known)
      if (known === undefined) keys++
    }
    assertRoom(keys, bytes)
    for (const addition of additions) this.keepAddition(addition)
    for (const { op, isChange } of changes) this.keep(op, isChange)
    this.bytes = bytes
  }

  private keep(op: CoreOp, isChange: boolean): void {
    this.present = undefined
    this.hasBlobs ||= op.type === 'put' && hasBlob(op.value)
    this.byKey.set(op.key, op)
    if (isChange && this.unchanged === undefined) return
    this.unchanged ??= new KeyMap()
    this.unchanged.set(op.key, !isChange)
  }

  get(key: Uint8Array): CoreOp | undefined {
    return this.byKey.get(key)
  }

  /** What there is now. Later writes do not change the result. */
  get now(): WritesThen {
    if (this.size === 0) return noWrites
    this.present ??= new WritesThen(
      this.sorted(),
      this.added?.values.flatMap(([{ key }]) => (this.get(key) === undefined ? [this.addedTo(key)!] : [])),
    )
    return this.present
  }

  /** Sorts only the new keys, because a transaction may scan after each of its writes. */
  private sorted(): CoreOp[] {
    const ops = this.byKey.values
    const compare = (a: number, b: number): number => compareBytes(ops[a]!.key, ops[b]!.key)
    this.order ??= [...ops.keys()].sort(compare)
    const { order } = this
    for (let next = order.length; next < ops.length; next++) {
      const place = partitionPoint(order, one => compare(one, next) < 0)
      order.splice(place, 0, next)
    }
    return order.map(at => ops[at]!)
  }
}

const growth = (op: CoreOp, known: CoreOp | undefined): number =>
  bytesOf(op) - (known === undefined ? 0 : bytesOf(known))

/** @throws TOO_LARGE */
function assertRoom(keys: number, bytes: number): void {
  if (bytes > batchBytesMax) throw tooMany('a transaction writes', batchBytesMax, 'bytes of keys and values')
  if (keys > batchOpsMax) throw tooMany('a transaction writes', batchOpsMax, 'keys')
}

/** The size of its data. */
export const bytesOf = (op: CoreOp): number => op.key.length + (op.type === 'put' ? op.value.length : 0)
