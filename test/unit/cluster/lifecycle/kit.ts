/** What the tests of the lifecycle machine share: views, joins, and a search through all orders. */
import { HarmonyError } from '../../../../src/base/errors.ts'
import { clusterId, peerId } from '../../../../src/base/ids.ts'
import { healthOf } from '../../../../src/engine/cluster/lifecycle/health.ts'
import { step } from '../../../../src/engine/cluster/lifecycle/machine.ts'
import type { Effect, Event, State } from '../../../../src/engine/cluster/lifecycle/state.ts'
import type { View } from '../../../../src/engine/cluster/lifecycle/view.ts'
import type { Membership, PeerJoin } from '../../../../src/engine/cluster/peer-types.ts'
import type { Advert } from '../../../../src/engine/mesh/types.ts'

export const id = (name: string | number) => peerId(String(name).repeat(32))
export const cluster = (name: string | number) => clusterId(String(name).repeat(32))

export const joinOf = (options: Partial<PeerJoin> = {}): PeerJoin => ({
  ...{ room: 'r', secret: '', rendezvous: [], requestedRole: 'auto', bootstrap: 'auto', onConflict: 'fail' },
  ...options,
})

export const advert = (of: string | number, status: Advert['status'], hasData = false, server = false): Advert => ({
  ...{ kind: 'tab', cluster: cluster(of), status, hasData, server },
})

export type Sight = Partial<Omit<View, 'membership' | 'health'>> & Partial<Membership>

const nobody = new Map()

/** By default, peer 5 is empty and alone in cluster 5, and sees nobody. */
export function viewOf(state: State, sight: Sight, now = 0): View {
  const { inConfiguration = true, hasOtherMembers = false, hasLeader = true, isLeader = false, voters = [] } = sight
  const { hasData = false, isRestored = true } = sight
  const isSoleVoter = voters.length === 1 && voters[0] === (sight.id ?? id(5))
  const membership = { inConfiguration, hasOtherMembers, isSoleVoter, hasLeader, isLeader, voters, everyone: false }
  return {
    id: sight.id ?? id(5),
    cluster: sight.cluster ?? cluster(5),
    membership,
    home: sight.home ?? { status: 'none' },
    failure: sight.failure,
    health: healthOf(state, {
      hasData: () => hasData,
      hasLeader: () => hasLeader,
      isRestored: () => isRestored,
      isForked: () => sight.isForked === true,
      hasLeftHome: () => sight.home?.status === 'left',
      awaitsData: () => false,
      awaitsJoin: () => false,
      soloBan: () => undefined,
      membership: () => membership,
      isElecting: () => false,
      now: () => now,
    }),
    isRestored,
    hasData,
    isForked: sight.isForked === true,
    hasStagedData: sight.hasStagedData ?? false,
    hasRival: sight.hasRival ?? false,
    isLed: sight.isLed ?? (() => true),
    isBlank: sight.isBlank ?? (!inConfiguration && !hasOtherMembers),
    isDissolved: sight.isDissolved ?? false,
    dissolvedInto: sight.dissolvedInto,
    received: sight.received ?? 0,
    isSeated: true,
    hasAllVoters: sight.hasAllVoters ?? true,
    linked: sight.linked ?? nobody,
    heard: sight.heard ?? [],
    linking: sight.linking ?? 'none',
    isReachable: sight.isReachable ?? true,
    lookout: sight.lookout ?? 'clear',
    hasFoundingLock: sight.hasFoundingLock ?? false,
    isHeldNearby: sight.isHeldNearby ?? false,
  }
}

export interface Rig {
  state: State
  sight(): Sight
  /** @param before The state from which the step was made. */
  stepped(event: Event, effects: readonly Effect[], before: State): void
}

const tick: Event = { type: 'tick' }

/** Sends an event, and ticks until the machine rests, as the driver does. */
export function send(rig: Rig, first: Event, now = 0): void {
  for (let event = first, steps = 0; ; event = tick) {
    if (++steps > 50) throw new Error('LIFE2: the machine never rests')
    const before = rig.state
    const [state, effects] = step(before, event, viewOf(before, rig.sight(), now), now)
    rig.state = state
    rig.stepped(event, effects, before)
    if (event.type === 'tick' && state.phase.type === before.phase.type && state.desired === before.desired) return
  }
}

/**
 * The search keeps its clock at 0, and moves the times in a state into the past instead. After one
 * move all short waits are over, and after the second all limits. So there are finitely many
 * states.
 */
export function aged<T>(value: T): T {
  if (typeof value !== 'object' || value === null || Array.isArray(value) || value instanceof Error) return value
  const older = ([name, part]: [string, unknown]) => {
    if (!name.endsWith('Ms') || typeof part !== 'number')
      return [name, name === 'desired' || name === 'visit' ? part : aged(part)]
    return [name, part === 0 ? -6500 : Math.min(part, -61_000)]
  }
  return Object.fromEntries(Object.entries(value).map(older)) as T
}

/**
 * What makes no difference to what can follow: numbers of calls, pauses, the pace of repetitions.
 */
const unimportant = new Set(['id', 'lastCall', 'caller', 'failures', 'askedMs', 'proposedMs', 'why', 'damage'])
const keys = new WeakMap<object, string>()

/**
 * Equal for states that the search takes as one. Parts of a state never change once they have a
 * key.
 */
export function keyOf(value: object): string {
  let key = ''
  for (const [name, part] of Object.entries(value)) {
    if (unimportant.has(name)) continue
    if (typeof part !== 'object' || part === null) key += `${part},`
    else {
      if (!keys.has(part)) keys.set(part, shortened(part instanceof HarmonyError ? part.code : keyOf(part)))
      key += keys.get(part)
    }
  }
  return key
}

const numbers = new Map<string, string>()

function shortened(key: string): string {
  if (!numbers.has(key)) numbers.set(key, `#${numbers.size},`)
  return numbers.get(key)!
}

export type Move<W> = readonly [name: string, make: (world: W) => void]

export interface Search<W> {
  readonly starts: readonly W[]
  moves(world: W): readonly Move<W>[]
  copy(world: W): W
  key(world: W): string
  /** Throws if a rule is broken. So may a move. */
  check(world: W): void
  /** The search ends after this many states. Default: when it has seen all. */
  readonly statesMax?: number | undefined
}

export interface Found {
  readonly states: number
  /** The broken rule, and the shortest way there. */
  readonly broken: string | undefined
}

/** Visits every state that the moves can reach, breadth first. */
export function search<W>({ starts, moves, copy, key, check, statesMax }: Search<W>): Found {
  type Node = { readonly world: W; readonly move: string; readonly from: Node | undefined }
  const queue: Node[] = starts.map((world, n) => ({ world, move: `start ${n}`, from: undefined }))
  const seen = new Set(starts.map(key))
  const way = (node: Node | undefined): string[] => (node === undefined ? [] : [...way(node.from), node.move])
  for (const from of queue) {
    if (statesMax !== undefined && seen.size >= statesMax) break
    for (const [move, make] of moves(from.world)) {
      const node = { world: copy(from.world), move, from }
      try {
        make(node.world)
        const known = seen.size
        if (seen.add(key(node.world)).size === known) continue
        check(node.world)
      } catch (error) {
        return { states: seen.size, broken: `${(error as Error).message}, after: ${way(node).join('; ')}` }
      }
      queue.push(node)
    }
  }
  return { states: seen.size, broken: undefined }
}

export function rule(name: string, holds: boolean, otherwise: string): asserts holds {
  if (!holds) throw new Error(`${name}: ${otherwise}`)
}
