/**
 * A device for the search through the machine that changes rooms. The machine is real. The disk,
 * the lifecycle and the staged copy are models, and each of their moves can come at any time.
 */
import { HarmonyError } from '../../../src/base/errors.ts'
import { roomHash } from '../../../src/base/room-hash.ts'
import type { Home } from '../../../src/engine/cluster/lifecycle/home.ts'
import { decodeLink, encodeLink } from '../../../src/kv/encoding/link.ts'
import type { Links } from '../../../src/kv/peer/room/link-file.ts'
import {
  type Call,
  type Effect,
  type Event,
  initialState,
  isSwitching,
  type Job,
  policyOf,
  type State,
  step,
  type View,
} from '../../../src/kv/peer/room/machine.ts'
import { coreJoin } from '../../../src/kv/ports/join-options.ts'
import type { CoreJoin } from '../../../src/kv/ports/ports.ts'
import { type Move, rule } from '../cluster/lifecycle/kit.ts'

const signaling = ['wss://app.example/signal']
const roomOf = (room: string) => ({ room, secret: 'long enough', signaling })
/** Each room has one cluster. A device without a room has `f`. */
const clusterOf = (room: string): string => room.repeat(32)
const hashes = new Map([...'abcde'].map(room => [room, roomHash(room)]))
const endOf = (room: string) => ({ room: hashes.get(room)!, cluster: clusterOf(room), index: 1, at: 1 })

/** The device is in `a`, which another one has moved to `b`. Its own new rooms are `c` to `e`. */
export const oldLink = encodeLink(roomOf('a'))
export const newLink = encodeLink({ ...roomOf('b'), former: [endOf('a')] })

export type Request = Call extends infer C ? (C extends Call ? Omit<C, 'id'> : never) : never

export interface World {
  state: State
  disk: Links
  /** The room whose cluster the store has, and its status there. */
  room: string
  home: Home
  hasData: boolean
  copy: { readonly origin: string; readonly isRedundant: boolean } | undefined
  session: CoreJoin | undefined
  last: CoreJoin | undefined
  phase: 'outside' | 'looking' | 'asking' | 'member'
  isAbandoned: boolean
  /** Each with the error that it will end with, if that is settled. */
  jobs: readonly (readonly [Job, (HarmonyError | undefined)?])[]
  passed: readonly Extract<Effect, { type: 'pass' }>[]
  waiting: readonly Call[]
  /** What the application has ever asked for. */
  asked: readonly string[]
  left: { readonly calls: number; readonly faults: number; readonly crashes: number }
}

export interface Scene {
  readonly isSealed: boolean
  /** The witness of the new room proves that it has all commits of the device. */
  readonly hasWitness: boolean
  readonly requests: Readonly<Record<string, Request>>
  readonly budget: World['left']
}

export const joining = (link: string, options: Partial<CoreJoin> = {}): Request => ({
  type: 'join',
  join: { ...coreJoin(link), ...options },
})

const errors = {
  full: new HarmonyError('QUOTA', ''),
  late: new HarmonyError('TIMEOUT', ''),
  left: new HarmonyError('ABORTED', ''),
  taken: new HarmonyError('VALIDATION', ''),
}

const isHome = ({ home }: World, { room }: CoreJoin): boolean => home.room === hashes.get(room)

function viewOf(world: World): View {
  const { home, session, last, phase, copy, isAbandoned, hasData } = world
  return {
    ...{ home, session, last, hasData, isAbandoned, isSealed: isAbandoned, cluster: clusterOf(world.room) },
    ...{
      isOver: false,
      isDropping: false,
      isReplaced: false,
      isForked: false,
      isRepairing: false,
      isTurnedAway: false,
      voters: undefined,
      witness: undefined,
    },
    isSearching:
      session?.background === true && phase === 'looking' && !(isHome(world, session) && home.status === 'member'),
    isMember: phase === 'member',
    isAdmitted: phase !== 'asking',
    isDeparting: false,
    hasLeft: session === undefined && last !== undefined && isHome(world, last) && home.status === 'left',
    holdsRequests: phase === 'looking' && !hasData,
    hasOtherMembers: hasData && world.room !== 'f',
    copy: copy && { ...copy, isInherited: world.room === 'b' },
    end: endOf(world.room === 'f' ? 'a' : world.room),
    newRoom: () => roomOf('cde'['cde'.indexOf(world.room) + 1]!),
  }
}

export function start(scene: Scene): World {
  const move = scene.isSealed ? { move: { stage: 'moved' } as const } : {}
  const world = {
    disk: { remembered: { link: oldLink, role: 'auto', onConflict: 'fail', ...move } },
    ...{ room: 'a', home: { status: 'member', room: hashes.get('a') }, hasData: true },
    ...{ asked: [], left: scene.budget },
  } as Partial<World> as World
  open(world)
  return world
}

function open(world: World): void {
  Object.assign(world, {
    state: initialState,
    session: undefined,
    last: undefined,
    phase: 'outside',
    isAbandoned: false,
  })
  Object.assign(world, { jobs: [], passed: [], waiting: [] })
  send(world, { type: 'loaded', links: world.disk })
  send(world, { type: 'open' })
}

function send(world: World, first: Event): void {
  for (let event = first, steps = 0; ; event = { type: 'tick' }) {
    rule('Rest', ++steps < 20, 'the machine never rests')
    const [state, effects] = step(world.state, event, viewOf(world))
    world.state = state
    for (const effect of effects) run(world, effect)
    if (!effects.some(({ type }) => type === 'start')) return
  }
}

function run(world: World, effect: Effect): void {
  if (effect.type === 'start') begin(world, effect.job)
  else if (effect.type === 'pass') world.passed = [...world.passed, effect]
  else if (effect.type === 'answer') answer(world, effect.id, effect.result)
  else if (effect.type === 'answerUnlessSplit') answer(world, effect.id, undefined)
}

function answer(world: World, id: number, result: HarmonyError | string | undefined): void {
  const call = world.waiting.find(one => one.id === id)
  rule('Answers', call !== undefined, 'a call gets a second answer')
  world.waiting = world.waiting.filter(one => one !== call)
  if (call.type === 'share' && result === oldLink)
    rule('INVITE1', !world.isAbandoned || isOverdue(world), 'share returns the link of a sealed room')
  if (call.type === 'move' && typeof result === 'string')
    rule('SEAL6', world.disk.remembered?.link === result, 'move returns a link that is not stored')
  const isAwaited = call.type === 'join' && call.join.link === newLink && call.join.background !== true
  const isMovedOn = world.asked.includes('move') || world.asked.includes('share')
  if (isAwaited && result === undefined && !isMovedOn) rule('Answers', world.room === 'b', 'a join resolves too early')
}

const isOverdue = ({ state }: World): boolean => state.change?.kind === 'sealing'

/** What a job does at once. */
function begin(world: World, job: Job): void {
  if (job.type === 'enter' && job.replaces && world.session?.room === job.join.room && !viewOf(world).isSearching) {
    world.jobs = [...world.jobs, [job]]
    return
  }
  if (job.type === 'leave' || (job.type === 'enter' && job.replaces)) leave(world)
  if (job.type === 'abandon') world.isAbandoned = job.isAbandoned
  const stage = world.disk.remembered?.move?.stage
  if (job.type === 'seal') rule('SEAL6', stage === 'sealing', 'a room is sealed before that is stored')
  if (job.type === 'recover') rule('SEAL6', stage === 'founding', 'the data move before their link is stored')
  const isRefused = job.type === 'enter' && world.session !== undefined
  if (job.type === 'enter' && !isRefused) Object.assign(world, { session: job.join, last: job.join, phase: 'looking' })
  world.jobs = [...world.jobs, isRefused ? [job, errors.taken] : [job]]
}

function leave(world: World): void {
  const { session, home } = world
  if (home.status === 'member' && (session === undefined || isHome(world, session)))
    world.home = { ...home, status: 'left' }
  endStay(world, errors.left)
}

function endStay(world: World, error: HarmonyError): void {
  const isOfStay = (job: Job) => job.type === 'seal' || (job.type === 'enter' && job.join.background !== true)
  world.jobs = world.jobs.map(([job, settled]) => [job, settled ?? (isOfStay(job) ? error : undefined)])
  Object.assign(world, { session: undefined, phase: 'outside' })
  // A store without data becomes a cluster of its own.
  if (!world.hasData) world.room = 'f'
}

export function movesOf(scene: Scene, world: World): readonly Move<World>[] {
  const { left } = world
  const calls = Object.entries(scene.requests).map(
    ([name, request]): Move<World> => [name, w => call(w, name, request)],
  )
  const crash: Move<World> = ['crash', w => open(Object.assign(w, { left: { ...left, crashes: left.crashes - 1 } }))]
  return [
    ...(left.calls > 0 ? calls : []),
    ...(left.crashes > 0 ? [crash] : []),
    ...progressOf(scene, world),
    ...(left.faults > 0 ? faultsOf(world) : []),
  ]
}

function call(world: World, name: string, request: Request): void {
  // As in the driver, a later call has a greater id.
  const made = { ...request, id: -world.left.calls } as Call
  world.left = { ...world.left, calls: world.left.calls - 1 }
  world.asked = [...new Set([...world.asked, name])].sort()
  world.waiting = [...world.waiting, made]
  send(world, made)
}

function end(world: World, job: Job, error?: HarmonyError): void {
  world.jobs = world.jobs.filter(([other]) => other !== job)
  if (error === undefined && job.type === 'store') world.disk = job.links
  if (error === undefined && job.type === 'recover')
    Object.assign(world, { room: decodeLink(world.disk.remembered!.link).room, isAbandoned: false })
  if (error === undefined && job.type === 'seal') world.isAbandoned = true
  const sealed = job.type === 'seal' && error === undefined ? { link: job.link, isOnWitness: true } : undefined
  send(world, { type: 'done', job, error, sealed })
}

/** What happens sooner or later if nothing fails. */
function progressOf(scene: Scene, world: World): readonly Move<World>[] {
  const { session, phase } = world
  const moves: Move<World>[] = []
  for (const [job, error] of world.jobs) {
    const waits = job.type === 'enter' && job.join.background !== true && phase !== 'member'
    if (error !== undefined || !waits) moves.push([`${job.type} ends`, w => end(w, job, error)])
  }
  for (const { id, join } of world.passed) {
    const error = session === undefined ? errors.left : session.room === join.room ? undefined : errors.taken
    const pass = (w: World): void => {
      w.passed = w.passed.filter(one => one.id !== id)
      send(w, { type: 'passed', id, error })
    }
    const isInside = phase === 'member' || (world.isAbandoned && isHome(world, join))
    if (error !== undefined || join.background || isInside) moves.push(['passed', pass])
  }
  const ticking = (name: string, make: (w: World) => void) =>
    moves.push([name, w => [make(w), send(w, { type: 'tick' })]])
  const policy = policyOf(world.state.links, viewOf(world))
  if (policy !== undefined && policy !== 'wait' && (phase === 'member' || session === undefined))
    ticking(`the copy: ${policy}`, w => settleCopy(w, policy))
  if (session === undefined || phase === 'member') return moves
  const at = (status: 'asked' | 'member') => ({ room: session.room, home: { status, room: hashes.get(session.room) } })
  const isOwn = world.hasData ? session.room === world.room : session.room >= 'c'
  const isImplied = isSwitching(world.state.links, viewOf(world))
  if (phase === 'asking' || isOwn || (session.bootstrap === true && world.room === 'f')) {
    const hasData = world.hasData || phase === 'asking'
    if (!world.isAbandoned) ticking('member', w => Object.assign(w, at('member'), { phase: 'member', hasData }))
    else if (session.background !== true) ticking('the old link is refused', w => endStay(w, errors.late))
  } else if (!world.hasData || isImplied || session.onConflict !== 'fail') {
    const copy = world.hasData ? { origin: clusterOf(world.room), isRedundant: scene.hasWitness } : world.copy
    const dropped = { copy, phase: 'asking', hasData: false, isAbandoned: false }
    ticking('the store is dropped', w => Object.assign(w, at('asked'), dropped))
  } else ticking('the room has other data', w => endStay(w, errors.taken))
  return moves
}

function settleCopy(world: World, policy: 'add' | 'prove' | 'delete'): void {
  const hasLeft = world.asked.includes('leave')
  if (policy === 'delete') rule('SWITCH1', world.hasData, 'the only copy of the data is deleted')
  else rule('SWITCH3', world.room === 'b' || hasLeft, 'the device goes on alone')
  if (policy === 'add') rule('SEAL7', hasLeft || world.asked.includes('merge'), 'commits come along without a request')
  Object.assign(world, { copy: undefined, hasData: true })
}

function faultsOf(world: World): readonly Move<World>[] {
  const { session, phase } = world
  const failing = (name: string, make: (w: World) => void): Move<World> => [
    name,
    w => make(Object.assign(w, { left: { ...w.left, faults: w.left.faults - 1 } })),
  ]
  const moves = world.jobs
    .filter(([{ type }, error]) => error === undefined && type !== 'enter' && type !== 'abandon')
    .map(([job]) => failing(`${job.type} fails`, w => end(w, job, job.type === 'seal' ? errors.late : errors.full)))
  // In the background, the lifecycle gives up only before it has dropped the store.
  const mayEnd = session?.background ? session.room === 'b' && world.hasData && world.room === 'a' : phase !== 'member'
  const timeOut = (w: World) => [endStay(w, errors.late), send(w, { type: 'tick' })]
  return session !== undefined && mayEnd ? [...moves, failing('the join fails', timeOut)] : moves
}

export function check(scene: Scene, world: World): void {
  const { state, asked, session, disk } = world
  const { remembered } = state.links
  const hasLeft = asked.includes('leave')
  if (!hasLeft && !world.hasData && world.copy !== undefined)
    rule('SWITCH3', disk.remembered?.link === newLink, 'a restart would not find the new room')
  if (progressOf(scene, world).length === 0) rule('Answers', world.waiting.length === 0, 'a call gets no answer')
  if (state.change !== undefined || hasLeft) return
  rule('SWITCH2', remembered !== undefined && disk.remembered !== undefined, 'the device has forgotten its link')
  if (remembered.move?.stage === 'founding') return
  rule('SWITCH2', session?.room === decodeLink(remembered.link).room, 'the device has stopped looking for its room')
  if (remembered.link !== oldLink) return
  if (scene.isSealed) rule('SWITCH2', world.isAbandoned, "the device no longer says 'moved'")
  else if (!asked.includes('move')) rule('SWITCH2', !world.isAbandoned, 'a room that goes on counts as sealed')
}
