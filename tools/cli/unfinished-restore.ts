/**
 * The warning of `serve` and `status` about a restore that an earlier release has left unfinished.
 * The server still starts, because the restore may be resumed through it.
 */
import { hasUnfinishedImport, isHarmonyError } from '../../src/index.ts'

const warning =
  'a restore is unfinished, so a part of the data is missing, and reads and writes are refused. Unless it is still running, run "harmonydb restore" again with the same file and options: it continues where it stopped'

/** Undefined also if the peer cannot read its data yet, for which other messages give the cause. */
export async function restoreWarningOf(core: Parameters<typeof hasUnfinishedImport>[0]): Promise<string | undefined> {
  try {
    return (await hasUnfinishedImport(core)) ? warning : undefined
  } catch (error) {
    if (isHarmonyError(error)) return undefined
    throw error
  }
}
