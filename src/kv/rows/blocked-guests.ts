/** The rows of guests that `cluster.revoke` has blocked. A backup carries them. */
import { concatBytes } from '../../base/bytes.ts'
import { encodeText } from '../../base/text.ts'
import { systemRows } from '../../engine/raft-group/system-rows.ts'

export const idLengthMax = 512

/**
 * The row of a blocked guest: 60 0004 | who.id. Its value is a time in ms since 1970: tokens that
 * were issued before are refused. Visitors without one are always refused.
 */
export const blockedRow = (id: string): Uint8Array => concatBytes(systemRows.blockedGuests.from, encodeText(id))

export const isGuestId = (id: string): boolean => /^[^:]+:../s.test(id) && id.length <= idLengthMax
