/**
 * A network that loses, repeats and reorders messages, and clients that write over it. One random
 * generator decides everything, so a run repeats from its seed.
 */
import { HarmonyError } from '../../../../src/base/errors.ts'
import type { GroupId } from '../../../../src/base/ids.ts'
import type { SeededRandom } from '../../../../src/base/random.ts'
import type { WriteRequest, WriteResult } from '../../../../src/engine/cluster/clients/write-request.ts'
import type { Write } from '../../../../src/engine/raft-group/state-machine/command.ts'
import type { Outcome } from '../../../../src/engine/raft-group/state-machine/sessions.ts'

/** A group that clients write to. */
export interface Receiver {
  open(session: string): void
  write(session: string, floor: number, write: Write): Outcome
}

export class Network {
  readonly random: SeededRandom
  private readonly loss: number
  /** How often a process gives up a call, each time it looks. */
  readonly impatience: number
  private messages: (() => void)[] = []
  /** Messages that take long, and copies that arrive after the original. */
  private late: (() => void)[] = []
  nowMs = 0
  /** From now on every message arrives once, and no call is given up. */
  isCalm = false

  constructor(random: SeededRandom) {
    this.random = random
    this.loss = random.pick([0.01, 0.05, 0.3])
    this.impatience = random.pick([0.005, 0.02, 0.2])
  }

  get isIdle(): boolean {
    return this.messages.length + this.late.length === 0
  }

  /** @param lag How often a message takes long. */
  send(deliver: () => void, lag = 0): void {
    if (this.isCalm) {
      this.messages.push(deliver)
      return
    }
    if (this.random.chance(0.1)) this.late.push(deliver)
    if (this.random.chance(this.loss)) return
    const lane = this.random.chance(lag) ? this.late : this.messages
    lane.push(deliver)
  }

  deliverOne(): void {
    const from = this.messages.length === 0 || this.random.chance(0.03) ? this.late : this.messages
    if (from.length === 0) return
    const at = this.random.below(from.length)
    const deliver = from[at]!
    from[at] = from.at(-1)!
    from.pop()
    deliver()
  }
}

interface Pending {
  readonly group: Receiver
  readonly request: WriteRequest
  readonly done: (result: WriteResult) => void
  session: string
  write: Write
}

/** Writes of one process. Each is sent until an answer arrives, or the process gives up. */
export class Sender {
  private readonly network: Network
  private readonly groups: ReadonlyMap<GroupId, Receiver>
  private readonly sessions = new Map<Receiver, { readonly id: string; nextSerial: number }>()
  private readonly pending = new Set<Pending>()
  private isAlive = true
  /** Some processes are slow, so that others act between their steps. */
  private readonly lag: number

  constructor(network: Network, groups: ReadonlyMap<GroupId, Receiver>) {
    this.network = network
    this.groups = groups
    this.lag = network.random.pick([0, 0, 0.5])
  }

  readonly write = (
    to: GroupId,
    request: WriteRequest,
    _timeoutMs: number,
    done: (result: WriteResult) => void,
  ): void => {
    if (!this.isAlive) return
    const group = this.groups.get(to)!
    const pending = { group, request, done, ...this.numbered(group, request) }
    this.pending.add(pending)
    this.send(pending)
  }

  /** The process dies. Its messages may still arrive. */
  stop(): void {
    this.isAlive = false
    this.pending.clear()
  }

  tick(): void {
    const { random, isCalm, impatience } = this.network
    for (const pending of [...this.pending]) {
      if (!isCalm && random.chance(impatience)) {
        this.pending.delete(pending)
        pending.done({ error: new HarmonyError('COMMIT_UNKNOWN', 'no answer came in time') })
      } else if (random.chance(0.3)) {
        // What an idempotency key protects may be repeated in a new session.
        if (pending.request.idempotencyKey !== undefined && random.chance(0.3)) {
          this.sessions.delete(pending.group)
          Object.assign(pending, this.numbered(pending.group, pending.request))
        }
        this.send(pending)
      }
    }
  }

  private numbered(group: Receiver, request: WriteRequest): Pick<Pending, 'session' | 'write'> {
    let session = this.sessions.get(group)
    if (session === undefined) {
      session = { id: idOf(this.network.random), nextSerial: 1 }
      this.sessions.set(group, session)
      group.open(session.id)
    }
    return { session: session.id, write: { ...request, ranges: request.ranges ?? [], serial: session.nextSerial++ } }
  }

  private send(pending: Pending): void {
    const { group, session, write } = pending
    let floor = write.serial
    for (const one of this.pending) if (one.session === session) floor = Math.min(floor, one.write.serial)
    this.network.send(() => {
      const outcome = group.write(session, floor, write)
      this.network.send(() => this.answered(pending, write, outcome))
    }, this.lag)
  }

  private answered(pending: Pending, write: Write, outcome: Outcome): void {
    // The leader adds the changes of a commit when it knows the transaction, so it is sent again.
    if (outcome.type === 'unready' || pending.write !== write || !this.pending.delete(pending)) return
    const isLost = outcome.type === 'stale' || outcome.type === 'noSession'
    pending.done(isLost ? { error: new HarmonyError('COMMIT_UNKNOWN', outcome.type) } : { outcome })
  }
}

export function idOf(random: SeededRandom): string {
  let id = ''
  for (let i = 0; i < 4; i++) id += random.uint32().toString(16).padStart(8, '0')
  return id
}
