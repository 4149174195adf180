/** `openDatabase` for a simulated page, which is a peer or the member or guest of a host. */

import { newAborter } from '../../../platform/simulation/cluster.ts'
import type { SimulatedProcess } from '../../../platform/simulation/process.ts'
import type { Database, TypeOfRules } from '../../../src/api/types.ts'
import type { OwnerPart } from '../../../src/app/assembly/guest-links.ts'
import { openRoomOn } from '../../../src/app/assembly/open-room.ts'
import { collectionLayer } from '../../../src/app/collections/layer.ts'
import { openDrafts } from '../../../src/app/drafts/open-drafts.ts'
import { openTimers } from '../../../src/app/timers/open-timers.ts'
import { hexDecode, hexEncode } from '../../../src/base/hex.ts'
import { randomBytes } from '../../../src/base/random.ts'
import {
  type Device,
  type GuestCoreOptions,
  type LinkAccess,
  openGuestCore,
} from '../../../src/hosting/sync/client/guest-core.ts'
import { draftsOf, formerDraftsOf } from '../../../src/hosting/sync/client/guest-drafts.ts'
import { isForApp, loadOwnMerge, Replica } from '../../../src/hosting/sync/replica/replica.ts'
import {
  assemble,
  type CollectionDefinitions,
  type Core,
  createLivePage,
  type DatabaseEvent,
  openCore,
  openLocalCore,
  outsideCore,
  rooms,
} from '../../../src/index.ts'
import type { SharedCore } from '../../../src/kv/rpc/shared-room.ts'
import type { Random } from '../../../src/platform.ts'
import { type AppDatabase, mutators } from './app.ts'
import type { OutboxUser, Profile } from './profile.ts'

// To load a file takes real time, and a run would not repeat.
await loadOwnMerge()

export const via = 'ws://localhost/signal'
export const roomName = 'home'
export type OnConflict = 'merge' | 'discard-local' | undefined

export interface Opening extends OutboxUser {
  readonly random: Random
  readonly collections: CollectionDefinitions
  readonly profile: Profile
  readonly store: () => Promise<Core>
  readonly onConflict: OnConflict
  /** The page imports `harmonydb/local`. */
  readonly isLocal?: boolean
  /** Only a peer runs them. */
  readonly jobs?: object
  readonly onEvent: (event: DatabaseEvent) => void
}

/** @param isLocal As `harmonydb/local` opens it, without the code of rooms. */
export async function openStore(process: SimulatedProcess, isLocal = false): Promise<SharedCore> {
  if (!process.running) process.restart()
  const { platform, directory, rendezvous } = process
  const options = {
    platform,
    directory,
    storageKind: 'simulation',
    cacheBytes: 512 * 1024,
    // So that a device which was away for long gets a snapshot.
    checkpointBytes: 64 * 1024,
    mayHaveReplica: true,
    rendezvous: () => [rendezvous],
  }
  const core = await (isLocal ? openCore(options) : openLocalCore(options))
  core.rejoin()
  return core
}

/** @param link Undefined: the database is alone, or remembers its room. */
export async function openPeer(opening: Opening, link: string | undefined): Promise<AppDatabase> {
  const { clock, random, profile, onConflict, jobs } = opening
  const onEvent = outsideCore(clock, opening.onEvent)
  const core = await opening.store()
  core.events(onEvent)
  const collections = collectionLayer(opening.collections, onEvent)
  const db = await assemble(core, {
    rooms: opening.isLocal ? undefined : rooms,
    layers: { collections, live: createLivePage, random },
    onEvent,
    cluster: link === undefined ? undefined : { link, onConflict },
    async openDrafts(db) {
      const outbox = await profile.openOutbox('outbox', opening)
      await openDrafts(db, { core, outbox, mutators, offline: true, random, onEvent })
    },
    openTimers: db => openTimers(db, { core, jobs, actions: undefined, newAborter, onFailure: onEvent }),
  })
  return db as unknown as AppDatabase
}

const noLinks = () => Promise.reject(new Error('this device has no guest links'))

/**
 * `openRoom`, on a device that has no other database than that of this room.
 * @param serving Undefined: the room has no guest links.
 */
export async function openRoom(
  opening: Opening,
  link: string,
  serving?: { rules: TypeOfRules; part: OwnerPart },
): Promise<AppDatabase> {
  const open = async () => (await openPeer(opening, undefined)) as unknown as Database
  const platform = {
    random: opening.random,
    open,
    find: async () => undefined,
    remove: async () => {},
    owner: serving ? async () => serving.part : noLinks,
    guest: noLinks,
  }
  return (await openRoomOn(platform, {
    link,
    ...(serving && { rules: serving.rules, onEvent: opening.onEvent }),
  })) as unknown as AppDatabase
}

/** @param byLink For the holder of a guest link, which runs another app. */
export async function openMember(
  opening: Opening,
  network: Pick<GuestCoreOptions, 'user' | 'token' | 'openSocket' | 'isOffline'>,
  byLink?: { readonly link: LinkAccess; readonly mutators: object },
): Promise<AppDatabase> {
  const { clock, random, profile, onConflict } = opening
  const { texts } = profile
  const onEvent = outsideCore(clock, opening.onEvent)
  const device: Device = {
    onConflict,
    hasReplica: async () => texts.has('copy'),
    noteReplica: async () => void texts.set('copy', ''),
    async open(host) {
      const store = await opening.store()
      store.events(event => void (isForApp(event) && onEvent(event)))
      return Replica.open(store, host)
    },
  }
  if (!texts.has('visitor')) texts.set('visitor', hexEncode(randomBytes(random, 32)))
  const where = { host: 'http://localhost/db', room: roomName }
  const seed = hexDecode(texts.get('visitor')!)!
  const core = await openGuestCore(where, seed, { clock, random, device, ...network }, byLink?.link)
  core.events(onEvent)
  const collections = collectionLayer(opening.collections, onEvent, false)
  // A file name has at most 32 characters.
  const nameOf = (room: string) =>
    `outbox-${room.slice(0, 12)}-${core
      .own()
      .replace(/\W/g, '')
      .slice(0, byLink ? 12 : 16)}`
  const noteOf = (name: string) => ({
    read: () => texts.get(name) ?? null,
    write: (text: string) => void texts.set(name, text),
  })
  const openOutbox = (room: string) => profile.openOutbox(nameOf(room), opening)
  const db = await assemble(core, {
    rooms,
    layers: { collections, live: createLivePage, random },
    onEvent,
    async openDrafts(db) {
      const outbox = await openOutbox(core.room)
      const former = await formerDraftsOf(core, noteOf(nameOf('rooms')), openOutbox, onEvent)
      const elsewhere = draftsOf(core, noteOf(nameOf(core.room)))
      const own = byLink?.mutators ?? mutators
      await openDrafts(db, { core, outbox, former, mutators: own, offline: true, random, onEvent, elsewhere })
    },
  })
  return db as unknown as AppDatabase
}
