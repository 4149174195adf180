/**
 * A *cell*: three hosts that each keep every room, so that users can go on when one host fails.
 *
 * Each room is an ordinary Raft group with one voter on each host. But connections and heartbeats
 * for each of thousands of rooms would cost too much, and a closed room replicates nothing. So two
 * hosts share one multiplexed connection (*mux*), all three open and close a room together, and a
 * host that was away has to catch up.
 *
 * For example, C restarts while A and B commit to the room "chess" and close it. Back again, C
 * compares the versions of its rooms with theirs, opens "chess", and gets the missing entries. Only
 * then does it report that it is ready for users.
 *
 * This class connects those parts (see docs/internals/host.md#cells), and keeps this host's state:
 *
 *   starting ──▶ behind ◀── no mux is left ──── ready        any ──▶ ended
 *                  └── has what the linked hosts have ──▲
 *
 * CELL2  Any host takes any connection. Two hosts share one socket and one heartbeat for all rooms.
 * CELL3  A host that closes is not ready, and hands over what it leads. It is ready again when it
 *       has caught up, and votes in every room. So a rolling restart never takes two away.
 */
import { isHarmonyError } from '../../../base/errors.ts'
import type { LocalCore } from '../../../kv/peer/local-core.ts'
import type { Cancel } from '../../../platform.ts'
import { isTransient, LimitError } from '../../sync/protocol/errors.ts'
import type { HostCore } from '../host.ts'
import type { Listed } from '../local-list.ts'
import { lostRoom } from '../marker.ts'
import type { AwakeRoom, Cell, RoomPlace, StopReason, Use } from '../ports.ts'
import { noRoom } from '../rooms.ts'
import type { CellStats } from '../types.ts'
import { CatchUp } from './catch-up.ts'
import { CellRooms } from './cell-rooms.ts'
import { Channels } from './channels.ts'
import { checkEveryMs, HostedPeers } from './hosted-peers.ts'
import type { MuxConnection } from './mux-connection.ts'
import { type Dial, MuxConnections } from './mux-connections.ts'
import { openRegistry } from './open-registry.ts'
import { leads, spreadLeaders } from './spread-leaders.ts'
import { Versions } from './versions.ts'
import type { Closed, News } from './wire.ts'

export interface CellOptions {
  /** Sorted. */
  readonly addresses: readonly string[]
  readonly dial: Dial
}

/** What this host knows of a linked one. */
interface Other {
  hasRooms: boolean | undefined
  /** The versions of its rooms arrive, and are then compared with this host's. */
  stage: 'listing' | 'listed' | 'comparing' | 'compared'
  readonly versions: Map<string, number>
}

const spreadEveryMs = 2000
const comparePauseMs = 500

export class CellOfThree implements Cell {
  readonly hosts: readonly string[]
  readonly muxes: MuxConnections
  private readonly host: HostCore
  private readonly channels: Channels
  private readonly peers: HostedPeers
  private readonly rooms: CellRooms
  private readonly versions: Versions
  private readonly catchUp: CatchUp
  private readonly others = new Map<MuxConnection, Other>()
  private state: 'starting' | 'behind' | 'ready' | 'ended' = 'starting'
  private cancelSpread: Cancel | undefined

  constructor(host: HostCore, options: CellOptions) {
    const { platform } = host
    const { clock, random } = platform
    const report = (error: unknown): void => host.report(error)
    this.host = host
    this.hosts = options.addresses
    this.versions = new Versions(host.list.db)
    this.channels = new Channels(clock)
    this.peers = new HostedPeers({
      platform,
      channels: this.channels,
      isOpen: () => host.isOpen,
      report,
      countCorruption: () => host.countCorruption(),
    })
    this.muxes = new MuxConnections({
      ...options,
      clock,
      random,
      report,
      keys: host.keys.derive('cell'),
      onLinked: mux => this.onLinked(mux),
      onNews: (mux, news) => this.onNews(mux, news),
      onData: (...data) => this.channels.onData(...data),
      onEnd: (mux, reason) => this.onEnd(mux, reason),
    })
    this.rooms = new CellRooms({
      clock,
      muxes: this.muxes.linked,
      list: host.list,
      attend: room => host.attend(room),
      // Without a third host, the room has no majority until this one comes.
      isDeferred: id => this.state === 'starting' || (this.others.size > 1 && this.catchUp.isQueued(id)),
    })
    this.catchUp = new CatchUp({
      clock,
      awakeMax: host.limits.awakeMax,
      work: (id, name) => this.catchUpIn({ id, name }),
      onFailed: (cause, name) => host.report(new Error('this host cannot catch up, and keeps trying', { cause }), name),
      onProgress: () => this.checkReady(),
    })
  }

  get self(): string {
    return this.muxes.self ?? ''
  }

  get isReady(): boolean {
    return this.state === 'ready'
  }

  stats(): CellStats {
    const roomsLed = [...this.host.awake()].filter(leads).length
    return { hostsLinked: this.others.size, roomsBehind: this.catchUp.size, roomsLed }
  }

  async openRegistry(): Promise<LocalCore> {
    const { host, peers, channels } = this
    await this.versions.loaded
    this.muxes.dialAll()
    return openRegistry({
      peers,
      channels,
      report: error => host.report(error),
      // An unlisted host may be the first of its own list (MUX8).
      isFirst: () => this.self === this.hosts[0] && this.hosts.slice(1).every(other => this.muxes.linked.has(other)),
      haveRooms: () => [this.mayHaveRooms(), ...[...this.others.values()].flatMap(one => one.hasRooms ?? [])],
    })
  }

  start(): void {
    if (this.state !== 'starting') return
    this.state = 'behind'
    for (const mux of this.others.keys()) void this.compare(mux)
    this.catchUp.start()
    this.rooms.followAll()
    this.spreadLater()
  }

  assertMayWake(room?: Listed): void {
    if (!this.host.space.isFull) return
    if (room !== undefined) {
      if (this.state === 'ready') this.state = 'behind'
      this.catchUp.add(room.id, room.name, false)
    }
    throw new LimitError('TIMEOUT', 'disk', 'the disk of this host is full')
  }

  found(room: RoomPlace): Promise<LocalCore> {
    return this.opened(room, false, core => this.peers.join(core, room.id, true))
  }

  spread({ id, local }: AwakeRoom): Promise<void> {
    return this.rooms.needing(id, () => this.peers.votersCommitted(local))
  }

  open(room: RoomPlace): Promise<LocalCore> {
    const { peers, channels } = this
    return this.opened(room, true, async core => {
      const isMember = await peers.isMember(core)
      if (!isMember) this.versions.forget(room.id)
      await peers.join(core, room.id, isMember)
      await peers.caughtUp(core, async () => {
        if (room.row.state === 'deleting') throw noRoom(room.name)
        const empty = channels.peersOf(room.id).filter(peer => peer?.advert.status === 'newcomer')
        if (empty.length < 2 || core.peer.room!.links.about(core.peer.id)?.status !== 'newcomer') return
        // The other hosts must find that out, too, before this peer is gone.
        await peers.pause(2 * checkEveryMs)
        throw lostRoom(this.host.platform.disk, room, 'is missing or damaged, and so are those of the other hosts')
      })
    })
  }

  private async opened(room: RoomPlace, isShared: boolean, enter: (core: LocalCore) => Promise<void>) {
    this.rooms.opening(room, isShared)
    let core: LocalCore | undefined
    try {
      core = await this.peers.open(room.id)
      await enter(core)
      return core
    } catch (error) {
      this.rooms.closing(room, undefined, 'close')
      await core?.close().catch(() => {})
      throw error
    }
  }

  onUse(room: AwakeRoom, use: Use): void {
    this.rooms.onUse(room, use)
  }

  async close(room: RoomPlace, core: LocalCore, why: StopReason, ownAtMs?: number): Promise<number | undefined> {
    const { version, wakeAtMs } = this.rooms.closing(room, core, why, ownAtMs)
    if (why !== 'delete' && isVoter(core)) this.versions.set(room.id, version)
    // A leader with links hands over its leadership.
    if (why !== 'close') core.peer.room!.links.close()
    await core.close()
    return finite(wakeAtMs)
  }

  forget(id: string): void {
    this.versions.forget(id)
  }

  async end(): Promise<void> {
    this.state = 'ended'
    this.cancelSpread?.()
    this.catchUp.stop()
    this.rooms.stop()
    this.muxes.close()
    this.host.backups?.inCell.stop()
  }

  private onLinked(mux: MuxConnection): void {
    this.others.set(mux, { hasRooms: undefined, stage: 'listing', versions: new Map() })
    mux.send({ type: 'disk', hasRooms: this.mayHaveRooms(), backup: this.host.backups?.inCell.own ?? 'none' })
    this.channels.onLinked(mux)
    this.rooms.onLinked(mux)
    this.catchUp.tryAgain()
    // A failure to load them ends the start.
    this.versions.loaded.then(() => this.versions.sendAll(mux)).catch(() => {})
  }

  /** A disk that cannot be listed must not let the others found a new registry (CELL1). */
  private mayHaveRooms(): boolean {
    try {
      return this.host.platform.disk.hasRooms()
    } catch (error) {
      this.host.report(error)
      return true
    }
  }

  private onEnd(mux: MuxConnection, reason: string): void {
    this.others.delete(mux)
    this.host.backups?.inCell.set(mux.host, undefined)
    if (this.state === 'ready' && this.others.size === 0) this.state = 'behind'
    this.channels.onEnd(mux, reason)
    this.rooms.onEnd(mux)
    this.checkReady()
  }

  private onNews(mux: MuxConnection, news: News): void {
    const other = this.others.get(mux)!
    switch (news.type) {
      case 'peer':
        return this.channels.onPeer(mux, news.room, news)
      case 'noPeer':
        return this.channels.onPeer(mux, news.room, undefined)
      case 'use':
        // The room was awake while the two hosts were apart.
        if (other.stage === 'listing' && !(this.isReady && this.rooms.isOpen(news.room)))
          this.catchUp.add(news.room, news.name, true)
        return this.rooms.onUsedBy(mux, { id: news.room, name: news.name }, news.use)
      case 'closed':
        this.rooms.onClosedBy(mux, news)
        return this.onClosedWithout(news)
      case 'versions':
        if (other.stage !== 'listing') return
        for (const [id, version] of news.rooms) other.versions.set(id, version)
        if (news.isLast) other.stage = 'listed'
        return void this.compare(mux)
      case 'disk':
        other.hasRooms = news.hasRooms
        this.host.backups?.inCell.set(mux.host, news.backup)
    }
  }

  /**
   * Handles a room that another host has closed while it was not open here: this host has evicted
   * it, or could not wake it.
   */
  private onClosedWithout(closed: Closed): void {
    const { room: id, name, version, isSleep, wakeAtMs, isUnsent } = closed
    const { list } = this.host
    if (this.rooms.isOpen(id)) return
    const own = this.versions.get(id) ?? 0
    if (version > own) this.catchUp.add(id, name, false)
    else if (isSleep && version === own && !list.isMarked(id) && !list.isUnchecked(id)) {
      if (!this.host.backups?.inCell.uploadsAll) list.noteUnsent(id, isUnsent)
      list
        .rest({ id, name }, finite(wakeAtMs + this.rooms.aheadOf(closed)))
        .catch(error => this.host.report(error, name))
    }
  }

  private async compare(mux: MuxConnection): Promise<void> {
    const { host, versions } = this
    const other = this.others.get(mux)
    if (other?.stage !== 'listed' || this.state === 'starting' || !host.isOpen) return
    other.stage = 'comparing'
    try {
      const deleted = new Set(versions.ids())
      for await (const { id, name, state } of host.registry.rows()) {
        deleted.delete(id)
        if (state === 'ready' && this.mayLack(id, other.versions.get(id) ?? 0)) this.catchUp.add(id, name, false)
      }
      for (const id of deleted) versions.forget(id)
      other.versions.clear()
      other.stage = 'compared'
      this.checkReady()
    } catch (error) {
      if (host.isOpen && !isTransient(error)) host.report(error)
      other.stage = 'listed'
      host.platform.clock.after(comparePauseMs, () => void this.compare(mux))
    }
  }

  /**
   * Whether this host may be behind in a room.
   * @param version The room's version on another host.
   */
  private mayLack(id: string, version: number): boolean {
    const { list, platform } = this.host
    // The version of a room with a dirty flag says nothing: this host may have been filling it.
    if (!this.isReady && list.isUnsettled(id)) return true
    if (this.rooms.isOpen(id)) return false
    // A new local list knows no timers (SLEEP4). A host that was alone has no versions.
    const own = this.versions.get(id) ?? (list.isWhole ? 0 : -1)
    return own < version || !platform.disk.has(id)
  }

  private async catchUpIn(listed: Listed): Promise<void> {
    const { host, peers } = this
    const hold = await host.attend(listed).catch(error => {
      if (!isHarmonyError(error, 'ABSENT')) throw error
    })
    if (hold === undefined) return
    try {
      await this.rooms.needing(listed.id, async () => {
        await peers.caughtUp(hold.room.local)
        await peers.votersCommitted(hold.room.local)
      })
    } finally {
      hold.release()
    }
  }

  private checkReady(): void {
    const { list } = this.host
    const stages = [...this.others.values()].map(({ stage }) => stage)
    if (this.state !== 'behind' || !this.catchUp.isDone || stages.length === 0) return
    if (stages.some(stage => stage !== 'compared')) return
    this.state = 'ready'
    if (!list.isWhole && this.catchUp.size === 0) list.fill([]).catch(error => this.host.report(error))
  }

  private spreadLater(): void {
    this.cancelSpread = this.host.platform.clock.after(spreadEveryMs, () => {
      if (this.isReady) spreadLeaders(this.host.awake(), this.muxes.linked.keys(), this.channels)
      this.spreadLater()
    })
  }
}

const finite = (atMs: number): number | undefined => (atMs < Number.POSITIVE_INFINITY ? atMs : undefined)

function isVoter({ peer }: LocalCore): boolean {
  return peer.progress().raft.configuration.voters.includes(peer.id)
}
