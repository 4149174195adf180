/**
 * A draft runs several times: for previews, and for its commit. A random id that the user has seen
 * must stay the same. So this gives the writes of a run the ids of its earlier runs, on a device or
 * on a host.
 *
 * A write needs its id at once, but which earlier write it matches depends on the writes after it
 * (D22). So a run is checked when it ends, and repeated if it was wrong.
 */
import {
  type DraftWrite,
  type FilledDefaults,
  groupOf,
  type Seed,
  type TransactionDefaults,
  textsOf,
  type Write,
} from '../../../kv/database/transaction/defaults.ts'
import { details, detailsIn, paired } from '../../../kv/database/transaction/pairing.ts'

/**
 * How a page and its host derive the same id from a value, its *seed*
 * (`sync/protocol/draft-ids.ts`).
 */
export interface SharedIds {
  /**
   * What a new seed says of its write.
   * - `content`: as little as D22 needs. So page and host agree even if neither knows the other's
   *   run, and never give one id to different documents.
   * - `input`: all of it, which needs no second run. For a mutator that the page does not have.
   */
  readonly seeds: 'content' | 'input'
  replaces(drawn: unknown): boolean
  idOf(collection: string, seed: Seed): string
  /** Called once for each id before it is used. Default: true. */
  admits?(collection: string, id: string, isKey: boolean): boolean
}

interface Begun extends DraftWrite {
  readonly write: () => Write
  /** How much of the write goes into the new seed of its key. */
  detail?: number
}

interface Planned {
  readonly earlier: FilledDefaults | undefined
  readonly detail: number
}

/** An id may be in the input of later writes, so a correction can need another one. */
const plansMax = 4
/** The last resort, for a mutator whose writes differ in each run: only equal inputs inherit. */
const safePlan: Planned = { earlier: undefined, detail: details.input }

const pairable = (write: Write) => ({ ...write, group: groupOf(write), hasId: write.id !== 0 })

export class Inheritance {
  /** What the last check has found, by the positions of the writes. */
  private plan = new Map<number, Planned>()
  private plans = 0

  /**
   * Call it before each run, when `defaults.earlier` is set. @returns A check to call after the
   * run's last write. It returns false if the run must repeat.
   */
  begin(defaults: TransactionDefaults, shared?: SharedIds): () => boolean {
    const writes: Begun[] = []
    const seeds = shared && new Seeds(shared, defaults.earlier)
    const known = new Set(defaults.earlier)
    const isLast = this.plans >= plansMax
    defaults.beginInDraft = write => {
      const planned = isLast ? safePlan : this.plan.get(writes.length)
      const fits = planned?.earlier && known.has(planned.earlier) && groupOf(planned.earlier) === groupOf(write())
      const instead = planned && (() => (fits ? planned.earlier : undefined))
      const begun: Begun = {
        write,
        earlier: known.size === 0 ? undefined : defaults.claim(write(), instead),
        hasDefaults: false,
        derive: (...given) => seeds?.derive(begun, planned?.detail ?? details.group, ...given),
      }
      writes.push(begun)
      return begun
    }
    return () => isLast || (known.size === 0 && seeds === undefined) || this.check(defaults.earlier, writes)
  }

  private check(earlier: readonly FilledDefaults[], writes: readonly Begun[]): boolean {
    // Most mutators have one write.
    if (writes.length <= 1 && earlier.length <= 1 && writes[0]?.earlier === earlier[0]) return true
    const now = writes.flatMap((begun, at) => (begun.hasDefaults ? [{ ...pairable(begun.write()), at }] : []))
    const pairs = paired(
      earlier.map(entry => ({ ...pairable(entry), entry })),
      now,
    )
    const needed = detailsIn(now)
    const plan = new Map(writes.map((_, at) => [at, safePlan]))
    for (const [i, one] of now.entries()) plan.set(one.at, { earlier: pairs.get(one)?.entry, detail: needed[i]! })
    const holds = now.every(({ at }) => {
      const { earlier, detail = details.input } = writes[at]!
      return earlier === plan.get(at)!.earlier && detail >= plan.get(at)!.detail
    })
    if (holds) return true
    this.plan = plan
    this.plans++
    return false
  }
}

/** The seeds of one run. No two writes get the same, whatever a page has told its host. */
class Seeds {
  private readonly shared: SharedIds
  /** The seeds of earlier runs, and their values: release 0.4 has stored only those. */
  private readonly reserved = new Set<unknown>()
  private readonly used = new Set<string>()
  private readonly counts = new Map<string, number>()

  constructor(shared: SharedIds, earlier: readonly FilledDefaults[]) {
    this.shared = shared
    for (const { collection, fields, ids = [] } of earlier) {
      for (const [, value] of fields) this.reserved.add(value)
      for (const { seed } of ids) this.reserved.add(`${collection} ${seed}`)
    }
  }

  derive(begun: Begun, least: number, ...[drawn, place, inherited]: Parameters<DraftWrite['derive']>) {
    const { shared, reserved, used } = this
    const { collection } = begun.write()
    const isKey = place === undefined
    if (!shared.replaces(drawn)) return undefined
    for (const [seed, detail] of this.candidates(begun.write(), least, place, inherited)) {
      const value = shared.idOf(collection, seed)
      const isReserved = reserved.has(value) || reserved.has(`${collection} ${seed}`)
      if (used.has(value) || (isReserved && seed !== inherited)) continue
      used.add(value)
      if (shared.admits?.(collection, value, isKey) === false) break
      if (detail !== undefined) begun.detail = detail
      return { value, seed }
    }
    return undefined
  }

  private *candidates(write: Write, least: number, place?: string, inherited?: Seed): Iterable<[Seed, number?]> {
    const { seeds } = this.shared
    if (inherited !== undefined) yield [inherited]
    if (place === undefined && seeds === 'content') {
      if (least <= details.group) yield [0, details.group]
      if (least <= details.texts) yield [`texts ${textsOf(write)}`, details.texts]
    }
    const stem = place ?? `input ${textsOf(write)} ${write.input}`
    for (const counter = `${write.collection} ${stem}`; ;) {
      const count = this.counts.get(counter) ?? 0
      this.counts.set(counter, count + 1)
      yield [`${stem} ${count}`]
    }
  }
}
