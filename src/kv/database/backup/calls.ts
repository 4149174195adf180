/**
 * `export` and `import` as a caller sees them: the options are checked here, and the rest is loaded
 * when it is first used.
 */

import type { ExportOptions, ExportStream, ImportOptions } from '../../../api/types.ts'
import { isHarmonyError } from '../../../base/errors.ts'
import { exportNames, importNames, optionsOf } from '../../options/option-names.ts'
import { flag, invalid, oneOf, readOptions, shown, signalOf } from '../../options/options.ts'
import { asPeer } from '../../ports/peers-only.ts'
import type { Backend, CoreReadOptions, Data } from '../../ports/ports.ts'
import { unlessAborted } from '../abort.ts'
import type { LayersAbove } from '../layers/layers-above.ts'
import type { TransferLayer } from '../layers/transfers.ts'
import type { ReadFallback } from '../reads/reader.ts'
import type { Importing, ImportingDatabase } from './importing.ts'
import { type Chunked, streamOf } from './stream-of.ts'
import type { ImportFile } from './taken-stream.ts'

const formats = ['binary', 'jsonl'] as const

/**
 * @param whole The database, if all its spaces are exported.
 * @throws VALIDATION, ABORTED, CLOSED.
 */
export function exportFrom(
  { transfers, fallback, exportAmongDrafts }: LayersAbove,
  space: string,
  core: Data,
  whole: Backend | undefined,
  options: ExportOptions | undefined,
): ExportStream {
  const given = optionsOf(options, exportNames)
  const format = oneOf(given.format ?? 'binary', formats, 'format')
  // A guest's or a member's export has only what that user may read.
  const withKeys = flag(given.idempotencyKeys ?? true, 'idempotencyKeys') && core.isPeer === true
  const exports = given.consistency === 'linearizable' ? 'room' : 'device'
  const named: CoreReadOptions = { ...readOptions(given), exports }
  const signal = signalOf(given)
  // The snapshot is requested at once, so that it does not depend on how long the code loads.
  const open = (read: CoreReadOptions): Promise<Chunked> =>
    Promise.all([core.snapshot({ ...read, isWhole: true }), transfers.loadExport()]).then(
      ([snapshot, { chunksOfExport }]) => chunksOfExport({ core, whole, snapshot, read, format, withKeys, signal }),
    )
  const begin = (): Promise<Chunked> =>
    given.consistency === undefined && fallback ? openOrFallBack(core, fallback, named, open) : open(named)
  const drafts = given.consistency === 'local' ? undefined : exportAmongDrafts?.(space)
  const opening = drafts === undefined ? begin() : drafts.untilDecided(core, named.timeoutMs, signal).then(begin)
  const wanted = unlessAborted(opening, signal, false)
  if (drafts !== undefined) wanted.then(drafts.admitLater, drafts.admitLater)
  // The snapshot of a cancelled export may still arrive.
  wanted.catch(() => opening.then(chunks => chunks.end())).catch(() => {})
  return streamOf(wanted) as ExportStream
}

/**
 * Exports the local data if there is no quorum. Unlike other reads (D12), an export waits for a
 * slow quorum first, because the device may be far behind.
 */
function openOrFallBack(
  core: Data,
  fallback: ReadFallback,
  named: CoreReadOptions,
  open: (read: CoreReadOptions) => Promise<Chunked>,
): Promise<Chunked> {
  const { cluster, holding } = core.statusSnapshot()
  const local: CoreReadOptions = { ...named, consistency: 'local' }
  const isCutOff = fallback.optionsOf(named).consistency === 'local'
  // An election is no sign of being cut off, because one follows each `openDatabase`.
  if (isCutOff && cluster.health !== 'electing') return open(local)
  // Without `holding`, the local data may be none at all.
  if (!isCutOff && holding === undefined) return open(named)
  return (async () => open(named))().catch(error => {
    const isUnanswered = isHarmonyError(error, 'NO_QUORUM') || isHarmonyError(error, 'TIMEOUT')
    const now = core.statusSnapshot().holding
    // A join that has failed meanwhile has left the device as empty as it was.
    const hasData = now !== 'nothing' && (holding !== 'nothing' || now === 'room')
    if (holding !== undefined && !(isUnanswered && hasData)) throw error
    return open(local)
  })
}

export async function importInto(
  transfers: TransferLayer,
  target: Pick<Importing, 'space' | 'ended' | 'spool' | 'random' | 'declared' | 'requireLevel'> & {
    readonly core: Data
    readonly whole: Backend | undefined
  },
  file: ImportFile,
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
  await importFrom(file, { ...target, core, whole, database, lineage: timeline, replace, onProgress, signal })
}

/**
 * Whether the peer has no data, and cannot store any yet. If it is looking for its room, the file
 * belongs there.
 */
function isWaiting(core: Data): boolean {
  const { cluster, status } = core.statusSnapshot()
  return status.storage.keys === 0 && cluster.health !== 'ok' && cluster.health !== 'solo'
}
