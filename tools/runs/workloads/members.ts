/**
 * The peers in a run of transactions, through crashes and restarts, with their clients and the
 * history of the clients' calls.
 */

import type { Recorder } from '../../../platform/simulation/checkers/recorder.ts'
import { insideOf, type SimulatedCluster, type SimulatedPeer } from '../../../platform/simulation/cluster.ts'
import type { SimulatedProcess } from '../../../platform/simulation/process.ts'
import { type HarmonyError, isHarmonyError } from '../../../src/base/errors.ts'
import type { SeededRandom } from '../../../src/base/random.ts'
import type { DatabaseEvent, JoinOptions } from '../../../src/index.ts'
import { isDisksFault, type Seat } from '../damage.ts'
import type { Struck } from '../nemesis.ts'
import { hasListedCause, hasRightCode } from '../patience.ts'
import { seatInSpaces } from '../spaces.ts'
import { otherRoom, Stray } from '../stray.ts'
import { keepList } from './settler.ts'
import { GivenUp, type Step, type Workload } from './workload.ts'

const clientsOfPeer = 2
/** How many calls a crowd makes at once. */
const crowdSize = 8
/**
 * Errors that a call may end with under faults. Any other error is a bug of the database or the
 * workload.
 */
const expected: readonly string[] = [
  'CONFLICT',
  'DEADLOCK',
  'NO_QUORUM',
  'COMMIT_UNKNOWN',
  'TIMEOUT',
  'SNAPSHOT_TOO_OLD',
  'QUOTA',
  'CLOSED',
]

export interface RunOfWorkload {
  readonly cluster: SimulatedCluster
  readonly workload: Workload
  readonly recorder: Recorder
  readonly random: SeededRandom
  /**
   * The chance that a client of the leader makes many calls at once, which then queue in its line.
   */
  readonly crowdChance: number
  /** Clients start no further calls. */
  stopped: boolean
  /** A member has strayed. */
  hasOtherRoom: boolean
  violate(text: string): void
}

export interface Role {
  /** It starts while there are faults, and has not joined yet. */
  readonly isNew?: boolean
  /** It has data of its own, which it gives up. */
  readonly hasOwnData?: boolean
  readonly isServer?: boolean
  /** It is a tab of this browser. */
  readonly browser?: string
}

export class Member implements Struck {
  readonly name: string
  readonly peer: SimulatedPeer
  readonly process: SimulatedProcess
  readonly isTab: boolean
  private readonly run: RunOfWorkload
  private readonly random: SeededRandom
  /** Why it stopped or could not start. It has to be started again. */
  failure: HarmonyError | undefined
  private joined: boolean
  private readonly isServer: boolean
  private hasOwnData: boolean
  /** In this life it has been in the room, and has not left it. */
  private hasEntered = false
  /** In this life it has left the room, so calls may be refused for that reason. */
  private hasLeft = false
  private way: Stray | undefined
  private life = 0
  /** How often it has left its room. */
  private departures = 0
  private working = 0

  constructor(run: RunOfWorkload, peer: SimulatedPeer, role: Role) {
    const { isNew = false, hasOwnData = false, isServer = false, browser } = role
    this.run = run
    this.name = peer.name
    this.peer = peer
    this.process = run.cluster.world.process(peer.name)
    this.random = run.random.fork()
    this.joined = !isNew
    this.isServer = isServer
    this.hasOwnData = hasOwnData
    this.hasEntered = !isNew
    this.isTab = browser !== undefined
  }

  /** Clients of this life have pending calls. */
  get busy(): boolean {
    return this.working > 0
  }

  get isLeader(): boolean {
    return this.isOpen && !this.hasOwnData && !this.isAstray && insideOf(this.peer)?.progress().raft.role === 'leader'
  }

  get seat(): Seat | undefined {
    const peer = insideOf(this.peer)
    return peer && seatInSpaces(peer)
  }

  /** It is in the cluster, has a leader in each space, and has not failed. */
  get isWell(): boolean {
    if (!this.isOpen || this.hasOwnData || this.isAstray || this.failure !== undefined) return false
    const { db } = this.peer
    return db.cluster.status().health === 'ok' && db.status().spaces.every(({ health }) => health === 'ok')
  }

  /** In words, for reports. */
  get state(): string {
    if (this.failure !== undefined) return `${this.name} failed: ${said(this.failure)}`
    if (!this.isOpen) return `${this.name} is not open`
    const { cluster } = this.peer.db
    const spaces = this.peer.db.status().spaces.map(({ name, health }) => `${JSON.stringify(name)} ${health}`)
    const calls = this.busy ? `, ${this.working} clients wait` : ''
    return `${this.name} ${cluster.status().health}${this.hasEntered ? '' : ', not in the room'}${calls}, spaces: ${spaces.join(', ')}`
  }

  /** A different number for each life. */
  get lifeNumber(): number {
    return this.life
  }

  get isReceiving(): boolean {
    return this.isOpen && insideOf(this.peer)?.progress().receivedBytes !== undefined
  }

  /** The clients' pending calls are never answered. New clients start afterwards. */
  crash(cache: 'lost' | 'kept'): void {
    this.life++
    this.working = 0
    this.way?.crashed()
    this.peer.crash(cache)
  }

  /**
   * Opens the database, joins (with retries where that can help), and starts the clients. If that
   * fails, the member has to be started again.
   */
  async begin(): Promise<void> {
    const life = ++this.life
    this.failure = undefined
    // One that has not returned is still outside the room after a restart.
    if (this.hasEntered) this.hasLeft = false
    this.hasEntered = false
    try {
      await this.peer.start()
      if (this.way !== undefined && life === this.life) return this.way.restarted()
      if (this.joined && life === this.life) this.work()
      if (this.hasOwnData && life === this.life) {
        this.settle()
        await this.pause(this.random.between(50, 2000))
      }
      await this.enter(life)
    } catch (error) {
      if (life === this.life) this.fail('could not begin', error)
      return
    }
    if (life !== this.life || this.joined) return
    this.joined = true
    this.hasOwnData = false
    this.work()
  }

  private async enter(life: number): Promise<void> {
    await this.attempt(life, 1000, () => this.peer.enter(this.options))
    if (life === this.life) this.hasEntered = true
  }

  get isIn(): boolean {
    return this.hasEntered && this.isOpen && this.failure === undefined
  }

  leave(left: () => void): boolean {
    if (!this.isIn) return false
    const { life } = this
    this.hasEntered = false
    this.hasLeft = true
    this.departures++
    this.peer.db.cluster.leave().then(left, error => {
      if (life === this.life) this.fail('could not leave', error)
    })
    return true
  }

  enterAgain(): void {
    const { life } = this
    this.enter(life).catch(error => {
      if (life === this.life) this.fail('could not return', error)
    })
  }

  get isAstray(): boolean {
    return this.way !== undefined
  }

  stray(): void {
    const { peer, run } = this
    this.hasEntered = false
    this.hasLeft = true
    if (!run.hasOtherRoom) openOtherRoom(run.cluster).catch(error => run.violate(`the other room: ${said(error)}`))
    run.hasOtherRoom = true
    const leave = async (): Promise<void> => {
      // The clients stop. An answer from the other room would be taken for one of the first.
      while (this.busy) await this.pause(20)
      await peer.db.cluster.leave()
    }
    this.way = new Stray({
      leave: done => void leave().then(() => done(undefined), done),
      join: (to, done) => void peer.enter(to).then(() => done(undefined), done),
      after: (ms, then) => void this.process.platform.clock.after(ms, then),
      write: () => void peer.db.put('visitor', this.name).catch(() => {}),
      returned: () => {
        this.way = undefined
        this.hasEntered = true
        this.work()
      },
      failed: error => this.fail('went astray', error),
    })
    this.way.begin()
  }

  comeHome(): void {
    this.way?.end()
  }

  private get options(): Partial<JoinOptions> {
    return {
      ...(this.joined ? {} : { bootstrap: false }),
      ...(this.isServer ? { role: 'server' } : {}),
      ...(this.hasOwnData ? { onConflict: 'discard-local' } : {}),
    }
  }

  revive(): void {
    void this.begin()
  }

  runCopy(copy: SimulatedProcess, stopped: (why: HarmonyError) => void): void {
    const onEvent = (event: DatabaseEvent): void => {
      if (event.type === 'error') stopped(event.error)
    }
    const peer = this.run.cluster.peer(copy.name, { onEvent })
    const begin = async (): Promise<void> => {
      await peer.start()
      await peer.enter()
    }
    begin().catch(error => {
      if (isHarmonyError(error)) stopped(error)
      else this.run.violate(`${copy.name}: ${said(error)}`)
    })
  }

  wiped(): void {
    this.joined = false
    this.hasOwnData = false
    this.way = undefined
  }

  /** Handles an event of its database. */
  hear(event: DatabaseEvent): void {
    if (event.type === 'error' && ['STORAGE_LOST', 'CORRUPT', 'QUOTA'].includes(event.error.code)) {
      this.fail('stopped', event.error)
    }
  }

  private fail(what: string, error: unknown): void {
    if (isHarmonyError(error)) this.failure = error
    if (!isHarmonyError(error) || !isDisksFault(this.process.disk, error)) {
      this.run.violate(`${this.name} ${what}: ${said(error)}`)
    }
  }

  transferLeadership(): void {
    // The transfer may be refused, or never be answered.
    this.peer.db.cluster.transferLeadership().catch(() => {})
  }

  work(): void {
    const { life } = this
    for (let n = 0; n < clientsOfPeer; n++) this.employ(this.client(life, `${this.name}.${life}.${n}`))
  }

  /** Works with its own data, and goes on when it has given that up. */
  private settle(): void {
    const { life, run } = this
    const client = keepList({
      name: `${this.name}.${life}`,
      db: this.peer.db,
      hasJoined: () => this.joined,
      goesOn: async () => {
        await this.pause(5 + this.random.below(200))
        return !run.stopped && !this.isAstray
      },
      violate: text => run.violate(text),
    })
    this.employ(client)
  }

  private employ(client: Promise<void>): void {
    const { life } = this
    this.working++
    client.then(
      () => {
        if (life === this.life) this.working--
      },
      error => this.run.violate(`a client of ${this.name} stopped: ${said(error)}`),
    )
  }

  /** Makes one call. False if the process died; the history then has no end of this call. */
  async call(client: string, { invoke, run, unknown, isPatient }: Step): Promise<boolean> {
    const { recorder } = this.run
    const { life, departures } = this
    const wasOutside = this.hasLeft && !this.hasEntered
    recorder.invoke(client, invoke)
    try {
      const answer = await run(this.peer.db)
      if (life !== this.life) return false
      recorder.end(client, 'ok', answer)
    } catch (error) {
      if (life !== this.life) return false
      if (error instanceof GivenUp) recorder.end(client, 'fail')
      else if (isHarmonyError(error)) {
        if (error.maybeCommitted) recorder.end(client, 'info', unknown?.())
        else recorder.end(client, 'fail')
        const isExpected = expected.includes(error.code) || (error.code === 'NOT_MEMBER' && this.hasLeft)
        const causes = {
          hasLeft: wasOutside || departures !== this.departures,
          disk: this.process.disk,
          hasNoSpaces: insideOf(this.peer)?.spaces.list().length === 0,
        }
        if (isPatient === true && !(hasListedCause(error, causes) && hasRightCode(error, ['NOT_MEMBER'])))
          this.run.violate(`patience: a call of ${client} ended with ${said(error)}`)
        else if (!isExpected && !isDisksFault(this.process.disk, error))
          this.run.violate(`a call of ${client} ended with ${said(error)}`)
      } else throw error
    }
    return true
  }

  private get isOpen(): boolean {
    try {
      return this.peer.db !== undefined
    } catch {
      return false
    }
  }

  private async client(life: number, name: string): Promise<void> {
    for (;;) {
      await this.pause(5 + this.random.below(200))
      if (this.run.stopped || this.isAstray) return
      const { crowdChance, workload } = this.run
      const isCrowd = crowdChance > 0 && this.isLeader && this.random.chance(crowdChance)
      await (isCrowd ? this.crowd(name) : this.call(name, workload.step()))
      if (life !== this.life) return
    }
  }

  /** Makes many calls at once, and sometimes hands over the leadership amid them. */
  private crowd(name: string): Promise<unknown> {
    const calls = Array.from({ length: crowdSize }, (_, n) => this.call(`${name}.${n}`, this.run.workload.step()))
    if (this.random.chance(0.25)) this.transferLeadership()
    return Promise.all(calls)
  }

  /** By the process's own clock. Never ends if the process dies. */
  private pause(ms: number): Promise<void> {
    return new Promise(resolve => void this.process.platform.clock.after(ms, resolve))
  }

  /** @throws Errors that a retry cannot help with. */
  private async attempt(life: number, pauseMs: number, what: () => Promise<unknown>): Promise<void> {
    for (;;) {
      if (life !== this.life) return
      try {
        await what()
        return
      } catch (error) {
        const full = isHarmonyError(error, 'QUOTA')
        const late = isHarmonyError(error, 'TIMEOUT') || isHarmonyError(error, 'NO_QUORUM')
        if (life !== this.life) return
        // A new peer has replaced it, and was not told to join yet.
        const replaced = isHarmonyError(error, 'CORRUPT') && this.failure === undefined
        if (!full && !late && !replaced) throw error
        await this.pause(pauseMs)
      }
    }
  }
}

/** Where members stray to. No fault meets the peer there. */
async function openOtherRoom(cluster: SimulatedCluster): Promise<void> {
  const host = cluster.peer('host')
  const db = await host.start()
  await host.enter({ room: otherRoom, bootstrap: true })
  await db.put('own', 'data')
}

function said(error: unknown): string {
  if (isHarmonyError(error)) return `${error.code}: ${error.message}`
  return error instanceof Error ? (error.stack ?? error.message) : String(error)
}
