/**
 * Looks up superseded versions in the history (`mvcc.ts`): in its runs, and among the rows that are
 * still in memory. These sources cover consecutive intervals of end times. So the version that
 * ended first after a time t is in the oldest source that has any version of the key ending after
 * t. A scan merges the keys of all sources.
 *
 * Every method may throw the pool's `PageMiss`. The caller then loads the page and calls it again.
 */
import { compareBytes, copyBytes, viewOf } from '../../../base/bytes.ts'
import { readRange } from '../btree/read.ts'
import type { TreeCore } from '../btree/tree-core.ts'
import type { PageId } from '../buffer-pool/page-source.ts'
import type { PastScan, PastVersion, PastVersions, Row, Visit } from '../engine.ts'
import { beforeRows, behindRows, endOf, keyOf, rowKey } from './row-key.ts'
import type { Run } from './run.ts'
import { kindInline, type SupersededRows } from './superseded-rows.ts'

/** A run, or rows in memory: the versions with `before` < end ≤ `to`. */
interface Source {
  readonly before: number
  readonly to: number
  scan(from: Uint8Array, to: Uint8Array | undefined, reverse: boolean, visit: Visit): void
}

const nothing = { before: 0, to: 0 }

/**
 * The superseded versions of one Raft group. `PastVersions` (`engine.ts`) describes the methods.
 */
export class PastRows implements PastVersions {
  pagesRead = 0
  readonly pagesAtOnce: number
  private readonly core: TreeCore
  private readonly runs: () => readonly Run[]
  private readonly newest: () => readonly SupersededRows[]
  private readonly horizon: (group: number) => number
  private readonly group: number

  /** @param newest Rows that are in no run yet. All lists: the oldest first. */
  constructor(
    core: TreeCore,
    runs: () => readonly Run[],
    newest: () => readonly SupersededRows[],
    horizon: (group: number) => number,
    group = 0,
  ) {
    this.group = group
    this.core = core
    this.pagesAtOnce = core.pool.frames >>> 2
    this.runs = runs
    this.newest = newest
    this.horizon = horizon
  }

  get from(): number {
    return this.horizon(this.group)
  }

  inGroup(group: number): PastRows {
    return new PastRows(this.core, this.runs, this.newest, this.horizon, group)
  }

  after(key: Uint8Array, at: number): PastVersion | undefined {
    for (const source of this.sources(at)) {
      const found = this.firstEndedAfter(source, key, at)
      if (found !== undefined) return found
    }
    return undefined
  }

  allAfter(from: Uint8Array, to: Uint8Array | undefined, reverse: boolean, at: number): PastScan {
    const keys = this.sources(at).map(source => {
      const keys = new KeysOfSource(source, from, to, reverse)
      keys.next()
      return keys
    })
    const next = (): PastVersion | undefined => {
      for (;;) {
        let first: Uint8Array | undefined
        for (const { key } of keys) {
          if (key === undefined) continue
          if (first === undefined || compareBytes(key, first) < 0 !== reverse) first = key
        }
        if (first === undefined) return undefined
        let found: PastVersion | undefined
        for (const one of keys) {
          if (one.key === undefined || compareBytes(one.key, first) !== 0) continue
          found ??= this.firstEndedAfter(one.source, first, at)
          one.next()
        }
        if (found !== undefined) return found
      }
    }
    return { next }
  }

  of(key: Uint8Array, through: number, visit: (version: PastVersion) => boolean): void {
    const [from, to] = [rowKey(key, through), behindRows(key)]
    let goesOn = true
    for (const source of this.sources(0).reverse()) {
      if (source.before >= through) continue
      source.scan(from, to, false, row => {
        const version = this.versionOf(row)
        // What ended at the horizon or before may belong to a state that was replaced.
        goesOn = version.end > this.from && visit(version)
        return goesOn
      })
      if (!goesOn) return
    }
  }

  /** The sources with versions that ended after `at`, the oldest first. */
  private sources(at: number): Source[] {
    const { core, group } = this
    const sources: Source[] = []
    let newest = this.from
    for (const run of this.runs()) {
      const { before, to } = run.groups.get(group) ?? nothing
      newest = Math.max(newest, to)
      if (to === before || to <= at) continue
      const scan: Source['scan'] = (low, high, reverse, visit) => {
        this.pagesRead++
        readRange(core, run.root, undefined, low, high, reverse, visit)
      }
      sources.push({ before, to, scan })
    }
    for (const rows of this.newest()) {
      const to = rows.lastEnds.get(group) ?? 0
      if (to > at) sources.push({ before: newest, to, scan: (...range) => rows.scan(...range) })
      newest = Math.max(newest, to)
    }
    return sources
  }

  /**
   * Of the key's versions in this source that ended after `at`, the one that ended first. Rows sort
   * newest first, so that is the first row of a backward scan.
   */
  private firstEndedAfter(source: Source, key: Uint8Array, at: number): PastVersion | undefined {
    let found: PastVersion | undefined
    source.scan(beforeRows(key), rowKey(key, at), true, row => {
      found = this.versionOf(row)
      return false
    })
    return found
  }

  private versionOf({ key, keyBytes, value, valueFrom, valueTo }: Row): PastVersion {
    const whole = { key: keyOf(key, keyBytes), end: endOf(key, keyBytes) }
    if (value[valueFrom] === kindInline) return { ...whole, value: copyBytes(value, valueFrom + 1, valueTo) }
    const view = viewOf(value)
    const first = view.getUint32(valueFrom + 1, true) as PageId
    const total = view.getUint32(valueFrom + 5, true)
    const restBytes = view.getUint16(valueFrom + 9, true)
    return { ...whole, value: this.core.chains.read(first, total, total).subarray(restBytes) }
  }
}

/** The keys of which a source has versions, in order. */
class KeysOfSource {
  readonly source: Source
  /** Undefined at the end. */
  key: Uint8Array | undefined
  private readonly reverse: boolean
  private readonly low: Uint8Array
  private readonly high: Uint8Array | undefined
  private from: Uint8Array
  private to: Uint8Array | undefined

  constructor(source: Source, from: Uint8Array, to: Uint8Array | undefined, reverse: boolean) {
    this.source = source
    this.reverse = reverse
    this.low = from
    this.high = to
    this.from = from
    this.to = to
  }

  next(): void {
    const { source, reverse, low, high } = this
    do {
      this.key = undefined
      source.scan(this.from, this.to, reverse, ({ key, keyBytes }) => {
        this.key = keyOf(key, keyBytes)
        return false
      })
      if (this.key === undefined) return
      if (reverse) this.to = beforeRows(this.key)
      else this.from = behindRows(this.key)
      // A key's rows sort after the key itself, so a bound just above a key does not separate them
      // from the next key. Hence the keys are compared with the bounds again.
    } while (compareBytes(this.key, low) < 0 || (high !== undefined && compareBytes(this.key, high) >= 0))
  }
}
