/** Finds the mark of an import (IMPORT3) in a view of the engine, in any thread. */
import { importRow, isReplacingValue } from '../../core-ports/backup-rows.ts'
import { headBytes } from '../../raft-group/versioned.ts'
import type { Row, View } from '../../storage/engine.ts'

/** @param row The row stored under `importRow`. */
export const isMark = (row: Row | undefined): boolean =>
  row !== undefined && isReplacingValue(row.value, row.valueFrom + headBytes)

export const isWholeView = (view: View): boolean => !isMark(view.find(importRow))
