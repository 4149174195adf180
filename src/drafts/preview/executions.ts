/**
 * The executions of one preview: one for each draft, with indexes of what they have read and
 * written.
 *
 * Successive previews share most of their executions, and the earlier ones are still being read. So
 * the executions are in an append-only log, and each preview has a window on it:
 *
 *   the log               a b c d
 *   a preview             a b c
 *   d is made             a b c d
 *   a is committed          b c d
 *
 * Each index entry has its position in the log, and a window ignores the entries outside of it.
 */
import type { DraftRefusal } from '../../api/types.ts'
import { compareBytes, equalBytes } from '../../base/bytes.ts'
import { crc32c } from '../../base/checksum.ts'
import { KeyMap } from '../../base/key-map.ts'
import { partitionPoint } from '../../base/search.ts'
import { headOf } from '../../core-ports/encoding/document-head.ts'
import type { CoreOp } from '../../core-ports/ports.ts'
import type { RangeSet } from '../../core-ports/range-set.ts'
import type { Call } from '../life/call.ts'
import type { Refusal, Target } from '../life/state.ts'
import type { Trace } from './trace.ts'

/** One run of a draft. */
export interface Execution {
  readonly call: Call
  readonly trace: Trace
  /** Empty if the run has failed. */
  readonly ops: readonly CoreOp[]
  readonly refusal?: DraftRefusal | undefined
  /** What the run has thrown, even if that predicts no refusal. */
  readonly error?: unknown
  /** From `failureOfCreator`. The run depends on it, as on its trace. */
  readonly ofCreator: ((target: Target) => Refusal) | undefined
  /** The run has asked for a space, which a preview does not have. */
  readonly hasNamedSpace?: boolean | undefined
  /** The names of the documents that an insert or a mutator has created. `null`: it fails. */
  readonly created?: Call['created']
  readonly inserted?: Call['inserted']
  /** The name of the document that a put or an upsert may create. Its run does not tell. */
  readonly put?: string | undefined
  /** The era of the defaults with which the draft ran. */
  readonly era: number
}

/** The entries of one index key, in the order of their positions. */
type Entries<T> = { readonly at: number; readonly value: T }[]

interface Index<K, T> {
  get(key: K): Entries<T> | undefined
  set(key: K, entries: Entries<T>): void
}

function addTo<K, T>(index: Index<K, T>, key: K, at: number, value: T): void {
  const entries = index.get(key)
  if (entries === undefined) index.set(key, [{ at, value }])
  else entries.push({ at, value })
}

const keyOf = (writes: Entries<CoreOp>): Uint8Array => writes[0]!.value.key

type Put = CoreOp & { readonly type: 'put' }

/** Live results show a document without the version of its schema. */
const shownOf = ({ value }: Put): Uint8Array => value.subarray(headOf(value, 0, value.length).from)

class Log {
  readonly executions: Execution[] = []
  readonly byKey = new KeyMap<Entries<CoreOp>>()
  /** The values of `byKey` in key order. A scan adds the missing ones. */
  readonly sorted: Entries<CoreOp>[] = []
  /** As `byKey`, for the app's mutators only. */
  readonly mutations = new KeyMap<Entries<CoreOp>>()
  readonly byDraft = new Map<string, Entries<Execution>>()
  readonly byCreated = new Map<string, Entries<Execution>>()
  readonly byPut = new Map<string, Entries<Call>>()
  /** The puts by the checksums of their values. It has all that are shown at `checksummed`. */
  readonly byValue = new Map<number, Entries<Put>>()
  checksummed = 0
  /**
   * The positions of the last execution that has read each key, and of the last that has scanned.
   */
  readonly lastRead = new KeyMap<number>()
  lastScan = -1
}

export class Executions {
  private log = new Log()
  private from = 0
  private to = 0
  private lastWrite = -1

  get length(): number {
    return this.to - this.from
  }

  get hasWrites(): boolean {
    return this.lastWrite >= this.from
  }

  /** Whether the log retains more executions before this window than in it. */
  get isWasteful(): boolean {
    return this.from > this.length
  }

  slice(start = 0, end = this.length): Execution[] {
    return this.log.executions.slice(this.from + start, this.from + end)
  }

  /** Another window, which lacks the first executions of this one. */
  without(count: number): Executions {
    return Object.assign(new Executions(), this, { from: this.from + count })
  }

  /** The writes of the first executions. */
  first(count: number): Pick<Executions, 'get' | 'within' | 'mutationsOf'> {
    return Object.assign(new Executions(), this, { to: this.from + count })
  }

  /** Changes no other window. */
  push(execution: Execution): void {
    // Another window has continued the log, so this one needs its own.
    if (this.to < this.log.executions.length) {
      const own = this.slice()
      Object.assign(this, new Executions())
      for (const one of own) this.push(one)
    }
    const { log } = this
    const at = this.to++
    log.executions.push(execution)
    for (const op of execution.ops) addTo(log.byKey, op.key, at, op)
    if (execution.call.isOfApp) for (const op of execution.ops) addTo(log.mutations, op.key, at, op)
    if (execution.created !== undefined || execution.call.texts.length > 0)
      addTo(log.byDraft, execution.call.id, at, execution)
    for (const name of execution.created ?? []) addTo(log.byCreated, name, at, execution)
    for (const { key } of execution.trace.keys) log.lastRead.set(key, at)
    if (execution.put !== undefined) addTo(log.byPut, execution.put, at, execution.call)
    if (execution.trace.pages.length > 0) log.lastScan = at
    if (execution.ops.length > 0) this.lastWrite = at
  }

  /** Has at least the executions that are in only one of the two windows. */
  changedSince(former = new Executions()): Execution[] {
    const { log, from, to } = this
    if (log !== former.log || from < former.from || to < former.to) return this.slice().concat(former.slice())
    return log.executions.slice(former.to, to).concat(log.executions.slice(former.from, from))
  }

  /** The last write of a key. */
  get(key: Uint8Array): CoreOp | undefined {
    return this.lastOf(this.log.byKey.get(key))
  }

  /** The last writes of the keys with from ≤ key < to, in key order. */
  within(from: Uint8Array | undefined, to: Uint8Array | undefined): CoreOp[] {
    const { sorted, byKey } = this.log
    const placeOf = (key: Uint8Array): number => partitionPoint(sorted, one => compareBytes(keyOf(one), key) < 0)
    for (const one of byKey.values.slice(sorted.length)) sorted.splice(placeOf(keyOf(one)), 0, one)
    const writes = sorted.slice(from && placeOf(from), to && placeOf(to)).map(one => this.lastOf(one))
    return writes.filter(op => op !== undefined)
  }

  /** The writes of a key by the app's mutators, each with the drafted write that it replaces. */
  mutationsOf(key: Uint8Array): { readonly op: CoreOp; readonly former: () => CoreOp | undefined }[] {
    const entries = this.log.mutations.get(key)?.filter(({ at }) => at >= this.from && at < this.to) ?? []
    return entries.map(({ at, value }) => ({ op: value, former: () => this.first(at - this.from).get(key) }))
  }

  /**
   * False if no execution has read this key. @param ranges Cover all that the executions have
   * scanned.
   */
  mayRead(key: Uint8Array, ranges: RangeSet): boolean {
    const { lastRead, lastScan } = this.log
    return (lastRead.get(key) ?? -1) >= this.from || (lastScan >= this.from && ranges.has(key))
  }

  /** The execution of a draft, if it has written, would be refused, or edits a text. */
  outcomeOf(id: string): Execution | undefined {
    return this.lastOf(this.log.byDraft.get(id))
  }

  /** The last execution that has created this document. */
  creatorOf(document: string): Execution | undefined {
    return this.lastOf(this.log.byCreated.get(document))
  }

  /** The first draft that has this document as its `Execution.put`. */
  firstPutOf(document: string): Call | undefined {
    return this.log.byPut.get(document)?.find(({ at }) => at >= this.from && at < this.to)?.value
  }

  /** The draft that this value comes from. */
  authorOf(shown: Uint8Array): Call | undefined {
    const { log } = this
    // The index may lack puts of this window, which later executions have covered.
    if (log.checksummed > this.to) {
      log.byValue.clear()
      log.checksummed = 0
    }
    for (; log.checksummed < this.to; log.checksummed++)
      for (const op of log.executions[log.checksummed]!.ops)
        if (op.type === 'put' && this.lastOf(log.byKey.get(op.key), 0) === op)
          addTo(log.byValue, crc32c(shownOf(op)), log.checksummed, op)
    const alike = log.byValue.get(crc32c(shown))
    const found = alike?.findLast(({ value: op }) => this.get(op.key) === op && equalBytes(shownOf(op), shown))
    return found && log.executions[found.at]!.call
  }

  private lastOf<T>(entries: Entries<T> | undefined, from = this.from): T | undefined {
    const last = entries?.[partitionPoint(entries, ({ at }) => at < this.to) - 1]
    return last !== undefined && last.at >= from ? last.value : undefined
  }
}
