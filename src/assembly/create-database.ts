/** Creates the public `Database` over a core, with the types of its collections and mutators. */
import type { NoNames } from '../api/collection-types.ts'
import type { Database } from '../api/types.ts'
import type { Backend } from '../core-ports/ports.ts'
import { CoreDatabase } from '../database/core-database.ts'
import type { LayersAbove } from '../database/layers-above.ts'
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
  return new CoreDatabase(core, onClosed, { ...layers, transfers }) as unknown as Database<C, M>
}
