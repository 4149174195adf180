/**
 * Stores the executions of a *preview*, which shows what the pending drafts would write. An
 * *execution* is one run of a draft, with what it has read and written. Indexes over them find, for
 * example, the newest drafted value of a key.
 *
 * Successive previews share most of their executions, and the earlier ones are still being read. So
 * they share their indexes, which only grow, and each preview is a window on those:
 *
 *   position              0 1 2 3
 *   a preview             a b c
 *   d is made             a b c d
 *   a is committed          b c d
 *   c is withdrawn          b d
 *
 * An execution at one position is a *step*. Each index entry names its step, and a window ignores
 * the entries of steps that it does not have.
 */
import type { DraftRefusal } from '../../../api/types.ts'
import { compareBytes, equalBytes } from '../../../base/bytes.ts'
import { crc32c } from '../../../base/checksum.ts'
import { KeyMap } from '../../../base/key-map.ts'
import { partitionPoint } from '../../../base/search.ts'
import { headOf } from '../../../kv/encoding/document-head.ts'
import type { RangeSet } from '../../../kv/encoding/range-set.ts'
import type { CoreOp } from '../../../kv/ports/ports.ts'
import type { Call } from '../lifecycle/call.ts'
import type { Refusal, Target } from '../lifecycle/state.ts'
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
  /**
   * Set if the draft fails because of an earlier draft that creates its document, for example
   * because that one fails (`failureOfCreator`). The run depends on this, as on its trace.
   */
  readonly ofCreator: ((target: Target) => Refusal) | undefined
  /** The run has asked for another space (a shard), which a preview does not have. */
  readonly hasNamedSpace?: boolean | undefined
  /**
   * The names of the documents that an insert or a mutator has created. `null`: the draft fails.
   */
  readonly created?: Call['created']
  readonly inserted?: Call['inserted']
  /** The name of the document that a put or an upsert may create. Its run does not tell. */
  readonly put?: string | undefined
  /** `KeptDefaults.era` during the run. Once that has grown, the run is outdated. */
  readonly era: number
}

interface Step {
  readonly at: number
  readonly execution: Execution
  /** The last positions up to this one at which an execution has written, or failed to read. */
  readonly lastWrite: number
  readonly lastBlocked: number
}

interface Entry<T> {
  readonly step: Step
  readonly value: T
}

/** The entries of one index key, in the order of their positions. */
type Entries<T> = Entry<T>[]

interface Index<K, T> {
  get(key: K): Entries<T> | undefined
  set(key: K, entries: Entries<T>): void
}

const countBefore = <T>(entries: Entries<T>, at: number): number => partitionPoint(entries, ({ step }) => step.at < at)

function addTo<K, T>(index: Index<K, T>, key: K, step: Step, value: T): void {
  const entries = index.get(key)
  if (entries === undefined) index.set(key, [{ step, value }])
  else entries.splice(countBefore(entries, step.at + 1), 0, { step, value })
}

const keyOf = (writes: Entries<CoreOp>): Uint8Array => writes[0]!.value.key

type Put = CoreOp & { readonly type: 'put' }

/** Live results show a document without the version of its schema. */
const shownOf = ({ value }: Put): Uint8Array => value.subarray(headOf(value, 0, value.length).from)

/** Indexes retain at most this many steps that were replaced, each with its written values. */
const replacedMax = 500

class Indexes {
  /** The number of indexed steps, of all windows. */
  size = 0
  readonly byKey = new KeyMap<Entries<CoreOp>>()
  /** The values of `byKey` in key order. A scan adds the missing ones. */
  readonly sorted: Entries<CoreOp>[] = []
  /** The writes to each key, of the app's mutators only. */
  readonly mutations = new KeyMap<Entries<CoreOp>>()
  readonly byDraft = new Map<string, Entries<Execution>>()
  readonly byCreated = new Map<string, Entries<Execution>>()
  readonly byPut = new Map<string, Entries<Call>>()
  readonly lacking: Step[] = []
  /**
   * The puts by the checksums of their values. It is filled on demand, and has the last put of each
   * key in the window `checksummed`.
   */
  readonly byValue = new Map<number, Entries<Put>>()
  readonly inByValue = new Set<Entry<CoreOp>>()
  checksummed: Executions | undefined
  /** The highest position at which each key was read, and at which anything was scanned. */
  readonly lastRead = new KeyMap<number>()
  lastScan = -1

  add(step: Step): void {
    const { at, execution } = step
    const { call, ops, created, put, trace } = execution
    this.size++
    for (const op of ops) addTo(this.byKey, op.key, step, op)
    if (call.isOfApp) for (const op of ops) addTo(this.mutations, op.key, step, op)
    if (created !== undefined || call.texts.length > 0) addTo(this.byDraft, call.id, step, execution)
    for (const name of created ?? []) addTo(this.byCreated, name, step, execution)
    if (put !== undefined) addTo(this.byPut, put, step, call)
    if (trace.lacks.length > 0) this.lacking.push(step)
    for (const { key } of trace.keys) this.lastRead.set(key, Math.max(at, this.lastRead.get(key) ?? 0))
    if (trace.pages.length > 0) this.lastScan = Math.max(at, this.lastScan)
  }
}

export class Executions {
  private indexes = new Indexes()
  /** By position. Windows share the list until they differ. */
  private steps: Step[] = []
  private from = 0
  private to = 0

  get length(): number {
    return this.to - this.from
  }

  get hasWrites(): boolean {
    return this.length > 0 && this.steps[this.to - 1]!.lastWrite >= this.from
  }

  /** Whether an execution in this window could not read something. */
  get isBlocked(): boolean {
    return this.length > 0 && this.steps[this.to - 1]!.lastBlocked >= this.from
  }

  /** The executions that need rows which the guest has not loaded. */
  get lacking(): Execution[] {
    return this.indexes.lacking.filter(step => this.has(step)).map(({ execution }) => execution)
  }

  /** Whether the indexes retain more executions before this window than in it. */
  get isWasteful(): boolean {
    return this.from > this.length
  }

  slice(start = 0, end = this.length): Execution[] {
    return this.between(this.from + start, this.from + end)
  }

  /** Another window, which lacks the first executions of this one. */
  without(count: number): Executions {
    return Object.assign(new Executions(), this, { from: this.from + count })
  }

  /** Another window, with only the first executions of this one. */
  first(count: number): Executions {
    return Object.assign(new Executions(), this, { to: this.from + count })
  }

  /** Changes no other window. */
  push(execution: Execution): void {
    if (this.to < this.steps.length) this.branch()
    const at = this.to++
    const { lastWrite = -1, lastBlocked = -1 } = this.steps.at(-1) ?? {}
    const { lacks, reach, assumed } = execution.trace
    const step = {
      at,
      execution,
      lastWrite: execution.ops.length > 0 ? at : lastWrite,
      lastBlocked: lacks.length > 0 || reach === 'this state' || assumed.length > 0 ? at : lastBlocked,
    }
    this.steps.push(step)
    this.indexes.add(step)
  }

  /** Copies the list of steps, because another window has continued it differently. */
  private branch(): void {
    this.steps = this.steps.slice(0, this.to)
    if (this.indexes.size - this.to <= Math.min(this.length, replacedMax)) return
    const own = this.slice()
    Object.assign(this, new Executions())
    for (const one of own) this.push(one)
  }

  /** Returns at least the executions that are in only one of the two windows. */
  changedSince(former = new Executions()): Execution[] {
    if (this.indexes !== former.indexes) return this.slice().concat(former.slice())
    const start = Math.max(this.from, former.from)
    let end = Math.max(start, Math.min(this.to, former.to))
    while (end > start && this.steps[end - 1] !== former.steps[end - 1]) end--
    return [this, former].flatMap(one => one.between(one.from, start).concat(one.between(end, one.to)))
  }

  /** The last write of a key. */
  get(key: Uint8Array): CoreOp | undefined {
    return this.lastOf(this.indexes.byKey.get(key))?.value
  }

  /** The last writes of the keys with from ≤ key < to, in key order. */
  within(from: Uint8Array | undefined, to: Uint8Array | undefined): CoreOp[] {
    const { sorted, byKey } = this.indexes
    const placeOf = (key: Uint8Array): number => partitionPoint(sorted, one => compareBytes(keyOf(one), key) < 0)
    for (const one of byKey.values.slice(sorted.length)) sorted.splice(placeOf(keyOf(one)), 0, one)
    const writes = sorted.slice(from && placeOf(from), to && placeOf(to)).map(one => this.lastOf(one)?.value)
    return writes.filter(op => op !== undefined)
  }

  /** Whether one of the app's mutators has written this key. */
  isMutated(key: Uint8Array): boolean {
    return this.lastOf(this.indexes.mutations.get(key)) !== undefined
  }

  /**
   * False if no execution has read this key.
   * @param ranges Cover all that the executions have scanned.
   */
  mayRead(key: Uint8Array, ranges: RangeSet): boolean {
    const { lastRead, lastScan } = this.indexes
    return (lastRead.get(key) ?? -1) >= this.from || (lastScan >= this.from && ranges.has(key))
  }

  /** The execution of a draft, if it has written, would be refused, or edits a text. */
  outcomeOf(id: string): Execution | undefined {
    return this.lastOf(this.indexes.byDraft.get(id))?.value
  }

  /** The last execution that has created this document. */
  creatorOf(document: string): Execution | undefined {
    return this.lastOf(this.indexes.byCreated.get(document))?.value
  }

  /** The first draft that has this document as its `Execution.put`. */
  firstPutOf(document: string): Call | undefined {
    return this.indexes.byPut.get(document)?.find(({ step }) => this.has(step))?.value
  }

  /** The draft that has written this value, given as a live result shows it. */
  authorOf(shown: Uint8Array): Call | undefined {
    this.addChecksums()
    const isShown = ({ step, value: op }: Entry<Put>): boolean =>
      this.has(step) && this.get(op.key) === op && equalBytes(shownOf(op), shown)
    return this.indexes.byValue.get(crc32c(shown))?.findLast(isShown)?.step.execution.call
  }

  /** Completes `byValue` for this window. */
  private addChecksums(): void {
    const { byKey, byValue, inByValue, checksummed } = this.indexes
    const changed = this.changedSince(checksummed)
    if (changed.length > 0) this.indexes.checksummed = this.without(0)
    for (const { key } of changed.flatMap(({ ops }) => ops)) {
      const last = this.lastOf(byKey.get(key))
      if (last?.value.type !== 'put' || inByValue.has(last)) continue
      inByValue.add(last)
      addTo(byValue, crc32c(shownOf(last.value)), last.step, last.value)
    }
  }

  private between(start: number, end: number): Execution[] {
    return this.steps.slice(start, Math.min(end, this.to)).map(({ execution }) => execution)
  }

  private has(step: Step): boolean {
    return step.at >= this.from && step.at < this.to && this.steps[step.at] === step
  }

  private lastOf<T>(entries: Entries<T> | undefined): Entry<T> | undefined {
    if (entries === undefined) return undefined
    for (let i = countBefore(entries, this.to) - 1; i >= 0 && entries[i]!.step.at >= this.from; i--)
      if (this.has(entries[i]!.step)) return entries[i]
    return undefined
  }
}
