/**
 * A run of `harmonydb simulate` as data: the seed of its world, its sizes, and a list of timed
 * faults. Each seed chooses its own mix of fault kinds (swarm testing: Groce and others, 2012), so
 * that rare ones also occur alone. The list can be shortened, stored and run again.
 */
import { seededRandom } from '../../src/base/random.ts'
import type { PeerOptions } from '../../src/engine/cluster/peer.ts'
import { spacesMax } from './spaces.ts'

/**
 * What each kind does, and which fields it uses besides `atMs`. A fault with `forMs` ends after
 * that time.
 */
export const faultKinds = {
  partition: 'cuts all connections between `peers` and the others, for `forMs`',
  flapping: 'several short partitions in a row, which is how a plan stores it',
  'one-way': 'cuts the direction from `peer` to `peers`, for `forMs`',
  isolate: 'cuts all connections of `peer`, for `forMs`',
  crash: '`peer` loses power, and restarts after `forMs`',
  'crash-all': 'all peers lose power, and restart after `forMs`',
  'crash-receiver':
    'the first peer that receives a snapshot within `forMs` loses power in the middle of it, and restarts after half a second',
  freeze: '`peer` is suspended for `forMs`',
  'reset-links': 'the links between `peer` and `peers` break',
  slow: 'messages take up to `amount` ms, for `forMs`',
  far: 'the lines of `peers` have a round trip of `amount` ms and lose one packet in 50, for `forMs`',
  narrow: 'the lines of `peers` carry `amount` bytes per ms, for `forMs`',
  lossy: 'each message is lost, duplicated or reordered with the probability `amount`, for `forMs`',
  corrupt: 'one to three bits of a message flip with the probability `amount`, for `forMs`',
  'no-direct': '`peer` has no direct path to `peers`, for `forMs` (in rooms with a relay)',
  'new-address': '`peer` gets another address: all its connections fall silent',
  transfer: 'the leader transfers its leadership',
  'disk-full': '`peer` has no space left for `forMs`',
  'slow-sync': 'syncs of `peer` take up to `amount` ms longer, for `forMs`',
  'fail-sync': 'the next sync of `peer` within `forMs` fails: the peer stops, and is restarted',
  'fail-read': 'the next disk read of `peer` within `forMs` fails: if the peer stops, it is restarted',
  rot: '`amount` stored bits of `peer` flip while it is down for `forMs`; 0: while it runs',
  misdirect: 'the next page that `peer` writes within `forMs` goes to a wrong place in its file',
  wipe: '`peer` loses power and its data, and joins as a new member after `forMs`',
  'clock-rate': 'the clock of `peer` runs `amount` times as fast, for `forMs`',
  'clock-jump': 'the wall clock of `peer` jumps by `amount` ms',
  throttle: 'timers of `peer` fire only every `amount` ms, as in a background tab, for `forMs`',
  newcomer: 'another peer joins',
  settler: 'another peer with data of its own gives that up, and joins',
  leave: '`peer` leaves the room, and joins it again after `forMs`',
  stray:
    '`peer` leaves the room, gives up its data for that of another room, and after `forMs` for that of the first one',
  'close-browser':
    'the browser closes with all its tabs, for good; a new one opens as many tabs after `forMs` (in rooms with servers)',
  clone:
    'the store of `peer` is copied while it runs, and another process runs on the copy for `forMs`: that process has to stop by itself',
} as const
export type FaultKind = keyof typeof faultKinds

export interface Fault {
  readonly kind: FaultKind
  /** Time since all members have joined. */
  readonly atMs: number
  readonly forMs?: number
  /** A number (0 is p0), or the peer that leads when the fault begins. */
  readonly peer?: number | 'leader'
  readonly peers?: readonly number[]
  readonly amount?: number
}

export type Sizes = Pick<PeerOptions, 'checkpointBytes' | 'limits' | 'leaseDriftMax'>

export interface Plan {
  readonly seed: number
  readonly peers: number
  /**
   * How many peers, from the first on, are servers. All others are tabs of one browser. Absent or
   * 0: there are no servers, and each peer has a machine of its own.
   */
  readonly servers?: number
  /** How long clients and faults continue, in virtual ms. */
  readonly faultMs: number
  readonly checkpointBytes: number
  /** 0: the default, which is a few kilobytes for bare peers. */
  readonly messageBytesMax: number
  /** Heartbeats overtake entries of more bytes. Absent or 0: the default, which none reaches. */
  readonly largeEntryBytes?: number
  /** Enables leases that allow for this clock drift. Absent or 0: no leases. */
  readonly leaseDriftMax?: number
  /**
   * A leader quiesces its group after this many idle ticks. Absent or 0: the default, which is
   * longer than any idle time in a run.
   */
  readonly idleTicks?: number
  /** Spaces that the clients use beside the database itself. Absent: 0. */
  readonly spaces?: number
  /** Links start over the signaling server, and fall back to it. Absent: false. */
  readonly relay?: boolean
  /** The share of the clients' writes that have `timeoutMs: Infinity`. Absent: 0. */
  readonly patientShare?: number
  readonly schedule: readonly Fault[]
}

export interface Shape {
  readonly peers?: number | undefined
  readonly faultMs?: number | undefined
  /** Uses exactly these kinds. Default: each kind with a probability of about a third. */
  readonly kinds?: readonly FaultKind[] | undefined
  /** Default: none, except in some seeds. */
  readonly spaces?: number | undefined
}

/**
 * Only a peer that reaches the original can detect a copy, and detection is not guaranteed
 * otherwise. So plans with copies contain no fault that isolates, delays or ends a peer.
 */
const besideClones: readonly FaultKind[] = ['clone', 'transfer', 'newcomer', 'clock-jump', 'slow-sync']
/** One in this many seeds has a room with servers, and a browser that closes. */
const seedsPerBrowser = 7
/** In one of this many seeds, peers leave, and peers with data of their own join. */
const seedsPerMoves = 4
/** In one of this many seeds, a peer strays. */
const seedsPerStrays = 6
/** One in this many seeds has far and narrow lines. */
const seedsPerLines = 9
/** One in this many seeds spreads its keys over spaces. */
const seedsPerSpaces = 5
/** Two seeds in eleven have a signaling server that relays. */
const hasRelay = (seed: number): boolean => [8, 9].includes(seed % 11)
/** Six seeds in seventeen have calls without a time limit. */
const hasPatience = (seed: number): boolean => [8, 9, 12, 14, 15, 16].includes(seed % 17)
const pathFaults = ['no-direct', 'new-address'] as const
/** They are drawn apart, so that they change nothing in the plans of other seeds. */
const drawnApart: readonly FaultKind[] = [...pathFaults, 'close-browser', 'leave', 'settler', 'stray', 'far', 'narrow']
const peersMax = 9
const newcomersMax = 2
const idleTicksMax = 10_000

export const sizesOf = ({
  checkpointBytes,
  messageBytesMax,
  largeEntryBytes = 0,
  leaseDriftMax = 0,
  idleTicks = 0,
}: Plan): Sizes => ({
  checkpointBytes,
  leaseDriftMax: leaseDriftMax > 0 ? leaseDriftMax : undefined,
  limits: {
    ...(messageBytesMax > 0 ? { messageBytesMax } : {}),
    ...(largeEntryBytes > 0 ? { largeEntryBytes } : {}),
    ...(idleTicks > 0 ? { idleTicks } : {}),
  },
})

export function drawPlan(seed: number, shape: Shape = {}): Plan {
  const random = seededRandom(`${seed}/plan`)
  const drawn = random.between(3, 5)
  const peers = shape.peers ?? drawn
  const faultMs = shape.faultMs ?? 20_000
  const kinds = (Object.keys(faultKinds) as FaultKind[]).filter(kind => !drawnApart.includes(kind))
  const drawnKinds = kinds.filter(() => random.chance(0.35))
  const chosen = shape.kinds ?? drawnKinds
  const isCloned = chosen.includes('clone') && (shape.kinds !== undefined || random.chance(0.3))
  const apart = chosen.filter(
    kind => !drawnApart.includes(kind) && (isCloned ? besideClones.includes(kind) : kind !== 'clone'),
  )
  const mix = apart.length > 0 ? apart : (['crash'] as const)
  const checkpointBytes = random.pick([512, 1024, 4096, 64 * 1024])
  const messageBytesMax = random.chance(0.5) ? 40 : 0
  const schedule: Fault[] = []
  const some = (): number[] => Array.from({ length: peers }, (_, n) => n).filter(() => random.chance(0.5))
  const target = (): number | 'leader' => (random.chance(0.5) ? 'leader' : random.below(peers))
  let newcomers = 0
  for (let atMs = random.between(200, 2500); atMs < faultMs; atMs += random.between(200, 2500)) {
    const kind = random.pick(mix)
    const forMs = random.between(300, 5000)
    switch (kind) {
      case 'partition':
        schedule.push({ kind, atMs, forMs, peers: some() })
        break
      case 'flapping': {
        const side = some()
        for (let n = 0; n < 4; n++) schedule.push({ kind: 'partition', atMs: atMs + n * 400, forMs: 200, peers: side })
        break
      }
      case 'one-way':
      case 'reset-links':
        schedule.push({ kind, atMs, forMs, peer: random.below(peers), peers: some() })
        break
      case 'isolate':
      case 'crash':
      case 'freeze':
      case 'disk-full':
      case 'fail-sync':
      case 'wipe':
        schedule.push({ kind, atMs, forMs, peer: target() })
        break
      case 'slow':
        schedule.push({ kind, atMs, forMs, amount: random.between(50, 600) })
        break
      case 'lossy':
        schedule.push({ kind, atMs, forMs, amount: 0.1 })
        break
      case 'corrupt':
        schedule.push({ kind, atMs, forMs, amount: random.pick([0.001, 0.01, 0.1]) })
        break
      case 'fail-read': {
        const peer = random.below(peers)
        schedule.push({ kind, atMs, forMs, peer })
        // Most reads happen at a start.
        if (random.chance(0.7)) schedule.push({ kind: 'crash', atMs: atMs + 10, forMs: 100, peer })
        break
      }
      case 'misdirect': {
        const peer = random.below(peers)
        schedule.push({ kind, atMs, forMs, peer })
        // Pages in memory are usually read again only after a crash.
        if (random.chance(0.7)) schedule.push({ kind: 'crash', atMs: atMs + forMs, forMs: 300, peer })
        break
      }
      case 'slow-sync':
        schedule.push({ kind, atMs, forMs, peer: target(), amount: random.pick([20, 200, 2000]) })
        break
      case 'rot': {
        const isDown = random.chance(0.5)
        schedule.push({
          kind,
          atMs,
          forMs: isDown ? forMs : 0,
          peer: target(),
          amount: random.pick([1, 4, 16, 64]),
        })
        break
      }
      case 'clock-rate':
        schedule.push({ kind, atMs, forMs, peer: target(), amount: random.pick([0.5, 0.9, 1.1, 2]) })
        break
      case 'clock-jump':
        schedule.push({ kind, atMs, peer: target(), amount: random.pick([-3_600_000, -5000, 5000, 3_600_000]) })
        break
      case 'throttle':
        // A background tab fires timers once a second, and one that has been hidden for long once a
        // minute.
        if (random.chance(0.6)) schedule.push({ kind, atMs, forMs, peer: target(), amount: 1000 })
        else
          schedule.push({
            kind,
            atMs,
            forMs: random.between(Math.min(5000, faultMs), faultMs),
            peer: target(),
            amount: 60_000,
          })
        break
      case 'newcomer':
        if (newcomers++ < newcomersMax) schedule.push({ kind, atMs })
        break
      case 'crash-all':
      case 'crash-receiver':
        schedule.push({ kind, atMs, forMs })
        break
      case 'clone':
        // The copy may need this long to find the other peers.
        schedule.push({ kind, atMs, forMs: random.between(10_000, 15_000), peer: target() })
        break
      case 'transfer':
        schedule.push({ kind, atMs })
        break
    }
  }
  const { servers, closings } = drawBrowser(seed, { peers, faultMs, isWanted: shape.kinds?.includes('close-browser') })
  if (!isCloned) schedule.push(...closings)
  // The votes of a server that leaves pass to tabs, whose browser may then close for good.
  if (!isCloned && servers === 0) {
    const moving = { peers, faultMs, kinds: shape.kinds }
    schedule.push(...drawMoves(seed, moving), ...drawStrays(seed, moving))
  }
  const lines = isCloned ? [] : drawLines(seed, { peers, faultMs, kinds: shape.kinds })
  schedule.push(...lines)
  const ofPaths = pathFaults.filter(kind => shape.kinds?.includes(kind) ?? hasRelay(seed))
  if (!isCloned) schedule.push(...drawPathFaults(seed, ofPaths, { peers, faultMs }))
  schedule.sort((a, b) => a.atMs - b.atMs)
  // The clock rates above differ by up to this factor.
  const leaseDriftMax = random.chance(0.5) ? 4 : 0
  const idleTicks = random.pick([0, 1, 4])
  // About half of the entries are larger.
  const large = lines.length === 0 ? {} : { largeEntryBytes: 64 }
  const sizes = { checkpointBytes, messageBytesMax, ...large, leaseDriftMax, idleTicks }
  const { spaces = seed % seedsPerSpaces === 3 ? 1 + (seed % spacesMax) : 0 } = shape
  const rest = { ...(servers === 0 || isCloned ? {} : { servers }), ...(spaces === 0 ? {} : { spaces }) }
  const relay = ofPaths.length === 0 ? {} : { relay: true }
  const patience = shape.kinds === undefined && hasPatience(seed) ? { patientShare: drawPatientShare(seed) } : {}
  return { seed, peers, ...rest, ...relay, ...patience, faultMs, ...sizes, schedule }
}

export const drawPatientShare = (seed: number): number => seededRandom(`${seed}/patience`).pick([0.2, 0.5, 0.9])

/**
 * Has random numbers of its own, so that it changes nothing in the plans of rooms without servers.
 */
function drawBrowser(
  seed: number,
  { peers, faultMs, isWanted }: { peers: number; faultMs: number; isWanted: boolean | undefined },
): { servers: number; closings: Fault[] } {
  const random = seededRandom(`${seed}/browser`)
  if (peers < 2 || !(isWanted ?? seed % seedsPerBrowser === 0)) return { servers: 0, closings: [] }
  const closings: Fault[] = []
  for (let atMs = random.between(200, 4000); atMs < faultMs; atMs += random.between(1000, 8000))
    closings.push({ kind: 'close-browser', atMs, forMs: random.between(100, 4000) })
  return { servers: peers >= 5 ? random.pick([1, 3]) : 1, closings }
}

/** With random numbers of its own, too. */
function drawPathFaults(
  seed: number,
  kinds: readonly (typeof pathFaults)[number][],
  { peers, faultMs }: Pick<Plan, 'peers' | 'faultMs'>,
): Fault[] {
  if (kinds.length === 0) return []
  const random = seededRandom(`${seed}/paths`)
  const faults: Fault[] = []
  for (let atMs = random.between(200, 3000); atMs < faultMs; atMs += random.between(1000, 6000)) {
    const [kind, peer] = [random.pick(kinds), random.below(peers)]
    const others = Array.from({ length: peers }, (_, n) => n).filter(() => random.chance(0.7))
    faults.push(
      kind === 'new-address'
        ? { kind, atMs, peer }
        : { kind, atMs, forMs: random.between(1000, 10_000), peer, peers: others },
    )
  }
  return faults
}

/** Peers that leave, and that come from elsewhere. Has random numbers of its own, too. */
function drawMoves(seed: number, { peers, faultMs, kinds }: Shape & Pick<Plan, 'peers' | 'faultMs'>): Fault[] {
  const random = seededRandom(`${seed}/moves`)
  const both = ['leave', 'settler'] as const
  const chosen = kinds === undefined ? both : both.filter(kind => kinds.includes(kind))
  if (chosen.length === 0 || (kinds === undefined && seed % seedsPerMoves !== 0)) return []
  const moves: Fault[] = []
  let settlers = 0
  for (let atMs = random.between(200, 4000); atMs < faultMs; atMs += random.between(500, 5000)) {
    const kind = random.pick(chosen)
    if (kind === 'leave') moves.push({ kind, atMs, forMs: random.between(100, 4000), peer: random.below(peers) })
    else if (settlers++ < newcomersMax) moves.push({ kind, atMs })
  }
  return moves
}

/** With random numbers of its own, too. */
function drawStrays(seed: number, { peers, faultMs, kinds }: Shape & Pick<Plan, 'peers' | 'faultMs'>): Fault[] {
  if (!(kinds?.includes('stray') ?? seed % seedsPerStrays === 5)) return []
  const random = seededRandom(`${seed}/strays`)
  const strays: Fault[] = []
  for (let atMs = random.between(200, 4000); atMs < faultMs; atMs += random.between(1000, 7000)) {
    const forMs = random.between(100, 8000)
    const peer = random.below(peers)
    strays.push({ kind: 'stray', atMs, forMs, peer })
    // Often it is down when it has to return.
    const killedMs = random.between(0, forMs)
    if (random.chance(0.5))
      strays.push({ kind: 'crash', atMs: atMs + killedMs, forMs: random.between(100, forMs - killedMs + 1000), peer })
  }
  return strays
}

/** Round trips between two peers reach two seconds. With random numbers of its own, too. */
function drawLines(seed: number, { peers, faultMs, kinds }: Shape & Pick<Plan, 'peers' | 'faultMs'>): Fault[] {
  const chosen = (['far', 'narrow'] as const).filter(kind => kinds?.includes(kind) ?? seed % seedsPerLines === 4)
  const random = seededRandom(`${seed}/lines`)
  const lines: Fault[] = []
  for (const kind of chosen) {
    for (let atMs = random.between(200, 3000); atMs < faultMs;) {
      const forMs = random.between(3000, 15_000)
      const amount = random.pick(kind === 'far' ? [50, 150, 350, 1000] : [5, 20, 100])
      const struck = Array.from({ length: peers }, (_, n) => n).filter(() => random.chance(0.7))
      lines.push({ kind, atMs, forMs, peers: struck, amount })
      atMs += forMs + random.between(200, 3000)
    }
  }
  return lines
}

/** @returns The plan, or a description of what is wrong with it. */
export function decodePlan(value: unknown): Plan | string {
  if (!isRecord(value)) return 'a plan is an object'
  const bounds = {
    seed: [0, Number.MAX_SAFE_INTEGER],
    peers: [1, peersMax],
    faultMs: [0, 86_400_000],
    checkpointBytes: [1, 2 ** 30],
    messageBytesMax: [0, 2 ** 20],
  } as const
  for (const [name, [least, most]] of Object.entries(bounds)) {
    if (!isWithin(value[name], least, most)) return `${name} is a number from ${least} to ${most}`
  }
  const { schedule, largeEntryBytes = 0, leaseDriftMax = 0, idleTicks = 0, servers = 0, spaces = 0 } = value
  if (!isWithin(servers, 0, peersMax)) return `servers is a number from 0 to ${peersMax}`
  if (!isWithin(spaces, 0, spacesMax)) return `spaces is a number from 0 to ${spacesMax}`
  if (!isWithin(largeEntryBytes, 0, 2 ** 20)) return `largeEntryBytes is a number from 0 to ${2 ** 20}`
  if (!isWithin(leaseDriftMax, 0, 4)) return 'leaseDriftMax is a number from 0 to 4'
  if (!isWithin(idleTicks, 0, idleTicksMax)) return `idleTicks is a number from 0 to ${idleTicksMax}`
  if (typeof (value.relay ?? false) !== 'boolean') return 'relay is true or false'
  if (!isWithin(value.patientShare ?? 0, 0, 1)) return 'patientShare is a number from 0 to 1'
  if (!Array.isArray(schedule) || schedule.length > 10_000) return 'schedule is a list of at most 10000 faults'
  for (const [at, fault] of schedule.entries()) {
    const wrong = isRecord(fault) ? wrongIn(fault) : 'a fault is an object'
    if (wrong !== undefined) return `schedule[${at}]: ${wrong}`
  }
  return value as unknown as Plan
}

const needs: Readonly<Record<FaultKind, readonly ('forMs' | 'peer' | 'peers' | 'amount')[]>> = {
  partition: ['forMs', 'peers'],
  flapping: [],
  'one-way': ['forMs', 'peer', 'peers'],
  isolate: ['forMs', 'peer'],
  crash: ['forMs', 'peer'],
  'crash-all': ['forMs'],
  'crash-receiver': ['forMs'],
  freeze: ['forMs', 'peer'],
  'reset-links': ['peer', 'peers'],
  slow: ['forMs', 'amount'],
  far: ['forMs', 'peers', 'amount'],
  narrow: ['forMs', 'peers', 'amount'],
  lossy: ['forMs', 'amount'],
  corrupt: ['forMs', 'amount'],
  'no-direct': ['forMs', 'peer', 'peers'],
  'new-address': ['peer'],
  transfer: [],
  'disk-full': ['forMs', 'peer'],
  'slow-sync': ['forMs', 'peer', 'amount'],
  'fail-sync': ['forMs', 'peer'],
  'fail-read': ['forMs', 'peer'],
  rot: ['forMs', 'peer', 'amount'],
  misdirect: ['forMs', 'peer'],
  wipe: ['forMs', 'peer'],
  'clock-rate': ['forMs', 'peer', 'amount'],
  'clock-jump': ['peer', 'amount'],
  throttle: ['forMs', 'peer', 'amount'],
  newcomer: [],
  settler: [],
  leave: ['forMs', 'peer'],
  stray: ['forMs', 'peer'],
  'close-browser': ['forMs'],
  clone: ['forMs', 'peer'],
}
const amounts: Readonly<Partial<Record<FaultKind, readonly [number, number]>>> = {
  slow: [6, 60_000],
  far: [0, 60_000],
  narrow: [1, 1_000_000],
  lossy: [0, 0.5],
  corrupt: [0, 0.5],
  'slow-sync': [0, 60_000],
  rot: [1, 100_000],
  'clock-rate': [0.01, 100],
  throttle: [1, 600_000],
}

function wrongIn(fault: Readonly<Record<string, unknown>>): string | undefined {
  const { kind, atMs, forMs, peer, peers, amount } = fault
  if (typeof kind !== 'string' || !Object.hasOwn(needs, kind) || kind === 'flapping') return `no kind "${String(kind)}"`
  if (!isWithin(atMs, 0, 86_400_000)) return 'atMs is a number from 0 to 86400000'
  const [least, most] = amounts[kind as FaultKind] ?? [-1e12, 1e12]
  for (const field of needs[kind as FaultKind]) {
    if (field === 'forMs' && !isWithin(forMs, 0, 86_400_000)) return 'forMs is a number from 0 to 86400000'
    if (field === 'peer' && peer !== 'leader' && !isWithin(peer, 0, peersMax - 1)) return 'peer is a number or "leader"'
    if (field === 'peers' && !(Array.isArray(peers) && peers.every(one => isWithin(one, 0, peersMax - 1))))
      return 'peers is a list of numbers'
    if (field === 'amount' && !isWithin(amount, least, most)) return `amount is a number from ${least} to ${most}`
  }
  return undefined
}

const isRecord = (value: unknown): value is Readonly<Record<string, unknown>> =>
  typeof value === 'object' && value !== null && !Array.isArray(value)

const isWithin = (value: unknown, least: number, most: number): boolean =>
  typeof value === 'number' && value >= least && value <= most
