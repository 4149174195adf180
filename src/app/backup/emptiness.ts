/**
 * An import without `replace` needs an empty destination: one without keys, collections and spaces.
 * Timers and blocked guests do not count. The import looks at its start, to fail early. But others
 * can write while it reads the file, so its commit has the same as a condition.
 */
import * as advice from '../../base/advice.ts'
import { keySuccessor } from '../../base/bytes.ts'
import { HarmonyError } from '../../base/errors.ts'
import { timestamp } from '../../base/ids.ts'
import { counterKey, spaceRows } from '../../engine/raft-group/space-rows.ts'
import type { RangeCheck } from '../../engine/raft-group/state-machine/command.ts'
import type { Importing } from '../../kv/database/backup/importing.ts'
import { rowsIn } from '../../kv/replacement/replacement.ts'
import { dataRanges } from '../../kv/rows/backup-rows.ts'

/** The counter of spaces stays when the last one is dropped. */
const namedSpaces = { from: keySuccessor(counterKey), to: spaceRows.to }

export const whileEmpty = ({ whole }: Importing): readonly RangeCheck[] =>
  (whole === undefined ? dataRanges : [namedSpaces, ...dataRanges]).map(({ from, to }) => ({
    from,
    to,
    at: timestamp(0),
    count: 0,
  }))

export async function isEmpty(importing: Importing): Promise<boolean> {
  const ranges = whileEmpty(importing).map(({ from, to }) => ({ from, to }))
  return (await rowsIn(importing.core, ranges, 1)).length === 0
}

export const hasData = (): HarmonyError =>
  new HarmonyError('EXISTS', `this database has data; import into an empty one, or ${advice.replace} to delete it`)
