/**
 * The code for drafts over a migration is loaded only by an app with drafts and a schema above
 * version 1. `open` does that, because the page may be offline when it meets such a draft.
 */
import { partOf } from '../../database/load-part.ts'
import type { migratedWrite } from './migrated-write.ts'

const load = partOf(() => import('./migrated-write.ts'), 'migratedWrite')
let provided: typeof migratedWrite | undefined

/** For hosts and simulations, which import it themselves because they cannot wait. */
export function provideMigratedWrite(write: typeof migratedWrite): void {
  provided = write
}

/** @throws TIMEOUT if the script cannot be loaded. */
export const loadMigratedWrite = async (): Promise<typeof migratedWrite> => provided ?? (await load()).migratedWrite
