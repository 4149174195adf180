/** A simulated device that opens rooms by `openRoom`. Each database has a disk of its own. */
import type { SimulatedCluster } from '../../../platform/simulation/cluster.ts'
import type { SimulatedDisk } from '../../../platform/simulation/disk/disk.ts'
import type { SimulatedProcess } from '../../../platform/simulation/process.ts'
import type { Database, OpenOptions, RoomOptions } from '../../../src/api/types.ts'
import { openRoomOn } from '../../../src/app/assembly/open-room.ts'
import { roomPrefix } from '../../../src/base/database-name.ts'
import { assemble, createLivePage, databaseBeforeMove, openLocalCore } from '../../../src/index.ts'

export class RoomDevice {
  readonly name: string
  readonly process: SimulatedProcess
  private readonly cluster: SimulatedCluster
  private readonly disks = new Map<string, SimulatedDisk>()
  /** By the name of a database, the room that it has noted last. */
  private readonly rooms = new Map<string, string>()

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
        open: options => this.open(options),
        find: async (room, former) => this.find(room, former),
        remove: async ({ name }) => this.disks.get(name)?.wipe(),
        owner: () => Promise.reject(new Error('this device has no guest links')),
        guest: () => Promise.reject(new Error('this device has no guest links')),
      },
      options,
    )
  }

  /** `lost`: the power fails. `kept`: the process is killed, or the page is reloaded. */
  crash(cache: 'lost' | 'kept'): void {
    if (this.process.running) this.process.crash(cache)
    for (const disk of this.disks.values()) disk.crash(cache)
  }

  /** Deletes all databases, as a browser may. Only while the device is off. */
  evict(): void {
    for (const disk of this.disks.values()) disk.wipe()
  }

  private find(room: string, former: readonly number[]) {
    const { stored } = this
    if (stored.includes(roomPrefix + room)) return undefined
    const noted = new Map(stored.map(name => [name, this.rooms.get(name)]))
    const name = stored.find(one => noted.get(one) === room)
    return name === undefined ? databaseBeforeMove(former, noted) : { name }
  }

  private async open({ name, onEvent }: OpenOptions): Promise<Database> {
    const { platform, incarnation, rendezvous } = this.process
    const { disk } = this.cluster.world.process(`${name} on ${this.name}`)
    this.disks.set(name, disk)
    const directory = disk.open(incarnation)
    if (directory instanceof Error) throw directory
    // With so small a log, a device that was away for long gets a snapshot.
    const sizes = { cacheBytes: 1 << 20, checkpointBytes: 16 * 1024 }
    const core = await openLocalCore({
      platform,
      directory,
      storageKind: 'simulation',
      ...sizes,
      rendezvous: () => [rendezvous],
      noteRoom: async room => void this.rooms.set(name, room),
    })
    if (onEvent !== undefined) core.events(onEvent)
    core.rejoin()
    return assemble(core, { layers: { live: createLivePage, random: platform.random }, onEvent })
  }
}
