/**
 * Raises the format level of a room before a write in a newer format. The level says which formats
 * all members can read (`base/levels.ts`).
 */

import { assert } from '../../../base/assert.ts'
import type { Data, Levels } from '../../ports/ports.ts'

/** As `Levels.requireLevel`. */
export type RequireLevel = Levels['requireLevel']

/**
 * Does nothing for guests, whose host raises the level, and for previews, which store nothing.
 * @param database The core of the database itself, not that of a space.
 * @throws As `Levels.requireLevel`.
 */
export async function requireLevelIn(
  database: Data & Partial<Levels>,
  level: number,
  timeoutMs: number,
): Promise<void> {
  if (level <= 1 || !database.isPeer) return
  assert(database.requireLevel !== undefined, 'a space has no level of its own')
  await database.requireLevel(level, timeoutMs)
}
