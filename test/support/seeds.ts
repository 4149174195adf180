/**
 * Seeds of property tests. By default each run takes the same ones, so that its result does not
 * depend on luck. `DEEP=1` (`npm test -- --deep`) takes more of them, and new ones each time. A
 * failure names the command that replays it (`property-setup.ts`).
 *
 *   SEED=17         runs this seed only
 *   SEEDS=500       runs this many
 *   FIRST_SEED=17   starts with this seed
 *   DEEP_PERCENT=5  takes only this share of the seeds and cases that `DEEP=1` adds
 */
import { randomInt } from 'node:crypto'

export const isDeep = process.env.DEEP === '1'

const deepShare = Number(process.env.DEEP_PERCENT ?? 100) / 100

const only = process.env.SEED === undefined ? undefined : Number(process.env.SEED)

export const newSeed = (): number => randomInt(1_000_000, 2_000_000_000)

/** The first seed of this run. */
export const firstSeed: number = only ?? Number(process.env.FIRST_SEED ?? (isDeep ? newSeed() : 1))

let inUse: number | undefined

/** The seed that a test has taken last from a list of `seedsOf`. */
export const seedInUse = (): number | undefined => inUse

export function forgetSeedInUse(): void {
  inUse = undefined
}

/** Also a slice of a list notes which seed is in use. */
class Seeds extends Array<number> {
  override *[Symbol.iterator](): ArrayIterator<number> {
    for (let at = 0; at < this.length; at++) {
      inUse = this[at]
      yield this[at] as number
    }
  }
}

/** The number of cases for a slow property: by default as few as still find mistakes. */
export const casesOf = (count: number, deepCount = count * 100): number =>
  isDeep ? count + Math.ceil(Math.max(0, deepCount - count) * deepShare) : count

/** @param deepCount How many seeds `DEEP=1` takes. */
export function seedsOf(count: number, deepCount = count * 10): readonly number[] {
  const length = only === undefined ? Number(process.env.SEEDS ?? casesOf(count, deepCount)) : 1
  return Seeds.from({ length }, (_, at) => firstSeed + at)
}
