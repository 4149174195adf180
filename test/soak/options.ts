/** The command line of `npm run soak`. */
import { Command, InvalidArgumentError, Option } from 'commander'
import { type Extent, type PartName, parts } from './parts.ts'

export interface Options extends Extent {
  readonly part: readonly PartName[]
  readonly list?: boolean
}

const integer =
  (least: number, most: number) =>
  (text: string): number => {
    if (/^\d+$/.test(text) && Number(text) >= least && Number(text) <= most) return Number(text)
    throw new InvalidArgumentError(`It must be a whole number from ${least} to ${most}.`)
  }

function shardOf(text: string): Extent['shard'] {
  const [, index = 0, count = 0] = /^(\d+)\/(\d+)$/.exec(text)?.map(Number) ?? []
  if (index < 1 || index > count) throw new InvalidArgumentError('It must look like 2/4, for the second of four.')
  return { index, count }
}

const described = Object.entries(parts).map(([name, { about }]) => `  ${name.padEnd(12)}${about}`)

/** Ends the process after the help, and after a mistake. */
export function readOptions(newSeed: number): Options {
  const names = Object.keys(parts)
  return new Command('npm run soak --')
    .description('Runs what the gate has no time for. A whole soak takes hours.')
    .addOption(new Option('--part <names...>', 'run only these parts').choices(names).default(names, 'all'))
    .option('--file <texts...>', 'run only the files with one of these texts in their paths')
    .addOption(
      new Option('--shard <i/n>', 'run a share of the jobs, for several machines')
        .argParser(shardOf)
        .default({ index: 1, count: 1 }, '1/1'),
    )
    .addOption(
      new Option('--seed <n>', 'the first seed; if a soak has had it before, that soak resumes')
        .argParser(integer(1, 2_000_000_000))
        .default(newSeed, 'a new one'),
    )
    .option('--percent <n>', 'the share of the seeds and cases that npm test -- --deep adds', integer(0, 100), 2)
    .option('--lifetimes <n>', 'the seeds of the lifetime simulation', integer(1, 1_000_000), 1000)
    .option('--list', 'name the files that are left, and run nothing')
    .addHelpText('after', `\nParts:\n${described.join('\n')}`)
    .parse()
    .opts()
}
