/**
 * `cluster.guestLink`, `cluster.guestLinks`, and `cluster.revoke` for a guest link.
 *
 * GRANT5  The terms of a link never change. Other terms under its name need a revocation first,
 *         and then make another link.
 * GRANT6  An owner's rules are in force before its link exists. So an owner without rules, whose
 *         built-in ones let a reader see everything, never serves that link.
 */
import type { GuestLinkInfo, GuestLinkOptions } from '../../api/types.ts'
import { equalBytes } from '../../base/bytes.ts'
import { HarmonyError, messageOf } from '../../base/errors.ts'
import { guestLinkPrefix } from '../../base/guest-link-text.ts'
import { hexEncode } from '../../base/hex.ts'
import { randomBytes } from '../../base/random.ts'
import { textBytes } from '../../base/text.ts'
import { tokenBytesMax } from '../../engine/mesh/guest-handshake.ts'
import { changeRow, revokeGuest, valuesOfRows } from '../../kv/database/cluster/guest-access.ts'
import { decodeGuestLink, idOfName, linkKinds } from '../../kv/encoding/guest-link.ts'
import { optionsOf } from '../../kv/options/option-names.ts'
import { invalid, oneOf, record, shown } from '../../kv/options/options.ts'
import type { Backend, GuestLinks } from '../../kv/ports/ports.ts'
import { blockedRow } from '../../kv/rows/blocked-guests.ts'
import type { Random } from '../../platform.ts'
import { visitorName } from '../sync/protocol/requests.ts'
import { identityOf } from '../sync/rules/strict/identity.ts'
import { type RulesInForce, rulesRow } from '../sync/server/guest-rows.ts'
import type { Keeper } from './keeper.ts'
import { doorKindOf, isRevoked, type LinkRow, linkRow } from './room-links.ts'
import { type RoomService, rulesHash } from './room-service.ts'

interface Terms extends Pick<LinkRow, 'as' | 'claims'> {
  readonly name: string
}

export class LinkCalls implements GuestLinks {
  private readonly core: Backend
  private readonly keeper: Keeper
  private readonly random: Random
  private readonly hasRules: boolean

  constructor(core: Backend, keeper: Keeper, random: Random, hasRules: boolean) {
    this.core = core
    this.keeper = keeper
    this.random = random
    this.hasRules = hasRules
  }

  async create(given: GuestLinkOptions): Promise<string> {
    const { keeper } = this
    const terms = termsOf(given)
    if (terms.as !== 'reader' && !this.hasRules)
      throw invalid(`a link with as: '${terms.as}' needs rules; pass them to openRoom, or use as: 'reader'`)
    await assertServable(await keeper.until('the room'), terms)
    await this.untilRulesHold()
    // A link that no server can carry is refused now, and not when somebody opens it.
    const kind = doorKindOf(terms.as)
    keeper.keep(kind)
    const service = await keeper.until('the signalling server', one => one.hasDoor(kind) !== undefined)
    if (service.hasDoor(kind) === false)
      throw new HarmonyError('VERSION_MISMATCH', 'guest links need a signalling server that relays')
    const row = await this.store(terms)
    return (await keeper.until('the room')).links.linkOf(terms.name, row)
  }

  async list(): Promise<GuestLinkInfo[]> {
    return (await this.keeper.until('the room')).links.list(this.core)
  }

  /** @param given A text with a guest link, or an id in a room with guest links. */
  async revoke(given: string): Promise<void> {
    const isId = given.startsWith(idOfName('')) || !given.includes(guestLinkPrefix)
    const link = isId ? undefined : decodeGuestLink(linkAmid(given))
    const id = link === undefined ? given : idOfName(link.name)
    const [row] = (await valuesOfRows(this.core, [linkRow(id)])) as [LinkRow | undefined]
    if (link !== undefined) {
      const { links } = await this.keeper.until('the room')
      if (row === undefined || !equalBytes(link.key, links.key))
        throw new HarmonyError('ABSENT', 'this is no guest link of this room, or one from before its move')
      // An earlier link of this name has ended already, and the present one stays.
      return revokeGuest(this.core, id, { key: linkRow(id), holds: now => links.isTokenOf(link, now as LinkRow) })
    }
    // The id may be that of an invitation or a login, so it is blocked all the same.
    await revokeGuest(this.core, id)
    if (row === undefined)
      throw new HarmonyError('ABSENT', `no guest link has the id ${shown(id)}; guestLinks() lists them`)
  }

  /** GRANT6 */
  private async untilRulesHold(): Promise<void> {
    const [inForce] = (await valuesOfRows(this.core, [rulesRow])) as [RulesInForce | undefined]
    const { version } = (await this.keeper.until('the room')).host.gateway.rules
    if (inForce !== undefined && inForce.version > version)
      throw new HarmonyError(
        'VERSION_MISMATCH',
        'the room has newer rules than this program; update it, or reload the page',
      )
    if (inForce?.version === version && inForce.hash !== rulesHash)
      throw new HarmonyError(
        'VERSION_MISMATCH',
        'a server has put its own rules in force in this room, so it can have no guest links',
      )
    await this.keeper.until('the room', ({ host }) => host.isAdmitting)
  }

  /** Returns the row of the link with these terms, which may exist already. */
  private async store({ as, name, claims }: Terms): Promise<LinkRow> {
    const id = idOfName(name)
    let row: LinkRow | undefined
    await changeRow(this.core, linkRow(id), [blockedRow(id)], ([value, block]) => {
      row = value as LinkRow | undefined
      if (row !== undefined && !isRevoked(row, block)) {
        if (row.as === as && textOf(row.claims) === textOf(claims)) return undefined
        throw new HarmonyError('EXISTS', `the link "${id}" has other rights; revoke it first, or choose another name`)
      }
      row = { as, claims, nonce: hexEncode(randomBytes(this.random, 16)), since: typeof block === 'number' ? block : 0 }
      return row
    })
    return row!
  }
}

const linkAmid = (text: string): string => text.slice(text.indexOf(guestLinkPrefix)).split(/[^\w-]/)[0]!

/** @throws VALIDATION */
function termsOf(given: GuestLinkOptions): Terms {
  const options = optionsOf(given, { as: 1, name: 1, claims: 1 }, 'the argument of guestLink')
  const as = oneOf(options.as, linkKinds, 'as')
  const { name = as === 'user' ? undefined : as } = options
  if (typeof name !== 'string' || !/^[^\p{Cc}\p{Cs}]{2,64}$/u.test(name))
    throw invalid(`name must be 2 to 64 characters, such as the name of the user, not ${shown(name)}`)
  if (as !== 'user' && options.claims !== undefined) throw invalid("only a link with as: 'user' has claims")
  const claims = jsonOf(record(options.claims, 'claims'))
  if (textBytes(claims) > tokenBytesMax) throw invalid(`claims have at most ${tokenBytesMax} bytes as JSON`)
  return { as, name, claims: JSON.parse(claims) }
}

function jsonOf(claims: object): string {
  try {
    return JSON.stringify(claims)
  } catch (cause) {
    throw invalid(`claims must be plain JSON: ${messageOf(cause)}`)
  }
}

/** Refuses a link whose holders would all be turned away. @throws VALIDATION */
async function assertServable({ links, host }: RoomService, { as, name, claims }: Terms): Promise<void> {
  if (links.signaling.length === 0)
    throw invalid('guest links need a signalling server in via, such as wss://app.example/signal')
  const id = as === 'user' ? idOfName(name) : visitorName('0'.repeat(32))
  try {
    await identityOf(host.gateway, { id, claims }, { by: 'app' })
  } catch (error) {
    throw invalid(as === 'user' ? messageOf(error) : `a link with as: '${as}' needs visitors: true in the rules`)
  }
}

/** The order of fields does not count. */
const textOf = (claims: object): string =>
  JSON.stringify(claims, (_, value) =>
    Object(value) === value && !Array.isArray(value)
      ? Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1)))
      : value,
  )
