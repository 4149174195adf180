/**
 * A simulated device that opens rooms by `openRoom`, as an owner or with a guest link. Each
 * database has a disk of its own, and so have the drafts of a guest.
 */
import { turnsOf } from '../../../platform/simulation/clock.ts'
import type { SimulatedCluster } from '../../../platform/simulation/cluster.ts'
import type { SimulatedDisk } from '../../../platform/simulation/disk/disk.ts'
import type { SimulatedProcess } from '../../../platform/simulation/process.ts'
import type { Database, GuestOptions, OpenOptions, RoomOptions } from '../../../src/api/types.ts'
import { openRoomOn } from '../../../src/app/assembly/open-room.ts'
import { openDrafts } from '../../../src/app/drafts/open-drafts.ts'
import { openFileOutbox } from '../../../src/app/drafts/outbox/file-outbox.ts'
import { roomPrefix } from '../../../src/base/database-name.ts'
import { hexDecode, hexEncode } from '../../../src/base/hex.ts'
import { randomBytes } from '../../../src/base/random.ts'
import { databaseNameOf, linkAccess } from '../../../src/hosting/links/link-guest.ts'
import { assertRoomRules, type OwnerPlatform, ownerOn } from '../../../src/hosting/links/owner.ts'
import { type Device, type LinkAccess, openGuestCore } from '../../../src/hosting/sync/client/guest-core.ts'
import { draftsOf } from '../../../src/hosting/sync/client/guest-drafts.ts'
import { isForApp, loadOwnMerge, Replica } from '../../../src/hosting/sync/replica/replica.ts'
import { assemble, createLivePage, databaseBeforeMove, openLocalCore, outsideCore, rooms } from '../../../src/index.ts'
import type { Directory, Rendezvous } from '../../../src/platform.ts'

// To load a file takes real time, and a run would not repeat.
await loadOwnMerge()

export class RoomDevice {
  readonly name: string
  readonly process: SimulatedProcess
  /** Lets a test see what passes between this device and the doors of the server. */
  interceptDoors = (rendezvous: Rendezvous): Rendezvous => rendezvous
  /** Lets a test see what a guest gets, after decryption. */
  interceptAccess = (access: LinkAccess): LinkAccess => access
  private readonly cluster: SimulatedCluster
  private readonly disks = new Map<string, SimulatedDisk>()
  /** By the name of a database, the room that it has noted last. */
  private readonly rooms = new Map<string, string>()
  /** What a guest stores beside its copy and its drafts, as a page does in local storage. */
  private readonly texts = new Map<string, string>()
  private readonly freezeListeners = new Set<(isFrozen: boolean) => void>()

  /** @param profile Makes it a browser. */
  constructor(cluster: SimulatedCluster, name: string, profile?: string) {
    this.name = name
    this.cluster = cluster
    this.process = cluster.world.process(name, profile === undefined ? {} : { profile, kind: 'tab' })
  }

  /** The names of its stored databases. */
  get stored(): string[] {
    return [...this.disks].filter(([, disk]) => !disk.isEmpty).map(([name]) => name)
  }

  /** It does not advance time, and never settles if the device crashes. */
  openRoom(options: RoomOptions): Promise<Database> {
    if (!this.process.running) this.process.restart()
    return openRoomOn(
      {
        random: this.process.platform.random,
        open: options => (options.cluster === undefined ? this.openPeer(options) : this.openGuest(options)),
        find: async (room, former) => this.find(room, former),
        remove: async ({ name }) => this.disks.get(name)?.wipe(),
        owner: async () => ({ assertRoomRules, ownerOf: (db, options) => ownerOn(this.ownerPlatform(), db, options) }),
        guest: async () => ({ databaseNameOf }),
      },
      options,
    )
  }

  /** `lost`: the power fails. `kept`: the process is killed, or the page is reloaded. */
  crash(cache: 'lost' | 'kept'): void {
    if (this.process.running) this.process.crash(cache)
    for (const disk of this.disks.values()) disk.crash(cache)
    this.freezeListeners.clear()
  }

  /** Freezes it as a browser does, which tells the page first. `process.freeze` tells nothing. */
  freezePage(): void {
    for (const listener of this.freezeListeners) listener(true)
    this.process.freeze()
  }

  thaw(): void {
    this.process.thaw()
    for (const listener of this.freezeListeners) listener(false)
  }

  /** Deletes all databases, as a browser may. Only while the device is off. */
  evict(): void {
    for (const disk of this.disks.values()) disk.wipe()
    this.texts.clear()
  }

  private find(room: string, former: readonly number[]) {
    const { stored } = this
    if (stored.includes(roomPrefix + room)) return undefined
    const noted = new Map(stored.map(name => [name, this.rooms.get(name)]))
    const name = stored.find(one => noted.get(one) === room)
    return name === undefined ? databaseBeforeMove(former, noted) : { name }
  }

  private openDisk(name: string): Directory {
    const { disk } = this.cluster.world.process(`${name} on ${this.name}`)
    this.disks.set(name, disk)
    const directory = disk.open(this.process.incarnation)
    if (directory instanceof Error) throw directory
    return directory
  }

  private openStore(name: string, mayHaveReplica = false) {
    const { platform, rendezvous } = this.process
    return openLocalCore({
      platform,
      directory: this.openDisk(name),
      storageKind: 'simulation',
      cacheBytes: 1 << 20,
      // With so small a log, a device that was away for long gets a snapshot.
      checkpointBytes: 16 * 1024,
      ...(mayHaveReplica && { mayHaveReplica }),
      rendezvous: () => [rendezvous],
      noteRoom: async room => void this.rooms.set(name, room),
    })
  }

  private async openPeer({ name, onEvent }: OpenOptions): Promise<Database> {
    const { random } = this.process.platform
    const core = await this.openStore(name)
    if (onEvent !== undefined) core.events(onEvent)
    core.rejoin()
    return assemble(core, { rooms, layers: { live: createLivePage, random }, onEvent })
  }

  private ownerPlatform(): OwnerPlatform {
    const { clock, random } = this.process.platform
    const rendezvous = this.interceptDoors(this.process.rendezvous)
    const followFreezes = (listener: (isFrozen: boolean) => void) => {
      this.freezeListeners.add(listener)
      return () => void this.freezeListeners.delete(listener)
    }
    return { random, nextTurn: turnsOf(clock), rendezvous: () => rendezvous, followFreezes }
  }

  private async openGuest({ name, cluster, mutators, onEvent: tell = () => {} }: OpenOptions): Promise<Database> {
    const { clock, random } = this.process.platform
    const { guest: link, compress } = cluster as GuestOptions
    const onEvent = outsideCore(clock, tell)
    const [copy, visitor, moved, drafts] = ['copy', 'visitor', 'moved', 'drafts'].map(key => ({
      read: () => this.texts.get(`${name} ${key}`) ?? null,
      write: (text: string) => void this.texts.set(`${name} ${key}`, text),
    }))
    const device: Device = {
      onConflict: undefined,
      hasReplica: async () => copy!.read() !== null,
      noteReplica: async () => copy!.write(''),
      open: async host => {
        const store = await this.openStore(name, true)
        store.events(event => void (isForApp(event) && onEvent(event)))
        return Replica.open(store, host)
      },
    }
    if (visitor!.read() === null) visitor!.write(hexEncode(randomBytes(random, 32)))
    const rendezvous = this.interceptDoors(this.process.rendezvous)
    const note = { read: async () => moved!.read() !== null, write: async () => moved!.write('') }
    const access = this.interceptAccess(linkAccess(link, { clock, random, rendezvous: () => rendezvous, note }))
    const options = { clock, random, device, compress, openSocket: access.openSocket }
    const core = await openGuestCore(link, hexDecode(visitor!.read()!)!, options, access)
    core.events(onEvent)
    return assemble(core, {
      rooms,
      layers: { live: createLivePage, random },
      onEvent,
      openDrafts:
        mutators &&
        (async db => {
          // Like the directory of a guest in Node, it has an outbox for each room and user.
          const outbox = await openFileOutbox(this.openDisk(`drafts of ${name} ${core.room} ${core.own()}`), random)
          await openDrafts(db, { core, outbox, mutators, random, onEvent, elsewhere: draftsOf(core, drafts) })
        }),
    })
  }
}
