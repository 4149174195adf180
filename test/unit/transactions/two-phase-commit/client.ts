/**
 * A client of the model: reads and appends to lists in one or several groups, as a transaction of
 * the database does, and records what it was told.
 */
import type { GroupId } from '../../../../src/base/ids.ts'
import type { Part } from '../../../../src/engine/cluster/clients/commit-requests.ts'
import type { WriteResult } from '../../../../src/engine/cluster/clients/write-request.ts'
import { CoordinatorDriver } from '../../../../src/engine/cluster/spaces/coordinator-driver.ts'
import { noRanges, type RangeCheck, type WriteCheck } from '../../../../src/engine/raft-group/state-machine/command.ts'
import { type Found, keyOf, keysOfGroup, type ModelGroup, putList } from './model-group.ts'
import { idOf, type Network, Sender } from './network.ts'

type Micro = readonly ['append', string, number] | readonly ['read', string, readonly number[]]
type Ending = 'ok' | 'fail' | 'info'

export interface World {
  readonly network: Network
  readonly groups: ReadonlyMap<GroupId, ModelGroup>
  record(client: string, type: 'invoke' | Ending, txn?: readonly Micro[]): void
  nextElement(): number
  /** All transactions have one of three forms, which can depend on each other in a circle. */
  readonly isNarrow: boolean
}

/** What a transaction does in one group. */
interface Plan {
  readonly group: ModelGroup
  readonly isScan: boolean
  /** Keys that are read, each with the element to append. */
  readonly keys: ReadonlyMap<number, number | undefined>
}

/** What it has read there, and what it writes. */
interface Carried extends Part {
  readonly micros: readonly Micro[]
}

export class Client {
  private readonly name: string
  private readonly world: World
  private readonly sender: Sender
  private readonly driver: CoordinatorDriver
  private readonly asks = new Set<() => void>()
  isIdle = true

  constructor(name: string, world: World) {
    this.name = name
    this.world = world
    const { network, groups } = world
    this.sender = new Sender(network, groups)
    this.driver = new CoordinatorDriver({
      clock: { now: () => network.nowMs },
      random: { fill: bytes => network.random.fill(bytes) },
      write: this.sender.write,
      newest: group => groups.get(group)!.newest,
      onCommitted: () => {},
    })
  }

  async run(): Promise<void> {
    while (!this.world.network.isCalm) {
      this.isIdle = false
      await this.transaction(this.generate())
    }
    this.isIdle = true
  }

  /** Reads everything. */
  async readAll(): Promise<void> {
    const keys = new Map(Array.from({ length: keysOfGroup }, (_, key) => [key, undefined]))
    await this.transaction([...this.world.groups.values()].map(group => ({ group, isScan: true, keys })))
  }

  tick(): void {
    this.sender.tick()
    this.driver.tick()
    for (const ask of this.asks) if (this.world.network.random.chance(0.3)) ask()
  }

  /** The process dies: nothing that it waits for arrives. */
  die(): void {
    this.sender.stop()
    this.asks.clear()
  }

  private generate(): Plan[] {
    const { network, groups, nextElement } = this.world
    const { random } = network
    if (this.world.isNarrow) return this.generateNarrow()
    const writes = random.chance(0.6)
    const chosen = random.shuffle([...groups.values()]).slice(0, random.pick([1, 1, 2, 2, 3]))
    return chosen.map(group => {
      const isScan = random.chance(0.2)
      const keys = new Map<number, number | undefined>()
      for (let key = 0; key < keysOfGroup; key++) {
        if (!isScan && random.chance(0.6)) continue
        keys.set(key, writes && random.chance(isScan ? 0.3 : 0.6) ? nextElement() : undefined)
      }
      if (keys.size === 0) keys.set(0, undefined)
      return { group, isScan, keys }
    })
  }

  /** One writes two groups, one reads and writes within a group, and one only reads. */
  private generateNarrow(): Plan[] {
    const { network, groups, nextElement } = this.world
    const [here, there] = [...groups.values()] as [ModelGroup, ModelGroup]
    const plan = (group: ModelGroup, ...keys: (readonly [number, number | undefined])[]): Plan => {
      return { group, isScan: false, keys: new Map(keys) }
    }
    switch (network.random.below(3)) {
      case 0:
        return [plan(here, [0, nextElement()]), plan(there, [0, nextElement()])]
      case 1:
        return [plan(there, [0, undefined], [1, nextElement()])]
      default:
        return [plan(here, [0, undefined]), plan(there, [1, undefined])]
    }
  }

  private async transaction(plans: readonly Plan[]): Promise<void> {
    const { record, network } = this.world
    const appends = plans.flatMap(({ group, keys }) =>
      [...keys].flatMap(([key, element]): Micro[] =>
        element === undefined ? [] : [['append', `${group.id}.${key}`, element]],
      ),
    )
    const isOnce = appends.length > 0 && network.random.chance(0.25)
    record(this.name, 'invoke', appends)
    if (!isOnce) {
      const parts = await this.carryOut(plans)
      const ending = await this.commit(parts, undefined)
      const txn = parts.flatMap(({ micros }) => micros)
      return record(this.name, ending, ending === 'ok' ? txn : undefined)
    }
    // Repeats the transaction until it is committed. What the attempts read is not recorded,
    // because it is unknown which of them was committed.
    const key = idOf(network.random)
    let best: Ending = 'fail'
    for (let attempt = 0; attempt < 6; attempt++) {
      const ending = await this.commit(await this.carryOut(plans), key)
      if (ending === 'ok') return record(this.name, 'ok', appends)
      if (ending === 'info') best = 'info'
    }
    record(this.name, best)
  }

  private async carryOut(plans: readonly Plan[]): Promise<readonly Carried[]> {
    const parts: Carried[] = []
    for (const plan of plans) parts.push(await this.carryOutIn(plan))
    return parts
  }

  private async carryOutIn({ group, isScan, keys }: Plan): Promise<Carried> {
    const asked = [...keys.keys()]
    const checks: WriteCheck[] = []
    let ranges = noRanges
    let found: readonly Found[]
    if (isScan) {
      const scanned = await this.ask(() => group.scan())
      found = asked.map(key => scanned.found[key]!)
      const count = scanned.found.filter(({ at }) => at > 0).length
      const range: RangeCheck = { from: keyOf(0), to: undefined, at: scanned.at, count }
      ranges = [range]
    } else {
      found = await this.ask(() => group.read(asked))
      for (const [i, { at }] of found.entries()) checks.push({ key: keyOf(asked[i]!), at })
    }
    const micros: Micro[] = []
    const ops = []
    for (const [i, key] of asked.entries()) {
      const { list } = found[i]!
      const name = `${group.id}.${key}`
      const element = keys.get(key)
      micros.push(['read', name, list])
      if (element === undefined) continue
      micros.push(['append', name, element])
      ops.push(putList(key, [...list, element]))
    }
    return { group: group.id, checks, ranges, ops, micros }
  }

  private async commit(parts: readonly Carried[], idempotencyKey: string | undefined): Promise<Ending> {
    const writes = parts.some(({ ops }) => ops.length > 0)
    if (!writes) return parts.length === 1 || (await this.areCurrent(parts)) ? 'ok' : 'fail'
    const home = this.homeOf(parts)
    const there = parts.find(({ group }) => group === home)
    const others = parts.filter(part => part !== there)
    const [first] = parts as [Carried]
    if (parts.length === 1 && (there !== undefined || idempotencyKey === undefined)) {
      const request = { ...first, idempotencyKey, phase: undefined }
      return endingOf(await new Promise(done => this.sender.write(first.group, request, 0, done)))
    }
    const transaction = { home: there ?? { group: home, checks: [], ranges: [], ops: [] }, others, idempotencyKey }
    return new Promise(done => {
      this.driver.commit(transaction, 30_000, result => done(endingOf(result)))
    })
  }

  /** Some transactions write only in other groups than their home. */
  private homeOf(parts: readonly Carried[]): GroupId {
    const [first] = parts as [Carried]
    const groups = [...this.world.groups.keys()]
    const sum = parts.reduce((all, { ops }) => all + ops.length, 0)
    return sum % 4 === 0 ? groups[first.group % groups.length]! : first.group
  }

  /**
   * For a transaction that only read: begins after the last read, and checks that everything is
   * still as it was read.
   */
  private async areCurrent(parts: readonly Carried[]): Promise<boolean> {
    const answers = parts.map(part => {
      const group = this.world.groups.get(part.group)!
      return this.ask(() => ({ isCurrent: group.isCurrent(part) }))
    })
    return (await Promise.all(answers)).every(({ isCurrent }) => isCurrent)
  }

  /** Asks until there is an answer. */
  private ask<T>(question: () => T | undefined): Promise<T> {
    const { network } = this.world
    return new Promise(resolve => {
      const ask = (): void => {
        network.send(() => {
          const answer = question()
          if (answer === undefined) return
          network.send(() => {
            if (this.asks.delete(ask)) resolve(answer)
          })
        })
      }
      this.asks.add(ask)
      ask()
    })
  }
}

function endingOf(result: WriteResult): Ending {
  if ('error' in result) return result.error.maybeCommitted ? 'info' : 'fail'
  const { type } = result.outcome
  return type === 'committed' || type === 'repeated' ? 'ok' : 'fail'
}
