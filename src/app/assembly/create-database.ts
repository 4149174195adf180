/**
 * Creates the public `Database` over a backend (its *core*), typed by the app's collections and
 * mutators, for tools and hosts. It has the code of rooms. Unlike `assemble.ts`, it joins none, and
 * starts no drafts or timers.
 */

import type { NoNames } from '../../api/collection-types.ts'
import type { Database } from '../../api/types.ts'
import { CoreDatabase } from '../../kv/database/core-database.ts'
import type { LayersAbove } from '../../kv/database/layers/layers-above.ts'
import type { Backend } from '../../kv/ports/ports.ts'
import { rooms } from './rooms.ts'
import { transfers } from './transfers.ts'

/**
 * Creates the database over a core. Closing it closes the core.
 * @param onClosed Called once, after the core has closed or failed to close.
 */
export function createDatabase<C = NoNames, M = NoNames>(
  core: Backend,
  onClosed: () => void = () => {},
  layers: Omit<LayersAbove<C>, 'transfers'> = {},
): Database<C, M> {
  return new CoreDatabase(core, onClosed, { ...layers, transfers }, rooms) as unknown as Database<C, M>
}
