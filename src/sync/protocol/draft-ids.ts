/**
 * The random ids in the draft of a guest. A later draft may name one that was on the screen, so
 * page and host need the same. The host cannot take them from the page: a guest could then choose
 * the id of another user's document, or of a deleted one to which rights still lead. So both derive
 * them.
 *
 * Only UUIDs of version 4 are replaced, because every schema that draws one takes any other.
 */
import { sha256 } from '@noble/hashes/sha2.js'
import { hexEncode } from '../../base/hex.ts'
import { encodeText } from '../../base/text.ts'

const uuid = /^[0-9a-f]{8}-[0-9a-f]{4}-4[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}$/

export const isDerivable = (id: unknown): boolean => typeof id === 'string' && uuid.test(id)

/**
 * Returns `TransactionDefaults.newId` for one run of a draft.
 * @param outbox Its id, in hexadecimal digits.
 * @param taken Ids that earlier runs have given out, and that this one uses again.
 */
export function draftIds(
  user: string,
  outbox: string,
  serial: number,
  taken: ReadonlySet<unknown> = new Set(),
): (collection: string, drawn: unknown) => unknown {
  const counts = new Map<string, number>()
  return (collection, drawn) => {
    if (!isDerivable(drawn)) return drawn
    for (;;) {
      const count = counts.get(collection) ?? 0
      counts.set(collection, count + 1)
      const id = uuidOf(JSON.stringify(['harmonydb draft id v1', user, outbox, serial, collection, count]))
      if (!taken.has(id)) return id
    }
  }
}

function uuidOf(text: string): string {
  const bytes = sha256(encodeText(text)).slice(0, 16)
  bytes[6] = (bytes[6]! & 0x0f) | 0x40
  bytes[8] = (bytes[8]! & 0x3f) | 0x80
  return hexEncode(bytes).replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-')
}
