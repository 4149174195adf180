/**
 * The law of seats: no two purchases of one seat are confirmed. Times are virtual milliseconds.
 *
 * A *side* is a cluster that the app has asked for, by `share`, `bootstrap: true` or `recover`. Two
 * sales are excused only in these cases:
 *
 * - `seat of a merge`: one was made outside all sides, by a device whose app has asked for `merge`.
 * - `seat of a second room`: they were made in two rooms, because the app has passed `bootstrap:
 *   true` again.
 * - `seat of a recovery`: they were made on two sides of a recovery. The device of the losing side
 *   had not met the other side at its call, and the recovering device had not shown that sale. A
 *   side loses to those that stem from it. Of two branches, either may lose.
 * - `seat of a restore`: one was made between the backup of the witness and its restore, and the
 *   other afterwards. No device that shows the first was connected and undecided during the second,
 *   or had reported the witness as `ok` before.
 *
 * The product gets `noticeMs` to notice another side or a restored witness.
 */
import { Allowance } from './allowance.ts'
import type { Excuse } from './excuses.ts'
import type { Verdict } from './verdict.ts'

export interface Purchase {
  readonly seat: number
  readonly device: string
  readonly madeMs: number
  /** What a scene has noted about the device at the call. */
  readonly situation: string | undefined
  /** Its seat had been confirmed to another customer, so it puts the law to the test. */
  readonly isRepeated: boolean
  /** The last side that its device has belonged to. */
  readonly side: Side | undefined
  /** The clusters of its device at the call, and at the confirmation. */
  readonly clusters: string[]
  /** The app of its device had asked for `merge` at one of those times. */
  asksMerge: boolean
  confirmedMs?: number
}

/** A cluster that the app has asked for. Any other is that of a device which is alone. */
export interface Side {
  readonly cluster: string
  /** The side that it was recovered from. Undefined: `share` or `bootstrap` has created it. */
  readonly parent: Side | undefined
  /** The sales that the recovering device has shown. */
  readonly inherited: ReadonlySet<Purchase>
}

/** By then, this device of one side has had the time to notice the other. */
export interface Meeting {
  readonly device: string
  readonly own: Side
  readonly other: Side
  readonly atMs: number
}

/** The witness has lost what was committed in this time. */
export interface Restore {
  readonly fromMs: number
  readonly atMs: number
}

/** A device stays connected, and its app decides no conflict. */
export interface Stay {
  readonly fromMs: number
  untilMs: number
}

/** A local read of a device that has had the time to notice a restored witness. */
export interface Sighting {
  readonly atMs: number
  readonly sales: ReadonlySet<Purchase>
  readonly stay: Stay
  /** The device has reported that the witness has all data. */
  readonly isStored: boolean
}

export class SeatHistory {
  /** The kinds of the events that have begun. */
  readonly events = new Set<string>()
  readonly purchases: Purchase[] = []
  /** By their clusters. */
  readonly sides = new Map<string, Side>()
  readonly meetings: Meeting[] = []
  readonly restores: Restore[] = []
  readonly sightings: Sighting[] = []
}

const lineOf = (side: Side): Side[] => (side.parent === undefined ? [side] : [side, ...lineOf(side.parent)])

const sidesOf = ({ sides }: SeatHistory, { clusters }: Purchase): Side[] =>
  clusters.flatMap(cluster => sides.get(cluster) ?? [])

const hasMet = ({ meetings }: SeatHistory, { device, madeMs }: Purchase, own: Side, other: Side): boolean =>
  meetings.some(one => one.device === device && one.own === own && one.other === other && one.atMs <= madeMs)

/** Whether `lost` may be missing where `sale` was made. */
function* excusesOf(history: SeatHistory, lost: Purchase, sale: Purchase): Iterable<Excuse> {
  for (const own of sidesOf(history, lost))
    for (const other of sidesOf(history, sale)) {
      const [ownLine, otherLine] = [lineOf(own), lineOf(other)]
      if (ownLine.at(-1) !== otherLine.at(-1)) yield 'seat of a second room'
      // A side never loses to one that it stems from. Of two branches, either may lose.
      else if (!ownLine.includes(other) && !other.inherited.has(lost) && !hasMet(history, lost, own, other))
        yield 'seat of a recovery'
    }
  if (history.restores.some(restore => mayBeLost(lost, restore, sale) && !sightingOf(history, lost, restore, sale)))
    yield 'seat of a restore'
  if (lost.asksMerge && !history.sides.has(lost.clusters.at(-1)!)) yield 'seat of a merge'
}

const mayBeLost = (lost: Purchase, { fromMs, atMs }: Restore, { confirmedMs = Infinity }: Purchase): boolean =>
  fromMs <= lost.confirmedMs! && lost.madeMs <= atMs && atMs <= confirmedMs

/** Of a device that has given the lost sale back to the witness, or was connected during `sale`. */
const sightingOf = ({ sightings }: SeatHistory, lost: Purchase, restore: Restore, sale: Purchase) =>
  sightings.find(
    ({ atMs, sales, stay, isStored }) =>
      restore.atMs <= stay.fromMs &&
      atMs <= sale.madeMs &&
      sales.has(lost) &&
      (isStored || (sale.confirmedMs ?? sale.madeMs) <= stay.untilMs),
  )

/** The cases in which the purchase would break the law if it were confirmed. */
function* casesOf(history: SeatHistory, purchase: Purchase, sales: readonly Purchase[]): Iterable<string> {
  const rivals = sales.filter(one => one !== purchase && one.seat === purchase.seat)
  if (purchase.isRepeated && purchase.situation !== undefined) yield purchase.situation
  const own = purchase.side
  for (const other of rivals.flatMap(one => sidesOf(history, one))) {
    if (own === undefined || !hasMet(history, purchase, own, other) || lineOf(own).includes(other)) continue
    const recoveries = lineOf(other).indexOf(own)
    if (recoveries > 0) yield `on a side that has met its ${recoveries === 1 ? 'recovery' : 'second recovery'}`
    else if (lineOf(own).at(-1) === lineOf(other).at(-1)) yield 'on a recovered side that has met another'
  }
  for (const restore of history.restores)
    for (const lost of rivals.filter(one => mayBeLost(one, restore, purchase))) {
      const sighting = sightingOf(history, lost, restore, purchase)
      if (sighting?.isStored) yield 'after a restored witness has got the sale back'
      else if (sighting !== undefined) yield 'beside a device with a sale that its witness has lost'
    }
}

/** `counts` has the purchases of sold seats by their cases, and the excuses that were needed. */
export function judgeSeats(history: SeatHistory): Verdict {
  const allowance = new Allowance(history)
  const sales = history.purchases.filter(({ confirmedMs }) => confirmedMs !== undefined)
  const cases = new Map(history.purchases.map(one => [one, [...new Set(casesOf(history, one, sales))]]))
  const counts: Record<string, number> = {}
  for (const name of [...cases.values()].flat()) counts[`tries ${name}`] = (counts[`tries ${name}`] ?? 0) + 1
  const violations: string[] = []
  /** One violation of each case is enough. */
  const reported = new Set<string>()
  for (const [at, second] of sales.entries())
    for (const first of sales.slice(0, at).filter(({ seat }) => seat === second.seat)) {
      const offered = [...excusesOf(history, first, second), ...excusesOf(history, second, first)]
      if (offered.some(excuse => allowance.allows(excuse))) continue
      const [name = 'without an excuse'] = [second, first].flatMap(one => cases.get(one)!)
      if (reported.has(name)) continue
      reported.add(name)
      violations.push(`Seats: seat ${second.seat} is sold by ${described(first)}, and by ${described(second)}, ${name}`)
    }
  for (const excuse of allowance.used) counts[`runs with the excuse: ${excuse}`] = 1
  return { violations, counts }
}

const described = ({ device, confirmedMs }: Purchase): string => `${device} at ${(confirmedMs! / 1000).toFixed(3)} s`
