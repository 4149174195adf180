/**
 * Opens (*wakes*) a room on all three hosts of a cell together, and closes it (puts it to *sleep*)
 * on all. A commit needs a majority, so a room that is in use on one host must be open on the
 * others, too. Each host tells the others how it uses each room that it has open:
 *
 * - `held`: a call or a connection needs it, or it is opening. The others wake it, and hold it.
 * - `recent`: it was held within `sleepAfterMs`. The others may evict it.
 * - `idle`: it is open for the others only.
 *
 * SLEEP3  Safety never rests on sleep: to Raft it is a stop of all voters. The leader decides it,
 *       once no host uses the room and the linked hosts have applied everything. Any host wakes the
 *       others. A host that returns asks which rooms have changed meanwhile.
 *
 * Only the leader knows all that a room has left to do. So a follower takes the leader's time for
 * the next wake. If it closes without that word, it wakes the room again after a while. A host
 * whose clock is ahead of the leader's wakes it that much later. Otherwise it would wake the room
 * again and again for a timer that is not due, and run that timer early once it is elected.
 */
import { leaderOf } from '../../../engine/cluster/peer-types.ts'
import type { LocalCore } from '../../../kv/peer/local-core.ts'
import type { Cancel, Clock } from '../../../platform.ts'
import { LimitError } from '../../sync/protocol/errors.ts'
import type { Listed, LocalList } from '../local-list.ts'
import type { AwakeRoom, Hold, StopReason, Use } from '../ports.ts'
import type { MuxConnection } from './mux-connection.ts'
import type { Closed, News } from './wire.ts'

export interface CellRoomsDeps {
  readonly clock: Clock
  readonly muxes: ReadonlyMap<string, MuxConnection>
  readonly list: Pick<LocalList, 'isUnsent' | 'isUnchecked' | 'noteUnsent'>
  /** Wakes the room and keeps it awake until the hold is released, without counting as activity. */
  attend(room: Listed): Promise<Hold>
  /** The room is to be woken in its turn, and not now. */
  isDeferred(id: string): boolean
}

/** A room from the start of its wake on this host to the end of its sleep. */
interface Open extends Listed {
  /** Undefined while it wakes. */
  awake: AwakeRoom | undefined
  use: Use
  /** How many calls of `needing` keep the room open on the other hosts. */
  needs: number
  /**
   * The use that the other hosts were last told. Undefined: only the host that creates the room has
   * it so far.
   */
  said: Use | undefined
  /** The leader's message that has put the room to sleep. */
  word: (Closed & { readonly aheadMs: number }) | undefined
  /** How many calls of `look` in a row have found it in `drowsy`, and without a leader. */
  leaderless: number
}

/** A room that another host has open. */
interface Wanted extends Listed {
  readonly uses: Map<MuxConnection, Use>
  /** A function ends the pause after a failure. */
  attendance: 'none' | 'asking' | Hold | Cancel
}

const lookMs = 100
/**
 * A room without a leader sleeps after this many checks, before its peer would refuse calls. The
 * next call wakes the room on all hosts, and waits.
 */
const leaderlessLooksMax = 20
const attendPauseMs = 500
/** How long a room sleeps if the leader has not told when to wake it. */
const unsureMs = 30_000
/** A smaller difference between two clocks may only be the travel time of a message. */
const skewMsMin = 1000
const never = Number.POSITIVE_INFINITY

export class CellRooms {
  private readonly deps: CellRoomsDeps
  private readonly open = new Map<string, Open>()
  private readonly wanted = new Map<string, Wanted>()
  /** The rooms that may go to sleep: idle on all linked hosts, or not held and open on no other. */
  private readonly drowsy = new Set<Open>()
  private cancelLook: Cancel | undefined

  constructor(deps: CellRoomsDeps) {
    this.deps = deps
  }

  isOpen(id: string): boolean {
    return this.open.has(id)
  }

  /** @param isShared False for a room that is being founded: see `needing`. */
  opening({ id, name }: Listed, isShared: boolean): void {
    const room: Open = {
      id,
      name,
      awake: undefined,
      use: 'held',
      needs: 0,
      said: undefined,
      word: undefined,
      leaderless: 0,
    }
    this.open.set(id, room)
    if (isShared) this.say(room, 'held')
  }

  onUse(awake: AwakeRoom, use: Use): void {
    const room = this.open.get(awake.id)!
    room.awake = awake
    room.use = use
    this.changed(room)
  }

  /** Keeps the other hosts in an awake room while `work` runs. */
  async needing(id: string, work: () => Promise<void>): Promise<void> {
    const room = this.open.get(id)
    if (room === undefined) return work()
    room.needs++
    this.say(room, 'held')
    try {
      await work()
    } finally {
      room.needs--
      if (this.open.get(id) === room) this.changed(room)
    }
  }

  /**
   * Tells the other hosts that this one closes the room.
   * @param core Undefined if it has not opened.
   * @param ownAtMs When the room's services want it woken.
   */
  closing({ id, name }: Listed, core: LocalCore | undefined, why: StopReason, ownAtMs = never): Closed {
    const room = this.open.get(id)
    this.open.delete(id)
    if (room !== undefined) this.drowsy.delete(room)
    const { role, applied = 0, lastIndex } = core?.peer.progress().raft ?? {}
    const isSleep = why === 'sleep' && role === 'leader' && applied === lastIndex
    const { word } = room ?? {}
    const leadersAtMs = isSleep ? never : word?.version === applied ? word.wakeAtMs : this.deps.clock.wall() + unsureMs
    const wakeAtMs = why === 'close' ? 0 : Math.min(ownAtMs, leadersAtMs) + (word?.aheadMs ?? 0)
    const { list } = this.deps
    if (word?.version === applied && !list.isUnchecked(id)) list.noteUnsent(id, word.isUnsent)
    const isUnsent = list.isUnsent(id)
    const closed: Closed = { type: 'closed', room: id, name, version: applied, isSleep, wakeAtMs, isUnsent }
    if (room?.said !== undefined) this.tell({ ...closed, sentAtMs: this.deps.clock.wall() })
    // A room that was held has stopped by a failure. The other hosts may get it back.
    const wanted = this.wanted.get(id)
    if (typeof wanted?.attendance === 'object') this.pause(wanted)
    return closed
  }

  onLinked(mux: MuxConnection): void {
    for (const { id, name, said } of this.open.values()) if (said) mux.send({ type: 'use', room: id, name, use: said })
  }

  onEnd(mux: MuxConnection): void {
    for (const wanted of this.wanted.values()) wanted.uses.delete(mux)
    this.followAll()
  }

  onUsedBy(mux: MuxConnection, { id, name }: Listed, use: Use): void {
    const wanted = this.wanted.get(id) ?? { id, name, uses: new Map(), attendance: 'none' }
    this.wanted.set(id, wanted)
    wanted.uses.set(mux, use)
    this.follow(wanted)
  }

  onClosedBy(mux: MuxConnection, closed: Closed): void {
    const wanted = this.wanted.get(closed.room)
    wanted?.uses.delete(mux)
    if (wanted !== undefined) this.follow(wanted)
    const room = this.open.get(closed.room)
    if (!closed.isSleep || room?.awake === undefined) return
    room.word = { ...closed, aheadMs: this.aheadOf(closed) }
    // The peers of the followers would elect a leader while their services stop.
    if (room.awake.sleep()) room.awake.local.peer.room!.links.close()
  }

  /** How far this host's clock is ahead of the sender's. Call it when the message arrives. */
  aheadOf({ sentAtMs = never }: Closed): number {
    const aheadMs = this.deps.clock.wall() - sentAtMs
    return aheadMs >= skewMsMin ? aheadMs : 0
  }

  followAll(): void {
    for (const wanted of [...this.wanted.values()]) this.follow(wanted)
  }

  stop(): void {
    this.cancelLook?.()
    for (const { attendance } of this.wanted.values()) if (typeof attendance === 'function') attendance()
    this.wanted.clear()
  }

  private tell(news: News): void {
    for (const mux of this.deps.muxes.values()) mux.send(news)
  }

  private say(room: Open, use: Use): void {
    if (room.said !== use) this.tell({ type: 'use', room: room.id, name: room.name, use })
    room.said = use
  }

  private changed(room: Open): void {
    const use = room.needs > 0 ? 'held' : room.use
    if (room.said !== undefined) this.say(room, use)
    const others = [...(this.wanted.get(room.id)?.uses.values() ?? [])]
    if (use === 'idle' ? others.every(other => other === 'idle') : use === 'recent' && others.length === 0) {
      this.drowsy.add(room)
      this.cancelLook ??= this.deps.clock.after(lookMs, () => this.look())
    } else {
      this.drowsy.delete(room)
      room.leaderless = 0
    }
  }

  /** A quiesced leader knows that all linked members have its log, and know it to be committed. */
  private look(): void {
    for (const room of this.drowsy) {
      const awake = room.awake!
      const { raft } = awake.local.peer.progress()
      room.leaderless = leaderOf(raft) === undefined ? room.leaderless + 1 : 0
      const isDone = room.use === 'idle' && raft.role === 'leader' && raft.quiesced
      if (isDone || room.leaderless > leaderlessLooksMax) awake.sleep()
    }
    this.cancelLook = this.drowsy.size > 0 ? this.deps.clock.after(lookMs, () => this.look()) : undefined
  }

  /** Holds the room for as long as another host does. */
  private follow(wanted: Wanted): void {
    const { id, uses, attendance } = wanted
    const room = this.open.get(id)
    if (room !== undefined) this.changed(room)
    if (attendance === 'asking' || typeof attendance === 'function') return
    if (![...uses.values()].includes('held')) {
      this.release(wanted)
      if (uses.size === 0) this.wanted.delete(id)
    } else if (attendance === 'none' && (room !== undefined || !this.deps.isDeferred(id))) this.attend(wanted)
  }

  private attend(wanted: Wanted): void {
    wanted.attendance = 'asking'
    this.deps.attend(wanted).then(
      hold => {
        wanted.attendance = hold
        this.follow(wanted)
      },
      error => {
        // The host reports a wake that has failed, and repeats it (SLEEP4). If the cell did so,
        // too, the hosts would wake a broken room for each other without end.
        if (!(error instanceof LimitError)) for (const mux of wanted.uses.keys()) wanted.uses.set(mux, 'recent')
        if (this.wanted.has(wanted.id)) this.pause(wanted)
      },
    )
  }

  private pause(wanted: Wanted): void {
    wanted.attendance = this.deps.clock.after(attendPauseMs, () => {
      wanted.attendance = 'none'
      this.follow(wanted)
    })
  }

  private release(wanted: Wanted): void {
    const { attendance } = wanted
    if (typeof attendance !== 'object') return
    wanted.attendance = 'none'
    attendance.release()
  }
}
