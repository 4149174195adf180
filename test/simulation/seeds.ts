/** The seeds of this run, and how two test files share them. */
import { isDeep, seedsOf } from '../support/seeds.ts'

const seeds = seedsOf(100, 2000)

/** Without SEEDS or DEEP, a third of the seeds: whole clusters are the slowest of all tests. */
const slices = process.env.SEEDS === undefined && !isDeep ? 6 : 2

export function sliceOfSeeds(slice: 0 | 1): readonly number[] {
  return seeds.filter((_, at) => at % slices === slice)
}

/** For slow tests: one in `each` seeds. */
export function fewerSeeds(each: number): readonly number[] {
  return seeds.slice(0, Math.max(1, Math.round(seeds.length / each)))
}

/** For a scenario whose seeds differ little: all with `--deep`, otherwise the first half. */
export function someOf(first: number, last: number): readonly number[] {
  const all = Array.from({ length: last - first + 1 }, (_, at) => first + at)
  return isDeep ? all : all.slice(0, Math.ceil(all.length / 2))
}

/** For a search: starts with the seed that was successful last time. */
export function likelyFirst(likely: number, seedsMax: number): readonly number[] {
  return [likely, ...Array.from({ length: seedsMax }, (_, at) => at + 1).filter(seed => seed !== likely)]
}

/**
 * Runs seeds until one has a violation or throws, and returns what revealed it. Undefined if the
 * first `seedsMax` seeds are clean.
 */
export async function firstBroken(
  seedsMax: number,
  run: (seed: number) => Promise<readonly string[]> | readonly string[],
  likely = 1,
): Promise<{ readonly what: string | undefined; readonly seed: number }> {
  for (const seed of likelyFirst(likely, seedsMax)) {
    try {
      const [what] = await run(seed)
      if (what !== undefined) return { what, seed }
    } catch (error) {
      return { what: `stopped: ${String(error)}`, seed }
    }
  }
  return { what: undefined, seed: seedsMax }
}
