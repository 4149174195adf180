/**
 * While an import replaces the data, the app's calls wait, but internal work must not, or the
 * import could never end (WHOLE3). These functions tell the two apart. Internal work touches no row
 * that an import replaces, or is a step of an import or a merge, or reads with `isOfStore`.
 */
import { compareBytes, equalBytes, isInRange } from '../../../base/bytes.ts'
import { systemRows } from '../../../engine/raft-group/system-rows.ts'
import type { CoreOp, CoreWrite, PeekedRange } from '../../ports/ports.ts'
import { isHead } from '../../replacement/rows.ts'
import { importRow, isCatalog, isReplaced, replacedRanges } from '../../rows/backup-rows.ts'

export type Changes = Pick<CoreWrite, 'ops' | 'additions' | 'checks' | 'ranges'>

export const scansData = ({ from, to, with: keys }: PeekedRange): boolean =>
  keys?.some(isReplaced) === true ||
  replacedRanges.some(
    range =>
      (from === undefined || compareBytes(from, range.to!) < 0) &&
      (to === undefined || compareBytes(range.from!, to) < 0),
  )

const isProgress = (op: CoreOp): boolean => op.key[0] === importRow[0] && (isHead(op) || equalBytes(op.key, importRow))
const isOfData = ({ key }: CoreOp): boolean => isReplaced(key)

export const isStepOfImport = ({ ops }: Changes): boolean => ops.some(isProgress)

export const isStepOfMerge = ({ ops }: Changes): boolean =>
  ops.some(({ key }) => isInRange(key, systemRows.mergeWatermarks))

export const changesData = (write: Changes): boolean =>
  (write.additions !== undefined || write.ops.some(isOfData)) && !isStepOfImport(write)

/**
 * Whether the write already has a condition on the catalog. The commit that marks the start of an
 * import deletes the catalog, so no condition on the mark is needed.
 */
export const checksCatalog = ({ checks }: Changes): boolean => checks.some(check => check.at > 0 && isCatalog(check))

/** Wherever such a write lands in an import, it acts like a write before or after the import. */
export const isSingleBlindChange = ({ ops, additions, checks, ranges }: Changes): boolean =>
  ops.length === 1 && additions === undefined && checks.length === 0 && !ranges?.length
