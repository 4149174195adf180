/**
 * Opens a room as a given user inside the host's own process, for `host.use` with `as` and for
 * tests. The access rules must apply as they do to a remote user. So this is the ordinary client,
 * over a connection in memory (`LocalSocket`). Even a user who would get a replica of the room on a
 * device gets none here, because the room is at hand.
 */
import type { Database, Who } from '../../api/types.ts'
import { assemble } from '../../app/assembly/assemble.ts'
import { rooms } from '../../app/assembly/rooms.ts'
import { collectionLayer } from '../../app/collections/layer.ts'
import { createLivePage } from '../../app/live/live-page.ts'
import { unwrap } from '../../base/errors.ts'
import { peerId } from '../../base/ids.ts'
import { decodeValue } from '../../kv/encoding/value-decode.ts'
import { encodeValue } from '../../kv/encoding/value-encode.ts'
import { optionsOf } from '../../kv/options/option-names.ts'
import { invalid, record, shown } from '../../kv/options/options.ts'
import { GuestCore } from '../sync/client/guest-core.ts'
import { LocalSocket } from '../sync/server/local-socket.ts'
import { digestOf } from '../sync/server/single-call.ts'
import type { AwakeRoom, RoomService } from './ports.ts'
import type { RoomGuests } from './room-guests.ts'
import type { User } from './types.ts'
import { withDrafts } from './with-drafts.ts'

const idLengthMax = 512

/** @param name Of the option, for messages. @throws VALIDATION, INVALID_VALUE */
export function whoOf(user: User | undefined, name: string): Who {
  const { id, claims } =
    typeof user === 'object' && user !== null
      ? optionsOf(user, { id: 1, claims: 1, room: 1 }, name)
      : { id: user, claims: {} }
  // Jobs and peers are `member`. In the rows of guests, a zero character ends the id.
  if (typeof id !== 'string' || id === '' || id === 'member' || id.length > idLengthMax || id.includes('\0'))
    throw invalid(
      `${name} must name a user as the rules see it, like "app:bob", or "visitor:anonymous" without a login, not ${shown(id)}`,
    )
  return { id, claims: unwrap(decodeValue(encodeValue({ ...record(claims, 'claims') }, 'claims'))) as Who['claims'] }
}

export interface LocalUser {
  readonly db: Database
  readonly core: GuestCore
  /** Runs the rules `access`, `read` and `presence` again. Other rights take a new connection. */
  recheck(): Promise<void>
}

export interface Interceptor {
  onSend(request: Uint8Array): void
  /** Returns what the client gets in place of a message of the host. */
  replace(message: Uint8Array): Uint8Array
}

export interface LocalUserOptions {
  /**
   * Default: one for each user, so that its connections share one row in the room, as the tabs of a
   * browser do.
   */
  readonly device?: string
  readonly openDrafts?: ((db: object, core: GuestCore) => Promise<void>) | undefined
  readonly interceptor?: Interceptor
}

/** The caller holds the room until it has closed the database. @throws As `openGuestCore`. */
export async function openLocalUser(
  guests: RoomGuests,
  room: AwakeRoom,
  who: Who,
  { device = who.id, openDrafts, interceptor }: LocalUserOptions = {},
): Promise<LocalUser> {
  const route = guests.localRoute(room)
  const { rules, random } = guests.gateway
  const visitor = digestOf('local device', device)
  const collections = rules.collections && collectionLayer(rules.collections, undefined, false)
  let socket: LocalSocket | undefined
  const core = new GuestCore({
    address: { url: `the room "${room.name}"`, key: undefined },
    visitor: { id: peerId(visitor) },
    clock: guests.host.platform.clock,
    random,
    openSocket(_, events) {
      const onMessage = (bytes: Uint8Array): void => events.onMessage(interceptor?.replace(bytes) ?? bytes)
      const onSend = (bytes: Uint8Array): void => interceptor?.onSend(bytes)
      socket = new LocalSocket(route, { who, visitor }, { ...events, onMessage, onSend })
      return socket
    },
  })
  await core.open().catch(error => core.close().then(() => Promise.reject(error)))
  const db = await assemble(core, {
    rooms,
    layers: { collections, live: createLivePage, random, warn: message => room.warn(message) },
    onEvent: undefined,
    openDrafts: openDrafts && (db => openDrafts(db, core)),
    onClosed: () => socket?.processed,
  })
  const recheck = async (): Promise<void> => {
    await socket?.session?.recheck()
    // The user's next call reports a refusal.
    await core.connectNow().catch(() => {})
  }
  return { db, core, recheck }
}

/** `host.use` with options. Without a user it fails, and never falls back to all rights. */
export async function useAs<T>(
  guests: RoomGuests,
  name: string,
  run: (db: Database) => T | Promise<T>,
  options: { readonly as: User } | undefined,
  openDrafts?: LocalUserOptions['openDrafts'],
): Promise<T> {
  const who = whoOf(optionsOf(options, { as: 1 }, 'the options of use').as, 'as')
  return guests.host.use(name, run, async room => {
    const { open } = room.service(makeUsers)
    const { db, core } = await openLocalUser(guests, room, who, { openDrafts })
    open.add(db)
    try {
      const drafts = () => (openDrafts && db.drafts.current) ?? []
      return await withDrafts(Promise.resolve(db).then(run), drafts, core.clock)
    } finally {
      open.delete(db)
      await db.close()
    }
  })
}

/** Closes these databases with their room. Like any client, they would try to connect again. */
function makeUsers(): RoomService & { readonly open: Set<Database> } {
  const open = new Set<Database>()
  return {
    open,
    stop() {
      for (const db of open) db.close().catch(() => {})
      return undefined
    },
  }
}
