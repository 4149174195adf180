/** Names the tenant (FAIR1) that a caller counts as, before and after the check of its token. */
import { crc32c } from '../../../../base/checksum.ts'
import type { Tenant } from '../../../../base/shares.ts'
import { encodeText } from '../../../../base/text.ts'
import { visitorName } from '../../protocol/requests.ts'

const rememberedMax = 10_000

/** All rooms of the tenant's user. */
export const userOf = (tenant: Tenant): Tenant => tenant.slice(0, 2)

/** Visitors choose their ids, so those of one address count as one user. */
export const anonymous = (address: string, kind: 'visitor' | 'handshake' | 'unchecked', room: string): Tenant => [
  address,
  kind,
  room,
]

/** As `TimerRow.share`. It is stored, so it names no user. All visitors have one. */
export const timerShareOf = (user: string): number => crc32c(encodeText(user.startsWith(visitorName('')) ? '' : user))

export class Tenants {
  /** A user stays with its first address, so further addresses give it no further share. */
  private readonly addresses = new Map<string, string>()
  /** By the digests of accepted tokens. It decides about turns, and grants no right. */
  private readonly users = new Map<string, string>()

  /** @param user Undefined for a visitor. */
  of(address: string, user: string | undefined, room: string): Tenant {
    if (user === undefined) return anonymous(address, 'visitor', room)
    return [remember(this.addresses, user, this.addresses.get(user) ?? address), user, room]
  }

  /** @param digest Of a token that has yet to be checked. */
  expected(address: string, digest: string | undefined, room: string): Tenant {
    if (digest !== undefined && !this.users.has(digest)) return anonymous(address, 'unchecked', room)
    return this.of(address, digest && this.users.get(digest), room)
  }

  noteAccepted(digest: string, user: string): void {
    remember(this.users, digest, user)
  }
}

/** Evicts the least recently used entry. */
function remember(map: Map<string, string>, key: string, value: string): string {
  if (!map.delete(key) && map.size >= rememberedMax) map.delete(map.keys().next().value!)
  map.set(key, value)
  return value
}
