/**
 * A simulated signaling server. It has rooms, carries small messages between the sessions in a
 * room, and guarantees nothing. It can be down, or unreachable for one process. Sessions then
 * receive `down`, and `open` when it is back.
 *
 * With the option `relay` it has pipes (`pipe.ts`). After a change of address a session looks open
 * and carries nothing, until a probe or the missing heartbeats reveal that.
 *
 * A room may be a door, at which guests open pipes to keepers (`network/server/door.ts`). A keeper
 * that is frozen or partitioned stays there, so that guests meet keepers which do not answer. Doors
 * have no limit on connections or rates.
 */

import { crc32c } from '../../../src/base/checksum.ts'
import { type PeerId, peerId } from '../../../src/base/ids.ts'
import { randomBytes } from '../../../src/base/random.ts'
import { encodeText } from '../../../src/base/text.ts'
import { isDoorName } from '../../../src/engine/mesh/door.ts'
import type {
  Pipe,
  PipeMedium,
  Rendezvous,
  RendezvousEvents,
  RendezvousSession,
  WitnessOffer,
} from '../../../src/platform.ts'
import { Door, isKeeper } from '../../network/server/door.ts'
import type { NetworkConditions } from '../conditions.ts'
import type { Incarnation } from '../incarnation.ts'
import { SimulatedLink } from './link.ts'
import { refusedPipe, SimulatedPipe } from './pipe.ts'
import type { Switchboard } from './transport.ts'

/** How long a session waits for the answer to a probe, and for heartbeats. */
const probeMs = 2000
const heartbeatsMs = 45_000

interface Session {
  readonly room: string
  readonly self: PeerId
  readonly process: Incarnation
  /** The name of its process. */
  readonly address: string
  /** Undefined unless its room is a door. */
  readonly door: Door<Session> | undefined
  readonly events: RendezvousEvents
  state: 'new' | 'open' | 'down'
  /** Its connection is from a former address. */
  stale: object | undefined
  readonly takesPipes: boolean
  closed: boolean
}

/** One incarnation of the server's witness. The server is down once it has ended. */
interface Witness {
  readonly process: Incarnation
  accept(pipe: Pipe, challenge: Uint8Array, from: string): void
}

export class SignalingServer {
  private readonly url: string
  private witness: Witness | undefined
  private readonly conditions: NetworkConditions
  private readonly sessions = new Set<Session>()
  private readonly unreachable = new Set<string>()
  private readonly board: Switchboard
  private readonly pipes = new Map<SimulatedLink, readonly Session[]>()
  private readonly doors = new Map<string, Door<Session>>()
  private downNow = false
  /** The name of the process that runs this server beside its own peer, as `serve` does. */
  host: string | undefined

  constructor(board: Switchboard, url = 'wss://signal.example/signal') {
    this.url = url
    this.board = board
    this.conditions = board.conditions
  }

  setDown(down: boolean): void {
    this.downNow = down
    for (const session of this.sessions) this.reconsider(session)
  }

  /** The server restarts with it. */
  setWitness(witness: Witness): void {
    this.witness = witness
    for (const session of this.sessions) {
      session.process.soon('rendezvous state', () => this.tell(session, 'down', 'the signaling server restarts'))
      this.reconsider(session)
    }
  }

  setReachable(process: string, reachable: boolean): void {
    if (reachable) this.unreachable.delete(process)
    else this.unreachable.add(process)
    for (const session of this.sessions) if (session.process.name === process) this.reconsider(session)
  }

  changeAddress(process: string): void {
    for (const session of this.sessions) {
      if (session.process.name !== process || session.state !== 'open') continue
      session.stale ??= {}
      this.replaceLater(session, heartbeatsMs)
    }
  }

  /** The link is a pipe. */
  carries(link: SimulatedLink): boolean {
    return this.pipes.has(link)
  }

  processDied(process: Incarnation): void {
    if (process === this.witness?.process) for (const session of this.sessions) this.reconsider(session)
    for (const session of this.sessions) if (session.process === process) this.forget(session)
  }

  rendezvousOf(process: Incarnation): Rendezvous {
    return { connect: (room, self, events) => this.connect(process, room, self, events) }
  }

  private connect(process: Incarnation, room: string, self: PeerId, events: RendezvousEvents): RendezvousSession {
    const takesPipes =
      (this.conditions.options.relay === true || this.witness !== undefined) && events.onPipe !== undefined
    const session: Session = {
      room,
      self,
      process,
      address: process.name,
      door: takesPipes && isDoorName(room) ? this.doorOf(room) : undefined,
      events,
      state: 'new',
      stale: undefined,
      takesPipes,
      closed: false,
    }
    this.sessions.add(session)
    process.after(2 * this.conditions.delayMs(process.name), 'rendezvous', () => this.reconsider(session))
    return {
      send: (to, message) => this.send(session, to, message),
      relay: takesPipes
        ? { mediumTo: to => this.mediumOf(session, to), open: to => this.openPipe(session, to) }
        : undefined,
      probe: () => this.replaceLater(session, probeMs),
      close: () => {
        session.closed = true
        this.forget(session)
        for (const [link, ends] of this.pipes) link.ends[ends.indexOf(session)]?.close('left the server')
      },
    }
  }

  private forget(session: Session): void {
    this.sessions.delete(session)
    this.leaveDoor(session)
  }

  private doorOf(room: string): Door<Session> {
    const door = this.doors.get(room) ?? new Door<Session>(this.conditions.random)
    this.doors.set(room, door)
    return door
  }

  private enterDoor(session: Session): void {
    const { door, room, events } = session
    door?.add(session, isKeeper({ room, pass: events.pass, pipes: true }))
    events.onKeepers?.(door?.keepers.size)
    if (door?.keepers.has(session)) this.announceKeepers(door)
  }

  private leaveDoor(session: Session): void {
    const { door } = session
    if (door === undefined) return
    const wasKeeper = door.keepers.has(session)
    door.remove(session, this.conditions.scheduler.nowMs)
    if (wasKeeper) this.announceKeepers(door)
    // The server tells the other end, also if this one has crashed or is partitioned from it.
    for (const [{ ends }, sessions] of this.pipes) {
      const at = sessions.indexOf(session)
      if (at >= 0) ends[1 - at]!.closeLater(ends[at]!.settledInMs() + this.conditions.delayMs(), 'left the server')
    }
  }

  private announceKeepers(door: Door<Session>): void {
    for (const session of this.sessions) {
      if (session.door !== door) continue
      session.process.after(this.conditions.delayMs(session.address), 'keepers', () => {
        if (!session.closed && session.state === 'open' && !session.stale) session.events.onKeepers?.(door.keepers.size)
      })
    }
  }

  /** A stale session gets a new connection after this time. */
  private replaceLater(session: Session, delayMs: number): void {
    const { stale, process } = session
    if (stale === undefined) return
    process.after(delayMs, 'rendezvous is silent', () => {
      if (session.closed || session.stale !== stale) return
      this.tell(session, 'down', 'the signaling server went silent')
      // TCP, TLS and the upgrade.
      process.after(6 * this.conditions.delayMs(process.name), 'rendezvous', () => this.reconsider(session))
    })
  }

  private mediumOf(session: Session, to: PeerId): PipeMedium | undefined {
    if (session.closed || session.state !== 'open') return undefined
    const isHost = ({ process, self }: Session): boolean =>
      process.name === this.host && [session.self, to].includes(self)
    return [...this.sessions].some(isHost) ? 'websocket' : 'relay'
  }

  private openPipe(from: Session, to: PeerId): Pipe | undefined {
    const { conditions } = this
    const medium = this.mediumOf(from, to)
    if (medium === undefined) return undefined
    const other = this.reaches(from) ? this.targetOf(from, to) : undefined
    if (other === undefined || !this.reaches(other)) {
      return refusedPipe(medium, from.process, 2 * conditions.delayMs(from.process.name), 'the other peer is not there')
    }
    const link = this.link([from.process, other.process], [from, other])
    other.process.after(conditions.delayMs(from.process.name, other.process.name), 'pipe', () => {
      const pipe = new SimulatedPipe(medium, link.ends[1])
      if (other.closed) pipe.close('left the server')
      else other.events.onPipe!(from.door ? peerId(from.door.tagOf(from)) : from.self, pipe)
    })
    return new SimulatedPipe(medium, link.ends[0])
  }

  private targetOf(from: Session, to: PeerId): Session | undefined {
    const isThere = (other: Session): boolean =>
      other.room === from.room && other.self === to && other.takesPipes && other.state === 'open' && this.reaches(other)
    if (from.door === undefined) return [...this.sessions].findLast(isThere)
    // DOOR1
    const hasPipe = [...this.pipes].some(([link, [opener]]) => opener === from && !link.ends[0].closed)
    return hasPipe || from.door.keepers.has(from) ? undefined : from.door.keeperAt(to)
  }

  private link(processes: readonly [Incarnation, Incarnation], sessions: readonly Session[]): SimulatedLink {
    const { conditions, board } = this
    const link = new SimulatedLink(conditions, processes, () => {
      board.links.delete(link)
      this.pipes.delete(link)
    })
    board.links.add(link)
    this.pipes.set(link, sessions)
    link.reconsider()
    if (sessions.some(({ stale }) => stale !== undefined)) link.fallSilent()
    return link
  }

  private offerOf(witness: Witness, session: Session): WitnessOffer {
    const challenge = randomBytes(this.conditions.random, 16)
    const open = (): Pipe => {
      if (!witness.process.alive) return refusedPipe('websocket', session.process, 1, 'the server is down')
      const { ends } = this.link([session.process, witness.process], [session])
      const accept = () => witness.accept(new SimulatedPipe('websocket', ends[1]), challenge, session.process.name)
      witness.process.soon('pipe', accept)
      return new SimulatedPipe('websocket', ends[0])
    }
    return { challenge, open }
  }

  private tell(session: Session, state: 'open' | 'down', reason: string): void {
    if (session.closed || session.state === state) return
    session.state = state
    session.stale = undefined
    for (const [link, ends] of this.pipes) {
      if (!ends.includes(session)) continue
      for (const [i, end] of link.ends.entries()) {
        end.abandon()
        end.closeLater(ends[i] === session ? 0 : this.conditions.delayMs(), 'a connection to the server was lost')
      }
    }
    if (state === 'down') this.leaveDoor(session)
    const { witness, url } = this
    session.events.onState(state, reason, witness && { url })
    if (state === 'open') session.events.onWitness?.(url, witness && this.offerOf(witness, session))
    if (state === 'open' && !session.closed) this.enterDoor(session)
  }

  private reaches(session: Session): boolean {
    return !this.downNow && this.witness?.process.alive !== false && !this.unreachable.has(session.process.name)
  }

  private reconsider(session: Session): void {
    session.process.soon('rendezvous state', () => {
      const state = this.reaches(session) ? 'open' : 'down'
      this.tell(session, state, state === 'open' ? 'connected' : 'the signaling server is out of reach')
    })
  }

  private send(from: Session, to: string, message: unknown): void {
    if (from.door !== undefined) return
    if (from.closed || !from.process.alive || from.state !== 'open' || from.stale || !this.reaches(from)) return
    const text = JSON.stringify(message)
    const { conditions } = this
    for (const session of this.sessions) {
      if (session === from || session.room !== from.room || (to !== '*' && to !== session.self)) continue
      if (conditions.random.chance(conditions.options.rendezvousLossChance)) continue
      const linesMs = [from, session].reduce((ms, end) => ms + (conditions.lineOf(end.process.name)?.delayMs() ?? 0), 0)
      session.process.after(2 * conditions.delayMs() + linesMs, 'introduction', () => {
        if (session.closed || session.state !== 'open' || session.stale || !this.reaches(session)) return
        conditions.scheduler.note(crc32c(encodeText(text)))
        session.events.onMessage(from.self, JSON.parse(text))
      })
    }
  }
}
