/**
 * The history of a store: versions that commits have displaced, in runs beside the tree.
 *
 *   superseded.ts     the newest ones, in memory
 *   run-builder.ts   sorted rows become a run
 *   run-merge.ts     neighbouring runs become one
 *   run.ts           what the file says of a run
 *   past-rows.ts     reading
 *
 * Invariants
 * - For each group, the runs lie one after the other in time, and the sink after them: a version
 *   that ended after the group's horizon is in exactly one of them.
 * - A checkpoint finds the sink empty. After a crash, the log since the checkpoint displaces the
 *   same versions again. So runs are derived data, and not replicated.
 * - A run is deleted only if no merge reads it.
 *
 * Size: `bytesMax` counts uncompressed pages. When there is more, the oldest run is deleted. A read
 * needs pages of every run in memory, so a cache allows for 16 to 102 runs, depending on its size.
 * When there are more, eight neighbours are merged, those that are smallest together, if they take
 * a quarter of `bytesMax` at most.
 */
import { assert } from '../../../base/assert.ts'
import type { Clock, Completion } from '../../../platform.ts'
import { corrupt } from '../btree/overflow.ts'
import type { TreeCore } from '../btree/tree-core.ts'
import type { PageId } from '../buffer-pool/page-source.ts'
import { PastRows } from './past-rows.ts'
import { decodeRun, encodeRun, type GroupBounds, over, type Run, type RunContent, withSize } from './run.ts'
import { RunBuilder } from './run-builder.ts'
import { RunMerge } from './run-merge.ts'
import type { Superseded } from './superseded.ts'
import type { SupersededChain, SupersededRows } from './superseded-rows.ts'

/** Versions in memory become a run when they take this much, at most. */
const rowBytesMax = 4 * 1024 * 1024
/** Versions in memory become a run at `bytesMax / runShare` bytes, long values included. */
const runShare = 64
const runPagesMin = 8
/** Rows that are added to a run at once: about a millisecond. */
const rowsAtOnce = 2048
const mergedRuns = 8
/** Between two steps of a merge, which nothing waits for. */
const mergePauseMs = 1
const mergedShare = 4
/** Each run that a read looks into takes a page in memory or two. */
const framesForRun = 32
const runsMin = 16
/** The metadata of a checkpoint has room for so many. */
const runsMax = 110

/** The history of a group is complete since `from`. Its newest version in a run ended at `to`. */
interface GroupHistory {
  readonly from: number
  readonly to: number
}

/** The history of a group that began with its log. */
const begun: GroupHistory = { from: 0, to: 0 }

export interface HistoryDeps {
  readonly clock: Pick<Clock, 'after'>
  /** Runs an operation that may meet page misses (`storage/page-waits.ts`). */
  read<T>(operation: () => T, done: Completion<T>): void
}

/** Reads the descriptions of runs. Errors: CORRUPT. @throws PageMiss */
export function readRuns(core: TreeCore, descriptions: readonly SupersededChain[]): readonly Run[] {
  return descriptions.map(description => {
    const { first, total } = description
    const content = decodeRun(core.chains.read(first, total, total))
    if (content === undefined) throw corrupt(first)
    return withSize(content, description, core.pages.pageBytes)
  })
}

export class HistoryRuns {
  past: PastRows
  readonly superseded: Superseded
  private readonly deps: HistoryDeps
  private readonly bytesMax: number
  private core: TreeCore
  private runs: readonly Run[]
  /** A group that began with its log is missing before its first run. */
  private readonly groups = new Map<number, GroupHistory>()
  /** The newest run does not say from when on the history of every group is complete. */
  private isOutdated = false
  /** A run that is being made. Its versions are still read from memory. */
  private building: RunOfRows | undefined
  private merge: RunMerge | undefined
  private stopped = false

  /** `core` passes what commits displace to `superseded`. */
  constructor(core: TreeCore, superseded: Superseded, stored: readonly Run[], bytesMax: number, deps: HistoryDeps) {
    this.core = core
    this.superseded = superseded
    this.runs = stored
    for (const [group, { from, to }] of stored.at(-1)?.groups ?? [])
      if (from !== over) this.groups.set(group, { from, to })
    this.bytesMax = bytesMax
    this.deps = deps
    this.past = this.reading()
  }

  get status(): { readonly from: number; readonly bytes: number } {
    let bytes = this.runBytes
    for (const rows of this.inMemory()) bytes += rows.bytes
    return { from: this.horizonOf(0), bytes }
  }

  /** For the demo's drawings. */
  get inside(): readonly Run[] {
    return this.runs
  }

  /** All versions of this group that ended later are here. */
  private horizonOf(group: number): number {
    return Math.max(this.groups.get(group)?.from ?? 0, this.runs[0]?.groups.get(group)?.before ?? 0)
  }

  private get runBytesMax(): number {
    return Math.max(this.bytesMax / runShare, runPagesMin * this.core.pages.pageBytes)
  }

  private get runBytes(): number {
    let bytes = 0
    for (const run of this.runs) bytes += run.bytes
    return bytes
  }

  /**
   * The group has a state with this timestamp. If its history is not known to go back further, it
   * begins here.
   */
  beginsAfter(group: number, at: number): void {
    const known = this.groups.get(group)
    if (known !== undefined && known.from !== over) return
    // Versions of a state that was replaced may still be in memory, and become part of a run.
    this.groups.set(group, { from: at, to: Math.min(at, known?.to ?? at) })
    this.isOutdated = true
  }

  /** The state of the group was replaced, or the group is gone. */
  forget(group: number): void {
    const isInMemory = this.inMemory().some(({ lastEnds }) => lastEnds.has(group))
    const known = this.groups.get(group) ?? (isInMemory ? begun : undefined)
    if (known === undefined) return
    this.groups.set(group, { ...known, from: over })
    this.isOutdated = true
  }

  /** A batch of changes is complete. */
  changed(): void {
    const { rowBytes, bytes } = this.superseded.rows
    if (rowBytes < rowBytesMax && bytes < this.runBytesMax) return
    this.finishRun()
    this.building = new RunOfRows(this.core, this.superseded.seal())
    this.buildInSlices(this.building)
  }

  /** Makes runs of everything that is in memory. Call it before a checkpoint. */
  flush(): void {
    this.finishRun()
    if (!this.superseded.rows.isEmpty) {
      this.building = new RunOfRows(this.core, this.superseded.seal())
      this.finishRun()
    }
    if (this.isOutdated) this.updateNewest()
  }

  private updateNewest(): void {
    this.isOutdated = false
    const newest = this.runs.at(-1)
    if (newest === undefined) return
    if (this.merge?.inputs.includes(newest) === true) this.cancelMerge()
    const { core } = this
    const { description, ...content } = newest
    const groups = new Map(newest.groups)
    for (const [group, { from, to }] of this.groups) {
      const { before } = groups.get(group) ?? { before: to }
      groups.set(group, { from, before, to })
      if (from === over) this.groups.delete(group)
    }
    const run = this.withDescription({ ...content, groups }, new RunBuilder(core.source))
    core.unlink(description.first, description.total)
    this.runs = [...this.runs.slice(0, -1), run]
  }

  private buildInSlices(building: RunOfRows): void {
    this.deps.clock.after(0, () => {
      if (building !== this.building) return
      if (building.add(rowsAtOnce)) this.finishRun()
      else this.buildInSlices(building)
    })
  }

  private finishRun(): void {
    const { core, building } = this
    if (building === undefined) return
    building.add(Number.POSITIVE_INFINITY)
    const { builder, rows } = building
    for (const chain of rows.takeUnused()) core.unlink(chain.first, chain.total)
    const run = this.describe(builder, { groups: this.boundsOf(rows), chains: rows.keptChains })
    this.isOutdated = false
    this.building = undefined
    this.superseded.recycle(rows)
    this.runs = [...this.runs, run]
    this.trim()
    this.mergeSome()
  }

  /** What a run with these rows, the newest one, has of each group. */
  private boundsOf({ lastEnds }: SupersededRows): Map<number, GroupBounds> {
    const bounds = new Map<number, GroupBounds>()
    for (const group of new Set([...this.groups.keys(), ...lastEnds.keys()])) {
      const { from, to: before } = this.groups.get(group) ?? begun
      const to = Math.max(before, lastEnds.get(group) ?? 0)
      bounds.set(group, { from, before, to })
      if (from === over && !this.superseded.rows.lastEnds.has(group)) this.groups.delete(group)
      else this.groups.set(group, { from, to })
    }
    return bounds
  }

  /** For the metadata of a checkpoint. Undefined: there are no runs. */
  meta(): readonly SupersededChain[] | undefined {
    assert(
      this.inMemory().every(rows => rows.isEmpty),
      'a checkpoint finds displaced versions that are in no run',
    )
    return this.runs.length === 0 ? undefined : this.runs.map(({ description }) => description)
  }

  /** Pages that belong to no run yet. */
  get unfinished(): readonly PageId[] {
    return this.merge?.builder.made ?? []
  }

  /** The state is emptied, and its pages are freed with the next batch of changes. */
  drop(): void {
    const { core, building } = this
    this.cancelMerge()
    building?.builder.abandon(page => core.freePage(page))
    for (const rows of [...this.inMemory()])
      for (const { first, total } of [...rows.keptChains, ...rows.takeUnused()]) core.unlink(first, total)
    for (const run of this.runs) freeRun(core, run)
    // Other groups keep their state, and lose the versions that were displaced until now.
    const ends = this.inMemory().map(({ lastEnds }) => lastEnds)
    // A new group is not in `groups` before its first run.
    for (const group of new Set([...this.groups.keys(), ...ends.flatMap(lastEnds => [...lastEnds.keys()])])) {
      const { from, to } = this.groups.get(group) ?? begun
      const newest = Math.max(to, ...ends.map(lastEnds => lastEnds.get(group) ?? 0))
      if (group === 0 || from === over) this.groups.delete(group)
      else this.groups.set(group, { from: Math.max(from, newest), to: newest })
    }
    this.superseded.seal()
    this.building = undefined
    this.runs = []
  }

  /** All pages were freed. */
  reset(core: TreeCore): void {
    this.core = core
    this.superseded.seal()
    this.building = undefined
    this.runs = []
    this.merge = undefined
    this.groups.clear()
    this.past = this.reading()
  }

  stop(): void {
    this.stopped = true
    this.building = undefined
    this.merge = undefined
  }

  private reading(): PastRows {
    return new PastRows(
      this.core,
      () => this.runs,
      () => this.inMemory(),
      group => this.horizonOf(group),
    )
  }

  private inMemory(): readonly SupersededRows[] {
    const { building, superseded } = this
    return building === undefined ? [superseded.rows] : [building.rows, superseded.rows]
  }

  private describe(builder: RunBuilder, about: Pick<RunContent, 'groups' | 'chains'>): Run {
    const root = builder.finish()
    return this.withDescription({ ...about, root, pages: [...builder.made] }, builder)
  }

  private withDescription(content: RunContent, builder: RunBuilder): Run {
    const bytes = encodeRun(content)
    const description = { first: builder.writeBytes(bytes), total: bytes.length }
    return withSize(content, description, this.core.pages.pageBytes)
  }

  /** Deletes the oldest runs while there is too much. */
  private trim(): void {
    const most = this.bytesMax - 2 * this.runBytesMax
    while (this.runs.length > runsMax || (this.runs.length > 0 && this.runBytes > most)) {
      const [oldest, ...others] = this.runs as [Run, ...Run[]]
      if (this.merge?.inputs.includes(oldest) === true) this.cancelMerge()
      for (const [group, { to }] of oldest.groups) {
        const known = this.groups.get(group)
        if (known !== undefined && known.from < to) this.groups.set(group, { ...known, from: to })
      }
      this.runs = others
      freeRun(this.core, oldest)
    }
  }

  private cancelMerge(): void {
    this.merge?.builder.abandon(page => this.core.freePage(page))
    this.merge = undefined
  }

  private mergeSome(): void {
    if (this.merge !== undefined || this.stopped) return
    const runsWanted = Math.min(runsMax - mergedRuns, Math.max(runsMin, this.core.pool.frames / framesForRun))
    if (this.runs.length <= runsWanted) return
    const inputs = smallestNeighbours(this.runs, this.bytesMax / mergedShare)
    if (inputs === undefined) return
    const merge = new RunMerge(this.core, inputs)
    this.merge = merge
    this.continueMerge(merge)
  }

  private continueMerge(merge: RunMerge): void {
    this.deps.clock.after(mergePauseMs, () => {
      if (merge !== this.merge) return
      assert(
        merge.inputs.every(run => this.runs.includes(run)),
        'a merge reads a run that was deleted',
      )
      this.deps.read(
        // The run may have been deleted during a wait for a page.
        () => merge !== this.merge || merge.step(),
        stepped => {
          if (merge !== this.merge) return
          // A damaged run stays as it is, and nothing else is merged: reads of it report the
          // damage.
          if (!stepped.ok) return this.cancelMerge()
          if (!stepped.value) return this.continueMerge(merge)
          this.merged(merge)
          this.mergeSome()
        },
      )
    })
  }

  private merged({ inputs, builder }: RunMerge): void {
    const groups = new Map<number, GroupBounds>()
    for (const input of inputs)
      for (const [group, bounds] of input.groups)
        groups.set(group, { ...bounds, before: groups.get(group)?.before ?? bounds.before })
    const run = this.describe(builder, { groups, chains: inputs.flatMap(({ chains }) => chains) })
    this.merge = undefined
    const at = this.runs.indexOf(inputs[0]!)
    this.runs = [...this.runs.slice(0, at), run, ...this.runs.slice(at + inputs.length)]
    // The new run has their chains.
    for (const input of inputs) freeRun(this.core, { ...input, chains: [] })
  }
}

/** Chains are freed with the next batch of changes. */
export function freeRun(core: TreeCore, { pages, chains, description }: Run): void {
  for (const page of pages) core.freePage(page)
  for (const { first, total } of [...chains, description]) core.unlink(first, total)
}

/** Undefined: together they would be too large to be deleted at once. */
function smallestNeighbours(runs: readonly Run[], bytesMax: number): readonly Run[] | undefined {
  let found: readonly Run[] | undefined
  let least = bytesMax
  for (let from = 0; from + mergedRuns <= runs.length; from++) {
    const some = runs.slice(from, from + mergedRuns)
    let bytes = 0
    for (const run of some) bytes += run.bytes
    if (bytes > least) continue
    least = bytes
    found = some
  }
  return found
}

/** Rows in memory that become a run, some at a time. */
class RunOfRows {
  readonly rows: SupersededRows
  readonly builder: RunBuilder
  private order: Int32Array | undefined
  private at = 0

  constructor(core: TreeCore, rows: SupersededRows) {
    this.rows = rows
    this.builder = new RunBuilder(core.source)
  }

  /** Returns true once all are in the run. */
  add(most: number): boolean {
    const { rows, builder } = this
    const order = this.order ?? rows.inOrder()
    this.order = order
    const { buffer, starts, keyBytes } = rows
    const end = Math.min(order.length, this.at + most)
    for (; this.at < end; this.at++) {
      const row = order[this.at]!
      builder.add(buffer, starts[row]!, keyBytes[row]!, starts[row + 1]!)
    }
    return end === order.length
  }
}
