/**
 * Loads `legacy/`, but only for an app with a version that has no steps. A page does that while it
 * opens, because it may be offline when it meets a draft of such a version.
 */
import { partOf } from '../../database/load-part.ts'
import { stepsStartAt, type Versions } from '../migrations/steps.ts'
import type { overMigrate } from './over-migrate.ts'

const load = partOf(() => import('./over-migrate.ts'), 'overMigrate')
let loaded: typeof overMigrate | undefined

/** For simulations, which import it themselves because they cannot wait. */
export function provideOverMigrate(part: typeof overMigrate): void {
  loaded = part
}

/** @throws TIMEOUT if the script cannot be loaded. */
export const loadOverMigrate = async (): Promise<typeof overMigrate> => (loaded ??= (await load()).overMigrate)

/** Undefined if there is nothing to wait for. @throws As `loadOverMigrate`. */
export const preloadOverMigrate = (collections: readonly Versions[]): Promise<unknown> | undefined =>
  loaded === undefined && collections.some(one => stepsStartAt(one) > 1) ? loadOverMigrate() : undefined
