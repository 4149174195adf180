/**
 * The command `bench`: how fast a database is on this machine, in a directory of its own that is
 * deleted afterwards.
 */
import { mkdtemp, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { openNodeCore } from '../../platform/node/open.ts'
import { createDatabase, type Database, type Key } from '../../src/index.ts'
import { CommandExit, exitStatus, systemFailure } from './exit-status.ts'
import type { Output } from './output.ts'

export interface BenchOptions {
  /** The new directory is created in this one. */
  readonly dir: string
  /** For each case. */
  readonly seconds: number
  readonly json: boolean
}

interface Case {
  readonly name: string
  readonly callers: number
  readonly call: (db: Database) => Promise<unknown>
}

interface Measured {
  readonly name: string
  readonly perSecond: number
  /** Half of the calls, and 99 of 100, took no longer. */
  readonly medianMs: number
  readonly p99Ms: number
}

const records = 10_000
const value = new Uint8Array(100).fill(7)

const keyOf = (record: number): Key => ['record', record]
const anyRecord = (): number => Math.floor(Math.random() * records)

const cases: readonly Case[] = [
  { name: 'put', callers: 1, call: db => db.put(keyOf(anyRecord()), value) },
  { name: 'put', callers: 64, call: db => db.put(keyOf(anyRecord()), value) },
  {
    name: 'transaction',
    callers: 64,
    call: db =>
      db.transaction(async tx => {
        const key = ['counter', anyRecord()]
        tx.put(key, ((await tx.get<number>(key)) ?? 0) + 1)
      }),
  },
  { name: 'get', callers: 1, call: db => db.get(keyOf(anyRecord())) },
  {
    name: 'scan of 100',
    callers: 1,
    call: db => db.scan({ prefix: 'record', start: keyOf(anyRecord()) }, { limit: 100 }).toArray(),
  },
]

/**
 * @param stopped Ends the measurement early, so that the directory is deleted after Ctrl-C, too.
 * @throws CommandExit if it was stopped; HarmonyError
 */
export async function bench(options: BenchOptions, output: Output, stopped: Promise<string>): Promise<void> {
  let isStopped = false
  void stopped.then(() => {
    isStopped = true
  })
  const dir = await mkdtemp(join(options.dir, 'harmonydb-bench-')).catch(cause => {
    throw systemFailure(`no directory can be created in ${options.dir}`, cause)
  })
  try {
    await using db = createDatabase(await openNodeCore({ name: 'bench', storage: { dir } }))
    await db.batch(Array.from({ length: records }, (_, at) => ({ type: 'put', key: keyOf(at), value })))
    if (!options.json) await output.line(row('', 'per second', 'median', '99 of 100'))
    for (const one of cases) {
      const measured = await measure(db, one, options.seconds * 1000, () => isStopped)
      if (isStopped) throw new CommandExit(exitStatus.failed, 'stopped')
      await output.line(options.json ? JSON.stringify(measured) : textOf(measured))
    }
  } finally {
    await rm(dir, { recursive: true, force: true })
  }
}

async function measure(
  db: Database,
  { name, callers, call }: Case,
  ms: number,
  ends: () => boolean,
): Promise<Measured> {
  const times: number[] = []
  const start = performance.now()
  const caller = async (): Promise<void> => {
    for (let before = performance.now(); ;) {
      await call(db)
      const now = performance.now()
      times.push(now - before)
      if (now - start >= ms || ends()) return
      before = now
    }
  }
  await Promise.all(Array.from({ length: callers }, caller))
  const seconds = (performance.now() - start) / 1000
  times.sort((a, b) => a - b)
  return {
    name: callers === 1 ? name : `${name}, ${callers} callers`,
    perSecond: Math.round(times.length / seconds),
    medianMs: rounded(times[times.length >> 1]!),
    p99Ms: rounded(times[Math.floor(times.length * 0.99)]!),
  }
}

const rounded = (ms: number): number => Number(ms.toPrecision(3))

const textOf = ({ name, perSecond, medianMs, p99Ms }: Measured): string =>
  row(name, perSecond.toLocaleString('en'), `${medianMs} ms`, `${p99Ms} ms`)

const row = (name: string, ...numbers: readonly string[]): string =>
  name.padEnd(24) + numbers.map(text => text.padStart(12)).join('')
