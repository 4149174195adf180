/**
 * One lifecycle machine against a model of its disk and its room, in every order of calls, results
 * of jobs, failures and crashes. The model checks the LIFE rules from what it sees of the effects.
 */
import { HarmonyError } from '../../../../src/base/errors.ts'
import { roomHash } from '../../../../src/base/room-hash.ts'
import type { Home } from '../../../../src/engine/cluster/lifecycle/home.ts'
import { statusIn } from '../../../../src/engine/cluster/lifecycle/machine.ts'
import {
  type Call,
  type Effect,
  type Event,
  initialState,
  type Job,
  type Phase,
  type State,
} from '../../../../src/engine/cluster/lifecycle/state.ts'
import type { Failure, Repair } from '../../../../src/engine/cluster/lifecycle/view.ts'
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

export interface Disk {
  readonly home: Home
  /** `blank`: it waits for admission. `shared`: its configuration has other members. */
  readonly membership: 'alone' | 'blank' | 'shared'
  readonly hasData: boolean
  /** 9 is the other cluster of the scene. */
  readonly cluster: 5 | 9
}

export interface Scene {
  readonly role: State['role']
  readonly disk: Disk
  /** Who is in the room: members of cluster 5, those of cluster 9 with data, or nobody. */
  readonly room: 'kin' | 'other' | 'empty'
  readonly join: PeerJoin
  /** How many calls may wait at once. */
  readonly callersMax: number
}

interface World {
  disk: Disk
  state: State
  job: Job | undefined
  lastCall: number
  /** The calls without an answer. A leave remembers whether it owes the others a departure. */
  calls: readonly { readonly type: Call['type']; readonly id: number; readonly mustDepart: boolean }[]
  /** The application has asked for the room, and has neither left nor been refused. */
  wantsRoom: boolean
  hasLinks: boolean
  hasLeader: boolean
  hasAsked: boolean
  isPaused: boolean
  failure: Failure | undefined
  awaited: 'read' | 'ordered' | undefined
  lock: 'none' | 'asked' | 'held'
  isWaking: boolean
}

const errors = {
  quota: new HarmonyError('QUOTA', ''),
  corrupt: new HarmonyError('CORRUPT', ''),
  lost: new HarmonyError('STORAGE_LOST', ''),
  secret: new HarmonyError('UNAUTHORIZED', ''),
}

const ownCluster: Disk = { home: { status: 'none' }, membership: 'alone', hasData: false, cluster: 5 }

const started = (role: State['role'], disk: Disk): World => ({
  // A store forgets a cluster from which it has never heard.
  disk: disk.membership === 'blank' && disk.home.status !== 'asked' ? ownCluster : disk,
  state: initialState(role),
  job: undefined,
  lastCall: 0,
  calls: [],
  wantsRoom: false,
  hasLinks: false,
  hasLeader: false,
  hasAsked: false,
  isPaused: false,
  failure: undefined,
  awaited: undefined,
  lock: 'none',
  isWaking: false,
})

/** The phases that the searches have reached. */
export const reached = new Set<Phase['type']>()

export function exploreOne(scene: Scene): Found {
  const room = roomHash(scene.join.room)
  const members = new Map(scene.room === 'empty' ? [] : [[id(3), advert(scene.room === 'kin' ? 5 : 9, 'member', true)]])
  const isKinHere = ({ disk, hasLinks }: World): boolean =>
    hasLinks && scene.room === (disk.cluster === 5 ? 'kin' : 'other')
  /** LIFE10: `asked` counts, and so does a store of release 0.1. */
  const isMemberHere = ({ disk: { membership, home } }: World): boolean =>
    membership === 'shared' && home.status !== 'left' && (home.status === 'none' || home.room === room)

  const sightOf = ({ disk, hasLinks, hasLeader, failure }: World): Sight => ({
    cluster: cluster(disk.cluster),
    home: disk.home,
    hasData: disk.hasData,
    inConfiguration: disk.membership !== 'blank',
    hasOtherMembers: disk.membership === 'shared',
    hasLeader: failure === undefined && (disk.membership === 'alone' || hasLeader),
    hasFoundingLock: true,
    failure,
    ...(hasLinks && { linked: members }),
  })

  function tell(world: World, event: Event): void {
    const rig = {
      state: world.state,
      sight: () => sightOf(world),
      stepped(handled: Event, effects: readonly Effect[], before: State) {
        world.state = rig.state
        reached.add(rig.state.phase.type)
        if ('id' in handled) {
          const onlyAnswers = effects.every(({ type }) => type === 'answer')
          rule('LIFE1', onlyAnswers && rig.state.phase === before.phase, 'a call has started something')
        }
        for (const effect of effects) apply(world, effect, handled)
      },
    }
    send(rig, event)
    // A timer that fires in any other phase does nothing.
    world.isWaking &&= ['paused', 'blocked'].includes(world.state.phase.type)
  }

  function apply(world: World, effect: Effect, event: Event): void {
    const { disk } = world
    switch (effect.type) {
      case 'start':
        return start(world, effect.job)
      case 'answer':
        return answered(world, effect.id, effect.error, event)
      case 'openLinks': {
        rule('LIFE2', world.job === undefined && !world.hasLinks, 'links are opened twice, or during a job')
        rule('LIFE8', !world.calls.some(({ type }) => type === 'leave'), 'a join has overtaken a leave')
        const isMember = statusIn(world.state.phase) === 'member' && effect.options.bootstrap !== 'settled'
        rule('LIFE9', !isMember || isMemberHere(world), 'a peer that is no member here has not looked')
        const isSettled = effect.options.bootstrap === 'settled'
        rule('LIFE10', isMember || isSettled || !isMemberHere(world), 'a member enters as a newcomer')
        world.hasLinks = true
        return
      }
      case 'stop':
        world.failure ??= { error: effect.why, repair: 'none' }
        return unlink(world)
      case 'closeLinks':
        return unlink(world)
      case 'askAdmission': {
        const isRecorded = disk.home.status === 'asked' && disk.home.room === room
        rule('LIFE4', isRecorded || disk.membership === 'shared', 'the peer asks before that is on disk')
        rule('ADOPT6', scene.role === 'own', 'an adopted replica asks for admission')
        world.hasAsked = disk.membership === 'blank'
        return
      }
      case 'lockFounding':
      case 'unlockFounding':
        rule('ROOM1', (world.lock === 'none') === (effect.type === 'lockFounding'), `${effect.type} twice`)
        world.lock = effect.type === 'lockFounding' ? 'asked' : 'none'
        return
      case 'barrier':
      case 'setVoting':
        world.awaited = effect.type === 'barrier' ? 'read' : 'ordered'
        return
      case 'wake':
        world.isWaking = true
        return
      case 'resume':
        world.isPaused = false
        return
      case 'abandon':
        world.job = undefined
        return
      case 'report':
        // A join in the background has its answer, so only the report tells that it was given up.
        world.wantsRoom &&= world.state.desired.type === 'room'
    }
  }

  function unlink(world: World): void {
    Object.assign(world, { hasLinks: false, hasLeader: false, hasAsked: false, awaited: undefined })
  }

  /** Only during the step in which a copy is complete, because writes go on after it. */
  let isSaved = false

  function start(world: World, job: Job): void {
    const { disk } = world
    rule('LIFE2', world.job === undefined, `${job.type} starts while ${world.job?.type} runs`)
    world.job = job
    if (job.type === 'departing' && job.kind === 'remove')
      world.calls = world.calls.map(call => ({ ...call, mustDepart: false }))
    if (job.type === 'closing')
      rule('LIFE8', !world.calls.some(({ type }) => type === 'leave'), 'closing has overtaken a leave')
    if (job.type === 'opening' || job.type === 'replacing')
      rule('ADOPT4', scene.role === 'own', `an adopted replica starts ${job.type}`)
    if (job.type !== 'replacing' || !disk.hasData || (job.what === 'store' && job.damage !== undefined)) return
    rule('ROOM2', scene.join.onConflict !== 'fail', 'data are dropped without permission')
    rule('STAGE1', scene.join.onConflict !== 'merge' || isSaved, 'data are dropped that were not saved just now')
    rule('LIFE6', job.what === 'store' || disk.membership === 'alone', 'shared data are dropped under the same id')
    rule('ROOM8', disk.membership === 'alone' || disk.home.status === 'left', 'a member drops its data')
  }

  function answered(world: World, callId: number, error: HarmonyError | undefined, event: Event): void {
    const call = world.calls.find(one => one.id === callId)
    rule('LIFE3', call !== undefined, 'a caller is answered twice')
    world.calls = world.calls.filter(one => one !== call)
    const { home, membership } = world.disk
    if (call.type === 'join' && error !== undefined && !('id' in event && event.id === callId)) world.wantsRoom = false
    if (error !== undefined) return
    if (call.type === 'join' && scene.join.background !== true && scene.role === 'own')
      rule('LIFE5', home.status === 'member' && home.room === room, 'a join is answered before it is on disk')
    if (call.type !== 'leave') return
    rule('LIFE8', !call.mustDepart, 'a member has left without telling the others')
    rule('LIFE5', home.status !== 'member' || home.room !== room, 'a leave is answered before it is on disk')
    rule('LIFE10', home.status !== 'asked' || membership !== 'shared', 'an admitted peer has not recorded its leave')
  }

  function call(world: World, type: Exclude<Call['type'], 'resolve' | 'create'>): void {
    const callId = ++world.lastCall
    const { wantsRoom } = world
    const mustDepart = type === 'leave' && world.hasLinks && world.job?.type !== 'departing' && wantsRoom
    world.calls = [...world.calls, { type, id: callId, mustDepart }]
    if (type !== 'recover') world.wantsRoom = false
    tell(world, type === 'join' ? { type, id: callId, options: scene.join } : { type, id: callId })
    if (type !== 'join') return
    const { desired } = world.state
    rule('LIFE8', !wantsRoom || desired.type !== 'room' || desired.id !== callId, 'a second join is accepted')
    world.wantsRoom = desired.type === 'room'
  }

  /** The peer stops, and nobody can be told of a leave any more. */
  function fail(world: World, error: HarmonyError, repair: Repair = 'none'): void {
    world.failure ??= { error, repair }
    world.calls = world.calls.map(one => ({ ...one, mustDepart: false }))
    unlink(world)
  }

  function finish(world: World, error?: HarmonyError): void {
    const job = world.job!
    world.job = undefined
    const restart = (disk: Disk): void => void Object.assign(world, { disk, failure: undefined })
    if (error !== undefined) {
      if (job.type === 'recording' || job.type === 'replacing') fail(world, error)
    } else if (job.type === 'recording') {
      world.disk = { ...world.disk, home: job.home }
    } else if (job.type === 'opening') {
      restart(started(scene.role, world.disk).disk)
      world.isPaused = true
    } else if (job.type === 'renaming') {
      restart(world.disk)
      Object.assign(world, { hasLeader: false, hasAsked: false, isPaused: false })
    } else if (job.type === 'recovering') {
      restart({ ...world.disk, membership: 'alone', cluster: 5 })
      world.isPaused = false
    } else if (job.type === 'replacing') {
      const into = job.into === cluster(9) ? 9 : 5
      const empty: Disk = { ...ownCluster, membership: job.into === undefined ? 'alone' : 'blank', cluster: into }
      if (job.what === 'history') world.disk = { ...empty, home: world.disk.home }
      else restart(empty)
      Object.assign(world, { hasLeader: false, hasAsked: false, isPaused: false })
    }
    isSaved = job.type === 'saving' && error === undefined
    tell(world, { type: 'done', error })
    isSaved = false
  }

  /** What happens by itself when nothing fails. */
  function progress(world: World): Move<World>[] {
    const moves: Move<World>[] = []
    const { job, disk, awaited } = world
    const then =
      (change: Partial<World>, event: Event = { type: 'tick' }) =>
      (next: World) =>
        tell(Object.assign(next, change), event)
    if (job !== undefined) moves.push([`${job.type} ends`, finish])
    if (world.lock === 'asked') moves.push(['the lock is granted', then({ lock: 'held' }, { type: 'lockGranted' })])
    if (world.isWaking) moves.push(['the pause ends', then({ isWaking: false }, { type: 'due' })])
    if (awaited !== undefined)
      moves.push([
        `${awaited}`,
        then({ awaited: undefined }, awaited === 'read' ? { type: awaited, isDone: true } : { type: awaited }),
      ])
    if (isKinHere(world) && world.hasAsked && job?.type !== 'replacing')
      moves.push([
        'it is admitted',
        then({ disk: { ...disk, membership: 'shared', hasData: true }, hasAsked: false, hasLeader: true }),
      ])
    if (isKinHere(world) && disk.membership === 'shared' && !world.hasLeader)
      moves.push(['a leader', then({ hasLeader: true })])
    moves.push([
      'time passes',
      then({ state: { ...world.state, phase: job === undefined ? aged(world.state.phase) : world.state.phase } }),
    ])
    return moves
  }

  function moves(world: World): Move<World>[] {
    const all = progress(world)
    const { job, state, disk } = world
    const add = (name: string, make: (next: World) => void): void => void all.push([name, make])
    const types =
      scene.role === 'own' ? (['join', 'leave', 'close', 'recover'] as const) : (['join', 'leave', 'close'] as const)
    if (world.calls.length < scene.callersMax) for (const type of types) add(type, next => call(next, type))
    add('crash', next => Object.assign(next, started(scene.role, disk)))
    if (state.phase.type === 'closed') return all
    add('the lock is lost', next => {
      fail(next, errors.lost)
      tell(next, { type: 'lost', error: errors.lost })
    })
    if (job !== undefined && job.type !== 'departing')
      add(`${job.type} finds no space`, next => finish(next, errors.quota))
    if (job?.type === 'replacing') add('replacing fails', next => finish(next, errors.lost))
    if (world.awaited === 'read')
      add('the read fails', next => tell(Object.assign(next, { awaited: undefined }), { type: 'read', isDone: false }))
    if (world.hasLinks) add('a handshake fails', next => tell(next, { type: 'refused', error: errors.secret }))
    if (world.failure !== undefined || job?.type === 'closing') return all
    for (const error of [errors.quota, errors.corrupt]) {
      add(error.code, next => {
        fail(next, error, disk.membership === 'shared' ? 'new-store' : 'none')
        tell(next, { type: 'tick' })
      })
    }
    if (world.hasLinks && disk.membership === 'shared')
      add('it is an old copy', next => {
        fail(next, errors.corrupt, 'new-id')
        tell(next, { type: 'tick' })
      })
    return all
  }

  /** States from which the machine is known to come to its goal. */
  const arriving = new Set<string>()

  /** Once failures stop, each caller is answered, and the machine reaches the desired state. */
  function checkProgress(first: World): void {
    const world = { ...first }
    const way = new Set<string>()
    for (let key = keyOf(world); !arriving.has(key) && !way.has(key); key = keyOf(world)) {
      way.add(key)
      progress(world)[0]![1](world)
    }
    if (!arriving.has(keyOf(world))) checkGoal(world)
    for (const key of way) arriving.add(key)
  }

  function checkGoal(world: World): void {
    const { desired, phase } = world.state
    // A member waits for its cluster without a limit. An adopted replica cannot ask for admission.
    const mayWait =
      world.hasLinks && (scene.role === 'adopted' || (world.disk.membership === 'shared' && !isKinHere(world)))
    rule(
      'LIFE3',
      world.calls.every(({ type }) => type === 'join' && mayWait),
      'a caller is never answered',
    )
    rule('ROOM1', world.lock === 'none' || phase.type === 'looking', 'the founding lock is kept')
    if (phase.type === 'stopped' && desired.type !== 'closed') return
    const goal = {
      none: 'outside',
      left: 'outside',
      closed: 'closed',
      room: isKinHere(world) && !mayWait ? 'member' : phase.type,
    }[desired.type]
    rule(
      'LIFE2',
      phase.type === goal && world.hasLinks === (desired.type === 'room'),
      `the wish ${desired.type} ends in ${phase.type}`,
    )
  }

  function check(world: World): void {
    const { health } = viewOf(world.state, sightOf(world))
    const { desired, phase } = world.state
    if (world.failure === undefined && phase.type !== 'closed') {
      rule('LIFE7', health !== 'ok' || world.hasLinks, 'a peer without links is called ok')
      rule('LIFE7', !world.isPaused || health === 'no-quorum' || health === 'left', `a paused peer is called ${health}`)
      const isOut = desired.type === 'left' || (desired.type === 'none' && world.disk.home.status === 'left')
      const hasLeft = isOut && !world.hasLinks && world.disk.membership === 'shared'
      rule('LIFE7', (health === 'left') === hasLeft, `the health is ${health} with the wish ${desired.type}`)
    }
    checkProgress(world)
  }

  return search({ starts: [started(scene.role, scene.disk)], moves, copy: world => ({ ...world }), key: keyOf, check })
}
