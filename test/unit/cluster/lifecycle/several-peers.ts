/**
 * Two or three lifecycle machines against a model of links and of a leader. Jobs end at once here,
 * because `one-peer.ts` has their orders. No run may drop acknowledged data without
 * `discard-local`.
 */
import type { Home } from '../../../../src/engine/cluster/lifecycle/home.ts'
import { statusIn } from '../../../../src/engine/cluster/lifecycle/machine.ts'
import { type Effect, type Event, initialState, type State } from '../../../../src/engine/cluster/lifecycle/state.ts'
import type { PeerJoin } from '../../../../src/engine/cluster/peer-types.ts'
import {
  advert,
  aged,
  cluster,
  type Found,
  id,
  keyOf,
  type Move,
  rule,
  type Sight,
  search,
  send,
  viewOf,
} from './kit.ts'

interface Node {
  readonly state: State
  readonly home: Home
  /** An index of `World.groups`. */
  readonly group: number
  /** It has the log of its group. A peer that waits for admission has nothing. */
  readonly hasAllVoters: boolean
  readonly hasAsked: boolean
  /** The group into which it has proposed to dissolve its own. */
  readonly proposed: number | undefined
}

/** What a cluster has committed. Its first member is its only voter. */
interface Group {
  readonly hasData: boolean
  readonly members: readonly number[]
  readonly voter: number | undefined
  readonly dissolvedInto: number | undefined
}

interface World {
  nodes: readonly Node[]
  groups: readonly Group[]
  /** Peer 0 can neither link to the others nor hear them. */
  isCut: boolean
  lastCall: number
}

export interface Crowd {
  readonly joins: readonly PeerJoin[]
  /** How many clusters may be made in all. */
  readonly groupsMax: number
  readonly mayLeave: boolean
  readonly statesMax?: number
}

const groupOf = (n: number): Group => ({ hasData: false, members: [n], voter: n, dissolvedInto: undefined })

class OutOfGroups extends Error {}

export function exploreSeveral({ joins, groupsMax, mayLeave, statesMax }: Crowd): Found {
  const changeNode = (world: World, n: number, change: Partial<Node>): void => {
    world.nodes = world.nodes.map((node, at) => (at === n ? { ...node, ...change } : node))
  }
  const changeGroup = (world: World, g: number, change: Partial<Group>): void => {
    world.groups = world.groups.map((group, at) => (at === g ? { ...group, ...change } : group))
  }
  const isOpen = (node: Node): boolean => statusIn(node.state.phase) !== undefined
  const areLinked = ({ nodes, isCut }: World, a: number, b: number): boolean =>
    a !== b && isOpen(nodes[a]!) && isOpen(nodes[b]!) && !(isCut && (a === 0 || b === 0))
  const hasData = (world: World, { group, hasAllVoters }: Node): boolean => hasAllVoters && world.groups[group]!.hasData

  function reachesVoter(world: World, n: number): boolean {
    const { group } = world.nodes[n]!
    const { voter } = world.groups[group]!
    return voter !== undefined && world.nodes[voter]!.group === group && (voter === n || areLinked(world, n, voter))
  }

  function sightOf(world: World, n: number): Sight {
    const node = world.nodes[n]!
    const { members, voter, dissolvedInto } = world.groups[node.group]!
    const linked = world.nodes.flatMap((other, at) => {
      if (!areLinked(world, n, at)) return []
      const said = advert(other.group, statusIn(other.state.phase)!, hasData(world, other), joins[at]!.server)
      return [[id(at), said] as const]
    })
    const hasLeader = node.hasAllVoters && reachesVoter(world, n)
    return {
      ...{ id: id(n), cluster: cluster(node.group), home: node.home, hasData: hasData(world, node), hasLeader },
      inConfiguration: node.hasAllVoters,
      hasOtherMembers: node.hasAllVoters && members.some(member => member !== n),
      voters: node.hasAllVoters && voter !== undefined ? [id(voter)] : [],
      dissolvedInto: hasLeader && dissolvedInto !== undefined ? cluster(dissolvedInto) : undefined,
      linked: new Map(linked),
    }
  }

  function tell(world: World, n: number, first: Event): void {
    const events = [first]
    const rig = {
      state: world.nodes[n]!.state,
      sight: () => sightOf(world, n),
      stepped(_event: Event, effects: readonly Effect[]) {
        changeNode(world, n, { state: rig.state })
        for (const effect of effects) apply(world, n, effect, events)
      },
    }
    for (const event of events) send(rig, event)
  }

  function apply(world: World, n: number, effect: Effect, events: Event[]): void {
    if (effect.type === 'askAdmission') changeNode(world, n, { hasAsked: !world.nodes[n]!.hasAllVoters })
    if (effect.type === 'proposeDissolution') changeNode(world, n, { proposed: Number(effect.into[0]) })
    if (effect.type === 'barrier') events.push({ type: 'read', isDone: true })
    if (effect.type === 'closeLinks') changeNode(world, n, { hasAsked: false })
    if (effect.type !== 'start') return
    const { job } = effect
    events.push({ type: 'done' })
    if (job.type === 'recording') changeNode(world, n, { home: job.home })
    if (job.type !== 'replacing') return
    const node = world.nodes[n]!
    const { members, voter } = world.groups[node.group]!
    if (hasData(world, node)) {
      rule('ROOM2', joins[n]!.onConflict === 'discard-local', `peer ${n} drops acknowledged data`)
      rule('LIFE6', job.what === 'store' || members.length === 1, `peer ${n} keeps its id`)
    }
    // Its vote is gone with its log.
    if (voter === n) changeGroup(world, node.group, { voter: undefined })
    if (job.into === undefined && world.groups.length === groupsMax) throw new OutOfGroups()
    if (job.into === undefined) world.groups = [...world.groups, groupOf(n)]
    const group = job.into === undefined ? world.groups.length - 1 : Number(job.into[0])
    changeNode(world, n, { group, hasAllVoters: job.into === undefined, hasAsked: false, proposed: undefined })
    if (job.what === 'store') changeNode(world, n, { home: { status: 'none' } })
  }

  function movesOf(world: World, n: number): Move<World>[] {
    const node = world.nodes[n]!
    const { state } = node
    const group = world.groups[node.group]!
    const commits = reachesVoter(world, n) && group.dissolvedInto === undefined
    const { health } = viewOf(state, sightOf(world, n))
    const moves: Move<World>[] = []
    const add = (name: string, make: (next: World) => void): void => void moves.push([`${n} ${name}`, make])
    const tick = (next: World): void => tell(next, n, { type: 'tick' })
    if (state.desired.type !== 'room')
      add('joins', next => tell(next, n, { type: 'join', id: ++next.lastCall, options: joins[n]! }))
    if (commits && node.hasAllVoters && !group.hasData && (health === 'ok' || health === 'solo'))
      add('writes', next => changeGroup(next, node.group, { hasData: true }))
    if (!isOpen(node)) return moves
    if (mayLeave) add('leaves', next => tell(next, n, { type: 'leave', id: ++next.lastCall }))
    add('crashes', next => changeNode(next, n, { state: initialState('own'), hasAsked: false, proposed: undefined }))
    add('ticks', tick)
    add('waits', next => {
      changeNode(next, n, { state: { ...state, phase: aged(state.phase) } })
      tick(next)
    })
    if (commits && node.hasAsked) {
      add('is admitted', next => {
        changeGroup(next, node.group, { members: [...new Set([...group.members, n])].sort() })
        changeNode(next, n, { hasAllVoters: true, hasAsked: false })
        tick(next)
      })
    }
    // The log refuses a dissolution after the first write.
    if (commits && node.proposed !== undefined && !group.hasData)
      add('dissolves its cluster', next => changeGroup(next, node.group, { dissolvedInto: node.proposed }))
    return moves
  }

  /** A move that would make one cluster too many changes nothing. */
  const bounded = ([name, make]: Move<World>): Move<World> => [
    name,
    world => {
      const before = { ...world }
      try {
        make(world)
      } catch (error) {
        if (!(error instanceof OutOfGroups)) throw error
        Object.assign(world, before)
      }
    },
  ]

  const cut: Move<World> = ['the network changes', world => void Object.assign(world, { isCut: !world.isCut })]
  const nodes = joins.map(
    (_, n): Node => ({
      state: initialState('own'),
      home: { status: 'none' },
      group: n,
      hasAllVoters: true,
      hasAsked: false,
      proposed: undefined,
    }),
  )
  return search<World>({
    starts: [{ nodes, groups: joins.map((_, n) => groupOf(n)), isCut: false, lastCall: 0 }],
    moves: world => [cut, ...joins.flatMap((_, n) => movesOf(world, n)).map(bounded)],
    copy: world => ({ ...world }),
    key: keyOf,
    check: () => {},
    statesMax,
  })
}
