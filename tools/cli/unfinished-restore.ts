/**
 * The warning of `serve` and `status` about a restore that was cut off. It is no refusal, because
 * the restore may be resumed through the running server.
 */
import { hasUnfinishedImport, isHarmonyError } from '../../src/index.ts'

const warning =
  'a restore is unfinished, so a part of the data is missing. Unless it is still running, write nothing, and run "harmonydb restore" again with the same file and options: it continues where it stopped'

/** Undefined also if the peer cannot read its data yet, for which other messages give the cause. */
export async function restoreWarningOf(core: Parameters<typeof hasUnfinishedImport>[0]): Promise<string | undefined> {
  try {
    return (await hasUnfinishedImport(core)) ? warning : undefined
  } catch (error) {
    if (isHarmonyError(error)) return undefined
    throw error
  }
}
