/**
 * Tabs for the tests of `other-slots.ts`: a lock table in memory, and a clock that the test
 * advances.
 */
import { HarmonyError } from '../../../src/base/errors.ts'
import { clusterId, type PeerId, peerId } from '../../../src/base/ids.ts'
import { roomHash } from '../../../src/base/room-hash.ts'
import type { LeftStore } from '../../../src/engine/cluster/adoption/adopted-replica.ts'
import { type AdoptionMode, OtherSlots, type OwnPeer } from '../../../src/engine/cluster/adoption/other-slots.ts'
import { encodeHome } from '../../../src/engine/cluster/lifecycle/home.ts'
import type { PeerJoin, PeerSummary } from '../../../src/engine/cluster/peer-types.ts'
import type { Directory, SlotEntry, SlotEvents, Slots } from '../../../src/platform.ts'

export const id = (name: string): PeerId => peerId(name.repeat(32))
export const ids = (names: string): PeerId[] => [...names].map(id)
const home = clusterId('c'.repeat(32))
export const elsewhere = clusterId('d'.repeat(32))
const join: PeerJoin = {
  room: 'r',
  secret: '',
  rendezvous: [],
  requestedRole: 'auto',
  bootstrap: 'auto',
  onConflict: 'fail',
}

type Stored = Pick<LeftStore, 'entry' | 'voters'>

export const stored = (name: string, voters = name, cluster = home): Stored => ({
  voters: ids(voters),
  entry: {
    peer: id(name),
    cluster,
    home: encodeHome({ status: 'member', room: roomHash('r') }),
    hasData: true,
    applied: 1,
    appliedInSpaces: 0,
    openedMs: 0,
  },
})

/**
 * One browser profile: its stores by slot, their entries, the holders of their locks, and the time.
 */
export class Profile {
  nowMs = 0
  lists = 0
  /** The call of the port that reports STORAGE_LOST. */
  failing: 'list' | 'take' | undefined
  /** 'unusable': a store that cannot be opened. */
  readonly stores = new Map<number, Stored | 'unusable'>()
  readonly entries = new Map<number, SlotEntry>()
  readonly holders = new Map<number, { readonly by: string; readonly events: SlotEvents | undefined }>()
  private readonly queue = new Set<{ readonly slot: number; readonly run: () => void }>()
  private readonly killed = new Set<string>()
  private timers: { readonly atMs: number; readonly by: string; readonly run: () => void }[] = []

  after(delayMs: number, run: () => void, by: string): () => void {
    const timer = { atMs: this.nowMs + delayMs, by, run }
    this.timers.push(timer)
    return () => {
      this.timers = this.timers.filter(one => one !== timer)
    }
  }

  pass(ms: number): void {
    const untilMs = this.nowMs + ms
    for (;;) {
      const next = this.timers.filter(({ atMs }) => atMs <= untilMs).sort((a, b) => a.atMs - b.atMs)[0]
      if (next === undefined) break
      this.timers = this.timers.filter(one => one !== next)
      this.nowMs = Math.max(this.nowMs, next.atMs)
      if (!this.killed.has(next.by)) next.run()
    }
    this.nowMs = untilMs
  }

  /** As a tab of this build leaves it. */
  store(slot: number, store: Stored): void {
    this.stores.set(slot, store)
    this.entries.set(slot, { ...store.entry, openedMs: this.nowMs })
  }

  hold(slot: number, by = 'its owner', events?: SlotEvents): void {
    if (this.holders.has(slot)) throw new Error(`slot ${slot} is held`)
    this.holders.set(slot, { by, events })
    const entry = this.entries.get(slot)
    if (by === 'its owner' && entry !== undefined) this.entries.set(slot, { ...entry, openedMs: this.nowMs })
  }

  release(slot: number): void {
    this.holders.delete(slot)
    for (const waiter of [...this.queue]) if (waiter.slot === slot && this.queue.delete(waiter)) waiter.run()
  }

  kill(by: string): void {
    this.killed.add(by)
    for (const [slot, holder] of this.holders) if (holder.by === by) this.release(slot)
  }

  /** The owner is back and asks for its slot. */
  want(slot: number): void {
    this.holders.get(slot)?.events?.onWanted()
  }

  slotsOf(own: number, name: string, later: (run: () => void) => void): Slots {
    const lost = { ok: false, error: new HarmonyError('STORAGE_LOST', 'no answer') } as const
    return {
      own,
      list: (_room, done) => {
        this.lists++
        if (this.failing === 'list') return done(lost)
        const others = [...this.stores.keys()].filter(slot => slot !== own)
        const value = others.map(slot => ({ slot, isFree: !this.holders.has(slot), entry: this.entries.get(slot) }))
        done({ ok: true, value })
      },
      whenFree: (slot, run) => {
        const waiter = { slot, run }
        this.queue.add(waiter)
        return () => void this.queue.delete(waiter)
      },
      take: (slot, events, done) => {
        if (this.failing === 'take') return done(lost)
        if (this.holders.has(slot)) return done({ ok: true, value: undefined })
        this.hold(slot, name, events)
        const close: Directory['close'] = closed => {
          this.release(slot)
          closed(undefined)
        }
        later(() => done({ ok: true, value: { close } as Directory }))
      },
      record: (slot, entry) => void this.entries.set(slot, entry),
      remove: (slot, done) => {
        this.stores.delete(slot)
        this.release(slot)
        done(undefined)
      },
    }
  }
}

export class Tab {
  readonly did: string[] = []
  readonly others: OtherSlots
  /** Stops the replica in a slot, as a failure does. */
  readonly stop = new Map<number, (why: HarmonyError) => void>()
  /** If true, opening and closing wait for `settle`. */
  slow = false
  hasCaughtUp = true
  private own: OwnPeer | undefined
  private changes = 0
  private waiting: (() => void)[] = []
  private readonly profile: Profile
  private readonly slot: number

  constructor(profile: Profile, slot: number, voters: string, mode: AdoptionMode = 'voters') {
    this.profile = profile
    this.slot = slot
    const name = `tab ${slot}`
    const own = stored(slot.toString(16), voters)
    profile.store(slot, own)
    profile.hold(slot, name)
    this.others = new OtherSlots({
      mode,
      clock: {
        now: () => profile.nowMs,
        after: (ms, run) => profile.after(ms, run, name),
        soon: run => void profile.after(0, run, name),
      },
      slots: profile.slotsOf(slot, name, run => this.later(run)),
      entry: () => own.entry,
      summary: () => ({ room: `${this.changes}`, raft: { configuration: {} } }) as PeerSummary,
      own: () => this.own,
      catchUp: done => done(this.hasCaughtUp),
      open: (other, _directory, done) => {
        if (profile.holders.get(other)?.by !== name) throw new Error('it was read without its lock')
        this.did.push(`open ${other}`)
        const store = profile.stores.get(other)!
        if (store === 'unusable') done({ ok: false, error: new HarmonyError('CORRUPT', 'damaged') })
        else done({ ok: true, value: this.leftStore(other, store) })
      },
      onEvent: event => {
        if (event.type === 'adopted') this.did.push(`adopted ${event.id[0]}`)
        if (event.type === 'returned') this.did.push(`returned ${event.id[0]}: ${event.message}`)
      },
      onError: ({ code }) => void this.did.push(code),
    })
    this.others.onJoin()
    this.sees({ voters: ids(voters) })
  }

  /** Changes what the own peer knows. Undefined: it is outside a room. */
  sees(changed: Partial<OwnPeer> | undefined): void {
    const flags = { hasLeader: false, isEmpty: false, mayDropData: false }
    const first = { id: id(this.slot.toString(16)), cluster: home, join, joinedMs: 0, voters: [], members: undefined }
    this.own = changed && { ...first, ...flags, ...this.own, ...changed }
    this.changes++
    this.others.onChange()
  }

  settle(): void {
    for (const run of this.waiting.splice(0)) run()
  }

  private later(run: () => void): void {
    if (this.slow) this.waiting.push(run)
    else run()
  }

  private leftStore(slot: number, store: Stored): LeftStore {
    const run: LeftStore['run'] = (_room, onStopped) => {
      this.stop.set(slot, onStopped)
      return {
        ...store,
        id: store.entry.peer,
        entry: this.profile.entries.get(slot) ?? store.entry,
        hasLeader: true,
        passLeadershipTo: () => {},
        close: (departure, done) => {
          this.did.push(`close ${slot} ${departure ?? 'as a tab'}`)
          this.later(() => {
            this.profile.release(slot)
            done()
          })
        },
        lose: () => void this.did.push(`lose ${slot}`),
      }
    }
    return { ...store, run, close: done => done() }
  }
}
