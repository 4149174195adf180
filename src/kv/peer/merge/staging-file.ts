/**
 * The file `merge-N`, in which a device keeps its data while it replaces its store by a room's
 * (`staging.ts`). It is an append-only log with two copies of the rows: batches, which the merge
 * adds to the room, and sorted pages, which serve reads meanwhile. Each record begins with its
 * type:
 *
 *   1 head        id128 id | text origin: the cluster whose data these were; empty if only
 *                 conflicts are left
 *   2 batch       rows to add, in the format of `kv/merge/batch.ts`
 *   3 seal        marks the copy as complete. It has nothing to do with the seal of a room
 *   4 dismissal   text name of a conflict that the application has dealt with
 *   5 provenance  for each item of the next batch: varint timestamp | text epoch.
 *                 Then the same for their last edits, which a file of 0.4 lacks
 *   6 page        rows of the former state (STAGE7), in the format of a batch
 *   7 expiry      the former state is no longer shown
 *   8 redundant   the room has all of the former state, so nothing is added (STAGE8)
 *   9 branch      bytes space | bool is forked | the history of its pages (`merge/branch.ts`).
 *                 Then varint `createdAt` or 0, which a file of 0.5 lacks
 *
 * After the seal, the file works as a queue. An item that the room has refused, or that has to be
 * tried again later, is "set back": appended in a new batch. So memory holds only one batch, and
 * the names of dismissed conflicts.
 */

import { ByteReader, ByteWriter } from '../../../base/byte-codec.ts'
import { HarmonyError } from '../../../base/errors.ts'
import { keyText } from '../../../base/key-map.ts'
import { mergeFile } from '../../../engine/recovery/files.ts'
import type { Directory } from '../../../platform.ts'
import {
  deletionMark,
  type Item,
  type MergeBatch,
  type PlacedBatch,
  type RejectedItem,
  readMergeBatch,
  writeMergeBatch,
} from '../../merge/batch.ts'
import { readBranches, writeBranches } from '../../merge/branch.ts'
import { RecordFile, removeFile, type StoredRecord } from '../record-file.ts'
import type { FormerPage } from './former-state.ts'
import type { SpaceBranch } from './provenance.ts'

const types = {
  head: 1,
  batch: 2,
  seal: 3,
  dismissal: 4,
  provenance: 5,
  page: 6,
  expiry: 7,
  redundant: 8,
  branch: 9,
} as const
/** Bounds what the platform buffers. */
const syncEveryBytes = 4 * 1024 * 1024

export interface Contents {
  readonly batches: AsyncIterable<MergeBatch>
  readonly pages?: AsyncIterable<MergeBatch>
  readonly branches?: readonly SpaceBranch[]
  readonly isRedundant?: boolean
}

export class StagingFile {
  readonly number: number
  /** Empty if the file has no head. */
  id = ''
  /** The cluster whose data these were. Empty: all is added, and only conflicts are left. */
  origin = ''
  /** The copy was written to its end. */
  isSealed = false
  /** The room already has all these data, so the file only serves reads (STAGE8). */
  isRedundant = false
  /** The pages are no longer shown. */
  isExpired = false
  /** By the text of their space's name. */
  readonly pages = new Map<string, FormerPage[]>()
  /** By the text of their space's name. Empty in a file of 0.4. */
  readonly branches = new Map<string, SpaceBranch>()
  /** Maps the offset of a batch to the offset of its provenance record. */
  private readonly provenances = new Map<number, number>()
  /** The names of the conflicts about deletions. */
  private readonly deletions = new Set<string>()
  private readonly directory: Directory
  /** Undefined after a failure, until the next call reads the file again. */
  private file: RecordFile | undefined
  private readonly dismissed = new Set<string>()
  /**
   * The items that were moved to the end of the file, by the offset of their batch. The merge's
   * progress in the room does not advance over a batch that has lost all its items.
   */
  private readonly setBack = new Map<number, Set<number>>()
  /** The offset of the newest of those batches. */
  private setBackAt = 0
  /** No open conflict lies before this offset. */
  private conflictsFrom = 0

  constructor(directory: Directory, number: number) {
    this.directory = directory
    this.number = number
  }

  load(): Promise<void> {
    return this.using(async () => {})
  }

  /** Fills a new file. */
  write(id: string, origin: string, { batches, pages, branches = [], isRedundant = false }: Contents): Promise<void> {
    return this.using(async file => {
      file.append(new ByteWriter().u8(types.head).id128(id).text(origin).finish())
      if (isRedundant) file.append(Uint8Array.of(types.redundant))
      for (const branch of branches) {
        const head = new ByteWriter().u8(types.branch).bytes(branch.space).bool(branch.isForked)
        file.append(
          writeBranches(head, [branch])
            .varint(branch.createdAt ?? 0)
            .finish(),
        )
        this.branches.set(keyText(branch.space), branch)
      }
      let synced = 0
      const append = async (record: Uint8Array): Promise<void> => {
        file.append(record)
        if (file.end - synced < syncEveryBytes) return
        await file.sync()
        synced = file.end
      }
      for await (const batch of batches) {
        this.appendProvenance(file, batch)
        await append(recordOf(batch))
      }
      for await (const page of pages ?? []) {
        this.notePage(file.end, page)
        await append(recordOf(page, types.page))
      }
      // A crash may keep any part of what is not synced, so sync the data before writing the seal.
      await file.sync()
      file.append(Uint8Array.of(types.seal))
      await file.sync()
      Object.assign(this, { id, origin, isRedundant, isSealed: true })
    })
  }

  /** The first batch from this offset on with items that are still to be added, and only those. */
  open(from: number): Promise<PlacedBatch | undefined> {
    return this.find(from, ({ refusal }, position, at) => refusal === undefined && !this.isSetBack(at, position))
  }

  /** The first batch from this offset on with conflicts that are not dismissed, and only those. */
  async conflicts(from: number): Promise<PlacedBatch | undefined> {
    const isOpen = ({ refusal }: Item): boolean => refusal !== undefined && !this.dismissed.has(refusal.name)
    const found = await this.find(Math.max(from, this.conflictsFrom), isOpen)
    if (found !== undefined && from <= this.conflictsFrom) this.conflictsFrom = found.at
    return found
  }

  /** Moves items of the batch at this offset to the end of the file. Durable when it resolves. */
  setBackIn(at: number, rejectedItems: readonly RejectedItem[]): Promise<void> {
    return this.using(async file => {
      // Another tab has added that batch, and gone on.
      if (at < this.setBackAt) return
      const batch = await this.batchOf(file, await this.recordAt(file, at))
      const items = rejectedItems.flatMap(({ index, refusal }): Item | [] => {
        const item = batch?.items[index]
        if (item === undefined || this.isSetBack(at, index)) return []
        return { ...item, index, refusal: refusal && { ...refusal, name: `${this.id.slice(0, 12)}.${at}.${index}` } }
      })
      if (batch === undefined || items.length === 0) return
      const moved = { ...batch, source: at, items }
      this.appendProvenance(file, moved)
      file.append(recordOf(moved))
      await file.sync()
      this.noteRejectedItems(moved)
    })
  }

  /** Records a deletion that the room has refused. Durable when it resolves. */
  addConflict(conflict: MergeBatch): Promise<void> {
    return this.using(async file => {
      if (conflict.items.every(({ refusal }) => this.deletions.has(refusal!.name))) return
      file.append(recordOf(conflict))
      await file.sync()
      this.noteRejectedItems(conflict)
    })
  }

  dismiss(name: string): Promise<void> {
    return this.using(async file => {
      if (this.dismissed.has(name)) return
      file.append(new ByteWriter().u8(types.dismissal).text(name).finish())
      await file.sync()
      this.dismissed.add(name)
    })
  }

  page(at: number): Promise<MergeBatch> {
    return this.using(async file => batchIn(await this.recordAt(file, at), types.page)!)
  }

  async *allPages(): AsyncGenerator<MergeBatch> {
    for (const { at } of [...this.pages.values()].flat()) yield await this.page(at)
  }

  expirePages(): Promise<void> {
    return this.using(async file => {
      file.append(Uint8Array.of(types.expiry))
      await file.sync()
      this.isExpired = true
    })
  }

  private notePage(at: number, page: MergeBatch | undefined): void {
    if (page?.items[0] === undefined) return
    const pages = this.pages.get(keyText(page.space)) ?? []
    this.pages.set(keyText(page.space), pages)
    // After a failure the file is read again, so this page may be listed already.
    if (at > (pages.at(-1)?.at ?? 0))
      pages.push({ at, first: page.items[0].key.slice(), last: page.items.at(-1)!.key.slice() })
  }

  /** @param isReplaced Its data have moved to other files (DIR5). */
  async remove(isReplaced = false): Promise<void> {
    await this.file?.close()
    this.file = undefined
    await removeFile(this.directory, mergeFile(this.number), isReplaced)
  }

  /** In the result, the index of an item is its position in the stored batch. */
  private find(
    from: number,
    isWanted: (item: Item, position: number, at: number) => boolean,
  ): Promise<PlacedBatch | undefined> {
    return this.using(async file => {
      for (let at = Math.max(from, file.first); at < file.end;) {
        const record = await this.recordAt(file, at)
        const batch = await this.batchOf(file, record)
        const items = batch?.items.flatMap((item, index) => (isWanted(item, index, at) ? { ...item, index } : []))
        if (batch !== undefined && items?.length) return { ...batch, items, at, next: record.next }
        at = record.next
      }
      return undefined
    })
  }

  private appendProvenance(file: RecordFile, batch: MergeBatch): void {
    if (batch.items.every(({ written }) => written === undefined)) return
    const at = file.end
    file.append(provenanceRecordOf(batch))
    this.provenances.set(file.end, at)
  }

  private async batchOf(file: RecordFile, record: StoredRecord): Promise<MergeBatch | undefined> {
    const [batch, at] = [batchIn(record), this.provenances.get(record.at)]
    return batch === undefined || at === undefined ? batch : withProvenance(batch, await this.recordAt(file, at))
  }

  private isSetBack(at: number, index: number): boolean {
    return this.setBack.get(at)?.has(index) === true
  }

  private noteRejectedItems({ source, items }: MergeBatch): void {
    for (const { refusal } of items) if (refusal?.name.startsWith(deletionMark)) this.deletions.add(refusal.name)
    if (source === 0) return
    this.setBackAt = source
    this.setBack.set(source, new Set([...(this.setBack.get(source) ?? []), ...items.map(({ index }) => index)]))
  }

  private async recordAt(file: RecordFile, at: number): Promise<StoredRecord> {
    const record = await file.read(at)
    if (record !== undefined) return record
    const message = `the file "${mergeFile(this.number)}", with data that wait for a merge, is damaged at offset ${at}`
    throw new HarmonyError('CORRUPT', message)
  }

  private async using<T>(work: (file: RecordFile) => Promise<T>): Promise<T> {
    this.file ??= await RecordFile.open(this.directory, mergeFile(this.number), record => this.visit(record))
    try {
      return await work(this.file)
    } catch (error) {
      await this.file.close()
      this.file = undefined
      this.provenances.clear()
      throw error
    }
  }

  private visit(record: StoredRecord): void {
    const reader = new ByteReader(record.content)
    const type = reader.u8()
    if (type === types.head) Object.assign(this, { id: reader.id128(), origin: reader.text() })
    else if (type === types.seal) this.isSealed = true
    else if (type === types.redundant) this.isRedundant = true
    else if (type === types.dismissal) this.dismissed.add(reader.text())
    else if (type === types.page) this.notePage(record.at, batchIn(record, type))
    else if (type === types.expiry) this.isExpired = true
    else if (type === types.provenance) this.provenances.set(record.next, record.at)
    else if (type === types.branch) {
      const [space, isForked] = [reader.bytes().slice(), reader.bool()]
      const [[branch], createdAt] = [readBranches(reader), reader.varint() || undefined]
      if (branch !== undefined) this.branches.set(keyText(space), { ...branch, space, isForked, createdAt })
    } else if (this.isSealed) {
      const batch = batchIn(record)
      if (batch !== undefined) this.noteRejectedItems(batch)
    }
  }
}

const recordOf = (batch: MergeBatch, type: number = types.batch): Uint8Array =>
  writeMergeBatch(new ByteWriter().u8(type), batch).finish()

function provenanceRecordOf({ items }: MergeBatch): Uint8Array {
  const writer = new ByteWriter().u8(types.provenance)
  for (const commit of [...items.map(({ written }) => written), ...items.map(({ edited }) => edited)])
    writer.varint(commit?.at ?? 0).text(commit?.epoch ?? '')
  return writer.finish()
}

/** Never throws. */
function withProvenance(batch: MergeBatch, { content }: StoredRecord): MergeBatch {
  const reader = new ByteReader(content, 1)
  const next = () => {
    const commit = { at: reader.varint(), epoch: reader.text() }
    return reader.failed || commit.at === 0 ? undefined : commit
  }
  const written = batch.items.map(next)
  return { ...batch, items: batch.items.map((item, n) => ({ ...item, written: written[n], edited: next() })) }
}

const batchIn = ({ content }: StoredRecord, type: number = types.batch): MergeBatch | undefined =>
  content[0] === type ? readMergeBatch(new ByteReader(content, 1)) : undefined
