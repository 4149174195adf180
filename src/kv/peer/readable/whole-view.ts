/**
 * Tells whether a state is "whole", or an import has replaced only a part of it, by looking for the
 * import's mark (IMPORT3). It needs only a view of the engine, so it works in any thread.
 */

import { headBytes } from '../../../engine/raft-group/versioned.ts'
import type { Row, View } from '../../../engine/storage/engine.ts'
import { importRow, isReplacingValue } from '../../rows/backup-rows.ts'

/** @param row The row stored under `importRow`. */
export const isMark = (row: Row | undefined): boolean =>
  row !== undefined && isReplacingValue(row.value, row.valueFrom + headBytes)

export const isWholeView = (view: View): boolean => !isMark(view.find(importRow))
