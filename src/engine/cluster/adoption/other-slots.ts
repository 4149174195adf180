/**
 * Decides when this process runs the replica of a closed tab (`adoption.ts` has an example). Each
 * tab keeps its store in a *slot*, which has an exclusive lock. If a majority were tabs that have
 * been killed, the cluster has lost its majority but no data, so a live tab *adopts* their slots.
 * This class reads the list of slots, and keeps a state for each slot but its own:
 *
 *   held <--> free --> opening --> running --> closing --> free
 *                         +-- not needed, or failed -----> free
 *
 * - `held`: another process has the lock.
 * - `free`: no process has it. The slot is opened after a grace period, if it may be needed.
 * - `opening`: this process takes the lock and reads the store.
 * - `running`: the replica runs here.
 * - `closing`: the replica departs and closes its files.
 *
 * With *shared tabs*, one tab (the *holder*) runs a single peer for all tabs of the browser. A
 * slot's *entry* is what the list says about it (`slot-list.ts`), not a log entry. A *room* is the
 * name under which the peers of a shared database meet. To *found* it is to start its cluster.
 *
 * ADOPT1  The adopter holds the slot's lock before it reads a byte of the store, and releases it
 *       after it has closed the files. A frozen tab keeps its lock, so it is not adopted.
 * ADOPT2  A slot is adopted when it has been free for the grace period (`graceMs`), so that a
 *       reloading tab gets it back.
 * ADOPT3  Only the holder of the lock runs the replica. One process adopts at most `adoptedMax`.
 * ADOPT4  Only replicas that the majority may need are run: stores of the same cluster whose peer
 *       has a vote, in any of its groups. While there is a leader, its configuration decides.
 *       Without one, every known configuration counts, because a promotion may be in the log of a
 *       single peer. Other stores are released at once, and are not opened again unless another
 *       process held them in between.
 * ADOPT5  A replica is handed back with its vote when its owner asks for it, and also after it has
 *       had no vote for five seconds. A peer that still copies the data of its cluster does not
 *       know who has a vote, and hands back none: it may be copying from that replica.
 * ADOPT6  An adopted replica serves no clients, never asks for admission, and transfers leadership
 *       to the peer of a live tab if it can.
 * ADOPT7  A process that closes or leaves the room also closes its adopted replicas in good order.
 *       They give up their votes like its own peer, unless no other peer is there to take them. A
 *       killed process leaves its own replica and the adopted ones behind, and the next tab adopts
 *       them all.
 * ADOPT8  If the lock is lost in another way (another process stole it), the replica stops at once:
 *       it writes nothing more and answers nothing more.
 * ADOPT9  The replicas of closed tabs cannot leave a room. So a peer that has left it runs none of
 *       them where it may have to give up its data: they would bring the data to another room, or
 *       call the peer back. If a peer enters another room without having left, its replicas are
 *       newcomers there, as it is itself.
 * ADOPT11 An empty peer founds no room while another slot is listed for it. It waits for the holder
 *       of that slot without a limit, and runs the replica once the slot is free. A store without
 *       an entry counts as listed until it was read. A failure of the storage ends no wait.
 * ADOPT12 The holder of shared tabs removes the other slots of its cluster from the room, one at a
 *       time. It deletes a store only under its lock, after a linearizable read in every group has
 *       shown that the removal is committed. It leaves the slots of other clusters untouched.
 * ADOPT13 Calls are not refused while the replicas that are due for adoption would restore the
 *       majority. They wait within their own timeouts. The health stays `no-quorum`.
 */

import { HarmonyError } from '../../../base/errors.ts'
import type { ClusterId, PeerId } from '../../../base/ids.ts'
import type { Cancel, Clock, Completion, Directory, SlotEntry, SlotState, Slots } from '../../../platform.ts'
import { decodeHome, roomHashOf } from '../lifecycle/home.ts'
import type { PeerJoin, PeerSummary } from '../peer-types.ts'
import type { DepartureKind } from '../voters/departures.ts'
import type { LeftStore, Replica } from './adopted-replica.ts'
import { hasOtherData, isListedFor, otherDataEvent } from './slot-list.ts'

/** How long a slot must have been free before it is opened. */
const graceMs = {
  /** While there is a leader, there is no hurry: it may first move the vote to a live tab. */
  led: 8000,
  leaderless: 2000,
  /** No election can replace the only voter. */
  soleVoter: 200,
} as const
/** The remaining voters get this long to elect a leader by themselves. */
const electionMs = 2500
/** Time between two reads of the list, while there is something to decide. */
const lookMs = 1000
const adoptedMax = 8
/** A replica that has started gets this long to link and to elect a leader (ADOPT13). */
const startMsMax = 5000
/**
 * How long a replica runs on without a vote. A configuration that has just changed may change
 * again.
 */
const uselessMsMax = 5000
/** How long to wait after a store did not open, its peer stopped, or its removal failed. */
const retryMs = 60_000
/**
 * A join that waits for another tab reports that after this time. A tab that is only busy answers
 * sooner.
 */
const warnAfterMs = 5000

/**
 * `none`: no other replica runs. `voters`: those run that the majority may need. `sole`: this
 * process is the holder of shared tabs, and also removes the other slots (ADOPT12).
 */
export type AdoptionMode = 'none' | 'voters' | 'sole'

export type AdoptionEvent =
  | { readonly type: 'adopted'; readonly id: PeerId }
  | { readonly type: 'returned'; readonly id: PeerId; readonly message: string }
  | { readonly type: 'otherData'; readonly slot: number; readonly message: string }

/** The own peer of this process, while it is in a room. */
export interface OwnPeer {
  readonly id: PeerId
  readonly cluster: ClusterId
  readonly join: PeerJoin
  readonly joinedMs: number
  /** The peers that vote in any Raft group. */
  readonly voters: readonly PeerId[]
  /**
   * The members of any Raft group. Undefined unless this peer is a member with a leader, and no
   * change of membership is pending.
   */
  readonly members: readonly PeerId[] | undefined
  readonly hasLeader: boolean
  /** It is alone in a cluster without data (ADOPT11). */
  readonly isEmpty: boolean
  /** It has left a room and may have to give up its data, so it runs no replicas (ADOPT9). */
  readonly mayDropData: boolean
}

export interface OtherSlotsDeps {
  readonly slots: Slots
  readonly mode: AdoptionMode
  readonly clock: Pick<Clock, 'now' | 'after' | 'soon'>
  /** What the list of slots says about this process's own slot. */
  entry(): SlotEntry
  summary(): PeerSummary
  own(): OwnPeer | undefined
  /** Tells whether the own peer has applied all that was committed before the call. */
  catchUp(done: (hasCaughtUp: boolean) => void): void
  /** Completes with undefined if the directory has no store. */
  open(slot: number, directory: Directory, done: Completion<LeftStore | undefined>): void
  onEvent(event: AdoptionEvent): void
  onError(error: HarmonyError): void
}

interface Free {
  readonly is: 'free'
  readonly sinceMs: number
  /** The voters in its log, if this process has read it. */
  readonly voters?: readonly PeerId[]
  /** When its store last failed to open, or its replica stopped. */
  readonly failedMs?: number
}

/** `isGivenUp`: the owner has asked for the slot, or its lock is lost. */
type Opening = { readonly is: 'opening'; readonly sinceMs: number; isGivenUp: boolean }
type Running = { readonly is: 'running'; readonly sinceMs: number; readonly replica: Replica; usefulMs: number }

type Phase =
  /** Another process has the lock. This one is queued to hear when it is released. */
  | { readonly is: 'held'; readonly leaveQueue: Cancel; readonly hasRoom: boolean | undefined }
  | Free
  | Opening
  | Running
  | { readonly is: 'closing'; readonly replica: Replica }

interface Slot {
  readonly index: number
  entry: SlotEntry | undefined
  phase: Phase
  /** When its replica was last asked to leave the room. */
  dismissedMs?: number
  /** When it was last seen to be due for adoption. */
  expectedMs?: number | undefined
}

/** This process has the slot's lock, or is taking it. */
const isTaken = ({ phase }: Slot): boolean => phase.is !== 'held' && phase.is !== 'free'

export class OtherSlots {
  /** ADOPT13: the peers that are about to run, here or in another tab. */
  expected: readonly PeerId[] = []
  private readonly deps: OtherSlotsDeps
  private readonly clock: OtherSlotsDeps['clock']
  private readonly slots = new Map<number, Slot>()
  /** `stale`: it was last read before the last join. */
  private list: 'stale' | 'read' | 'closed' = 'stale'
  private cancelLook: Cancel = () => {}
  /** Counts the reads of the list. Only the answer to the newest one is used. */
  private looks = 0
  /** What the own peer was at the last change that mattered. */
  private seen = ''
  private leaderlessSinceMs: number | undefined
  /** What was reported once: slots with other data by their index, waits by their join. */
  private readonly reported = new Set<number | PeerJoin>()
  private readonly waiting = new Set<{ readonly taken: Set<Slot>; readonly done: () => void }>()

  constructor(deps: OtherSlotsDeps) {
    this.deps = deps
    this.clock = deps.clock
    // By then, `openDatabase` has joined its room if it has one.
    if (deps.mode === 'sole') this.lookAfter(lookMs)
  }

  get adopted(): readonly PeerId[] {
    return this.replicas().map(({ id }) => id)
  }

  /**
   * Whether another slot may have this room's data. The peer must not found it then (ADOPT11).
   */
  isHeldNearby(room: string): boolean {
    // A peer with data of its own reads no other store, so it goes by the list alone.
    const counts = ({ entry }: Slot): boolean =>
      !this.deps.summary().hasData || (entry !== undefined && isListedFor(entry, room))
    return this.list === 'stale' || [...this.slots.values()].some(slot => this.hasRoom(slot, room) && counts(slot))
  }

  onJoin(): void {
    if (this.list === 'read') this.list = 'stale'
    this.leaderlessSinceMs = undefined
    this.lookAfter(0)
  }

  /** Called with every change of the own peer, so it must be cheap. */
  onChange(): void {
    const { room, health, hasData, cluster, raft } = this.deps.summary()
    const { voters, learners } = raft.configuration
    const now = room === undefined ? '' : `${room} ${health} ${hasData} ${cluster} ${voters} ${learners}`
    if (now !== this.seen) this.lookAfter(0)
    this.seen = now
  }

  /** The own peer has left the room. Completes when the replicas that ran there are closed. */
  leave(done: () => void): void {
    if (this.list !== 'closed') this.review()
    this.whenReleased(done)
  }

  /** Completes when this process holds no other slot. May be called again. */
  close(departure: DepartureKind | undefined, done: () => void): void {
    this.list = 'closed'
    this.expected = []
    this.cancelLook()
    for (const slot of this.slots.values()) {
      if (slot.phase.is === 'held') slot.phase.leaveQueue()
      this.giveBack(slot, 'this database was closed', departure)
    }
    this.whenReleased(done)
  }

  // The list

  private lookAfter(delayMs: number): void {
    if (this.list === 'closed') return
    const look = ++this.looks
    this.cancelLook()
    this.cancelLook = this.clock.after(delayMs, () => {
      this.deps.slots.list(this.deps.summary().room?.normalize(), states => {
        if (this.list === 'closed' || look !== this.looks) return
        if (states.ok) this.merge(states.value)
        else if (this.list === 'stale') this.reportWait(states.error)
        const nextMs = this.review()
        if (look === this.looks && (nextMs !== undefined || !states.ok)) this.lookAfter(nextMs ?? lookMs)
      })
    })
  }

  private merge(states: readonly SlotState[]): void {
    this.list = 'read'
    for (const slot of this.slots.values()) {
      if (slot.phase.is === 'held') slot.phase.leaveQueue()
      if (!isTaken(slot) && !states.some(state => state.slot === slot.index)) this.slots.delete(slot.index)
    }
    for (const { slot: index, entry, isFree, hasRoom } of states) {
      const known = this.slots.get(index)
      if (known !== undefined && isTaken(known)) continue
      const wasHeldSince = entry !== undefined && entry.openedMs !== known?.entry?.openedMs
      if (isFree && known?.phase.is === 'free' && !wasHeldSince) continue
      const phase: Phase = isFree
        ? { is: 'free', sinceMs: this.clock.now() }
        : { is: 'held', hasRoom, leaveQueue: this.deps.slots.whenFree(index, () => this.lookAfter(0)) }
      this.slots.set(index, { index, entry, phase, expectedMs: known?.expectedMs })
    }
  }

  private hasRoom({ phase, entry }: Slot, room: string): boolean {
    if (phase.is === 'held' && phase.hasRoom !== undefined) return phase.hasRoom
    if (phase.is === 'free' && (this.deps.mode === 'none' || phase.failedMs !== undefined)) return false
    if ('replica' in phase) return isListedFor(phase.replica.entry, room)
    // A tab may have been killed between its first write and the entry that says so.
    const isUnread = phase.is === 'opening' || (phase.is === 'free' && phase.voters === undefined)
    return entry === undefined || isListedFor({ ...entry, hasData: entry.hasData || isUnread }, room)
  }

  private replicas(): readonly Replica[] {
    return [...this.slots.values()].flatMap(({ phase }) => (phase.is === 'running' ? [phase.replica] : []))
  }

  // Decisions

  /** The own peer, if it may run replicas. */
  private adopter(): OwnPeer | undefined {
    const own = this.list === 'closed' || this.deps.mode === 'none' ? undefined : this.deps.own()
    return own?.mayDropData === true ? undefined : own
  }

  /** @returns When to read the list again. Undefined: only after a change. */
  private review(): number | undefined {
    const now = this.clock.now()
    const own = this.deps.own()
    const adopter = this.adopter()
    this.leaderlessSinceMs = own?.hasLeader === false ? (this.leaderlessSinceMs ?? now) : undefined
    const isUnsettled = own !== undefined && (own.isEmpty || !own.hasLeader || own.mayDropData)
    let nextMs = isUnsettled || (own !== undefined && this.deps.mode === 'sole' && !own.members) ? lookMs : undefined
    for (const slot of [...this.slots.values()].sort((a, b) => a.index - b.index)) {
      const { phase } = slot
      this.report(slot, own)
      if (phase.is === 'running') this.tend(slot, phase, adopter)
      const dueMs = phase.is === 'free' ? this.dueMs(slot, phase, adopter) : undefined
      const isFull = [...this.slots.values()].filter(isTaken).length >= adoptedMax
      if (phase.is === 'free' && dueMs !== undefined && dueMs <= now && !isFull) this.take(slot, phase)
      if (dueMs === undefined && !isTaken(slot)) continue
      nextMs = Math.min(nextMs ?? retryMs, dueMs !== undefined && dueMs > now ? dueMs - now : lookMs)
    }
    this.expected = adopter === undefined ? [] : this.expectedBy(adopter, now)
    return nextMs
  }

  /**
   * The peers whose replicas are due to run or have just started, for which calls wait (ADOPT13).
   */
  private expectedBy(own: OwnPeer, now: number): PeerId[] {
    const slots = [...this.slots.values()]
    const isFull = slots.filter(isTaken).length >= adoptedMax
    return slots.flatMap(slot => {
      const { phase, entry } = slot
      if (entry === undefined || !this.isNeeded(entry, [], own)) return []
      const isDue = phase.is === 'opening' || (phase.is === 'free' && phase.failedMs === undefined && !isFull)
      // Another tab may have been first to take the slot during this outage.
      const isStarting = phase.is === 'running' || (phase.is === 'held' && !own.hasLeader)
      if (!isStarting) slot.expectedMs = isDue ? now : undefined
      return slot.expectedMs !== undefined && now - slot.expectedMs < startMsMax ? [entry.peer] : []
    })
  }

  /** When to open a free slot. Undefined: there is no reason to. */
  private dueMs(slot: Slot, free: Free, own: OwnPeer | undefined): number | undefined {
    const { entry } = slot
    const { mode } = this.deps
    const { sinceMs, voters, failedMs } = free
    // Without a leader the stores decide, because an entry may be outdated (SLOT5).
    const mayMatter = own !== undefined && (!own.hasLeader || (own.isEmpty && this.hasRoom(slot, own.join.room)))
    const isUnknown = entry === undefined || (voters === undefined && mayMatter)
    const isWanted = isUnknown
      ? own !== undefined || mode === 'sole'
      : own !== undefined && (this.isNeeded(entry, voters ?? [], own) || this.isOld(entry, own))
    if (!isWanted) return undefined
    if (failedMs !== undefined) return failedMs + retryMs
    if (own === undefined || own.isEmpty) return sinceMs + graceMs.leaderless
    const [first, second] = own.voters
    const isSoleVoter = second === undefined && first !== own.id && first === (entry?.peer ?? first)
    // Beside shared tabs, no tab is expected to come back for its slot.
    if (isSoleVoter || (mode === 'sole' && !own.hasLeader)) return sinceMs + graceMs.soleVoter
    const electedMs = (this.leaderlessSinceMs ?? Number.POSITIVE_INFINITY) + electionMs
    return Math.min(sinceMs + graceMs.led, Math.max(sinceMs + graceMs.leaderless, electedMs))
  }

  /**
   * Whether a slot's replica should run: the majority may need its vote (ADOPT4), an empty peer
   * needs its data (ADOPT11), or it must ask for its own removal (ADOPT12).
   * @param voters The voters according to that slot's store.
   */
  private isNeeded(entry: SlotEntry, voters: readonly PeerId[], own: OwnPeer): boolean {
    const { peer, cluster } = entry
    const home = decodeHome(entry.home)
    if (own.isEmpty && isListedFor(entry, own.join.room)) return true
    // Its tab had left another room, so its data must not come along.
    if (cluster !== own.cluster || (home.status === 'left' && home.room !== roomHashOf(own.join))) return false
    if (own.voters.includes(peer) || (this.isOld(entry, own) && own.members?.includes(peer) === true)) return true
    if (own.hasLeader) return false
    const others = this.replicas().filter(replica => replica.entry.cluster === cluster)
    return voters.includes(peer) || others.some(replica => replica.voters.includes(peer))
  }

  /** ADOPT12: the slot is to be removed, and the cluster is ready for that. */
  private isOld({ peer, cluster }: SlotEntry, own: OwnPeer): boolean {
    // A peer that has asked never to vote cannot take over a vote.
    const isIrreplaceable = own.join.requestedRole === 'learner' && own.voters.includes(peer)
    return this.deps.mode === 'sole' && cluster === own.cluster && own.members !== undefined && !isIrreplaceable
  }

  /** Looks after a running replica, and hands it back when it is no longer needed. */
  private tend(slot: Slot, running: Running, own: OwnPeer | undefined): void {
    if (own === undefined) return this.giveBack(slot, 'this peer left the room', undefined)
    const now = this.clock.now()
    const { replica, sinceMs } = running
    replica.passLeadershipTo(own.id)
    if (own.voters.length === 0 || this.isNeeded(replica.entry, replica.voters, own)) running.usefulMs = now
    if (now - running.usefulMs >= uselessMsMax) return this.giveBack(slot, 'it has no vote any more', 'hand-over')
    const isDue = now >= Math.max(sinceMs + graceMs.led, (slot.dismissedMs ?? Number.NEGATIVE_INFINITY) + retryMs)
    const isAnotherLeaving = [...this.slots.values()].some(({ phase }) => phase.is === 'closing')
    if (!isDue || isAnotherLeaving || !replica.hasLeader || !this.isOld(replica.entry, own)) return
    slot.dismissedMs = now
    this.giveBack(slot, 'the tabs share one database now', 'remove')
  }

  private report(slot: Slot, own: OwnPeer | undefined): void {
    const { index, entry, phase } = slot
    const isAwaited = own?.isEmpty === true && this.hasRoom(slot, own.join.room)
    if (isAwaited && phase.is === 'held') {
      const message = 'another tab of this browser has its data, and does not answer; show that tab, or close it'
      return this.reportWait({ code: 'TIMEOUT', message })
    }
    const isOther = hasOtherData(entry, this.deps.entry()) && !isAwaited
    if (this.deps.mode !== 'sole' || !isOther || this.reported.has(index)) return
    this.reported.add(index)
    this.deps.onEvent(otherDataEvent(index))
  }

  /** Tells the application once why its empty peer is still waiting to join (ADOPT11). */
  private reportWait({ code, message }: Pick<HarmonyError, 'code' | 'message'>): void {
    const own = this.deps.own()
    if (own?.isEmpty !== true) return
    const { join, joinedMs } = own
    if (join.bootstrap === true || this.clock.now() - joinedMs < warnAfterMs || this.reported.has(join)) return
    this.reported.add(join)
    this.deps.onError(new HarmonyError(code, `the room "${join.room}" cannot be joined yet: ${message}`))
  }

  // Steps of one slot

  private take(slot: Slot, { sinceMs }: Free): void {
    const opening: Opening = { is: 'opening', sinceMs, isGivenUp: false }
    slot.phase = opening
    const onWanted = (): void => {
      opening.isGivenUp = true
      this.giveBack(slot, 'its owner is back', 'hand-over')
    }
    const onLost = (): void => {
      opening.isGivenUp = true
      if (!('replica' in slot.phase)) return
      const { replica } = slot.phase
      replica.lose()
      this.released(slot, {})
      this.deps.onEvent({ type: 'returned', id: replica.id, message: 'another process took the lock of its storage' })
    }
    this.deps.slots.take(slot.index, { onWanted, onLost }, taken => {
      if (!taken.ok || taken.value === undefined)
        return this.released(slot, taken.ok ? {} : this.notOpened(slot, taken.error))
      const directory = taken.value
      this.deps.open(slot.index, directory, store => {
        if (!store.ok) directory.close(() => this.released(slot, this.notOpened(slot, store.error)))
        else if (store.value === undefined) this.removeOrRelease(slot, opening, directory, this.failed())
        else this.opened(slot, opening, directory, store.value)
      })
    })
  }

  private opened(slot: Slot, opening: Opening, directory: Directory, store: LeftStore): void {
    const entry = { ...store.entry, openedMs: slot.entry?.openedMs ?? 0 }
    const { voters } = store
    const own = this.adopter()
    slot.entry = entry
    if (opening.isGivenUp || own === undefined || !this.isNeeded(entry, voters, own)) {
      if (!opening.isGivenUp) this.deps.slots.record(slot.index, entry, undefined)
      return store.close(() => this.removeOrRelease(slot, opening, directory, { voters }))
    }
    const onStopped = ({ code, message }: HarmonyError): void =>
      this.clock.soon(() => this.giveBack(slot, `${code}: ${message}`, 'hand-over', this.failed()))
    const replica = store.run(own.join, onStopped)
    slot.phase = { is: 'running', sinceMs: opening.sinceMs, replica, usefulMs: this.clock.now() }
    this.deps.onEvent({ type: 'adopted', id: replica.id })
  }

  /**
   * Deletes a store whose peer has been removed from the cluster (ADOPT12), and otherwise only
   * releases its lock. The files of the slot are already closed.
   */
  private removeOrRelease(slot: Slot, opening: Opening, directory: Directory, learned: Partial<Free>): void {
    const { entry } = slot
    const release = (): void => directory.close(() => this.released(slot, learned))
    const isRemoved = (): boolean => {
      const own = opening.isGivenUp ? undefined : this.adopter()
      return own !== undefined && entry !== undefined && this.isOld(entry, own) && !own.members?.includes(entry.peer)
    }
    if (!isRemoved()) return release()
    this.deps.catchUp(hasCaughtUp => {
      if (!hasCaughtUp || !isRemoved()) return release()
      this.deps.slots.remove(slot.index, error => {
        if (error === undefined) this.slots.delete(slot.index)
        this.released(slot, this.failed())
      })
    })
  }

  /** Closes the replica of a slot and releases its lock. Does nothing unless one runs there. */
  private giveBack(slot: Slot, message: string, departure: DepartureKind | undefined, learned?: Partial<Free>): void {
    if (slot.phase.is !== 'running') return
    const { replica, sinceMs } = slot.phase
    const closing = { is: 'closing', replica } as const
    const { voters } = replica
    slot.phase = closing
    replica.close(departure, () => {
      // The lock may have been lost in the meantime.
      if (slot.phase !== closing) return
      slot.entry = replica.entry
      this.deps.onEvent({ type: 'returned', id: replica.id, message })
      // A dismissed replica has had its grace period.
      this.released(slot, { voters, ...(departure === 'remove' && { sinceMs }), ...learned })
    })
  }

  /** ADOPT11: a store that the peer waits for is tried again after the grace period. */
  private notOpened(slot: Slot, error: HarmonyError): Partial<Free> {
    const own = this.deps.own()
    if (error.code !== 'STORAGE_LOST' || own?.isEmpty !== true || !this.hasRoom(slot, own.join.room))
      return this.failed()
    this.reportWait(error)
    return {}
  }

  private failed(): Partial<Free> {
    return { failedMs: this.clock.now() }
  }

  private released(slot: Slot, learned: Partial<Free>): void {
    slot.phase = { is: 'free', sinceMs: this.clock.now(), ...learned }
    this.lookAfter(0)
    for (const waiter of [...this.waiting]) {
      if (waiter.taken.delete(slot) && waiter.taken.size === 0 && this.waiting.delete(waiter)) waiter.done()
    }
  }

  private whenReleased(done: () => void): void {
    const taken = new Set([...this.slots.values()].filter(isTaken))
    if (taken.size === 0) done()
    else this.waiting.add({ taken, done })
  }
}
