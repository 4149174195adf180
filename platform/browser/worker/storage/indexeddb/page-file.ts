/**
 * A PageFile in IndexedDB: slots of 16 KiB, one record each (measured: 16 pages in a strict
 * transaction run at 41 MiB/s with 16 KiB slots, at 12 with 4 KiB). Writes wait in memory, by
 * sector, until a sync stores them in one strict transaction. A partly written slot is merged there
 * with its stored record.
 *
 * Invariants
 * - A read takes each sector from the first place that has it: the next batch, the batch being
 *   written, the record, zeros. A batch's cut hides older content behind it.
 * - Memory holds only what is not durable yet.
 *
 * Caveat: writes that were not synced are lost with the object, even after `close`.
 */

import { assert } from '../../../../../src/base/assert.ts'
import { forEachBlock } from '../../../../../src/base/bytes.ts'
import type { HarmonyError } from '../../../../../src/base/errors.ts'
import { assertExtent, damagedStorage } from '../../../../../src/base/storage-errors.ts'
import type { Completion, Done, PageFile } from '../../../../../src/platform.ts'
import { type Connection, fireAndForget, type PagesRecord, rangeFrom, type WriteTransaction } from './connection.ts'
import { FileCalls } from './file-calls.ts'
import { trySpace } from './space-trial.ts'

const sectorBytes = 512
const slotBytes = 16 * 1024
const sectorsPerSlot = slotBytes / sectorBytes
const extentBytesMax = 1024 * 1024
/** A transaction is also in the browser's own journal for a while. The largest are checkpoints. */
const journalBytesMax = 32 * 1024 * 1024

/** The written sectors of one slot. */
interface Patch {
  readonly bytes: Uint8Array
  readonly written: Uint8Array
  count: number
}

/** The content of one sync. */
interface Batch {
  readonly patches: Map<number, Patch>
  /** The records from this slot on are deleted before the patches are written. */
  cutSlot: number
}

const emptyBatch = (): Batch => ({ patches: new Map(), cutSlot: Number.POSITIVE_INFINITY })

export class IndexedDbPageFile implements PageFile {
  readonly sectorBytes = sectorBytes
  readonly extentBytesMax = extentBytesMax
  readonly pageBytesPreferred = slotBytes
  private readonly connection: Connection
  private readonly name: string
  private readonly calls: FileCalls
  private length: number
  private next = emptyBatch()
  private writing = emptyBatch()
  /** The next sync must write the record in `files`. */
  private changed: boolean

  constructor(connection: Connection, name: string, stored: PagesRecord | undefined, onClosed: () => void) {
    this.connection = connection
    this.name = name
    this.length = stored?.bytes ?? 0
    this.changed = stored === undefined
    this.calls = new FileCalls(connection, done => this.startSync(done), onClosed)
  }

  get bytes(): number {
    return this.length
  }

  write(offset: number, bytes: Uint8Array): void {
    assertExtent(this, offset, bytes.length)
    if (this.calls.refusal() !== undefined) return
    forEachBlock(slotBytes, offset, bytes.length, (slot, at, from, to) => {
      const known = this.next.patches.get(slot)
      const patch = known ?? { bytes: new Uint8Array(slotBytes), written: new Uint8Array(sectorsPerSlot), count: 0 }
      if (known === undefined) this.next.patches.set(slot, patch)
      patch.bytes.set(bytes.subarray(from, to), at)
      mark(patch, at, at + to - from)
    })
    this.length = Math.max(this.length, offset + bytes.length)
  }

  read(offset: number, length: number, done: Completion<Uint8Array>): void {
    assertExtent(this, offset, length)
    const refusal = this.calls.refusal()
    if (refusal !== undefined) return this.calls.answer({ ok: false, error: refusal }, done)
    const bytes = new Uint8Array(length)
    /** Parts that need a stored record, each with a snapshot of the patches that lie over it. */
    const missing: { readonly slot: number; readonly put: (stored: Uint8Array | undefined) => void }[] = []
    forEachBlock(slotBytes, offset, length, (slot, at, from, to) => {
      const target = bytes.subarray(from, to)
      const layers = this.layersOf(slot)
      const overlay = layers.patches.map(patch => sectorsOf(patch, at, at + target.length))
      const put = (stored: Uint8Array | undefined): void => {
        if (stored !== undefined) target.set(stored.subarray(at, at + target.length))
        for (const sectors of overlay) for (const { from: start, bytes: part } of sectors) target.set(part, start - at)
      }
      if (layers.hidden || covers(layers.patches, at, at + target.length)) put(undefined)
      else missing.push({ slot, put })
    })
    if (missing.length === 0) return this.calls.answer({ ok: true, value: bytes }, done)
    const filled = this.connection.read(['pages'], async transaction => {
      const store = transaction.objectStore('pages')
      const values = await Promise.all(missing.map(({ slot }) => store.get([this.name, slot])))
      values.forEach((value, i) => {
        missing[i]!.put(checkedSlot(this.name, value))
      })
    })
    this.calls.answerAfter(filled, bytes, done)
  }

  sync(done: Done): void {
    this.calls.sync(done)
  }

  quotaFor(length: number, logBytes: number): number {
    const bytes = Math.max(0, length - this.length) + logBytes
    return bytes + Math.min(bytes, journalBytesMax)
  }

  trySpace(bytes: number, done: Done): void {
    const refusal = this.calls.refusal()
    if (refusal !== undefined) return done(refusal)
    void trySpace(this.connection, this.name, bytes).then(done)
  }

  /** A failed transaction leaves nothing that could be read. */
  rewrite(): void {}

  truncate(bytes: number): void {
    assert(bytes >= 0 && bytes % sectorBytes === 0, 'a page file is truncated at a sector boundary')
    if (bytes >= this.length || this.calls.refusal() !== undefined) return
    const { patches } = this.next
    const within = bytes % slotBytes
    // The slot with the cut keeps its head: its tail is overwritten with zeros. Later slots are
    // deleted.
    if (within > 0) this.write(bytes, new Uint8Array(slotBytes - within))
    const cutSlot = Math.ceil(bytes / slotBytes)
    for (const slot of [...patches.keys()]) if (slot >= cutSlot) patches.delete(slot)
    this.next.cutSlot = Math.min(this.next.cutSlot, cutSlot)
    this.length = bytes
    this.changed = true
  }

  close(done: Done): void {
    this.calls.close(done)
  }

  /** The patches over the stored record, oldest first, and whether a cut hides the record. */
  private layersOf(slot: number): { readonly patches: readonly Patch[]; readonly hidden: boolean } {
    const patches: Patch[] = []
    const hiddenByNext = slot >= this.next.cutSlot
    const older = this.writing.patches.get(slot)
    if (older !== undefined && !hiddenByNext) patches.push(older)
    const newer = this.next.patches.get(slot)
    if (newer !== undefined) patches.push(newer)
    return { patches, hidden: hiddenByNext || slot >= this.writing.cutSlot }
  }

  private startSync(done: (error: HarmonyError | undefined) => void): void {
    const batch = this.next
    if (batch.patches.size === 0 && !this.changed) return done(undefined)
    this.next = emptyBatch()
    this.writing = batch
    this.changed = false
    const record: PagesRecord = { kind: 'pages', bytes: this.length }
    this.connection
      .write(['files', 'pages'], async transaction => {
        await store(transaction, this.name, batch)
        fireAndForget(transaction.objectStore('files').put(record, this.name))
      })
      .then(error => {
        this.writing = emptyBatch()
        done(error)
      })
  }
}

async function store(transaction: WriteTransaction, name: string, batch: Batch): Promise<void> {
  const pages = transaction.objectStore('pages')
  const { cutSlot, patches } = batch
  if (cutSlot < Number.POSITIVE_INFINITY) {
    fireAndForget(pages.delete(rangeFrom(name, cutSlot)))
  }
  const partial: Promise<void>[] = []
  for (const [slot, patch] of patches) {
    const put = (under: Uint8Array | undefined): void => {
      const whole = under === undefined ? patch.bytes : under
      if (under !== undefined) for (const { from, bytes } of sectorsOf(patch, 0, slotBytes)) whole.set(bytes, from)
      fireAndForget(pages.put(whole, [name, slot]))
    }
    if (patch.count === sectorsPerSlot || slot >= cutSlot) put(undefined)
    else partial.push(pages.get([name, slot]).then(value => put(checkedSlot(name, value))))
  }
  await Promise.all(partial)
}

function checkedSlot(name: string, value: unknown): Uint8Array | undefined {
  if (value === undefined) return undefined
  if (value instanceof Uint8Array && value.length === slotBytes) return value
  throw damagedStorage(`the page file ${name} in IndexedDB is damaged: a record has the wrong type`)
}

function mark(patch: Patch, from: number, to: number): void {
  for (let sector = from / sectorBytes; sector < to / sectorBytes; sector++) {
    if (patch.written[sector] === 0) patch.count++
    patch.written[sector] = 1
  }
}

/** Copies of the written sectors among bytes [from, to) of a slot. */
function sectorsOf(patch: Patch, from: number, to: number): { readonly from: number; readonly bytes: Uint8Array }[] {
  const found: { from: number; bytes: Uint8Array }[] = []
  for (let at = from; at < to; at += sectorBytes) {
    if (patch.written[at / sectorBytes] === 1) found.push({ from: at, bytes: patch.bytes.slice(at, at + sectorBytes) })
  }
  return found
}

function covers(patches: readonly Patch[], from: number, to: number): boolean {
  for (let at = from; at < to; at += sectorBytes) {
    if (!patches.some(patch => patch.written[at / sectorBytes] === 1)) return false
  }
  return true
}
