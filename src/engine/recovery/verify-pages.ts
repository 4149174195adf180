/**
 * Checks the page file of a store: every extent that the newest checkpoint reaches, and every page
 * of its tree. Changes nothing. Reads take callbacks, so each step calls the next:
 *
 *   checkPages      opens the file at its newest checkpoint
 *   checkExtents    verifies the checksum of each extent
 *   walkTree        verifies the structure of the B+ tree
 *   checkMetadata   decodes the metadata rows of the Raft groups
 *   checkCounts     compares the rows and pages that were found with what the checkpoint records
 */

import type { HarmonyError } from '../../base/errors.ts'
import type { GroupId, Index } from '../../base/ids.ts'
import type { PageFile } from '../../platform.ts'
import { timestampOf } from '../raft-group/versioned.ts'
import type { TreeReport } from '../storage/btree/verify.ts'
import { TreeVerification } from '../storage/btree/verify.ts'
import { BTree } from '../storage/btree.ts'
import { BufferPool } from '../storage/buffer-pool/buffer-pool.ts'
import { metadataKey } from '../storage/engine.ts'
import { decodeMeta, type Meta } from '../storage/meta.ts'
import { readRuns } from '../storage/mvcc/mvcc.ts'
import { type HistoryReport, HistoryVerification } from '../storage/mvcc/verify.ts'
import { PageStore } from '../storage/page-file/page-store.ts'
import { type Superblock, SuperblockStore } from '../storage/page-file/superblock.ts'
import { verifyFile } from '../storage/page-file/verify.ts'
import { PageWaits } from '../storage/page-waits.ts'
import { countRows, type PartCount, type StoredPart } from '../storage/parts.ts'
import type { SharedTree } from '../storage/shared-tree.ts'
import { group0 } from './group-replay.ts'
import { noMetadata, type StoredMetadata } from './store-replay.ts'
import { type ReadMetadata, readStoredMetadata } from './stored-metadata.ts'
import type { StoredState } from './verify-group.ts'

export interface CheckpointReport {
  /** 1 for the first. */
  readonly number: number
  /** The pages include entries through this one. */
  readonly applied: Index
  readonly keys: number
  /** Total length of keys and values. */
  readonly bytes: number
  readonly pages: number
  readonly fileBytes: number
}

export interface CheckedPages {
  /** Undefined if no checkpoint was ever made, or if it cannot be read. */
  readonly checkpoint: CheckpointReport | undefined
  readonly metadataByGroup: StoredMetadata
  readonly states: ReadonlyMap<GroupId, StoredState>
}

/** The checkpoint that the steps check, and where they report. */
interface Check {
  readonly store: PageStore
  readonly meta: Meta
  readonly hasGroups: boolean
  readonly damaged: (message: string, error?: HarmonyError) => void
  readonly noted: (message: string) => void
  readonly done: (checked: CheckedPages) => void
  /** Reports damage that leaves nothing more to check, and ends the check. */
  readonly giveUp: (error: HarmonyError) => void
}

interface WalkedTree {
  readonly checkpoint: CheckpointReport
  /** False if an extent is damaged. */
  readonly isReadable: boolean
  readonly tree: BTree
  readonly waits: PageWaits
  readonly readRows: SharedTree['readRows']
  readonly report: TreeReport
}

const frames = 256
const nothing: CheckedPages = { checkpoint: undefined, metadataByGroup: noMetadata, states: new Map() }

/** Calls `damaged` for each problem, and `noted` for what opening repairs. */
export function checkPages(
  pages: PageFile,
  superblock: Superblock,
  damaged: Check['damaged'],
  noted: Check['noted'],
  done: Check['done'],
): void {
  const giveUp = (error: HarmonyError): void => {
    damaged(error.message, error)
    done(nothing)
  }
  // This `SuperblockStore` only supplies the current superblock. Nothing writes through it.
  PageStore.open(pages, new SuperblockStore(pages, 0, superblock), {}, opened => {
    if (!opened.ok) return giveUp(opened.error)
    const { store, checkpoint } = opened.value
    if (checkpoint === undefined) return done(nothing)
    const meta = decodeMeta(checkpoint.meta)
    if (!meta.ok) return giveUp(meta.error)
    const hasGroups = superblock.hasGroups === true
    checkExtents({ store, meta: meta.value, hasGroups, damaged, noted, done, giveUp }, checkpoint.number)
  })
}

function checkExtents(check: Check, number: number): void {
  const { store } = check
  let isReadable = true
  verifyFile(
    store.layout,
    ({ what, offset, problem }) => {
      isReadable = false
      check.damaged(`${what} at byte ${offset} of the page file: ${problem}`)
    },
    verified => {
      if (!verified.ok) return check.giveUp(verified.error)
      const { applied, keys, bytes } = check.meta
      const { fileBytes } = store.stats
      walkTree(check, { number, applied, keys, bytes, pages: verified.value.pages, fileBytes }, isReadable)
    },
  )
}

function walkTree(check: Check, checkpoint: CheckpointReport, isReadable: boolean): void {
  const { store } = check
  const pool = new BufferPool({ source: store, frames })
  const tree = new BTree({ pool, source: store, root: check.meta.root })
  const verification = new TreeVerification(tree.core)
  const waits = new PageWaits(pool, tree, () => false)
  const readRows: SharedTree['readRows'] = (operation, end) => waits.read(() => operation(tree), end)
  readRows(
    () => verification.run(),
    report => {
      if (!report.ok) return check.giveUp(report.error)
      checkMetadata(check, { checkpoint, isReadable, tree, waits, readRows, report: report.value })
    },
  )
}

function checkMetadata(check: Check, walked: WalkedTree): void {
  const { checkpoint, isReadable, readRows } = walked
  readRows(
    view => view.get(metadataKey),
    row => {
      if (isReadable && row.ok && row.value === undefined) check.damaged('the checkpoint has no note')
      readStoredMetadata({ metadata: row.ok ? row.value : undefined, readRows }, check.hasGroups, read => {
        if (!read.ok) {
          check.damaged(read.error.message, read.error)
          return check.done({ ...nothing, checkpoint })
        }
        const end = (): void =>
          check.done({ checkpoint, metadataByGroup: read.value, states: statesOf(read.value, check.meta) })
        // Unreadable pages have been reported, and the counts would only repeat that damage.
        if (isReadable) checkCounts(check, walked, read.value.parts, end)
        else end()
      })
    },
  )
}

function checkCounts(check: Check, walked: WalkedTree, parts: readonly StoredPart[], end: () => void): void {
  const count = check.hasGroups ? countRows : noRows
  count(walked, counted => {
    if (!counted.ok) return check.giveUp(counted.error)
    walkHistory(walked, check.meta.history, (error, past) => {
      if (error !== undefined) check.damaged(error.message, error)
      else checkTree(check, walked.report, past, counted.value.rows)
      checkParts(check, parts, counted.value.parts)
      end()
    })
  })
}

const noRows: typeof countRows = (_tree, done) => done({ ok: true, value: { rows: 0, parts: [] } })

function statesOf({ own, others, parts }: ReadMetadata, meta: Meta): ReadonlyMap<GroupId, StoredState> {
  const states = new Map<GroupId, StoredState>([[group0, { ...meta, metadata: own?.machine }]])
  for (const part of parts) states.set(part.group, { ...part, metadata: others.get(part.group)?.machine })
  return states
}

const noHistory: HistoryReport = { versions: 0, pages: new Set(), problems: [] }

/** Walks the runs of past versions, if there are any. */
function walkHistory(
  { tree: { core }, waits }: WalkedTree,
  descriptions: Meta['history'],
  done: (error: HarmonyError | undefined, report: HistoryReport) => void,
): void {
  if (descriptions === undefined) return done(undefined, noHistory)
  waits.read(
    () => readRuns(core, descriptions),
    runs => {
      if (!runs.ok) return done(runs.error, noHistory)
      const verification = new HistoryVerification(core, runs.value, timestampOf)
      waits.read(
        () => verification.run(),
        walked => (walked.ok ? done(undefined, walked.value) : done(walked.error, noHistory)),
      )
    },
  )
}

/** @param otherRows The number of rows of other groups, including their metadata. */
function checkTree(
  { store, meta, damaged, noted }: Check,
  tree: TreeReport,
  past: HistoryReport,
  otherRows: number,
): void {
  const problems = [...tree.problems, ...past.problems]
  for (const page of past.pages)
    if (tree.pages.has(page)) problems.push(`page ${page}: it belongs to the tree and to the history`)
  for (const problem of problems) damaged(problem)
  if (problems.length > 0) return
  // The metadata of group 0 is a row of the tree too.
  const keys = tree.keys - otherRows - 1
  if (keys !== meta.keys) damaged(`the checkpoint records ${meta.keys} keys, but the tree has ${keys}`)
  let lost = 0
  store.forEachPage(page => {
    if (!tree.pages.has(page) && !past.pages.has(page)) lost++
  })
  if (lost > 0) noted(`${lost} pages are allocated but unreachable: they hold no data, only space`)
}

function checkParts({ damaged, noted }: Check, parts: readonly StoredPart[], counts: readonly PartCount[]): void {
  const left = new Set(counts)
  for (const { group, turn, keys, bytes } of parts) {
    const count = counts.find(one => one.group === group && one.turn === turn)
    if (count !== undefined) left.delete(count)
    if ((count?.keys ?? 0) === keys && (count?.bytes ?? 0) === bytes) continue
    damaged(`the checkpoint records ${keys} keys of space ${group}, but the tree has ${count?.keys ?? 0}`)
  }
  let rows = 0
  for (const { keys } of left) rows += keys
  if (rows > 0) noted(`${rows} rows of removed spaces or unfinished snapshots: opening deletes them`)
}
