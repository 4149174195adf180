/**
 * An import that restores a backup replaces the data in many commits, and the app must not read the
 * mix of old and new rows between them. So the import keeps a marker row, its *mark*, until it is
 * done (IMPORT3). A state without the mark is *whole*.
 *
 * This file looks for the mark. It needs only a view of the engine, so it works in any thread.
 */

import { headBytes } from '../../../engine/raft-group/versioned.ts'
import type { Row, View } from '../../../engine/storage/engine.ts'
import { importRow, isReplacingValue } from '../../rows/backup-rows.ts'

/** @param row The row stored under `importRow`. */
export const isMark = (row: Row | undefined): boolean =>
  row !== undefined && isReplacingValue(row.value, row.valueFrom + headBytes)

export const isWholeView = (view: View): boolean => !isMark(view.find(importRow))
