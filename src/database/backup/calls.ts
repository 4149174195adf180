/**
 * `export` and `import` as a caller sees them: the options are checked here, and the rest is loaded
 * when it is first used.
 */

import type { ExportOptions, ExportStream, ImportOptions } from '../../api/types.ts'
import { exportNames, importNames, optionsOf } from '../../core-ports/option-names.ts'
import { flag, invalid, oneOf, readOptions, shown, signalOf } from '../../core-ports/options.ts'
import { asPeer } from '../../core-ports/peers-only.ts'
import type { Backend, Data } from '../../core-ports/ports.ts'
import type { ReadFallback } from '../reader.ts'
import type { TransferLayer } from '../transfers.ts'
import type { Importing, ImportingDatabase } from './importing.ts'
import { streamOf } from './stream-of.ts'

const formats = ['binary', 'jsonl'] as const

/**
 * @param whole The database, if all its spaces are exported.
 * @throws VALIDATION, ABORTED, CLOSED.
 */
export function exportFrom(
  transfers: TransferLayer,
  core: Data,
  whole: Backend | undefined,
  options: ExportOptions | undefined,
  fallback?: ReadFallback,
): ExportStream {
  const given = optionsOf(options, exportNames)
  const format = oneOf(given.format ?? 'binary', formats, 'format')
  const named = readOptions(given)
  const read = (given.consistency === undefined ? fallback?.optionsOf(named) : undefined) ?? named
  const signal = signalOf(given)
  // The state is that of the call, even if the rest has to be loaded first.
  const take = (how: typeof read) =>
    Promise.resolve(core.snapshot({ ...how, isWhole: true })).then(snapshot => ({ snapshot, read: how }))
  // Each opening begins with an election. A backup waits for it: the device may be far behind.
  const mayWait = read.consistency !== named.consistency && core.statusSnapshot().cluster.health === 'electing'
  const taking = mayWait ? (async () => take(named))().catch(() => take(read)) : take(read)
  const open = async () => {
    const [taken, { chunksOfExport }] = await Promise.all([taking, transfers.loadExport()])
    return chunksOfExport({ core, whole, ...taken, format, signal })
  }
  return streamOf(open()) as ExportStream
}

export async function importInto(
  transfers: TransferLayer,
  target: Pick<Importing, 'space' | 'ended' | 'spool' | 'declared' | 'requireLevel'> & {
    readonly core: Data
    readonly whole: Backend | undefined
  },
  stream: unknown,
  options: ImportOptions | undefined,
): Promise<void> {
  const core = asPeer<Importing['core']>(target.core, 'import data')
  const whole = target.whole && asPeer<ImportingDatabase>(target.whole, 'import data')
  const database = whole ?? asPeer<ImportingDatabase>(core.context.database!, 'import data')
  const given = optionsOf(options, importNames)
  const replace = flag(given.replace, 'replace')
  const { onProgress } = given
  if (onProgress !== undefined && typeof onProgress !== 'function')
    throw invalid(`onProgress must be a function, not ${shown(onProgress)}`)
  const signal = signalOf(given)
  const timeline = isWaiting(target.core) ? undefined : target.core.timeline?.()
  const { importFrom } = await transfers.loadImport()
  await importFrom(stream, { ...target, core, whole, database, lineage: timeline, replace, onProgress, signal })
}

/**
 * Whether the peer has no data, and cannot store any yet. If it is looking for its room, the file
 * belongs there.
 */
function isWaiting(core: Data): boolean {
  const { cluster, status } = core.statusSnapshot()
  return status.storage.keys === 0 && cluster.health !== 'ok' && cluster.health !== 'solo'
}
