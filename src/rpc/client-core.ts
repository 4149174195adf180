/**
 * A core as one of its several clients has it. The client owns the snapshots, watches, locks and
 * listeners that it has taken. `close` ends those, and the core goes on.
 */
import { HarmonyError } from '../base/errors.ts'
import { keyText } from '../base/key-map.ts'
import type { Core, SpaceCore } from '../database/core.ts'
import { peerMethods, spaceMethods } from './methods.ts'

/**
 * Each client numbers its transactions from 1, and so does the owner of the core. Those of clients
 * get new numbers, above all that the owner can reach, so that their locks stay apart.
 */
const firstTransaction = 2 ** 50
const lastTransactions = new WeakMap<Core, number>()

type Kind = 'snapshot' | 'watch' | 'listener'

export function clientCoreOf(core: Core): Core {
  const held = new Holdings()
  const locking = new Locking(core)
  const locate = (name: Uint8Array | undefined): { space: SpaceCore; place: string } =>
    name === undefined ? { space: core, place: '' } : { space: core.space(name), place: keyText(name) }
  const spaceOf = (name: Uint8Array | undefined): SpaceCore => {
    const { space, place } = locate(name)
    return {
      ...forwarded(space, spaceMethods),
      clock: core.clock,
      mirror: () => space.mirror(),
      peek: key => space.peek(key),
      async snapshot(options) {
        const snapshot = await space.snapshot(options)
        keepSnapshot(name, snapshot.name)
        return snapshot
      },
      release(snapshot) {
        held.forget('snapshot', `${place} ${snapshot}`)
        space.release(snapshot)
      },
      async watch(request) {
        const watching = await space.watch(request)
        held.add('watch', `${place} ${watching.watch}`, () => space.unwatch(watching.watch))
        return watching
      },
      unwatch(watch) {
        held.forget('watch', `${place} ${watch}`)
        space.unwatch(watch)
      },
      lock: request => space.lock({ ...request, transaction: locking.begin(request.transaction, place, space) }),
      unlock: transaction => locking.end(transaction, place),
    }
  }
  const keepSnapshot = (name: Uint8Array | undefined, snapshot: string): void => {
    const { space, place } = locate(name)
    held.add('snapshot', `${place} ${snapshot}`, () => space.release(snapshot))
  }
  const listening = (stop: () => void): (() => void) => {
    held.add('listener', '', stop)
    return stop
  }
  return {
    ...forwarded(core, peerMethods),
    ...spaceOf(undefined),
    space: spaceOf,
    async moment(spaces, timeoutMs) {
      const states = await core.moment(spaces, timeoutMs)
      for (const { space, state } of states) keepSnapshot(space, state.name)
      return states
    },
    subscribe: (listener, isPatient) => listening(core.subscribe(listener, isPatient)),
    events: listener => listening(core.events(listener)),
    async close() {
      locking.close()
      held.close()
    },
  }
}

function forwarded<T, M extends keyof T>(target: T, methods: Readonly<Record<M, unknown>>): Pick<T, M> {
  const names = Object.keys(methods) as M[]
  const bound = names.map(name => [name, (target[name] as () => unknown).bind(target)])
  return Object.fromEntries(bound) as Pick<T, M>
}

/** What a client has to give back. */
class Holdings {
  /** Lists, because two snapshots of one state have the same name. Undefined once it is closed. */
  private ends: Map<string, (() => void)[]> | undefined = new Map()

  add(kind: Kind, name: string, end: () => void): void {
    // The core has answered a call that the client made before it ended.
    if (this.ends === undefined) return end()
    const key = `${kind} ${name}`
    const ends = this.ends.get(key) ?? []
    ends.push(end)
    this.ends.set(key, ends)
  }

  forget(kind: Kind, name: string): void {
    const key = `${kind} ${name}`
    const ends = this.ends?.get(key)
    ends?.pop()
    if (ends?.length === 0) this.ends?.delete(key)
  }

  close(): void {
    const all = [...(this.ends?.values() ?? [])].flat()
    this.ends = undefined
    for (const end of all) end()
  }
}

interface Locker {
  /** Its number in the core. */
  readonly number: number
  readonly spaces: Map<string, SpaceCore>
}

/** The transactions of a client that have asked for locks, by the client's own numbers. */
class Locking {
  private readonly core: Core
  /** Undefined once it is closed. */
  private lockers: Map<number, Locker> | undefined = new Map()

  constructor(core: Core) {
    this.core = core
  }

  /** Returns the number of the transaction in the core. */
  begin(transaction: number, place: string, space: SpaceCore): number {
    if (this.lockers === undefined) throw new HarmonyError('CLOSED', 'this client of the database was closed')
    const locker = this.lockers.get(transaction) ?? { number: this.nextNumber(), spaces: new Map() }
    this.lockers.set(transaction, locker)
    locker.spaces.set(place, space)
    return locker.number
  }

  end(transaction: number, place: string): void {
    const locker = this.lockers?.get(transaction)
    if (locker === undefined) return
    locker.spaces.get(place)?.unlock(locker.number)
    locker.spaces.delete(place)
    if (locker.spaces.size === 0) this.lockers?.delete(transaction)
  }

  close(): void {
    const all = [...(this.lockers?.values() ?? [])]
    this.lockers = undefined
    for (const { number, spaces } of all) for (const space of spaces.values()) space.unlock(number)
  }

  private nextNumber(): number {
    const number = (lastTransactions.get(this.core) ?? firstTransaction) + 1
    lastTransactions.set(this.core, number)
    return number
  }
}
