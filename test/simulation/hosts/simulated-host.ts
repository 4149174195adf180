/** A whole peer on a simulated host, with methods that run the world until they are answered. */

import { expect } from 'vitest'
import type { World } from '../../../platform/simulation/world.ts'
import { HarmonyError } from '../../../src/base/errors.ts'
import { timestamp } from '../../../src/base/ids.ts'
import { encodeText } from '../../../src/base/text.ts'
import { Adoption } from '../../../src/engine/cluster/adoption/adoption.ts'
import type { AdoptionEvent } from '../../../src/engine/cluster/adoption/other-slots.ts'
import type { WriteOutcome } from '../../../src/engine/cluster/clients/write-request.ts'
import type { Lifecycle } from '../../../src/engine/cluster/lifecycle/driver.ts'
import { network } from '../../../src/engine/cluster/network/network.ts'
import type { Peer, PeerOptions } from '../../../src/engine/cluster/peer.ts'
import type { PeerJoin } from '../../../src/engine/cluster/peer-types.ts'
import { payloadOf, timestampOf } from '../../../src/engine/raft-group/versioned.ts'
import { openStore } from '../../../src/engine/recovery/store.ts'
import { writeOf } from '../../../tools/runs/client.ts'

const secret = 'hs1_simulationsimulationsimulation'
const bytes = encodeText

export interface HostOptions
  extends Pick<PeerOptions, 'checkpointBytes' | 'limits' | 'timing' | 'policy' | 'leaseDriftMax' | 'trace'> {
  /** Runs the replicas of other tabs of its profile that are gone. */
  readonly adopts?: boolean
  /** It is the holder of shared tabs, and removes the other slots of its cluster. */
  readonly isShared?: boolean
}

export class Host {
  readonly name: string
  readonly world: World
  /** Number of snapshots received in this life. */
  snapshots = 0
  /** From the next opening on, the peer has no network. */
  isStore = false
  private readonly options: HostOptions
  /**
   * Events of its database in this life of the process: `paused CODE`, `repaired: …`, `error CODE`.
   */
  readonly told: string[] = []
  private current: Adoption | undefined
  joinError: HarmonyError | undefined | 'pending' = 'pending'

  constructor(world: World, name: string, profile?: string, options: HostOptions = {}) {
    this.world = world
    this.options = options
    this.name = name
    world.process(name, profile === undefined ? {} : { profile, kind: 'tab' })
  }

  get peer(): Peer {
    return this.lifecycle.peer
  }
  get isOpen(): boolean {
    return this.current !== undefined
  }
  get lifecycle(): Lifecycle {
    return this.adoption.lifecycle
  }
  get adoption(): Adoption {
    if (this.current === undefined) throw new Error(`${this.name} is not open`)
    return this.current
  }
  /** Without what takes long to collect, because tests look at it after each event. */
  get status() {
    return this.peer.summary()
  }
  get process() {
    return this.world.process(this.name)
  }

  /** Another host in the same world, with the same sizes. */
  sibling(name: string): Host {
    return new Host(this.world, name, undefined, this.options)
  }

  open(): this {
    const { process } = this
    let claimed = process.slots === undefined
    if (!claimed) {
      process.claimDirectory(() => {
        claimed = true
      })
    }
    expect(claimed || this.world.runUntil(() => claimed, 30_000)).toBe(true)
    const { platform, directory, slots } = process
    const { adopts = false, isShared = false, ...options } = this.options
    process.onDiskLost = () => this.current?.lose(new HarmonyError('STORAGE_LOST', 'the lock was taken away'))
    let error: HarmonyError | undefined
    const storeOptions = { directory, platform, cacheBytes: 65_536 }
    openStore(storeOptions, store => {
      if (!store.ok) {
        error = store.error
        return
      }
      this.told.push(...store.value.repairs.map(message => `repaired: ${message}`))
      this.current = new Adoption(
        {
          network: this.isStore ? undefined : network,
          platform,
          storeOptions,
          ...options,
          onChange: () => {},
          onEvent: event => {
            if (event.type === 'snapshot') this.snapshots++
            if (event.type === 'error') this.told.push(`error ${event.error.code}`)
          },
          onReplaced: () => {},
          onPaused: why => void this.told.push(`paused ${why.code}`),
          onRepaired: message => void this.told.push(`repaired: ${message}`),
        },
        store.value,
        slots && {
          slots,
          mode: isShared ? 'sole' : adopts ? 'voters' : 'none',
          onEvent: event => void this.told.push(lineOf(event)),
        },
      )
    })
    this.world.runUntil(() => this.current !== undefined || error !== undefined)
    if (error !== undefined) throw error
    return this
  }

  startJoin(options: Partial<PeerJoin> = {}): this {
    this.joinError = 'pending'
    const { rendezvous } = this.process
    this.adoption.join(
      {
        room: 'r',
        secret,
        rendezvous: [rendezvous],
        requestedRole: 'auto',
        bootstrap: 'auto',
        onConflict: 'fail',
        ...options,
      },
      error => {
        this.joinError = error
      },
    )
    return this
  }

  join(options: Partial<PeerJoin> = {}): HarmonyError | undefined {
    this.startJoin(options)
    this.world.runUntil(() => this.joinError !== 'pending', 120_000)
    if (this.joinError === 'pending') throw new Error(`${this.name} never came to an end with joining`)
    return this.joinError
  }

  put(key: string, value: string, timeoutMs = 10_000): 'ok' | HarmonyError {
    return this.putAll([[key, value]], timeoutMs)
  }

  /** Returns the state machine's outcome of a write with an idempotency key. */
  putOnce(key: string, value: string, idempotencyKey: string, timeoutMs = 10_000): WriteOutcome | HarmonyError {
    let answer: WriteOutcome | HarmonyError | undefined
    const ops = [{ type: 'put', key: bytes(key), value: bytes(value) }] as const
    this.peer.clients.write({ ...writeOf(ops), idempotencyKey }, timeoutMs, result => {
      answer = 'error' in result ? result.error : result.outcome
    })
    this.world.runUntil(() => answer !== undefined, 60_000)
    if (answer === undefined) throw new Error('a write was never answered')
    return answer
  }

  /** Writes if the key has the value `expected` in this replica. */
  swap(key: string, expected: string, value: string): WriteOutcome | HarmonyError {
    const stored = this.lifecycle.store.engine.peek(view => view.get(bytes(key)))?.value
    expect(stored && new TextDecoder().decode(payloadOf(stored))).toBe(expected)
    let answer: WriteOutcome | HarmonyError | undefined
    const ops = [{ type: 'put', key: bytes(key), value: bytes(value) }] as const
    const checks = [{ key: bytes(key), at: timestamp(timestampOf(stored!)) }]
    this.peer.clients.write({ ...writeOf(ops), checks }, 10_000, result => {
      answer = 'error' in result ? result.error : result.outcome
    })
    this.world.runUntil(() => answer !== undefined, 60_000)
    if (answer === undefined) throw new Error('a write was never answered')
    return answer
  }

  /** Writes everything in one batch. */
  putAll(rows: readonly (readonly [key: string, value: string])[], timeoutMs = 10_000): 'ok' | HarmonyError {
    let answer: 'ok' | HarmonyError | undefined
    const ops = rows.map(([key, value]) => ({ type: 'put', key: bytes(key), value: bytes(value) }) as const)
    this.peer.clients.write(writeOf(ops), timeoutMs, result => {
      answer = 'error' in result ? result.error : 'ok'
    })
    this.world.runUntil(() => answer !== undefined, 60_000)
    return answer ?? 'ok'
  }

  get(key: string, consistency: 'linearizable' | 'local' = 'linearizable'): string | undefined | HarmonyError {
    let answer: { value: string | undefined | HarmonyError } | undefined
    this.peer.clients.read(
      { consistency },
      10_000,
      view => view.get(bytes(key)),
      stored => {
        const value =
          stored instanceof HarmonyError || stored === undefined ? stored : new TextDecoder().decode(payloadOf(stored))
        answer = { value }
      },
    )
    this.world.runUntil(() => answer !== undefined, 60_000)
    return answer?.value
  }

  leave(): void {
    let done = false
    this.adoption.leave(() => {
      done = true
    })
    expect(this.world.runUntil(() => done, 30_000)).toBe(true)
  }

  close(): void {
    let done = false
    this.adoption.close(() => {
      done = true
    })
    expect(this.world.runUntil(() => done, 30_000)).toBe(true)
    this.current = undefined
  }

  crash(cache: 'lost' | 'kept' = 'lost'): void {
    this.process.crash(cache)
    this.current = undefined
  }

  restart(): this {
    this.process.restart()
    return this.open()
  }
}

function lineOf(event: AdoptionEvent): string {
  if (event.type === 'otherData') return `otherData ${event.slot}`
  return event.type === 'adopted' ? `adopted ${event.id}` : `returned ${event.id}: ${event.message}`
}

export function hosts(world: World, count: number, profile?: string, options?: HostOptions): Host[] {
  return Array.from({ length: count }, (_, n) => new Host(world, `h${n}`, profile, options).open())
}

export const codeOfJoin = ({ joinError }: Host) =>
  typeof joinError === 'object' ? joinError.code : (joinError ?? 'ok')
