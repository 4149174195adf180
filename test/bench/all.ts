/**
 * `npm run bench -- all`: the runs that `docs/reference/benchmarks.md` reports, one after the
 * other. Each has a process of its own, so a failure does not end the others.
 */
import { spawn } from 'node:child_process'
import { appendFileSync, mkdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { threeCaseNames, transactionCaseNames } from './transaction-cases.ts'

type Flags = Readonly<Record<string, string | boolean | readonly string[] | undefined>>

interface Run {
  readonly suite: string
  readonly flags: Flags
  /** An estimate, for two cores. */
  readonly minutes: number
}

const embedded = 'harmonydb,harmonydb-pessimistic,lmdb,better-sqlite3,raw'

const runs: Readonly<Record<string, Run>> = {
  'app-chromium': { suite: 'app', flags: { browser: 'chromium', rounds: '3', seconds: '1' }, minutes: 6 },
  documents: { suite: 'documents', flags: {}, minutes: 2 },
  start: { suite: 'start', flags: { rounds: '3' }, minutes: 8 },
  storage: { suite: 'storage', flags: {}, minutes: 14 },
  scale: { suite: 'storage', flags: { scale: true }, minutes: 14 },
  'app-firefox': { suite: 'app', flags: { browser: 'firefox', rounds: '3', seconds: '1' }, minutes: 9 },
  transactions: {
    suite: 'transactions',
    flags: { rounds: '3', seconds: '1', engines: embedded, cases: transactionCaseNames.join(',') },
    minutes: 6,
  },
  queries: { suite: 'queries', flags: {}, minutes: 1 },
  'storage-browser': { suite: 'storage-browser', flags: {}, minutes: 8 },
  replication: { suite: 'replication', flags: { seconds: '1' }, minutes: 10 },
  'transactions-three': {
    suite: 'transactions',
    flags: { rounds: '1', seconds: '1', cases: threeCaseNames.filter(name => name.includes('-64')).join(',') },
    minutes: 3,
  },
  'transactions-one': {
    suite: 'transactions',
    flags: { seconds: '1', engines: 'harmonydb,etcd', cases: 'three-increment-1,three-transfer-1' },
    minutes: 2,
  },
  threads: { suite: 'threads', flags: {}, minutes: 2 },
  guests: { suite: 'guests', flags: {}, minutes: 2 },
  sync: { suite: 'sync', flags: { rounds: '1' }, minutes: 6 },
  traffic: { suite: 'traffic', flags: {}, minutes: 2 },
  witnesses: { suite: 'witnesses', flags: {}, minutes: 2 },
  host: { suite: 'host', flags: { rounds: '1', records: '1000' }, minutes: 8 },
  endurance: { suite: 'endurance', flags: { cases: 'return,dead-follower' }, minutes: 2 },
}
export const runNames: readonly string[] = Object.keys(runs)

/** For `--help`. */
export const runList = Object.entries(runs)
  .map(([name, { minutes }]) => `    ${name.padEnd(20)}${`${minutes}`.padStart(2)} min`)
  .join('\n')

const argsOf = (flags: Flags): string[] =>
  Object.entries(flags).flatMap(([name, value]) =>
    value === true ? `--${name}` : [value || []].flat().flatMap(one => [`--${name}`, one]),
  )

/**
 * Writes NAME.md (the command and its tables), NAME.jsonl and NAME.log for each run.
 * @param given They replace the flags of every run.
 * @returns The exit status.
 */
export async function runAll(root: string, names: readonly string[], outDir: string, given: Flags): Promise<number> {
  mkdirSync(outDir, { recursive: true })
  const failed: string[] = []
  for (const [i, name] of names.entries()) {
    const { suite, flags, minutes } = runs[name]!
    const fileOf = (extension: string): string => join(outDir, `${name}.${extension}`)
    for (const extension of ['md', 'jsonl', 'log']) rmSync(fileOf(extension), { force: true })
    const args = [suite, ...argsOf({ ...flags, ...given })]
    const command = `npm run bench -- ${args.join(' ')}`
    console.error(`\n${i + 1} of ${names.length}: ${name}, about ${minutes} min: ${command}`)
    appendFileSync(fileOf('md'), `\`${command}\`\n`)
    const startMs = performance.now()
    const child = spawn(process.execPath, [join(root, 'test/bench/run.mjs'), ...args, '--json-file', fileOf('jsonl')])
    const end = (): void => void child.kill()
    process.once('exit', end)
    const copy = (extension: string, stream: NodeJS.WriteStream) => (piece: Buffer) => {
      appendFileSync(fileOf(extension), piece)
      stream.write(piece)
    }
    child.stdout.on('data', copy('md', process.stdout))
    child.stderr.on('data', copy('log', process.stderr))
    const status = await new Promise(resolve => child.on('close', resolve))
    process.off('exit', end)
    if (status !== 0) failed.push(name)
    const seconds = Math.round((performance.now() - startMs) / 1000)
    console.error(`${name} ${status === 0 ? 'ended' : 'failed'} after ${seconds} s`)
  }
  console.error(`\nThe results are in ${outDir}.${failed.length > 0 ? ` Failed: ${failed.join(', ')}` : ''}`)
  return failed.length === 0 ? 0 : 1
}
