/**
 * `cluster.invite` and `cluster.revoke`. An invitation is a token signed with the room's secret. A
 * revocation is a row of the database, so it is replicated to every peer that serves guests.
 */

import type { GuestInvitation, JoinOptions } from '../../../api/types.ts'
import { concatBytes } from '../../../base/bytes.ts'
import { isHarmonyError } from '../../../base/errors.ts'
import { guestLinkPrefix } from '../../../base/guest-link-text.ts'
import { isGeneratedSecret } from '../../../base/secret.ts'
import { encodeText } from '../../../base/text.ts'
import { systemRows } from '../../../engine/raft-group/system-rows.ts'
import { decodeLink } from '../../encoding/link.ts'
import { decodeValue } from '../../encoding/value-decode.ts'
import { encodeValue } from '../../encoding/value-encode.ts'
import { optionsOf } from '../../options/option-names.ts'
import { invalid, readDefaults, record, shown, timeoutMsDefault } from '../../options/options.ts'
import { EntryReader } from '../../ports/entries.ts'
import { coreShare } from '../../ports/join-options.ts'
import { asPeer } from '../../ports/peers-only.ts'
import type { Backend, Data, Joining } from '../../ports/ports.ts'
import { blockedRow, idLengthMax, isGuestId } from '../../rows/blocked-guests.ts'
import { loadPart } from '../layers/load-part.ts'

const expiresInMsDefault = 24 * 60 * 60 * 1000
const expiresInMsMax = 10 * 365 * expiresInMsDefault

/** A URL has the form of an id, but blocking it would stop no guest. */
const isRevocable = (id: string): boolean => isGuestId(id) && !/^https?:\/\//.test(id)

/** The row with the `ClockLead` of a guest's login: 60 0009 | name of the login. */
export const leadRow = (id: string): Uint8Array =>
  concatBytes(systemRows.clockLeads.from, encodeText(id.slice(0, id.indexOf(':'))))

/** How far a token's time of issue was ahead of the clock of a host, and when the host saw that. */
export interface ClockLead {
  readonly leadMs: number
  readonly atMs: number
}

/** How long a `ClockLead` counts. Hosts renew it for as long as they observe the skew. */
const leadValidMs = 24 * 60 * 60 * 1000
const attemptsMax = 20

let unnamed = 0
/** Different for each invitation of a room. It need not be secret, because the token is signed. */
const newName = (core: Backend): string =>
  `${core.statusSnapshot().cluster.self.slice(0, 12)}-${core.clock.wall().toString(36)}-${unnamed++}`

/** @throws VALIDATION */
export async function inviteGuest(core: Backend, given: GuestInvitation): Promise<string> {
  const member = asPeer<Joining>(core, 'invite guests')
  const known = core.context.room
  const { room: name } = core.statusSnapshot().cluster
  // The peer may have returned to the room of its link, or another tab may have joined.
  const isUnknown = name !== undefined && name !== (known?.joinedAs ?? known?.room)
  const room = isUnknown ? decodeLink(await member.share(coreShare(undefined))) : known
  if (room === undefined) throw invalid('only peers of a room can invite guests; join it first')
  return signedInvitation(room, { sub: newName(core), ...given }, core.clock.wall())
}

/** @throws VALIDATION */
export async function signedInvitation(
  { room, secret }: Pick<JoinOptions, 'room' | 'secret'>,
  given: GuestInvitation,
  nowMs: number,
): Promise<string> {
  const names = { sub: 1, claims: 1, expiresInMs: 1 }
  const { sub, claims, expiresInMs = expiresInMsDefault } = optionsOf(given, names, 'the argument of invite')
  if (typeof sub !== 'string' || sub === '' || sub.length > idLengthMax / 2)
    throw invalid(`sub must be the name of a user, not ${shown(sub)}`)
  if (!(typeof expiresInMs === 'number' && expiresInMs > 0 && expiresInMs <= expiresInMsMax))
    throw invalid(`expiresInMs must be a positive number of milliseconds, not ${shown(expiresInMs)}`)
  if (!isGeneratedSecret(secret)) throw invalid('a room with guests needs a generated secret (generateSecret)')
  const { signInvitation } = await loadPart(() => import('../../../engine/mesh/invite.ts'), 'signInvitation')
  const invitation = { sub, claims: record(claims, 'claims'), issuedMs: nowMs, expiresMs: nowMs + expiresInMs }
  try {
    return signInvitation(room, secret, invitation)
  } catch (cause) {
    throw invalid(`claims must be plain JSON: ${(cause as Error).message}`)
  }
}

/** Another row that the commit of a revocation checks. */
interface Condition {
  readonly key: Uint8Array
  holds(value: unknown): boolean
}

/**
 * Whether the argument of `revoke` means a guest link. Any URL that contains one does, because it
 * would otherwise be blocked as an id, and the link would stay valid. So does any id but that of a
 * visitor, in a room with guest links. The id of a host's user never does, whatever name that user
 * has chosen.
 */
export async function namesGuestLink({ context: { guestLinks } }: Backend, given: unknown): Promise<boolean> {
  if (typeof given !== 'string') return false
  if (!given.startsWith('invite:') && given.includes(guestLinkPrefix))
    return guestLinks !== undefined || !isRevocable(given)
  return isRevocable(given) && !/^visitor:[0-9a-f]{32}$/.test(given) && (await guestLinks?.hasAny()) === true
}

/** @throws VALIDATION, and as a write. */
export async function revokeGuest(core: Backend, id: string, condition?: Condition): Promise<void> {
  asPeer(core, 'block guests')
  if (typeof id !== 'string' || !isRevocable(id))
    throw invalid(
      `a guest's id looks like "visitor:…", "invite:rita" or "shop:ada" (cluster.status().guest.id), not ${shown(id)}. Only move ends the room's own link`,
    )
  await changeRow(
    core,
    blockedRow(id),
    [leadRow(id), ...(condition ? [condition.key] : [])],
    ([before, value, other]) => {
      if (condition?.holds(other) === false) return undefined
      const nowMs = core.clock.wall()
      const lead = value as ClockLead | undefined
      const leadMs = lead !== undefined && nowMs - lead.atMs < leadValidMs ? lead.leadMs : 0
      // The time must increase: that is how hosts recognise a new block
      // (`sync/server/blocked-guests.ts`).
      return Math.max(nowMs + leadMs, typeof before === 'number' ? before + 1 : 0)
    },
  )
}

async function readRows(core: Data, keys: readonly Uint8Array[]) {
  const reader = new EntryReader(await core.getMany(keys, readDefaults))
  return keys.map(key => {
    reader.next()
    const decoded = reader.present ? decodeValue(reader.bytes, reader.valueFrom, reader.valueTo) : undefined
    return { key, at: reader.timestamp(), value: decoded?.ok ? decoded.value : undefined }
  })
}

/** Undefined for a row that is absent. */
export const valuesOfRows = async (core: Data, keys: readonly Uint8Array[]): Promise<unknown[]> =>
  (await readRows(core, keys)).map(({ value }) => value)

/**
 * Changes a row atomically.
 * @param change Gets the value of the row, and those of `others`. Undefined: the row stays.
 */
export async function changeRow(
  core: Data,
  key: Uint8Array,
  others: readonly Uint8Array[],
  change: (values: readonly unknown[]) => unknown,
): Promise<void> {
  for (let attempt = 1; ; attempt++) {
    const rows = await readRows(core, [key, ...others])
    const changed = change(rows.map(({ value }) => value))
    if (changed === undefined) return
    const ops = [{ type: 'put' as const, key, value: encodeValue(changed) }]
    const checks = rows.map(row => ({ key: row.key, at: row.at }))
    try {
      await core.write({ ops, checks, idempotencyKey: undefined, timeoutMs: timeoutMsDefault })
      return
    } catch (error) {
      if (!isHarmonyError(error, 'CONFLICT') || attempt === attemptsMax) throw error
    }
  }
}
