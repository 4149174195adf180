/**
 * The guest links of one room: their rows, and the keys that follow from the room's secret.
 *
 *   60 0005 | 'invite:' name    the terms of the newest link of this name (`LinkRow`)
 *
 * A row holds no secret. The link's MAC covers the row's random nonce, so a link means only the
 * terms that it was made with.
 *
 * GRANT4  A revoked link never works again, whatever the clocks say, and no other link changes.
 *         `revoke` raises the number in the block row of the link's id. A link is valid while that
 *         is not above `since`, which is the number when the link was made.
 */
import { equalBytes as equalInConstantTime } from '@noble/ciphers/utils.js'
import { hmac } from '@noble/hashes/hmac.js'
import { sha256 } from '@noble/hashes/sha2.js'
import type { GuestLinkInfo } from '../../api/types.ts'
import { concatBytes } from '../../base/bytes.ts'
import { hexEncode } from '../../base/hex.ts'
import { decodeText, encodeText } from '../../base/text.ts'
import { doorOf } from '../../engine/mesh/door.ts'
import { deriveGuestIdentity } from '../../engine/mesh/guest-key.ts'
import { deriveFromRoom } from '../../engine/mesh/meeting.ts'
import { rangeOf, systemRows } from '../../engine/raft-group/system-rows.ts'
import { valuesOfRows } from '../../kv/database/cluster/guest-access.ts'
import { encodeGuestLink, idOfName, type LinkKind, type LinkToken, serversMax } from '../../kv/encoding/guest-link.ts'
import type { LinkedRoom } from '../../kv/encoding/link.ts'
import { decodeValue } from '../../kv/encoding/value-decode.ts'
import { readOptions } from '../../kv/options/options.ts'
import { EntryReader } from '../../kv/ports/entries.ts'
import type { Data } from '../../kv/ports/ports.ts'
import { blockedRow } from '../../kv/rows/blocked-guests.ts'
import type { LinkHolder } from '../sync/server/way-in.ts'

export interface LinkRow {
  readonly as: LinkKind
  readonly claims: Readonly<Record<string, unknown>>
  readonly nonce: string
  readonly since: number
}

const rowsAtOnce = 1000

export const linkRow = (id: string): Uint8Array => concatBytes(systemRows.guestLinks.from, encodeText(id))
export const isRevoked = ({ since }: LinkRow, block: unknown): boolean => typeof block === 'number' && block > since

/** Links for one person have a door of their own, which holders of the others cannot find. */
export type DoorKind = 'users' | 'crowd'
export const doorKindOf = (as: LinkKind): DoorKind => (as === 'user' ? 'users' : 'crowd')

export class RoomLinks {
  readonly room: LinkedRoom
  readonly key: Uint8Array
  /** The servers that can relay. */
  readonly signaling: readonly string[]

  constructor(room: LinkedRoom) {
    this.room = room
    this.key = deriveGuestIdentity(room.room, room.secret).publicKey
    this.signaling = room.signaling.filter(address => /^(ws|http)/i.test(address)).slice(0, serversMax)
  }

  passOf(door: DoorKind): string {
    return hexEncode(this.derive(`harmonydb door pass v1 ${door}`, 16))
  }

  linkOf(name: string, row: LinkRow): string {
    const { key, signaling } = this
    const door = doorOf(this.passOf(doorKindOf(row.as)))
    return encodeGuestLink({ key, door, signaling, as: row.as, name, mac: this.macOf(name, row) })
  }

  isTokenOf({ as, name, mac }: LinkToken, row: LinkRow): boolean {
    return equalInConstantTime(this.macOf(name, row), mac) && as === row.as
  }

  /** Undefined unless the token is that of a link which is valid now. */
  async holderOf(core: Data, token: LinkToken): Promise<LinkHolder | undefined> {
    const id = idOfName(token.name)
    const [value, block] = await valuesOfRows(core, [linkRow(id), blockedRow(id)])
    const row = value as LinkRow | undefined
    if (row === undefined || !this.isTokenOf(token, row) || isRevoked(row, block)) return undefined
    return { id, since: row.since, isReadOnly: row.as === 'reader', claims: row.as === 'user' ? row.claims : undefined }
  }

  /** The links that are valid now. */
  async list(core: Data): Promise<GuestLinkInfo[]> {
    const rows = await rowsOf(core)
    const blocks: unknown[] = []
    while (blocks.length < rows.length) {
      const keys = rows.slice(blocks.length, blocks.length + rowsAtOnce).map(({ id }) => blockedRow(id))
      blocks.push(...(await valuesOfRows(core, keys)))
    }
    return rows
      .filter(({ row }, at) => !isRevoked(row, blocks[at]))
      .map(({ id, row }) => ({
        id,
        as: row.as,
        claims: row.claims,
        link: this.linkOf(id.slice(idOfName('').length), row),
      }))
  }

  private macOf(name: string, { as, nonce }: LinkRow): Uint8Array {
    return hmac(sha256, this.derive('harmonydb guest link v1', 32), encodeText(`${nonce} ${as} ${name}`)).slice(0, 16)
  }

  private derive(label: string, bytes: number): Uint8Array {
    return deriveFromRoom(this.room.room, this.room.secret, encodeText(label), bytes)
  }
}

/** Also the rows of revoked links. */
export async function rowsOf(
  core: Data,
  consistency?: 'local',
): Promise<{ readonly id: string; readonly row: LinkRow }[]> {
  const found: { id: string; row: LinkRow }[] = []
  const range = rangeOf(systemRows.guestLinks)
  for (let { from } = range; ;) {
    const scan = {
      ...readOptions({ consistency }),
      from,
      to: range.to,
      reverse: false,
      keysOnly: false,
      limit: rowsAtOnce,
      last: true,
    }
    const page = await core.scan({ ...scan, continuation: undefined })
    for (const reader = new EntryReader(page.entries); reader.next();) {
      const key = reader.bytes.slice(reader.keyFrom, reader.keyTo)
      const decoded = decodeValue(reader.bytes, reader.valueFrom, reader.valueTo)
      if (decoded.ok) found.push({ id: decodeText(key.subarray(range.from.length))!, row: decoded.value as LinkRow })
      from = concatBytes(key, Uint8Array.of(0))
    }
    if (page.done) return found
  }
}
