/**
 * Gives a tab exactly-once writes and read-your-writes in one space (shard), although the holder,
 * the tab that runs the peer, may change at any time.
 *
 * Writes use client sessions, as in Raft. The tab opens a session in the replicated state machine,
 * and gives each write a name: that session and a serial number (WRITE5). A write that is sent
 * again under its name gets its first result. Each write also carries the floor, the lowest serial
 * without an answer, below which results may be forgotten.
 *
 * For reads, the tab remembers the newest versions that it has written and seen. Before its first
 * local read at a new holder, it checks that the holder has applied them (`catchUp`).
 *
 * RPC8  A write keeps its name until a holder proves that it was not executed under that name.
 * RPC9  A session is open before its first write is sent. So an unknown session has ended, and a
 *       repeated write never opens it again.
 * RPC10  A local read sees the tab's own writes, also if the new holder has not applied them yet.
 * RPC15  A write that a holder has refused is not sent again after a later one, which it would
 *       overwrite. So it waits for the answers to the later ones that have left, as in the queue
 *       of a peer (QUEUE3).
 */
import { HarmonyError, isHarmonyError } from '../../base/errors.ts'
import { SerialWindow } from '../../base/serial-window.ts'
import { outcomesLeftMax } from '../../engine/cluster/clients/session-limits.ts'
import { hasFound } from '../../engine/raft-group/versioned.ts'
import { timeoutMsDefault } from '../options/options.ts'
import { overtaken } from '../ports/conflicts.ts'
import type { CorePrepare, CoreReadOptions, CoreWrite, NamedAnswer } from '../ports/ports.ts'
import type { Connection, SpaceName } from './client.ts'
import { insertInOrder, type TabCall, unanswered } from './tab-call.ts'

/** Half of the answers that a session remembers (`outcomesPerSessionMax`). */
const windowMax = 2048

type Level = CoreReadOptions['consistency']

interface Session {
  readonly id: string
  readonly cluster: string
  nextSerial: number
  /** The floor of the latest write. */
  sentFloor: number
  /** The highest serial that a holder has handed back. */
  refusedAt: number
  /** The lowest serial here is the floor. */
  readonly unanswered: SerialWindow<NamedWrite>
}

export interface NamedWrite {
  readonly call: TabCall
  /** The cluster that the caller knew. The versions in its conditions mean nothing in another. */
  readonly cluster: string
  name: { readonly session: Session; readonly serial: number } | undefined
}

/** A write that waits for a session, for room in its window, or for later writes (RPC15). */
interface Waiting {
  readonly call: TabCall
  readonly connection: Connection
  readonly go: () => void
  readonly reject: (error: unknown) => void
}

export class TabSpace {
  private readonly name: SpaceName
  private readonly cluster: () => string
  private session: Session | undefined
  private waiting: Waiting[] = []
  /** The connection on which a session is being opened. */
  private openingOn: Connection | undefined
  /** The order of the latest write that was committed. */
  private lastCommitted = 0
  /** The same among the ordered writes, with those whose outcome is unknown. */
  private lastOrdered = 0
  /** The order of the latest write that has left. */
  private lastSent = 0
  /** The newest version that this tab has written, and the newest that it knows of otherwise. */
  private marks = { cluster: '', written: '', seen: '' }
  /** Changes that no holder is known to have applied, and whose versions the tab was not told. */
  private readonly unconfirmed = new Set<object>()
  /** The holder that is known to have applied all of these. */
  private caughtUpOn: Connection | undefined

  /** @param cluster The id of the cluster, as the holder has pushed it last. */
  constructor(name: SpaceName, cluster: () => string, connection: Connection) {
    this.name = name
    this.cluster = cluster
    this.caughtUpOn = connection
  }

  /** Undefined until the tab has written in this cluster. */
  get sessionId(): string | undefined {
    return this.session?.cluster === this.cluster() ? this.session.id : undefined
  }

  /** Sends the write until it has an outcome, or the connection fails. */
  async write(write: NamedWrite, connection: Connection): Promise<NamedAnswer> {
    const { call } = write
    if (call.refusal !== undefined && this.mayBeOvertaken(call)) throw call.refusal
    const isNext = this.waiting.length === 0 && call.order > this.lastSent && this.hasRoom()
    for (let isReady = write.name !== undefined || isNext; ; isReady = false) {
      const answer = await (isReady ? this.send(write, connection) : this.sendLater(write, connection))
      if (!('unexecuted' in answer)) {
        this.lastCommitted = Math.max(this.lastCommitted, call.order)
        this.mayHaveCommitted(call)
        return answer
      }
      if (answer.unexecuted === 'noSession' && write.name?.session === this.session) this.session = undefined
      call.isUnderWay = false
      call.maybeCommitted = false
      if (write.name !== undefined && isOrdered(call))
        write.name.session.refusedAt = Math.max(write.name.session.refusedAt, write.name.serial)
      // Only `sendLater` lets the waiting writes go on, so that none of them passes this one.
      unname(write)
      if (call.isOver || (answer.unexecuted === 'busy' && call.leftMs === 1)) throw stillBusy()
    }
  }

  /** Whether a later write was committed before this one, whose refusal is then final (RPC15). */
  hasOvertaken({ method, order }: TabCall): boolean {
    return method === 'write' && order < this.lastCommitted
  }

  private mayBeOvertaken(call: TabCall): boolean {
    if (this.hasOvertaken(call)) return true
    // A later write is with the holder, or was with one that has ended.
    for (const { call: later } of this.session?.unanswered ?? [])
      if (later.order > call.order && later.refusal === undefined && (later.isUnderWay || later.maybeCommitted))
        return true
    return false
  }

  /** Releases the write's serial number: the tab no longer waits for an answer under it. */
  ended(write: NamedWrite): void {
    if (write.call.maybeCommitted) this.mayHaveCommitted(write.call)
    unname(write)
    this.admit()
  }

  private mayHaveCommitted(call: TabCall): void {
    if (isOrdered(call)) this.lastOrdered = Math.max(this.lastOrdered, call.order)
  }

  /**
   * Whether an ordered write has to wait for the answers to later ones. It also waits until the
   * floor has passed the refused writes, because until then the holder hands it back (QUEUE4).
   */
  private mustWait(call: TabCall): boolean {
    const { unanswered, refusedAt } = this.session as Session
    if (call.order > this.lastSent || !isOrdered(call)) return false
    if ((unanswered.firstSerial ?? Infinity) <= refusedAt) return true
    for (const { call: later } of unanswered) if (later.order > call.order && isOrdered(later)) return true
    return false
  }

  /** Lets the state machine forget the last outcomes, if all writes are answered (WRITE11). */
  releaseOutcomes(connection: Connection): void {
    const { session } = this
    if (session === undefined || session.unanswered.size > 0 || session.cluster !== this.cluster()) return
    const floor = session.nextSerial
    if (floor - session.sentFloor <= outcomesLeftMax) return
    session.sentFloor = floor
    const name = { session: session.id, serial: floor - 1, floor, isRepeated: false }
    const write = { ops: [], checks: [], idempotencyKey: undefined, timeoutMs: timeoutMsDefault }
    connection.ask(this.name, 'writeNamed', write, name).catch(() => {})
  }

  /** The holder has ended, so the writes that wait here have to wait for the next one. */
  interrupt(error: unknown): void {
    for (const { reject } of this.waiting.splice(0)) reject(error)
  }

  private hasRoom(): boolean {
    if (this.session?.cluster !== this.cluster()) return false
    const { nextSerial, unanswered } = this.session
    return nextSerial - (unanswered.firstSerial ?? nextSerial) < windowMax
  }

  private send(write: NamedWrite, connection: Connection): Promise<NamedAnswer> {
    const { call, cluster } = write
    if (write.name === undefined) {
      const session = this.session as Session
      write.name = { session, serial: session.nextSerial++ }
      session.unanswered.add(write.name.serial, write)
    }
    const { session, serial } = write.name
    const isRepeated = call.maybeCommitted
    if (isRepeated && session.cluster !== this.cluster()) return Promise.reject(unanswered('its cluster is gone'))
    const [request, as] = call.argsNow() as [CoreWrite, CorePrepare?]
    const { checks, ranges = [], lineage: timeline } = request
    const bound = timeline === undefined && hasFound({ checks, ranges }) ? { ...request, lineage: cluster } : request
    session.sentFloor = session.unanswered.firstSerial ?? serial
    this.lastSent = Math.max(this.lastSent, call.order)
    const name = { session: session.id, serial, floor: session.sentFloor, isRepeated }
    return call.send(connection, 'writeNamed', [bound, name, as]) as Promise<NamedAnswer>
  }

  private sendLater(write: NamedWrite, connection: Connection): Promise<NamedAnswer> {
    const { call } = write
    call.waitsHere = true
    return new Promise<NamedAnswer>((resolve, reject) => {
      connection.assertOpen()
      const go = (): void => resolve(this.send(write, connection))
      insertInOrder(this.waiting, { call, connection, go, reject })
      this.admit()
    })
  }

  /** Sends the waiting writes that fit, and opens a session for them if there is none. */
  private admit(): void {
    let taken = 0
    for (; taken < this.waiting.length && this.hasRoom(); taken++) {
      const { call, go, reject } = this.waiting[taken] as Waiting
      if (call.isOver) reject(undefined)
      else if (call.order < this.lastOrdered && isOrdered(call)) reject(overtaken())
      else if (this.mustWait(call)) break
      else go()
    }
    if (taken > 0) this.waiting.splice(0, taken)
    const connection = this.waiting[0]?.connection
    if (connection !== undefined && this.session?.cluster !== this.cluster() && this.openingOn !== connection)
      void this.open(connection)
  }

  /** Opens sessions for as long as a write waits for one. */
  private async open(connection: Connection): Promise<void> {
    this.openingOn = connection
    while (!connection.hasEnded && this.session?.cluster !== this.cluster()) {
      const first = this.waiting.find(({ call }) => !call.isOver)
      if (first === undefined) break
      try {
        const id = await connection.ask(this.name, 'openSession', first.call.leftMs)
        this.session = {
          id,
          cluster: this.cluster(),
          nextSerial: 1,
          sentFloor: 1,
          refusedAt: 0,
          unanswered: new SerialWindow(),
        }
        this.admit()
      } catch (error) {
        if (connection.hasEnded) break
        // Only the time of the first write has run out.
        const failed = isHarmonyError(error, 'TIMEOUT') ? this.waiting.indexOf(first) + 1 : this.waiting.length
        for (const { reject } of this.waiting.splice(0, failed)) reject(error)
      }
    }
    if (this.openingOn === connection) this.openingOn = undefined
  }

  mark(kind: 'written' | 'seen', version: string): void {
    const cluster = this.cluster()
    if (this.marks.cluster !== cluster) this.marks = { cluster, written: '', seen: '' }
    if (version > this.marks[kind]) this.marks[kind] = version
  }

  /**
   * Records a change whose version in this space the tab is not told. It asks the holder for a
   * version, because otherwise each later holder would need a leader before its first local read.
   */
  changed(connection: Connection): void {
    const change = {}
    this.unconfirmed.add(change)
    this.confirm([change], connection, 'local', timeoutMsDefault).catch(() => {})
  }

  /**
   * Learns a version that includes these changes. `isWhole` makes the snapshot wait for this
   * space's parts of commits across spaces.
   */
  private async confirm(changes: readonly object[], connection: Connection, consistency: Level, timeoutMs: number) {
    this.mark('seen', await this.versionAt(connection, { consistency, timeoutMs, isWhole: true }))
    for (const change of changes) this.unconfirmed.delete(change)
  }

  private async versionAt(connection: Connection, options: Omit<CoreReadOptions, 'maxStalenessMs'>): Promise<string> {
    const { name, version } = await connection.ask(this.name, 'snapshot', {
      ...options,
      maxStalenessMs: 0,
      isOfStore: true,
    })
    connection.send(this.name, 'release', [name])
    return version
  }

  /** The space was dropped, and its versions and sessions with it. */
  dropped(): void {
    this.session = undefined
    this.marks = { cluster: this.cluster(), written: '', seen: '' }
  }

  isCaughtUp(connection: Connection): boolean {
    return this.caughtUpOn === connection
  }

  /**
   * Resolves once the holder has applied all that this tab has written or seen. A new holder
   * normally finds that in its own log (SHOWN1). In a store that 0.3 has left, it may have to
   * ask the leader. Without a leader, local reads are refused only if the tab's own writes are
   * missing.
   * @param expectsLeader The holder has just started, so NO_QUORUM is a reason to try again.
   * @returns False if local reads go ahead though the holder may be behind.
   */
  async catchUp(connection: Connection, timeoutMs: number, expectsLeader: boolean): Promise<boolean> {
    const applied = await this.versionAt(connection, { consistency: 'local', timeoutMs, isWhole: false })
    const { written = '', seen = '' } = this.marks.cluster === this.cluster() ? this.marks : {}
    let isCurrent = true
    if (applied < written || applied < seen || this.unconfirmed.size > 0) {
      try {
        await this.confirm([...this.unconfirmed], connection, 'linearizable', timeoutMs)
      } catch (error) {
        if (applied < written || expectsLeader || !isHarmonyError(error, 'NO_QUORUM')) throw error
        isCurrent = false
      }
    }
    this.caughtUpOn = connection
    return isCurrent
  }
}

const isOrdered = ({ method, args }: TabCall): boolean =>
  method === 'write' && (args[0] as CoreWrite).isOrdered === true

function unname(write: NamedWrite): void {
  write.name?.session.unanswered.delete(write.name.serial)
  write.name = undefined
}

const stillBusy = (): HarmonyError =>
  new HarmonyError(
    'CONFLICT',
    'transactions across spaces kept a key of this write locked; nothing was written. Try again',
    {
      retryable: true,
    },
  )
