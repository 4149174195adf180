/**
 * The plan of a lifetime run: a set-up, an app, and timed events. Each seed switches on a few kinds
 * of events, so that rare pairs meet. An event draws its details from its own `seed`, so leaving
 * one out shifts no other.
 *
 * No run reaches these cases:
 *
 * - A newcomer in a run that forks, imports or loses a store. Only the set-up `seats` has both.
 * - A direct update of the former data during a join. Only a draft records what its user saw.
 * - A copied voter. `device-copied` needs a host or a witness, and a room with a copy does not
 *   move.
 * - An import together with a merge, which would bring former data back.
 * - A room by link that loses its majority. It loses one store at most, and none while it moves to
 *   or from a witness. If a device is restored, the room does not move, and no device leaves.
 * - The loss of all copies. If the witness loses data, the first device is not evicted.
 */
import { seededRandom } from '../../../src/base/random.ts'
import { type Change, changes } from './releases.ts'

const apps = ['alone', 'link', 'host', 'cell', 'witness'] as const
/** `seats` has an app of its own (`seats/`), and runs only if it is asked for. */
export const setups = [...apps, 'seats'] as const
export type Setup = (typeof setups)[number]

const shared = ['link', 'host', 'cell', 'witness'] as const
const hosted = ['host', 'cell'] as const

/** The events of the set-up `seats`. Scenes take turns, and mishaps come at any time. */
const seatScenes = ['late-device', 'failed-join', 'recovery', 'two-recoveries', 'witness-restored'] as const
const seatMishaps = ['restart', 'outage', 'new-holder'] as const
export type SeatScene = (typeof seatScenes)[number]
export type SeatMishap = (typeof seatMishaps)[number]
const seatKinds = [...seatScenes, ...seatMishaps]

/** The other set-ups in which each kind of event can happen. `events/` says what it does. */
const kinds = {
  type: apps,
  paste: apps,
  withdraw: apps,
  'weeks-pass': apps,

  release: apps,
  'release-rolled-back': apps,
  'version-rolled-back': hosted,

  reload: apps,
  close: apps,
  kill: apps,
  'power-failure': apps,
  freeze: apps,
  'second-tab': apps,
  eviction: shared,
  'device-restored': apps,
  'device-copied': ['host', 'cell', 'witness'],
  'import-interrupted': ['alone', 'link', 'witness'],
  'large-import': ['alone', 'link', 'witness'],
  'full-quota': apps,
  'storage-error': apps,
  'wrong-clock': apps,
  'new-device': shared,
  recover: ['link', 'witness'],
  'new-link': ['link', 'witness'],
  'move-interrupted': ['link', 'witness'],
  'move-forced': ['link', 'witness'],
  'leave-and-share': ['link', 'witness'],
  'join-interrupted': ['link', 'witness'],
  newcomer: ['link', 'witness'],

  offline: shared,
  'slow-line': shared,
  'narrow-line': shared,
  'silent-line': shared,
  'line-cut': shared,
  tunnels: shared,
  'short-spells': shared,

  'token-slow': hosted,
  'token-hangs': hosted,
  'token-throws': hosted,
  'token-null': hosted,
  'token-expires': hosted,
  'sign-out': hosted,
  'other-user': hosted,
  removal: hosted,

  'host-restart': hosted,
  'host-kill': hosted,
  'room-sleeps': hosted,
  'host-disk-full': hosted,
  'room-limit': hosted,
  'directory-put-back': ['host'],
  'room-replaced': hosted,
  'room-imported': hosted,
  'key-change': hosted,
  'second-host': hosted,
  'host-clock-jump': hosted,

  'bucket-fails': hosted,
  'bucket-unsorted': hosted,
  'bucket-empty-pages': hosted,
  'bucket-moved': hosted,
  'restore-rehearsed': hosted,

  'backup-left-out': hosted,
  'backup-changed': hosted,
  'key-changed-on-one': ['cell'],
  'limits-lowered': hosted,
  'restore-left-over': hosted,
  'stopped-early': ['host'],

  'witness-move': ['witness'],
  'witness-kill': ['witness'],
  'witness-put-back': ['witness'],
  'witness-wiped': ['witness'],
  'witness-room-full': ['witness'],
  'witness-full': ['witness'],
  'large-writes': ['witness'],
  'never-together': ['witness'],
} as const satisfies Record<string, readonly Setup[]>

export type AppEvent = keyof typeof kinds
export type EventKind = AppEvent | SeatScene | SeatMishap
const appEvents = Object.keys(kinds) as readonly AppEvent[]
export const eventKinds: readonly EventKind[] = [...appEvents, ...seatKinds]

const kindsIn = (setup: Setup): readonly EventKind[] =>
  setup === 'seats' ? seatKinds : appEvents.filter(kind => kinds[kind].some(one => one === setup))

/** The ways in which apps differ, each with the share of the seeds that draw it. */
const traitShares = {
  'generated ids': 0.55,
  'short ids': 0.3,
  'chosen ids': 0.45,
  'defaults in lists': 0.4,
  'local times': 0.4,
  'a bad document': 0.3,
  'write rules': 0.6,
  'shared devices': 0.25,
  'a slow login': 0.25,
  operators: 0.3,
  queries: 0.3,
  'impatient users': 0.5,
  cards: 0.4,
  'late deletions': 0.7,
  upserts: 0.3,
  steps: 0.85,
  'a converted version': 0.3,
  'watchful users': 0.5,
  typists: 0.3,
  payments: 0.3,
  locks: 0.2,
  bills: 0.3,
  // These three vary the settings, which come with `upserts`.
  'added fields': 0.8,
  fallbacks: 0.5,
  'newer values': 0.8,
  // It comes with the event `newcomer`.
  diaries: 0,
  // Drawn last, because they depend on the events.
  openRoom: 0,
  'guest links': 0,
  'timed orders': 0,
}

/** The same for the set-up `seats`. */
const seatTraits = ['a witness', 'offline sales', 'a merge at each start'] as const

export type Trait = keyof typeof traitShares | (typeof seatTraits)[number]
const traits = Object.keys(traitShares) as readonly (keyof typeof traitShares)[]

export const deviceNames = ['ada', 'bob', 'cy'] as const

export interface LifeEvent {
  readonly atMs: number
  readonly kind: EventKind
  /** The position of its device, or of its host. For a scene of `seats`, its variant. */
  readonly target: number
  /** How long it lasts, if it is of a kind that ends. */
  readonly forMs: number
  readonly seed: number
}

export interface LifetimePlan {
  readonly seed: number
  readonly setup: Setup
  readonly traits?: readonly Trait[]
  /** The users to whom a host gives no replica. */
  readonly guests?: readonly string[]
  /** What the releases change, in their order. */
  readonly changes: readonly Change[]
  readonly schedule: readonly LifeEvent[]
}

export interface LifetimeShape {
  /** Default: the seed draws one. */
  readonly setup?: Setup | undefined
  /** Default: all. */
  readonly events?: readonly EventKind[] | undefined
  readonly durationMs?: number | undefined
}

/** Of all seeds. A run of a cell takes longest. */
const shares = { alone: 2, link: 5, host: 11, cell: 1, witness: 2 }

/** They happen to every app, and most faults need one of them. */
const everyday: readonly EventKind[] = ['release', 'offline', 'reload']

/** The devices make lookups during these, so the app of their runs has a counter to look for. */
export const kindsWithLookups: readonly EventKind[] = [
  'large-import',
  'move-interrupted',
  'move-forced',
  'leave-and-share',
  'join-interrupted',
  'newcomer',
]

/** Each is drawn from a random stream of its own, and happens once at most. */
const added: readonly EventKind[] = ['device-copied', 'import-interrupted', 'short-spells', ...kindsWithLookups]

/** Each is drawn from a random stream of its own. */
const addedTraits: readonly Trait[] = [
  'operators',
  'queries',
  'impatient users',
  'cards',
  'late deletions',
  'upserts',
  'steps',
  'a converted version',
  'watchful users',
  'typists',
  'added fields',
  'fallbacks',
  'newer values',
  'diaries',
  'payments',
  'locks',
  'bills',
  'openRoom',
  'guest links',
  'timed orders',
]

/**
 * In these, a device's one database goes on alone, or changes its room. With `openRoom`, it would
 * have a database for each room.
 */
const kindsOfOneDatabase: readonly EventKind[] = [
  'new-device',
  'new-link',
  'move-interrupted',
  'move-forced',
  'leave-and-share',
  'join-interrupted',
  'newcomer',
]

/** Whether the signalling server of this seed relays. One with a witness always does. */
export const hasRelay = (seed: number): boolean => seed % 2 === 0

export function drawLifetimePlan(seed: number, shape: LifetimeShape = {}): LifetimePlan {
  const random = seededRandom(`lifetime ${seed}`)
  const drawn = random.pick(apps.flatMap(one => Array<Setup>(shares[one]).fill(one)))
  const { setup = drawn, events, durationMs = setup === 'witness' ? 15_000 : 25_000 } = shape
  if (setup === 'seats') return drawSeatPlan(seed, shape)
  const fitting = kindsIn(setup)
  const possible = (events ?? eventKinds).filter(
    (kind): kind is AppEvent => kind !== 'new-link' && !added.includes(kind) && fitting.includes(kind),
  )
  const common = possible.filter(kind => everyday.includes(kind) && random.chance(0.6))
  const chosen = [...common, ...random.shuffle(possible).slice(0, random.between(2, 6))]
  if (setup === 'witness') chosen.push(...random.shuffle(possible.filter(kind => kinds[kind].length === 1)).slice(0, 2))
  const streamOf = (trait: Trait) => (addedTraits.includes(trait) ? seededRandom(`${trait} ${seed}`) : random)
  // A host has to know a value before a page writes it, and a rollback breaks that order.
  const fits = (trait: Trait) => trait !== 'newer values' || !hosted.some(one => one === setup)
  const app = traits.filter(trait => streamOf(trait).chance(traitShares[trait]) && fits(trait))
  if (app.includes('shared devices') && possible.includes('other-user')) chosen.push('other-user')
  // The third device may bring data of its own, which only a member can merge.
  const guests = hosted.some(one => one === setup) ? deviceNames.slice(0, 2).filter(() => random.chance(0.3)) : []
  if (guests.length > 0 && possible.includes('tunnels') && random.chance(0.4)) chosen.push('tunnels')
  const schedule: LifeEvent[] = []
  let target = 0
  for (let atMs = 0; atMs < durationMs; atMs += random.between(1, random.pick([50, 500, 1500, 5000]))) {
    const kind = chosen.length === 0 || random.chance(0.55) ? 'type' : random.pick(chosen)
    if (random.chance(0.5)) target = random.below(6)
    const forMs = random.between(100, random.pick([2000, 8000, 20_000]))
    schedule.push({ atMs, kind, target, forMs, seed: random.below(1_000_000) })
  }
  if (events?.includes('new-link') ?? seededRandom(`moves ${seed}`).chance(0.3)) addMoves(seed, setup, schedule)
  for (const kind of added) {
    const own = seededRandom(`${kind} ${seed}`)
    const share = kind === 'newcomer' ? 0.4 : 0.1
    if (!fitting.includes(kind) || !(events?.includes(kind) ?? own.chance(share))) continue
    if (kind === 'newcomer') app.push('diaries')
    const at = own.below(schedule.length)
    schedule.splice(at, 0, { ...schedule[at]!, kind, seed: own.below(1_000_000) })
  }
  if (setup === 'witness' && (events?.includes('witness-put-back') ?? true)) addBackupBeforeMove(seed, schedule)
  const staysInRoom =
    ['link', 'witness'].includes(setup) && !schedule.some(({ kind }) => kindsOfOneDatabase.includes(kind))
  if (staysInRoom && seededRandom(`opens rooms ${seed}`).chance(0.6)) app.push('openRoom')
  const isImported = schedule.some(({ kind }) => kind === 'import-interrupted' || kind === 'large-import')
  const hasDoors = setup === 'witness' || hasRelay(seed)
  // An import may replace the cheers of the audience.
  if (app.includes('openRoom') && hasDoors && !isImported && seededRandom(`has guests ${seed}`).chance(0.6))
    app.push('guest links')
  if (schedule.some(({ kind }) => kind === 'wrong-clock')) app.push('timed orders')
  return { seed, setup, traits: app, guests, changes: random.shuffle([...changes]), schedule }
}

/** Seeds take the scenes in turn, and then their variants, so that few seeds reach all. */
function drawSeatPlan(seed: number, { events = seatKinds, durationMs = 60_000 }: LifetimeShape): LifetimePlan {
  const random = seededRandom(`seats ${seed}`)
  const scenes = seatScenes.filter(kind => events.includes(kind))
  const mishaps = seatMishaps.filter(kind => events.includes(kind))
  const first = scenes[seed % scenes.length]
  // A witness is the only voter, so its room loses no majority.
  const needsVoters = (kind: SeatScene | undefined) => kind === 'recovery' || kind === 'two-recoveries'
  const hasWitness = first === 'witness-restored' || (!needsVoters(first) && random.chance(0.3))
  const fitting = scenes.filter(kind => (hasWitness ? !needsVoters(kind) : kind !== 'witness-restored'))
  const eventOf = (kind: EventKind, atMs: number): LifeEvent => ({
    atMs,
    kind,
    target: random.below(6),
    forMs: random.between(100, 8000),
    seed: random.below(1_000_000),
  })
  const schedule = first === undefined ? [] : [{ ...eventOf(first, 2000), target: Math.floor(seed / 5) % 6 }]
  if (first !== undefined && random.chance(0.4)) schedule.push(eventOf(random.pick(fitting), 3000))
  for (let left = mishaps.length === 0 ? 0 : random.pick([0, 3, 10]); left > 0; left--)
    schedule.push(eventOf(random.pick(mishaps), random.below(durationMs)))
  const traits: Trait[] = hasWitness ? ['a witness'] : []
  if (random.chance(0.3)) traits.push('offline sales')
  if (random.chance(0.15)) traits.push('a merge at each start')
  return { seed, setup: 'seats', traits, changes: [], schedule: schedule.sort((a, b) => a.atMs - b.atMs) }
}

/** A move needs one history. The other events of a seed are the same with and without it. */
function addMoves(seed: number, setup: Setup, schedule: LifeEvent[]): void {
  const forks: readonly EventKind[] = ['recover', 'witness-put-back', 'witness-wiped']
  const mayFork = schedule.some(({ kind }) => forks.includes(kind) || (setup === 'link' && kind === 'device-restored'))
  if (mayFork || !kinds['new-link'].some(one => one === setup)) return
  const random = seededRandom(`new links ${seed}`)
  for (const beside of random.shuffle([...schedule]).slice(0, 2)) {
    const details = { target: random.below(6), forMs: random.between(100, 8000), seed: random.below(1_000_000) }
    schedule.splice(schedule.indexOf(beside) + 1, 0, { atMs: beside.atMs, kind: 'new-link', ...details })
  }
}

/** Chance would rarely put a move between the backup of a witness and its restore. */
function addBackupBeforeMove(seed: number, schedule: LifeEvent[]): void {
  const random = seededRandom(`backup before a move ${seed}`)
  const at = schedule.findIndex(({ kind }) => kind === 'move-interrupted' || kind === 'move-forced')
  if (at < 0 || schedule.some(({ kind }) => kind === 'new-link') || random.chance(0.5)) return
  const details = { forMs: random.between(100, 8000), seed: random.below(1_000_000) }
  schedule.splice(at, 0, { ...schedule[at]!, kind: 'witness-put-back', ...details })
}

const hourMs = 3_600_000

/** Whether parsed JSON is a plan that can be run. */
export function isLifetimePlan(value: unknown): value is LifetimePlan {
  const isUpTo = (most: number, ...all: unknown[]) =>
    all.every(one => typeof one === 'number' && Number.isInteger(one) && one >= 0 && one <= most)
  const isEvent = (event: Partial<LifeEvent> | null): boolean =>
    kindsIn(plan.setup!).some(kind => kind === event?.kind) &&
    isUpTo(hourMs, event?.atMs, event?.forMs, event?.target, event?.seed)
  const areAmong = (known: readonly string[], list: unknown = []) =>
    Array.isArray(list) && list.every(one => known.includes(one))
  const plan = (value ?? {}) as Partial<LifetimePlan>
  return (
    isUpTo(Number.MAX_SAFE_INTEGER, plan.seed) &&
    setups.some(one => one === plan.setup) &&
    areAmong(plan.setup === 'seats' ? seatTraits : traits, plan.traits) &&
    areAmong(deviceNames, plan.guests) &&
    Array.isArray(plan.changes) &&
    plan.changes.every((change, at, all) => changes.includes(change) && all.indexOf(change) === at) &&
    Array.isArray(plan.schedule) &&
    plan.schedule.every(isEvent)
  )
}
