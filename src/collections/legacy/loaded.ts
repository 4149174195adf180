/**
 * The code for drafts over a migration is loaded only by an app with drafts and a schema above
 * version 1. `open` does that, because the page may be offline when it meets such a draft.
 */
import { partOf } from '../../database/load-part.ts'
import type { overMigration } from './migrated-write.ts'

const load = partOf(() => import('./migrated-write.ts'), 'overMigration')
let provided: typeof overMigration | undefined

/** For hosts and simulations, which import it themselves because they cannot wait. */
export function provideOverMigration(part: typeof overMigration): void {
  provided = part
}

/** @throws TIMEOUT if the script cannot be loaded. */
export const loadOverMigration = async (): Promise<typeof overMigration> => provided ?? (await load()).overMigration
