/**
 * Keeps a watch from reporting the steps of an import that replaces all data. Where such an import
 * begins, the watch reports `resync`. Its caller then needs a new snapshot, and gets none before
 * the import has ended (WHOLE1).
 */
import { equalBytes } from '../../../base/bytes.ts'
import { HarmonyError } from '../../../base/errors.ts'
import type { Watching } from '../../../engine/cluster/clients/clients.ts'
import type { WatchedCommit } from '../../../engine/cluster/clients/watchers.ts'
import type { CoreOp } from '../../ports/ports.ts'
import { importRow, putsMark } from '../../rows/backup-rows.ts'

/** @param watching A watch whose ranges include `importRange`. */
export const wholeWatch = (watching: Watching): Watching => ({
  next: done => watching.next(result => done(result instanceof HarmonyError ? result : withoutImports(result))),
  requestProgress: () => watching.requestProgress(),
  close: () => watching.close(),
})

const isOfImport = ({ key }: CoreOp): boolean => equalBytes(key, importRow)

function withoutImports(commits: readonly WatchedCommit[]): readonly WatchedCommit[] {
  if (!commits.some(({ ops }) => ops.some(isOfImport))) return commits
  if (commits.some(({ ops }) => ops.some(putsMark))) return [{ at: commits.at(-1)!.at, ops: [], resync: true }]
  return commits.map(commit => ({ ...commit, ops: commit.ops.filter(op => !isOfImport(op)) }))
}
