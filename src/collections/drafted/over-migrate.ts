/**
 * The only way into `legacy/`: what drafts need if their version is older than the first steps. It
 * is a script of its own, which `loaded.ts` loads.
 */
import { afterOldDraft } from '../legacy/old-draft.ts'
import { assertOldInputs } from '../legacy/old-inputs.ts'

export const overMigrate = { afterOldDraft, assertOldInputs }
