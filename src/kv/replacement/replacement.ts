/**
 * Replaces a database's data by those of a backup file that is too large for one transaction.
 *
 * The importing device may crash or go offline halfway, and must not leave the others with half of
 * the data for good. So it first stores ("stages") the whole file in the replicated database, in
 * parts, beside the old data. From then on any peer can finish the import. One row, the head, holds
 * the phase and the position (`rows.ts`):
 *
 *   phase        one step                                         next phase
 *   staging      stores a part (`app/backup/replace.ts`)          dropping, writing or discarding
 *   discarding   deletes the parts of an abandoned import         the end
 *   dropping     drops the spaces that the file lacks             clearing
 *   clearing     deletes old rows of one space                    writing
 *   writing      turns one part into rows, and deletes the part   the end
 *
 * An import without `replace` has nothing to drop or to clear, and goes straight to `writing`.
 *
 * For example, a laptop stages three parts, clears the old rows, writes the first part, and goes
 * offline. A phone sees that the head no longer changes, and writes the other two. If the laptop
 * returns meanwhile, both try the same step, and the condition on the head lets only one commit.
 *
 * IMPORT1  No data change before the whole file is staged. The step to `dropping` or `writing`
 *          commits it.
 * IMPORT2  Each step rewrites the head, on condition that its version is unchanged. So each step
 *       happens once.
 * IMPORT3  A space has `replacingMark` for as long as it has only a part of its data. The app's
 *       reads and writes wait meanwhile.
 */
import { type ByteRange, concatBytes, equalBytes } from '../../base/bytes.ts'
import { isHarmonyError } from '../../base/errors.ts'
import { type Timestamp, timestamp } from '../../base/ids.ts'
import { asksForBase } from '../../engine/raft-group/version-base.ts'
import { parseVersion } from '../../engine/raft-group/versioned.ts'
import { pause } from '../clocks/pause.ts'
import { readDefaults, storeReads, transferMs } from '../options/options.ts'
import { EntryReader } from '../ports/entries.ts'
import type { CoreOp, CoreWrite, CrossSpace, Data, DiskRequest, Reserving, Spaces } from '../ports/ports.ts'
import { spaceNames } from '../ports/space-snapshots.ts'
import { catalogRow, replacedRanges, replacingMark } from '../rows/backup-rows.ts'
import { onlyOf } from '../rows/own-row.ts'
import { withoutOlderBlocks } from './blocks.ts'
import { decodeHead, decodePart, encodeHead, type Head, headRow, type Part, partRows, rowsOfPart } from './rows.ts'
import { firstMark } from './undone-calls.ts'

export const writeTimeoutMs = 10_000
const stallMsMax = 8_000

export const deletionOf = ({ key }: { readonly key: Uint8Array }): CoreOp => ({ type: 'delete', key })

/**
 * Closes a space for the import. Without a catalog, no app writes a document or builds an index.
 */
export const closingOps: readonly CoreOp[] = [replacingMark, deletionOf({ key: catalogRow })]

/** What one step changes in the data of a space, and on which conditions. */
export type Step = Part & Pick<CoreWrite, 'ranges'>

type Database = Data & Spaces & CrossSpace & Reserving

export class Replacement {
  /** The head as this peer last read or wrote it. */
  head: Head | undefined
  at: Timestamp = timestamp(0)
  private readonly core: Database
  private readonly timeline: string | undefined
  private deletedAtOnce = 5_000

  constructor(core: Database, timeline: string | undefined) {
    this.core = core
    this.timeline = timeline
  }

  /** Returns whether the head has changed. */
  async read(): Promise<boolean> {
    const before = this.at
    const row = onlyOf(await this.core.getMany([headRow], readDefaults))
    this.head = row && decodeHead(row.bytes.subarray(row.valueFrom, row.valueTo))
    this.at = row?.timestamp() ?? timestamp(0)
    return this.at !== before
  }

  /**
   * Commits one step, together with the new head (IMPORT2).
   * @param staged Changes of the parts.
   * @throws CONFLICT if the head has changed.
   */
  async write(head: Head | undefined, staged: readonly CoreOp[] = [], data?: Step): Promise<void> {
    const { core } = this
    const headOp: CoreOp = head ? { type: 'put', key: headRow, value: encodeHead(head) } : deletionOf({ key: headRow })
    // An import into one space leaves the versions of the others alone.
    const base = head?.spaces[0]?.length === 0 ? [asksForBase] : []
    const home = { ops: [...staged, headOp], checks: [{ key: headRow, at: this.at }, ...base] }
    const ops = [...(data?.ops ?? []), ...home.ops]
    const ranges = data?.ranges ?? []
    const how = { idempotencyKey: undefined, timeoutMs: writeTimeoutMs + transferMs(ops) }
    const { version } = await (data === undefined || data.space.length === 0
      ? core.write({ ...home, ...how, ops, ranges, lineage: this.timeline })
      : core.commitAcross({
          ...how,
          home: { ...home, space: undefined, ranges: [] },
          others: [{ ...data, checks: [asksForBase], ranges }],
        }))
    this.head = head
    this.at = head === undefined ? timestamp(0) : parseVersion(version)!
  }

  /** Makes all steps that are left, or waits while another peer makes them. */
  async finish(): Promise<void> {
    const { phase, parts = 0 } = this.head ?? {}
    if (phase === undefined || phase === 'staging') return
    for (let stallMs = 100; this.head !== undefined && this.head.phase !== 'staging';) {
      try {
        await this.reserve({ type: 'step', fileBytes: this.head.bytes })
        await this.step(this.head)
      } catch (error) {
        // The last step across spaces has been applied during this one's read.
        if (isHarmonyError(error, 'SNAPSHOT_TOO_OLD')) continue
        if (this.core.timeline?.() !== this.timeline || !(await this.read())) throw error
        // Back off, so that two peers on slow networks do not take the work from each other for
        // ever.
        stallMs = Math.min(stallMsMax, 2 * stallMs)
        await this.takeOver(stallMs)
      }
    }
    await this.reserve({ type: 'end', isDiscarded: phase === 'discarding' && parts > 0 })
  }

  /**
   * IMPORT5.
   * @param name Of an import that takes one commit. A database has only one that is staged.
   * @throws QUOTA, only for the type `need`.
   */
  async reserve(request: DiskRequest, name = 'staged'): Promise<void> {
    await this.core.reserveDisk(name, request).catch(error => {
      // A tab of release 0.11 that runs the peer answers VALIDATION.
      if (request.type === 'need' && !isHarmonyError(error, 'VALIDATION')) throw error
    })
  }

  /**
   * Waits until no other peer advances the head, and then rewrites it to claim the work. If another
   * peer's large step is still on its way and commits first, only this small write is wasted.
   */
  async takeOver(stallMs: number): Promise<void> {
    while (this.head !== undefined && this.head.phase !== 'staging') {
      await pause(this.core.clock, stallMs)
      if (await this.read()) continue
      try {
        return await this.write(this.head)
      } catch (error) {
        if (!(await this.read())) throw error
      }
    }
  }

  /** Gives up a file that is not committed. */
  async discard(): Promise<void> {
    if (this.head?.phase === 'staging') await this.write({ ...this.head, phase: 'discarding' })
    await this.finish()
  }

  private async step(head: Head): Promise<void> {
    if (head.phase === 'dropping') return this.drop(head)
    if (head.phase === 'writing') return this.writePart(head)
    try {
      await (head.phase === 'clearing' ? this.clear(head) : this.deleteParts(head))
    } catch (error) {
      // A full witness accepts only small deletions, so try fewer rows.
      if (!isHarmonyError(error, 'QUOTA') || this.deletedAtOnce < 16) throw error
      this.deletedAtOnce >>= 2
    }
  }

  private async deleteParts(head: Head): Promise<void> {
    const rows = await rowsIn(this.core, [partRows], this.deletedAtOnce)
    await this.write(rows.length < this.deletedAtOnce ? undefined : head, rows.map(deletionOf))
  }

  private async drop(head: Head): Promise<void> {
    const { core } = this
    for (const name of head.isWhole ? await spaceNames(core, storeReads) : []) {
      if (head.spaces.some(kept => equalBytes(kept, name))) continue
      const id = await core.spaceId?.(name, writeTimeoutMs)
      // A drop has no condition. This write proves that the import was still running after the
      // lookup, so the space was not created after it.
      await this.write(head)
      await core.dropSpace(name, writeTimeoutMs, this.timeline, id)
    }
    await this.write({ ...head, phase: 'clearing', next: 0 })
  }

  private async clear(head: Head): Promise<void> {
    const space = head.spaces[head.next]!
    if (head.next > 0) await this.write(head, [], { space, ops: closingOps })
    const rows = await rowsIn(this.spaceOf(space), replacedRanges, this.deletedAtOnce)
    const next = rows.length < this.deletedAtOnce ? head.next + 1 : head.next
    const following: Head = next < head.spaces.length ? { ...head, next } : { ...head, phase: 'writing', next: 0 }
    const mark = await firstMark(this.spaceOf(space), rows)
    await this.write(following, [], rows.length === 0 ? undefined : { space, ops: [...rows.map(deletionOf), ...mark] })
  }

  private async writePart(head: Head): Promise<void> {
    const chunks = await rowsIn(this.core, [rowsOfPart(head.next)], 256, false)
    const { space, ops } = decodePart(concatBytes(...chunks.map(({ value }) => value)))
    const next = head.next + 1
    const data = { space, ops: await withoutOlderBlocks(this.spaceOf(space), ops) }
    await this.write(next < head.parts ? { ...head, next } : undefined, chunks.map(deletionOf), data)
  }

  private spaceOf(name: Uint8Array): Data {
    return name.length === 0 ? this.core : this.core.space(name)
  }
}

/** The first rows of the newest state. Fewer than `limit` rows means that there are no more. */
export async function rowsIn(core: Data, ranges: readonly ByteRange[], limit: number, keysOnly = true) {
  const rows: { readonly key: Uint8Array; readonly value: Uint8Array }[] = []
  const { name: snapshot } = await core.snapshot({ ...storeReads, isWhole: true })
  try {
    for (const range of ranges) {
      const scan = { ...readDefaults, ...range, snapshot, reverse: false, keysOnly }
      for (let after: Uint8Array | undefined; rows.length < limit; after = rows.at(-1)?.key) {
        const continuation = after && { snapshot, after }
        const { entries, done } = await core.scan({ ...scan, limit: limit - rows.length, continuation })
        for (const row = new EntryReader(entries); row.next();)
          rows.push({ key: row.key(), value: row.bytes.subarray(row.valueFrom, row.valueTo) })
        if (done) break
      }
    }
    return rows
  } finally {
    core.release(snapshot)
  }
}
