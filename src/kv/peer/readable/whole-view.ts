/**
 * An import that restores a backup replaces the data in many commits, and the app must not read the
 * mix of old and new rows between them. So the import keeps a marker row, its *mark*, until it is
 * done (IMPORT3). A state without the mark is *whole*.
 *
 * This file looks for the mark. It needs only a view of the engine, so it works in any thread.
 */

import type { View } from '../../../engine/storage/engine.ts'
import { importRow } from '../../rows/backup-rows.ts'

export const isWholeView = (view: View): boolean => view.find(importRow) === undefined
