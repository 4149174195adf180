/**
 * Decides whether a direct write and a draft (a pending write) of its document may change places
 * (K33). The stored document is not known here. So they may only if both are updates without a
 * function, of the same schema version, and name different top-level fields.
 */

import type { DecodedDraft } from '../../../kv/database/draft-format/types.ts'
import type { Definition } from '../schema/definitions.ts'
import type { Edit } from '../write/edits.ts'

export const commutes = ({ version, key }: Definition, { change }: Edit, draft: DecodedDraft): boolean =>
  change !== undefined &&
  draft.kind === 'update' &&
  draft.version === version &&
  Object.keys(change).every(name => name === key || !Object.hasOwn(draft.change, name))
