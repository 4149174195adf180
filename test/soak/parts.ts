/** The parts of a soak, and the jobs of each. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { batchesOf } from '../runner/durations.mjs'
import { type Job, planOf, type TestFile } from '../runner/plan.mjs'
import { root } from '../runner/selection.mjs'
import { type Setup, withNewestValidators } from './setups.ts'

export interface Extent {
  readonly seed: number
  readonly percent: number
  readonly lifetimes: number
  readonly file?: readonly string[]
  readonly shard: { readonly index: number; readonly count: number }
}

interface Part {
  readonly about: string
  readonly jobs: (extent: Extent) => readonly Job[]
  readonly setUp?: () => Setup
}

/** An interrupted job starts again, so jobs are small. These are the seconds of a default run. */
const batchSecondsMax = 150
const lifetimesPerJob = 50

const has = ({ path }: TestFile, pattern: RegExp): boolean =>
  pattern.test(readFileSync(join(root, 'test', path), 'utf8'))
const isLifetime = ({ path }: TestFile): boolean => path === 'simulation/lifetime/lifetime.test.ts'
const hasMutations = (file: TestFile): boolean => has(file, /mutated-bundle\.ts'/) && has(file, /mutation/i)

const only = (...names: string[]): string[] => names.flatMap(name => ['--only', name])

/** @param args Of `npm test`. */
function batches(args: string[], isWanted: (file: TestFile) => boolean = () => true): Job[] {
  const { jobs } = planOf(args)
  return batchesOf(jobs.flatMap(({ files }) => files).filter(isWanted), jobs, batchSecondsMax)
}

const deepJobs =
  (isWanted: (file: TestFile) => boolean) =>
  ({ seed, percent }: Extent): Job[] =>
    batches(['--deep'], isWanted).map(job => ({
      ...job,
      env: { ...job.env, FIRST_SEED: `${seed}`, DEEP_PERCENT: `${percent}` },
    }))

function lifetimeJobs({ seed, lifetimes }: Extent): Job[] {
  const job = batches(only('simulation'), isLifetime)[0]!
  return Array.from({ length: Math.ceil(lifetimes / lifetimesPerJob) }, (_, at) => {
    const before = at * lifetimesPerJob
    const env = { FIRST_SEED: `${seed + before}`, SEEDS: `${Math.min(lifetimesPerJob, lifetimes - before)}` }
    return { ...job, name: env.FIRST_SEED, env }
  })
}

export type PartName = 'mutations' | 'lifetime' | 'deep' | 'validators'

export const parts: Readonly<Record<PartName, Part>> = {
  mutations: { about: 'the files that put bugs into the sources, with all their bugs', jobs: deepJobs(hasMutations) },
  lifetime: { about: 'new seeds of the lifetime simulation, and the excuses that they needed', jobs: lifetimeJobs },
  deep: {
    about: 'all other files, with new seeds, large sizes, and in every browser',
    jobs: deepJobs(file => !hasMutations(file) && !isLifetime(file)),
  },
  validators: {
    about: 'types, and the tests of schemas, with the newest zod, valibot and ArkType',
    jobs: () => [
      ...planOf(only('types')).jobs,
      ...batches(
        only('unit', 'simulation', 'node'),
        file => /^unit\/(collections|drafts)\/|-laws\./.test(file.path) || has(file, /'(valibot|arktype)'/),
      ),
    ],
    setUp: withNewestValidators,
  },
}

/** A job has the same name in every shard, and with any filter of files. */
export function jobsOf(part: PartName, extent: Extent): Job[] {
  const { file, shard } = extent
  const isWanted = ({ path }: TestFile): boolean => file?.some(text => `test/${path}`.includes(text)) ?? true
  return parts[part]
    .jobs(extent)
    .filter((_, at) => at % shard.count === shard.index - 1)
    .map(job => ({ ...job, name: `${part}-${job.name}`, files: job.files.filter(isWanted) }))
    .filter(({ files }) => files.length > 0 || file === undefined)
}
