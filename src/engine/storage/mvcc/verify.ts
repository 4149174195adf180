/**
 * Checks the runs of the history (`mvcc.ts`) in a checkpoint. Each must be a valid B+ tree
 * (`btree/verify.ts`) that reaches the pages which its description lists, and shares none with
 * another run. Its versions must have ended within its interval, and intervals must not overlap.
 */

import type { TreeCore } from '../btree/tree-core.ts'
import { TreeVerification } from '../btree/verify.ts'
import type { PageId } from '../buffer-pool/page-source.ts'
import { endOf, groupOfKey } from './row-key.ts'
import type { Run } from './run.ts'
import { kindInline } from './superseded-rows.ts'

export interface HistoryReport {
  readonly versions: number
  /** All pages that were reached. */
  readonly pages: ReadonlySet<PageId>
  readonly problems: readonly string[]
}

/** Timestamp of the stored value in value[from, to). @throws HarmonyError CORRUPT */
export type BeganAt = (value: Uint8Array, from: number, to: number) => number

export class HistoryVerification {
  private readonly runs: readonly Run[]
  private readonly walks: TreeVerification[]
  private readonly problems: string[] = []
  private readonly pages = new Set<PageId>()
  private versions = 0
  private at = 0

  constructor(core: TreeCore, runs: readonly Run[], beganAt: BeganAt) {
    this.runs = runs
    this.walks = runs.map(run => {
      const chains = [...run.chains, run.description]
      return new TreeVerification(core, { root: run.root, chains, rowProblem: problemIn(run, beganAt) })
    })
  }

  /** After a page miss, another call continues. @throws PageMiss */
  run(): HistoryReport {
    const { walks, problems, pages, runs } = this
    for (; this.at < walks.length; this.at++) {
      const report = walks[this.at]!.run()
      problems.push(...report.problems)
      for (const page of report.pages) {
        if (pages.has(page)) problems.push(`page ${page}: it belongs to two runs of the history`)
        pages.add(page)
      }
      const run = runs[this.at]!
      this.versions += report.keys
      for (const page of run.pages)
        if (!report.pages.has(page)) problems.push(`page ${page}: its run of the history does not reach it`)
      const before = runs[this.at - 1]
      for (const [group, { before: from }] of run.groups)
        if ((before?.groups.get(group)?.to ?? 0) > from)
          problems.push(`page ${run.root}: the run of the history begins before the last one ends`)
    }
    return { versions: this.versions, pages, problems }
  }
}

const problemIn =
  ({ groups }: Run, beganAt: BeganAt) =>
  (key: Uint8Array, value: Uint8Array, at: number, valueTo: number): string | undefined => {
    const end = endOf(key, key.length)
    const { before, to } = groups.get(groupOfKey(key)) ?? { before: 0, to: 0 }
    if (end <= before || end > to) return `a version ended at ${end}, not between ${before} and ${to}`
    if (value[at] !== kindInline) return undefined
    const began = beganAt(value, at + 1, valueTo)
    return began > end ? `a version began at ${began} and ended at ${end}` : undefined
  }
