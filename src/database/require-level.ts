/** Raises the level of a room before a write in a newer format (`base/levels.ts`). */
import type { Admin, Core, Data } from '../core-ports/ports.ts'

/** As `Admin.requireLevel`. */
export type RequireLevel = Admin['requireLevel']

/**
 * Does nothing for guests, whose host raises the level, and for previews, which store nothing.
 * @param database The core of the database itself, not that of a space.
 * @throws As `Admin.requireLevel`.
 */
export async function requireLevelIn(database: Data, level: number, timeoutMs: number): Promise<void> {
  if (level > 1 && database.isPeer) await (database as Core).requireLevel(level, timeoutMs)
}
