/**
 * A cluster in a simulated world: its members through crashes and restarts, and the history of
 * their clients' calls.
 */

import { type Outcome, Recorder } from '../../platform/simulation/checkers/recorder.ts'
import { Invariants } from '../../platform/simulation/invariants.ts'
import type { SimulatedProcess } from '../../platform/simulation/process.ts'
import type { TracedCall, TraceLine } from '../../platform/simulation/trace.ts'
import { World } from '../../platform/simulation/world.ts'
import type { HarmonyError } from '../../src/base/errors.ts'
import { type SeededRandom, seededRandom } from '../../src/base/random.ts'
import { encodeText } from '../../src/base/text.ts'
import { Lifecycle } from '../../src/engine/cluster/lifecycle/driver.ts'
import { network } from '../../src/engine/cluster/network/network.ts'
import type { Peer } from '../../src/engine/cluster/peer.ts'
import type { PeerEvent, PeerJoin } from '../../src/engine/cluster/peer-types.ts'
import { openStore, type Store, type StoreOptions } from '../../src/engine/recovery/store.ts'
import { allKeys, type Calls, Client, writeOf } from './client.ts'
import { isDisksFault, type Seat, seatOf } from './damage.ts'
import type { Field, Struck } from './nemesis.ts'
import { type Coverage, Observer } from './observer.ts'
import type { Plan, Sizes } from './plan.ts'
import { clientsOf, clusterOf, observeSpaces, seatInSpaces, spaceOf } from './spaces.ts'
import { otherRoom, Stray } from './stray.ts'

const secret = 'hs1_simulationsimulationsimulation'
const room = 'simulation'
/** Much smaller than the data. */
const cacheBytes = 16 * 1024
/** All rows of one snapshot piece lie on pages that are in memory at the same time. */
const pieceBytesMax = 2048

interface Role {
  /** It joins later, and does not found a cluster. */
  readonly isNew?: boolean
  /** It has data of its own, which it gives up. */
  readonly hasOwnData?: boolean
  readonly isServer?: boolean
  /** It is a tab of this browser. */
  readonly browser?: string | undefined
  /** It has created the room for members that stray. */
  readonly isElsewhere?: boolean
}

/**
 * One process of the world, and the peers that run in it one after the other, through crashes and
 * restarts.
 */
export class Member implements Struck {
  readonly name: string
  readonly process: SimulatedProcess
  readonly isTab: boolean
  joined = false
  /** In this life it has been in the room, and has not left it. */
  isIn = false
  /** It has left the room, and was not told since that it is back. */
  private hasLeft = false
  /**
   * Joins while there are faults, so its first attempts may fail, and it tries again. It never
   * founds a cluster.
   */
  private newcomer: boolean
  private hasOwnData: boolean
  private readonly isElsewhere: boolean
  private way: Stray | undefined
  /** Why it stopped or could not start. It has to be started again. */
  failure: HarmonyError | undefined
  private readonly run: Run
  readonly isServer: boolean
  readonly client: Client
  private driver: Lifecycle | undefined
  /** The seat of the running or last peer, as of its start or end. */
  private known: Seat | undefined
  /** Counts the starts and the crashes. */
  life = 0
  departures = 0

  constructor(run: Run, name: string, random: SeededRandom, role: Role = {}) {
    const { isNew = false, hasOwnData = false, isServer = false, browser, isElsewhere = false } = role
    this.run = run
    this.newcomer = isNew
    this.hasOwnData = hasOwnData
    this.isServer = isServer
    this.isElsewhere = isElsewhere
    this.isTab = browser !== undefined
    this.name = name
    this.process = run.world.process(name, browser === undefined ? {} : { kind: 'tab', profile: browser })
    this.client = new Client(run, this, random)
  }

  get peer(): Peer | undefined {
    return this.driver?.peer
  }

  get seat(): Seat | undefined {
    const { peer } = this
    return peer === undefined ? this.known : seatInSpaces(peer)
  }

  start(): void {
    const life = ++this.life
    this.failure = undefined
    const { platform, directory } = this.process
    const storeOptions = { directory, platform, cacheBytes }
    openStore(storeOptions, store => {
      if (life !== this.life) return
      if (store.ok) this.live(life, storeOptions, store.value)
      else this.fail(`${this.name} cannot open its store`, store.error)
    })
  }

  runCopy(copy: SimulatedProcess, stopped: (why: HarmonyError) => void): void {
    const { platform, directory, rendezvous } = copy
    const storeOptions = { directory, platform, cacheBytes }
    openStore(storeOptions, store => {
      if (!store.ok) return stopped(store.error)
      const driver: Lifecycle = new Lifecycle(
        {
          network,
          platform,
          storeOptions,
          ...this.run.sizes,
          // Votes of the copy count as votes of the member.
          trace: (message, group) => this.run.invariants.onMessage(clusterOf(driver.peer.cluster, group), message),
          onChange: () => {},
          onEvent: event => {
            if (event.type !== 'error') return
            if (event.error.code === 'LOCKED') this.run.observer.reached('copy of a member was refused')
            stopped(event.error)
          },
          onPaused: () => {},
          onReplaced: () => {},
          onRepaired: () => {},
        },
        store.value,
      )
      driver.join({ ...this.ofRoom(), rendezvous: [rendezvous] }, () => {})
    })
  }

  private ofRoom(): Omit<PeerJoin, 'rendezvous'> {
    return {
      room: this.isElsewhere ? otherRoom : room,
      secret,
      requestedRole: 'auto',
      bootstrap: this.newcomer ? false : this.isElsewhere || 'auto',
      onConflict: this.hasOwnData ? 'discard-local' : 'fail',
      server: this.isServer,
    }
  }

  private live(life: number, storeOptions: StoreOptions, store: Store): void {
    const { platform } = this.process
    const { invariants, observer } = this.run
    this.driver = new Lifecycle(
      {
        network,
        platform,
        storeOptions,
        ...this.run.sizes,
        limits: { messageBytesMax: pieceBytesMax, ...this.run.sizes.limits },
        trace: (message, group) => {
          if (this.peer === undefined) return
          if (observer.traces && group === 0) observer.message('sent', this.name, message, this.peer.progress())
          invariants.onMessage(clusterOf(this.peer.cluster, group), message)
        },
        ...(observer.traces
          ? {
              traceReceived: (message, group) => {
                if (this.peer !== undefined && group === 0)
                  observer.message('received', this.name, message, this.peer.progress())
              },
            }
          : {}),
        onChange: () => this.observe(),
        onEvent: event => this.onEvent(event),
        onPaused: () => {},
        onReplaced: () => this.begun(),
        onRepaired: () => {},
      },
      store,
    )
    this.begun()
    if (this.way !== undefined) return this.way.restarted()
    if (!this.hasOwnData) return this.enter()
    // The second write is still under way when the peer joins.
    const write = (then: () => void): void =>
      this.peer?.clients.write(
        writeOf([{ type: 'put', key: encodeText('own'), value: encodeText('data') }]),
        5000,
        then,
      )
    write(() => {
      if (life !== this.life) return
      write(() => {})
      this.enter()
    })
  }

  private enter(): void {
    const { life } = this
    const { platform, rendezvous } = this.process
    this.driver?.join({ ...this.ofRoom(), rendezvous: [rendezvous] }, error => {
      if (life !== this.life) return
      if (error === undefined) {
        this.joined = true
        this.isIn = true
        this.hasLeft = false
        this.hasOwnData = false
      } else if (this.isTransient(error)) platform.clock.after(1000, () => this.enter())
      else this.fail(`${this.name} could not join`, error)
    })
  }

  leave(left: () => void): boolean {
    if (!this.isIn || this.driver === undefined) return false
    this.joined = false
    this.isIn = false
    this.hasLeft = true
    this.departures++
    this.driver.leave(left)
    return true
  }

  enterAgain(): void {
    this.enter()
  }

  get isAstray(): boolean {
    return this.way !== undefined
  }

  stray(): void {
    this.joined = false
    this.isIn = false
    this.departures++
    this.run.openOtherRoom()
    this.way = new Stray({
      leave: done => this.driver?.leave(done),
      join: (to, done) => {
        const { rendezvous } = this.process
        this.driver?.join({ ...this.ofRoom(), ...to, rendezvous: [rendezvous] }, done)
      },
      after: (ms, run) => void this.process.platform.clock.after(ms, run),
      write: () => this.writeElsewhere(),
      returned: () => {
        this.way = undefined
        this.joined = true
        this.isIn = true
      },
      failed: error => this.fail(`${this.name} went astray`, error),
    })
    this.way.begin()
  }

  comeHome(): void {
    this.way?.end()
  }

  /** To the keys of the run, so that the history shows if that reaches the first room. */
  private writeElsewhere(): void {
    const { peer } = this
    if (peer === undefined) return
    for (const key of this.run.keys) {
      const op = { type: 'put', key: encodeText(key), value: encodeText(`${this.name} elsewhere`) } as const
      clientsOf(peer, spaceOf(key, this.run.spaces)).write(writeOf([op]), 5000, () => {})
    }
  }

  /** A peer is running: the first one of this life, or its replacement. */
  private begun(): void {
    const { peer } = this
    if (peer === undefined) return
    if (this.known !== undefined && this.known.id !== peer.id) {
      this.newcomer = true
      this.run.observer.reached(this.isAstray ? 'member gave up its data for another room' : 'damaged member rejoined')
    }
    this.known = seatOf(peer.progress())
    // It may know less than the previous one knew in memory.
    this.run.invariants.forget(peer.id)
    this.run.observer.started(this.name, peer.id)
  }

  private onEvent(event: PeerEvent): void {
    const { observer } = this.run
    if (event.type === 'snapshot') {
      this.run.snapshots++
      observer.snapshotInstalled(this.name, event.index)
    }
    if (event.type === 'link' && event.message.startsWith('malformed: '))
      observer.reached('damaged frame closed a link')
    if (event.type === 'error' && ['STORAGE_LOST', 'CORRUPT', 'QUOTA'].includes(event.error.code)) {
      this.fail(`${this.name} stopped`, event.error)
    }
  }

  private isTransient({ code }: HarmonyError): boolean {
    if (code === 'TIMEOUT' || code === 'NO_QUORUM') return this.newcomer || this.hasLeft
    // A new peer has replaced it, and was not told to join yet.
    return code === 'QUOTA' || (code === 'CORRUPT' && this.failure === undefined)
  }

  /** The member needs a restart. That is a violation, unless faults of its disk explain it. */
  private fail(what: string, error: HarmonyError): void {
    this.failure = error
    if (!isDisksFault(this.process.disk, error)) this.run.violate(`${what}: ${said(error)}`)
    else if (error.code === 'STORAGE_LOST') this.run.observer.reached('failed sync or read stopped a peer')
  }

  crash(cache: 'lost' | 'kept' = 'lost'): void {
    this.life++
    this.isIn = false
    this.way?.crashed()
    this.run.observer.crashed(this.name, this.peer?.progress())
    this.client.crashed()
    this.known = this.seat
    if (this.known !== undefined) this.run.invariants.forget(this.known.id)
    this.driver = undefined
    this.process.crash(cache)
  }

  restart(): void {
    this.process.restart()
    this.start()
  }

  revive(): void {
    this.restart()
    this.client.work()
  }

  wiped(): void {
    this.known = undefined
    this.joined = false
    this.newcomer = true
    this.hasOwnData = false
    this.way = undefined
    this.run.observer.reached('member lost its disk')
  }

  get isLeader(): boolean {
    return !this.isAstray && this.peer?.progress().raft.role === 'leader'
  }

  get isReceiving(): boolean {
    return this.peer?.progress().receivedBytes !== undefined
  }

  transferLeadership(): void {
    this.peer?.room?.transferLeadership(undefined, () => {})
  }

  observe(): void {
    if (this.peer === undefined) return
    const status = this.peer.progress()
    const { id, cluster, raft, fingerprint } = status
    const { role, term, commit, applied, lastIndex } = raft
    this.run.observer.changed(this.name, status)
    this.run.invariants.observe({ id, cluster, role, term, commit, applied, lastIndex, fingerprint })
    if (this.run.spaces > 0) observeSpaces(this.peer, this.run.invariants)
  }
}

const said = ({ code, message, cause }: HarmonyError): string =>
  `${code} ${message} ${cause instanceof Error ? cause.stack : ''}`

export class Run implements Field<Member>, Calls {
  readonly world: World
  readonly invariants: Invariants
  readonly members: Member[] = []
  readonly recorder: Recorder
  /** When each line of the history was written, the first at 0. */
  readonly historyMs: number[] = []
  /** When the first violation happened. */
  brokenMs: number | undefined
  readonly random: SeededRandom
  clientsStopped = false
  unknown = 0
  refused = 0
  patient = 0
  readonly choosePatience: () => boolean
  /** Number of snapshots received. */
  snapshots = 0
  /**
   * Some runs keep short logs, so that a peer that was away needs a snapshot, in several pieces.
   */
  readonly sizes: Sizes
  /** Spaces beside the database itself, over which the keys are spread. */
  readonly spaces: number
  readonly keys: readonly string[]
  private readonly extra: string[] = []
  private browsers = 1
  private host: Member | undefined

  readonly observer: Observer

  /**
   * @param trace Called with every protocol event, see `trace.ts`.
   * @param history Called with every line of the clients' history, in the format of `harmonydb
   *   check`.
   */
  constructor(
    seed: number,
    { spaces = 0, patientShare = 0, ...sizes }: Sizes & Pick<Plan, 'spaces' | 'patientShare'>,
    trace?: (line: TraceLine) => void,
    history?: (line: string) => void,
  ) {
    this.random = seededRandom(seed)
    const patience = seededRandom(`${seed}/patient calls`)
    this.choosePatience = () => patience.chance(patientShare)
    this.world = new World(seed)
    this.sizes = sizes
    this.spaces = spaces
    this.keys = allKeys.slice(0, Math.max(3, spaces + 1))
    const observer = new Observer(() => this.world.nowMs, trace)
    this.observer = observer
    this.recorder = new Recorder(history)
    this.invariants = new Invariants({
      nameOf: id => observer.nameOf(id),
      onViolation: (text, id) => this.broken(text, this.world.nowMs, observer.nameOf(id)),
    })
  }

  get coverage(): Coverage {
    return this.observer.coverage
  }

  newcomer(bringsData: boolean): void {
    // A room without data would dissolve into the newcomer's cluster, or race it to the first
    // write.
    const hasOwnData = bringsData && this.members.some(({ peer }) => peer?.summary().hasData)
    const made = new Member(this, `p${this.members.length}`, this.random.fork(), { isNew: true, hasOwnData })
    this.members.push(made)
    made.start()
    made.client.work()
  }

  /** For the first member that strays. No fault meets the peer there. */
  openOtherRoom(): void {
    if (this.host !== undefined) return
    this.host = new Member(this, 'host', this.random.fork(), { hasOwnData: true, isElsewhere: true })
    this.host.start()
  }

  replaceTabs(closed: readonly Member[]): void {
    const browser = `browser ${++this.browsers}`
    for (const tab of closed) {
      const at = this.members.indexOf(tab)
      const made = new Member(this, `p${at}b${this.browsers}`, this.random.fork(), { isNew: true, browser })
      this.members[at] = made
      made.start()
      made.client.work()
    }
  }

  /** @param at When it happened, if not now. */
  violate(text: string, at = this.world.nowMs, peer?: string): void {
    if (this.extra.length >= 20) return
    this.extra.push(text)
    this.broken(text, at, peer)
  }

  private broken(text: string, at: number, peer: string | undefined): void {
    this.brokenMs = Math.min(at, this.brokenMs ?? at)
    this.observer.violation(text, at, peer)
  }

  began(peer: string, client: string, call: TracedCall): void {
    this.recorder.invoke(client, { ...call, ...this.stamp() })
    this.observer.call('invoke', peer, client, call)
  }

  ended(peer: string, client: string, outcome: Outcome, answer: TracedCall, error: string | undefined): void {
    this.recorder.end(client, outcome, { ...answer, ...this.stamp() })
    this.observer.call(outcome, peer, client, error === undefined ? answer : { ...answer, error })
  }

  private stamp(): { readonly time: number } {
    const { nowMs } = this.world
    this.historyMs.push(nowMs)
    return { time: Math.round(nowMs * 1000) / 1000 }
  }

  get violations(): readonly string[] {
    return [...this.invariants.violations, ...this.extra]
  }

  /**
   * Advances the world until `condition` holds. False if it does not within `ms` of virtual time.
   */
  until(ms: number, condition: () => boolean): boolean {
    return this.world.runUntil(condition, ms)
  }
}
