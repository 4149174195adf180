/**
 * Joins the plans of many documents into one write. Each document is planned over the rows that
 * were read, as the documents before it have changed them.
 */
import { equalBytes } from '../../base/bytes.ts'
import { timestamp } from '../../base/ids.ts'
import { KeyMap } from '../../base/key-map.ts'
import { batchBytesMax, batchOpsMax } from '../../core/limits.ts'
import type { CoreOp } from '../../core/ports.ts'
import { tooMany } from '../../database/reader.ts'
import { bytesOf } from '../../database/transaction/own-writes.ts'
import { type Addition, append } from '../../shard/additions/addition.ts'
import type { WriteCheck } from '../../shard/state-machine/command.ts'
import type { KnownCatalog } from '../format/known-catalog.ts'
import type { Planned, PlannedWrite, SeenEntry } from './change.ts'
import { type ManyEdits, tooManyKeys } from './many-edits.ts'

interface Changed {
  op: CoreOp
  /** Only for an index entry: its owner before the write, or null. */
  readonly formerOwner: Uint8Array | null
}

export class ManyPlan {
  /** With the catalog as the write leaves it. */
  known: KnownCatalog
  /** Rows that have to be read before the plan is right. */
  readonly unseen: Uint8Array[] = []
  readonly repeatsIds: boolean
  private readonly kind: ManyEdits['kind']
  private readonly read: KeyMap<SeenEntry>
  private readonly entries: Changed[] = []
  private readonly others: Changed[] = []
  /** Both kinds. It stays empty if no document can meet the rows of another one. */
  private readonly changed = new KeyMap<Changed>()
  private readonly checks = new KeyMap<WriteCheck>()
  private readonly additions = new KeyMap<[Addition, ...Addition[]]>()
  /** The operation on each document, also if a later one replaces it. */
  readonly rows: CoreOp[] = []
  private first: Planned | undefined
  private bytes = 0

  constructor({ kind, ids, edits }: ManyEdits, known: KnownCatalog, read: KeyMap<SeenEntry>) {
    this.kind = kind
    this.repeatsIds = ids.size < edits.length
    this.known = known
    this.read = read
  }

  /** Undefined unless an earlier document has changed this row. */
  own(key: Uint8Array): SeenEntry | undefined {
    const op = this.changed.get(key)?.op
    return op && { owner: op.type === 'put' ? op.value : null, at: timestamp(0) }
  }

  get(key: Uint8Array): SeenEntry | undefined {
    return this.own(key) ?? this.read.get(key)
  }

  /** Whether a later document has the id of this one of `rows`. */
  isReplaced(row: CoreOp): boolean {
    return this.repeatsIds && this.changed.get(row.key)!.op !== row
  }

  /** @throws TOO_LARGE */
  add(planned: Planned): void {
    const { id, ops, entriesFrom, collection } = planned
    const { entries, others, changed, checks, additions } = this
    const mayMeet = this.repeatsIds || collection.indexes.some(({ unique, to }) => unique || to === collection.name)
    this.first ??= planned
    if (planned.creates) this.known = { ...this.known, catalog: planned.catalog }
    // The checks of the document that has changed a row cover what was there before.
    for (const check of planned.checks) if (changed.get(check.key) === undefined) checks.set(check.key, check)
    for (const key of planned.unseen) this.unseen.push(key)
    for (const addition of planned.additions) append(additions, addition)
    for (let i = 0; i < ops.length; i++) {
      const op = ops[i]!
      const earlier = changed.get(op.key)
      this.bytes += bytesOf(op) - (earlier === undefined ? 0 : bytesOf(earlier.op))
      if (earlier !== undefined) earlier.op = op
      else {
        const row = { op, formerOwner: op.type === 'put' ? null : id }
        if (i < entriesFrom) others.push(row)
        else entries.push(row)
        if (mayMeet) changed.set(op.key, row)
      }
    }
    this.rows.push(ops[entriesFrom - 1]!)
    if (Math.max(entries.length + others.length + additions.size, checks.size) > batchOpsMax)
      throw tooManyKeys(this.kind)
    if (this.bytes > batchBytesMax) throw tooMany(`a call of ${this.kind} writes`, batchBytesMax, 'bytes')
  }

  /** @param isGuest The host repeats the documents in their order, and its rules see each. */
  write(isGuest: boolean): PlannedWrite {
    const { creates, level } = this.first!
    const rows = isGuest ? this.rows : this.others.map(({ op }) => op)
    const entries = this.entries.filter(isChangedEntry)
    return {
      ops: rows.concat(entries.map(({ op }) => op)),
      entriesFrom: rows.length,
      formerOwners: entries.map(({ formerOwner }) => formerOwner),
      checks: this.checks.values,
      additions: this.additions.values.flat(),
      creates,
      level,
    }
  }
}

/** K3: an entry that ends as it began is left out. */
function isChangedEntry({ op, formerOwner }: Changed): boolean {
  return op.type === 'put' ? formerOwner === null || !equalBytes(formerOwner, op.value) : formerOwner !== null
}
