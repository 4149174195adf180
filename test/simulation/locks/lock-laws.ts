/**
 * Records what programs see of one lock, and checks its laws. It reads no ticket, so the laws do
 * not depend on the protocol.
 *
 *   law 1  A former holder never commits.
 *   law 2  Tokens grow.
 *   law 3  Waiters get their turns in order.
 *   law 4  The signal fires before a successor begins, if timers run at the right rate.
 *   law 5  Once the faults are over, every request ends, and only with a documented error.
 */
import { type Lock, type LockOptions, locksOf } from '../../../integrations/locks/entry.ts'
import type { SimulatedCluster, SimulatedPeer } from '../../../platform/simulation/entry.ts'
import type { Database, TransactionOptions } from '../../../src/api/types.ts'
import { isHarmonyError } from '../../../src/base/errors.ts'

export interface Turn {
  /** The lock as its callback got it. */
  readonly lock: Lock<unknown>
  readonly beganMs: number
  signalMs: number
}

export interface LockRequest {
  readonly peer: SimulatedPeer
  readonly askedMs: number
  turn?: Turn
  /** `crashed`: its process is gone, so it never settles. Otherwise `ok` or an error's code. */
  outcome?: string
  endedMs: number
  /** The callback of a lost lock outlasts its request, and may still try to commit. */
  isWorking?: boolean
}

/** A guarded write, as it is stored. */
interface Write {
  /** The place of its request in `requests`. */
  readonly request: number
  readonly startedMs: number
}

/** A time in which law 4 promises nothing: for one peer's turns, or without `peer` for all. */
interface Exemption {
  readonly peer: SimulatedPeer | undefined
  readonly fromMs: number
  toMs: number
}

export interface Holding {
  readonly signal: AbortSignal
  /** On the device's clock, so it stops with the device. */
  sleep(ms: number): Promise<void>
  /** A guarded write that takes this long between its start and its commit. False: it failed. */
  write(slowMs?: number, options?: TransactionOptions): Promise<boolean>
}

export class LockLaws {
  readonly violations: string[] = []
  readonly requests: LockRequest[] = []
  readonly counts = { turns: 0, commits: 0, refusals: 0, takeovers: 0, ordered: 0 }
  private readonly cluster: SimulatedCluster
  private readonly exemptions: Exemption[] = []
  private writes = 0

  constructor(cluster: SimulatedCluster) {
    this.cluster = cluster
  }

  get pending(): LockRequest[] {
    return this.requests.filter(({ outcome }) => outcome === undefined)
  }

  /** @returns A function that ends the exemption from law 4. */
  exempt(peer?: SimulatedPeer): () => void {
    const exemption = { peer, fromMs: this.cluster.nowMs, toMs: Infinity }
    this.exemptions.push(exemption)
    return () => {
      exemption.toMs = Math.min(exemption.toMs, this.cluster.nowMs)
    }
  }

  crash(peer: SimulatedPeer, cache: 'lost' | 'kept' = 'lost'): void {
    peer.crash(cache)
    for (const request of this.requests.filter(one => one.peer === peer)) {
      request.isWorking = false
      this.end(request, 'crashed')
    }
  }

  request(peer: SimulatedPeer, options: LockOptions, work: (holding: Holding) => Promise<unknown>): LockRequest {
    const { cluster } = this
    const request: LockRequest = { peer, askedMs: cluster.nowMs, endedMs: Infinity }
    const index = this.requests.push(request) - 1
    const { clock } = cluster.world.process(peer.name).platform
    const sleep = (ms: number) => new Promise<void>(resolve => clock.after(ms, resolve))
    const endSteal = options.steal ? this.exempt() : undefined

    const hold = async (lock: Lock<unknown> | null): Promise<void> => {
      if (lock === null) return
      endSteal?.()
      const turn = { lock, beganMs: cluster.nowMs, signalMs: lock.signal.aborted ? cluster.nowMs : Infinity }
      lock.signal.addEventListener('abort', () => (turn.signalMs = cluster.nowMs))
      request.turn = turn
      this.counts.turns++
      const write: Holding['write'] = async (slowMs = 0, options = {}) => {
        const [key, value] = [['writes', this.writes++], { request: index, startedMs: cluster.nowMs }]
        try {
          // It reads nothing, so only the lock can keep it from committing.
          await lock.transaction(async tx => {
            if (slowMs > 0) await sleep(slowMs)
            tx.put(key, value)
          }, options)
          return true
        } catch (error) {
          if (this.codeOf(error) === 'ABORTED') this.counts.refusals++
          return false
        }
      }
      request.isWorking = true
      await work({ signal: lock.signal, sleep, write }).finally(() => (request.isWorking = false))
    }
    locksOf(peer.db as unknown as Database)
      .request('clock', options, hold)
      .then(
        () => this.end(request, 'ok'),
        error => this.end(request, this.codeOf(error)),
      )
    return request
  }

  /** Law 5. Advances time until these requests and their callbacks have ended. */
  async settle(requests: readonly LockRequest[] = this.requests): Promise<void> {
    const open = () => requests.filter(({ outcome, isWorking }) => outcome === undefined || isWorking)
    for (let step = 0; step < 600 && open().length > 0; step++) await this.cluster.advance(200)
    for (const request of open()) this.violations.push(`law 5: ${this.shown(request)} has not ended`)
  }

  /** Law 3, for requests that were stored in this order, and whose devices have kept answering. */
  checkOrder(line: readonly LockRequest[]): void {
    line.forEach((request, at) => {
      const before = line[at - 1]
      if (request.turn === undefined) this.violations.push(`law 3: ${this.shown(request)} had no turn`)
      else if (before?.turn !== undefined && request.turn.beganMs < before.turn.beganMs)
        this.violations.push(`law 3: ${this.shown(request)} has overtaken ${this.shown(before)}`)
      else this.counts.ordered++
    })
  }

  /** Law 1, by the writes that this peer has. */
  async checkCommits(peer: SimulatedPeer): Promise<void> {
    const stored = await this.cluster.run(peer.db.scan({ prefix: ['writes'] }, { timeoutMs: 60_000 }).toArray())
    stored.sort((a, b) => (a.version < b.version ? -1 : 1))
    this.counts.commits = stored.length
    let last: LockRequest | undefined
    for (const { value } of stored) {
      const { request: index, startedMs } = value as unknown as Write
      const request = this.requests[index]!
      const isSuccessor = ({ turn }: LockRequest) => turn !== undefined && turn.lock.token > request.turn!.lock.token
      const successor =
        last !== undefined && isSuccessor(last)
          ? last
          : this.requests.find(other => isSuccessor(other) && other.turn!.beganMs < startedMs)
      if (successor === undefined) last = request
      else this.violations.push(`law 1: ${this.shown(request)} has committed after ${this.shown(successor)}`)
    }
  }

  /** Laws 2 and 4. */
  checkTurns(): void {
    const held = this.requests.filter(({ turn }) => turn !== undefined)
    held.sort((a, b) => a.turn!.beganMs - b.turn!.beganMs)
    held.forEach((later, at) => {
      const { beganMs, lock, signalMs } = later.turn!
      for (const earlier of held.slice(0, at)) {
        const both = `${this.shown(later)} after ${this.shown(earlier)}`
        const { token } = earlier.turn!.lock
        const isExempt = this.isExempt(earlier, beganMs) || this.isExempt(later, beganMs)
        // A device that was paused just after its grant may begin late, as a former holder.
        const mayBeLate = isExempt && later.askedMs < earlier.turn!.beganMs
        if (lock.token === token || (lock.token < token && !mayBeLate)) this.violations.push(`law 2: ${both}`)
        if (!isExempt && signalMs > beganMs && Math.min(earlier.turn!.signalMs, earlier.endedMs) > beganMs)
          this.violations.push(`law 4: ${both}, whose signal had not fired`)
      }
      if (at > 0 && held[at - 1]!.outcome !== 'ok') this.counts.takeovers++
    })
  }

  private isExempt({ peer, askedMs }: LockRequest, atMs: number): boolean {
    return this.exemptions.some(one => (one.peer ?? peer) === peer && one.fromMs <= atMs && one.toMs >= askedMs)
  }

  private end(request: LockRequest, outcome: string): void {
    request.outcome ??= outcome
    request.endedMs = Math.min(request.endedMs, this.cluster.nowMs)
  }

  /** The loop in the manual goes on after exactly these errors. */
  private codeOf(error: unknown): string {
    const isKnown = isHarmonyError(error) && (error.code === 'ABORTED' || error.retryable || error.maybeCommitted)
    if (!isKnown) this.violations.push(`law 5: a call failed with ${error}`)
    return isHarmonyError(error) ? error.code : String(error)
  }

  private shown({ peer, askedMs, turn }: LockRequest): string {
    const held = turn === undefined ? '' : `, began at ${Math.round(turn.beganMs)} with ${turn.lock.token}`
    return `${peer.name} (asked at ${Math.round(askedMs)}${held})`
  }
}
