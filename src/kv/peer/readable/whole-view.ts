/** Finds the mark of an import (IMPORT3) in a view of the engine, in any thread. */

import { headBytes } from '../../../engine/raft-group/versioned.ts'
import type { Row, View } from '../../../engine/storage/engine.ts'
import { importRow, isReplacingValue } from '../../rows/backup-rows.ts'

/** @param row The row stored under `importRow`. */
export const isMark = (row: Row | undefined): boolean =>
  row !== undefined && isReplacingValue(row.value, row.valueFrom + headBytes)

export const isWholeView = (view: View): boolean => !isMark(view.find(importRow))
