/**
 * Finds the imports that an earlier release has begun and not ended (`app/backup/resume.ts`). Only
 * the same file can finish those, so an operator has to be told.
 */
import { readDefaults } from '../options/options.ts'
import type { Data, Spaces } from '../ports/ports.ts'
import { spaceNames } from '../ports/space-snapshots.ts'
import { importRow, isReplacingAt } from '../rows/backup-rows.ts'
import { onlyOf } from '../rows/own-row.ts'

const read = { ...readDefaults, consistency: 'local', timeoutMs: 1000 } as const

async function isUnfinishedIn(space: Data): Promise<boolean> {
  const row = onlyOf(await space.getMany([importRow], read))
  // A replacing import that has set its mark is committed, and the peer finishes it by itself.
  return row !== undefined && !isReplacingAt(row)
}

/**
 * Whether this peer's copy of the database, or of one of its spaces, has such an import.
 * @throws As a local read, for example on a new peer that has no data yet.
 */
export async function hasUnfinishedImport(database: Data & Pick<Spaces, 'space'>): Promise<boolean> {
  if (await isUnfinishedIn(database)) return true
  const names = await spaceNames(database, read)
  return (await Promise.all(names.map(name => isUnfinishedIn(database.space(name))))).includes(true)
}
