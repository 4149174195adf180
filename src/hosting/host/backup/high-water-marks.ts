/**
 * Records how far each room was uploaded: its *high-water mark*. A backup (a *chain* of objects)
 * that has lost its newest objects still looks whole, so without the mark a restore would return
 * old data and report no error.
 *
 * SAVE12  A chain that ends before its high-water mark has a gap. The registry has the marks of the
 *       rooms, and the owner records (`epochs.ts`) have that of the registry. A mark is written
 *       only after its upload.
 *
 * So a loss stays unnoticed if the mark is missing too. That concerns the last minute before the
 * hosts were killed or all stopped, and everything after an older copy of the bucket. For the
 * registry, the period can be longer if a host uploaded without a pause and woke no room.
 */
import type { Op } from '../../../api/types.ts'
import type { Cancel } from '../../../platform.ts'
import type { BackupDeps } from './backup-deps.ts'
import { type HighWaterMark, isBefore } from './names.ts'
import { highWaterKey, highWaterPrefix } from './registry-rows.ts'
import { Places } from './waits.ts'

/** Marks are collected for this long, so that they share one upload of the registry. */
const publishAfterMs = 30_000
const batchRows = 1000

interface Pending {
  readonly mark: HighWaterMark
  /** It is written although the registry has a higher one. */
  readonly lowers: boolean
}

export class HighWaterMarks {
  private readonly deps: BackupDeps
  /** By room id: the marks that the registry may lack. */
  private readonly pending = new Map<string, Pending>()
  private readonly turns = new Places(1)
  private planned: Cancel | undefined

  constructor(deps: BackupDeps) {
    this.deps = deps
  }

  async load(): Promise<void> {
    for await (const { key, value } of this.deps.list.db.scan<Pending>({ prefix: highWaterPrefix }))
      this.pending.set(key.at(-1) as string, value)
    this.publishLater()
  }

  async of(id: string): Promise<HighWaterMark | undefined> {
    const own = this.pending.get(id)?.mark
    const published = await this.published(id)
    return own === undefined || (published !== undefined && isBefore(own, published)) ? published : own
  }

  set(id: string, mark: HighWaterMark): void {
    this.pending.set(id, { mark, lowers: false })
    this.publishLater()
    // A chain that replaces a lost one may end earlier. The former mark would fail its restore.
    this.published(id)
      .then(former => {
        if (former === undefined || !isBefore(mark, former) || this.pending.get(id)?.mark !== mark) return
        this.pending.set(id, { mark, lowers: true })
        return this.publish()
      })
      .catch(() => {})
  }

  /**
   * Stores the pending mark of a room that goes to sleep on this host's disk. After a crash, only
   * the awake ones find their marks again.
   */
  persist(id: string): void {
    const mark = this.pending.get(id)
    if (mark !== undefined) this.deps.list.db.put(highWaterKey(id), mark).catch(() => {})
  }

  /** Call it when the backup of the room is erased. */
  async forget(id: string): Promise<void> {
    this.pending.delete(id)
    for (const { db } of [this.deps.list, this.deps.registry]) await db.delete(highWaterKey(id))
  }

  /** Writes the pending marks to the registry. After a failure, it tries again later. */
  publish(): Promise<void> {
    this.planned?.()
    this.planned = undefined
    return this.turns
      .run(async () => {
        for (const all = [...this.pending]; all.length > 0;) await this.write(all.splice(0, batchRows))
      })
      .catch(() => this.publishLater())
  }

  private async write(marks: readonly [string, Pending][]): Promise<void> {
    const { registry, list } = this.deps
    const ops: Op[] = []
    for (const [id, { mark, lowers }] of marks) {
      // The next leader of the room may have published its mark first.
      const former = await this.published(id)
      if (lowers || former === undefined || isBefore(former, mark))
        ops.push({ type: 'put', key: highWaterKey(id), value: mark })
    }
    if (ops.length > 0) await registry.db.batch(ops)
    const done = marks.filter(([id, mark]) => this.pending.get(id) === mark)
    for (const [id] of done) this.pending.delete(id)
    if (done.length > 0) await list.db.batch(done.map(([id]) => ({ type: 'delete', key: highWaterKey(id) })))
  }

  private published(id: string): Promise<HighWaterMark | undefined> {
    return this.deps.registry.db.get<HighWaterMark>(highWaterKey(id), { consistency: 'local' })
  }

  private publishLater(): void {
    if (this.pending.size > 0 && this.deps.isOpen)
      this.planned ??= this.deps.platform.clock.after(publishAfterMs, () => void this.publish())
  }
}
