/**
 * Finds the imports that have begun and not ended. An import without `replace` writes its file
 * piece by piece, so one that was killed leaves a part of the data, which looks like a whole
 * database. Only its row of progress tells the difference.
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
