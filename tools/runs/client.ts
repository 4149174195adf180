/**
 * The client of a simulated member. It reads, writes, deletes and compares-and-sets a few keys, and
 * its calls are recorded for the history that is judged in the end.
 */

import type { Outcome } from '../../platform/simulation/checkers/recorder.ts'
import type { SimulatedProcess } from '../../platform/simulation/process.ts'
import type { TracedCall } from '../../platform/simulation/trace.ts'
import { HarmonyError } from '../../src/base/errors.ts'
import { timestamp } from '../../src/base/ids.ts'
import type { SeededRandom } from '../../src/base/random.ts'
import { decodeText, encodeText } from '../../src/base/text.ts'
import type { WriteRequest } from '../../src/engine/cluster/clients/write-request.ts'
import type { Peer } from '../../src/engine/cluster/peer.ts'
import { payloadOf, timestampOf } from '../../src/engine/raft-group/versioned.ts'
import type { View } from '../../src/engine/storage/engine.ts'
import { hasListedCause } from './patience.ts'
import { clientsOf, droppable, spaceOf } from './spaces.ts'

/** The last one is used only with many spaces, so that each of them has a key. */
export const allKeys: readonly string[] = ['a', 'b', 'c', 'd']
const keyBytes = new Map(allKeys.map(key => [key, encodeText(key)]))
const operationsMax = 60

/** What the clients of a run have in common. */
export interface Calls {
  readonly keys: readonly string[]
  /** Spaces beside the database itself, over which the keys are spread. */
  readonly spaces: number
  readonly clientsStopped: boolean
  /** Writes with an unknown outcome. */
  unknown: number
  refused: number
  /** Writes without a time limit that have got their outcome. */
  patient: number
  /** Whether the next write has no time limit. */
  choosePatience(): boolean
  violate(text: string): void
  began(peer: string, client: string, call: TracedCall): void
  ended(peer: string, client: string, outcome: Outcome, answer: TracedCall, error: string | undefined): void
}

/** The member that the client calls. */
export interface CalledMember {
  readonly name: string
  readonly process: SimulatedProcess
  readonly peer: Peer | undefined
  readonly joined: boolean
  /** Changes with each start and each crash, after which earlier calls are not answered. */
  readonly life: number
  /** How often it has left its room. */
  readonly departures: number
}

export class Client {
  private readonly calls: Calls
  private readonly member: CalledMember
  private readonly random: SeededRandom
  private operations = 0
  /** The operations that wait for an answer, by the name of their client. */
  private readonly pending = new Map<string, string | undefined>()

  constructor(calls: Calls, member: CalledMember, random: SeededRandom) {
    this.calls = calls
    this.member = member
    this.random = random
  }

  /** The outcome of pending calls is unknown. */
  crashed(): void {
    for (const client of [...this.pending.keys()]) this.end(client, 'info')
  }

  /** Makes operations, each after a pause, until the clients are stopped. */
  work(): void {
    this.member.process.platform.clock.after(this.random.between(5, 250), () => this.nextOperation())
  }

  private nextOperation(): void {
    if (this.calls.clientsStopped || this.operations >= operationsMax) return
    const { life } = this.member
    const again = (): void => {
      if (life === this.member.life) this.work()
    }
    // Before it has joined, the peer would write into a cluster of its own, which never merges with
    // the room's.
    if (this.member.peer === undefined || !this.member.joined) return again()
    this.operations++
    const { keys } = this.calls
    const key = keys[this.random.below(keys.length)]!
    const value = `${this.member.name}.${this.operations}`
    const dice = this.random.below(10)
    if (dice < 4) this.read(key, again)
    else if (dice < 7) this.write(key, value, undefined, again)
    else if (dice < 8) this.remove(key, again)
    else this.compareAndSet(key, value, again)
  }

  /** A call is pending. */
  get busy(): boolean {
    return this.pending.size > 0
  }

  /**
   * A linearizable read. `then` receives the value and its timestamp. Each `client` makes one call
   * at a time.
   */
  read(key: string, then: (value: string | undefined, at: number) => void, client = this.member.name): void {
    const { peer } = this.member
    if (peer === undefined) return
    this.begin(client, { op: 'get', key })
    const operation = (view: View): { value: string | undefined; at: number } => {
      const stored = view.get(keyBytes.get(key)!)
      if (stored === undefined) return { value: undefined, at: 0 }
      return { value: decodeText(payloadOf(stored)), at: timestampOf(stored) }
    }
    const { life } = this.member
    clientsOf(peer, spaceOf(key, this.calls.spaces)).read({ consistency: 'linearizable' }, 5000, operation, result => {
      if (life !== this.member.life) return
      if (result instanceof HarmonyError) this.refuse(client, result)
      else this.end(client, 'ok', heldIn(result.value))
      if (result instanceof HarmonyError) then(undefined, -1)
      else then(result.value, result.at)
    })
  }

  /** Some of the deletions drop the whole space, in which this is the only key that is checked. */
  private remove(key: string, then: () => void): void {
    const { peer, life } = this.member
    const space = spaceOf(key, this.calls.spaces)
    if (peer === undefined || space === 0 || this.operations % 2 === 0)
      return this.write(key, undefined, undefined, then)
    const client = this.member.name
    this.begin(client, { op: 'delete', key })
    droppable(peer, space).drop(5000, error => {
      if (life !== this.member.life) return
      if (error === undefined) this.end(client, 'ok')
      else this.refuse(client, error)
      then()
    })
  }

  private write(
    key: string,
    value: string | undefined,
    expected: { value: string | undefined; at: number } | undefined,
    then: () => void,
  ): void {
    const { peer } = this.member
    if (peer === undefined) return
    const client = this.member.name
    if (expected !== undefined) {
      const before = expected.value === undefined ? {} : { expected: expected.value }
      this.begin(client, { op: 'cas', key, ...before, ...heldIn(value) })
    } else if (value === undefined) this.begin(client, { op: 'delete', key })
    else this.begin(client, { op: 'put', key, value })
    const bytes = keyBytes.get(key)!
    const op =
      value === undefined
        ? { type: 'delete' as const, key: bytes }
        : { type: 'put' as const, key: bytes, value: encodeText(value) }
    const checks = expected === undefined ? [] : [{ key: bytes, at: timestamp(expected.at) }]
    const { life } = this.member
    const { operations } = this
    const { departures, joined: wasIn, name, process } = this.member
    const isPatient = this.calls.choosePatience()
    const space = spaceOf(key, this.calls.spaces)
    const clients = clientsOf(peer, space)
    const group = space === 0 ? undefined : droppable(peer, space).present
    // Further writes in the same turn, which share the entry. Together they exceed the cache.
    const accompany = (): void => {
      const beside = {
        type: 'put' as const,
        key: encodeText(`beside ${this.member.name} ${operations % 17}`),
        value: encodeText(`${operations} `.repeat(operations % 101)),
      }
      clients.write(writeOf([beside]), 5000, () => {})
    }
    if (operations % 2 === 0) accompany()
    clients.write({ ...writeOf([op]), checks }, isPatient ? Infinity : 5000, result => {
      if (life !== this.member.life) return
      if (isPatient) {
        const causes = {
          hasLeft: departures !== this.member.departures || !wasIn,
          disk: process.disk,
          hasNoSpaces: peer.spaces.list().length === 0,
          isSpaceDropped: group !== undefined && group !== droppable(peer, space).present,
        }
        if (!('error' in result)) this.calls.patient++
        else if (!hasListedCause(result.error, causes))
          this.calls.violate(`patience: a write of ${name} ended with ${result.error.code}: ${result.error.message}`)
      }
      if ('error' in result) this.refuse(client, result.error)
      else if (result.outcome.type === 'committed') this.end(client, 'ok', expected && { applied: true })
      else if (result.outcome.type === 'conflict' && expected !== undefined) this.end(client, 'ok', { applied: false })
      else this.calls.violate(`${this.member.name}: a write ended as ${result.outcome.type}`)
      then()
    })
    if (operations % 3 === 0) accompany()
  }

  private compareAndSet(key: string, value: string, then: () => void): void {
    this.read(key, (found, at) => {
      if (at < 0) then()
      else this.write(key, value, { value: found, at }, then)
    })
  }

  private begin(client: string, call: TracedCall): void {
    this.pending.set(client, call.op)
    this.calls.began(this.member.name, client, call)
  }

  private end(client: string, outcome: Outcome, answer: TracedCall = {}, error?: string): void {
    if (outcome === 'info' && this.pending.get(client) !== 'get') this.calls.unknown++
    this.pending.delete(client)
    this.calls.ended(this.member.name, client, outcome, answer, error)
  }

  private refuse(client: string, error: HarmonyError): void {
    this.calls.refused++
    this.end(client, error.maybeCommitted ? 'info' : 'fail', {}, error.code)
  }
}

const heldIn = (value: string | undefined): TracedCall => (value === undefined ? {} : { value })

/** Writes without conditions. */
export const writeOf = (ops: WriteRequest['ops']): WriteRequest => ({
  ops,
  checks: [],
  ranges: [],
  idempotencyKey: undefined,
})
