/**
 * The calls of the hot lists (`hot-lists.ts`), and the record that they leave for the laws.
 *
 * Every hot key holds a *cell*: a list, and a balance. A function that writes a cell appends the
 * number of its *run*, which is one execution of that function. So a list that is read later tells
 * exactly which runs it was built on, including runs that never committed.
 */
import * as z from 'zod'
import type { SeededRandom } from '../../../src/base/random.ts'
import { collection, type Database, type Entry, type Transaction } from '../../../src/index.ts'

export interface Cell {
  readonly runs: number[]
  readonly balance: number
}

const schema = z.object({ id: z.string(), runs: z.array(z.number()), balance: z.number() })
export const collections = { boards: collection({ schema, key: 'id' }) }
export type HotDatabase = Database<typeof collections>
type HotTransaction = Transaction<typeof collections>

/** The cell that is a document. The others are plain keys. */
export const board = 'board'
export const accounts = ['account 0', 'account 1', 'account 2']
export const firstCell: Cell = { runs: [], balance: 100 }
export const keyOf = (cell: string): string[] => cell.split(' ')

export interface Run {
  readonly id: number
  /** The cells as it has found them, before its own writes. */
  readonly seen: Map<string, Cell>
  /** The versions that it was told, by cell. */
  readonly versions: Map<string, string>
  readonly written: string[]
}

/** What a call does. Its repeats share this. */
export interface Errand {
  /** `put` is a plain write, on the condition that the version it has read is still there. */
  readonly way: 'transaction' | 'update' | 'put'
  readonly reads: readonly string[]
  /** Some of `reads`. Of two, the first pays the second. */
  readonly writes: readonly string[]
  readonly readsBy: 'get' | 'getEntry' | 'scan' | 'forUpdate'
  /** What it does instead of committing, if the first list that it reads has an odd length. */
  readonly ifOdd: 'return' | 'throw' | 'abort' | undefined
  /**
   * `count`: it also increments a key that plain `add` calls share. `clock`: it also reads a key
   * that plain `put` calls overwrite. `overdraw`: a bound refuses its commit.
   */
  readonly extra: 'count' | 'clock' | 'overdraw' | undefined
  /** It waits for a timer before the read with this index. */
  readonly pause: { readonly before: number; readonly ms: number } | undefined
  readonly options: { readonly idempotencyKey?: string; readonly timeoutMs?: number }
}

export type Subject = 'lists' | 'document' | 'accounts'

export function drawErrand(random: SeededRandom, subject: Subject, lists: readonly string[], id: number): Errand {
  const rarely = <const T>(chance: number, ...items: T[]): T | undefined =>
    random.chance(chance) ? random.pick(items) : undefined
  const isKeyed = random.chance(0.15)
  const key = isKeyed ? { idempotencyKey: `key ${id}` } : {}
  const options = { ...key, ...rarely(0.2, { timeoutMs: Infinity }) }
  const shuffled = random.shuffle([...(subject === 'accounts' ? accounts : lists)])
  const some = shuffled.slice(0, random.between(1, shuffled.length))
  const reads = { lists: some, accounts: shuffled, document: [board, ...some.slice(0, random.below(2))] }[subject]
  // A call with a key always writes, so that exactly one call with that key must take effect.
  const ifOdd = isKeyed ? undefined : rarely(0.3, 'return', 'throw', 'abort')

  const single = { reads: reads.slice(0, 1), writes: reads.slice(0, 1), extra: undefined, pause: undefined, options }
  // A write of a collection needs a time limit.
  if (subject === 'document' && random.chance(0.5))
    return { ...single, way: 'update', readsBy: 'get', ifOdd: ifOdd && 'throw', options: key }
  if (subject === 'lists' && random.chance(0.05))
    return { ...single, way: 'put', readsBy: 'getEntry', ifOdd: undefined }
  const writeCount = !isKeyed && random.chance(0.1) ? 0 : subject === 'accounts' ? 2 : random.between(1, 2)
  return {
    way: 'transaction',
    reads,
    writes: random.shuffle([...reads]).slice(0, writeCount),
    readsBy: rarely(0.15, 'getEntry', 'scan', 'forUpdate') ?? 'get',
    ifOdd,
    extra: isKeyed || writeCount === 0 ? undefined : rarely(0.2, 'count', 'clock', 'overdraw'),
    pause: rarely(0.1, { before: random.below(reads.length), ms: random.between(1, 60) }),
    options,
  }
}

/** What a function throws, or gives to `abort`, because of what it has read. */
export class Declined extends Error {
  readonly run: Run

  constructor(run: Run) {
    super(`run ${run.id} has declined`)
    this.run = run
  }
}

interface Caller {
  readonly db: HotDatabase
  beginRun(): Run
  runOf(id: number): Run
  sleep(ms: number): Promise<void>
}

/** Makes the call. Returns the run whose result the caller has got. */
export function perform(errand: Errand, caller: Caller): Promise<Run> {
  if (errand.way === 'update') return update(errand, caller)
  if (errand.way === 'put') return put(errand, caller)
  return caller.db.transaction(tx => transact(errand, caller, tx), errand.options)
}

async function transact(errand: Errand, { beginRun, sleep }: Caller, tx: HotTransaction): Promise<Run> {
  const { reads, writes, ifOdd, extra, pause } = errand
  const run = beginRun()
  for (const [at, cell] of reads.entries()) {
    if (pause?.before === at) await sleep(pause.ms)
    await read(tx, run, cell, errand)
  }
  const declines = ifOdd !== undefined && isOdd(run.seen.get(reads[0]!)!)
  if (declines && ifOdd === 'return') return run
  if (declines && ifOdd === 'throw') throw new Declined(run)
  if (extra === 'count') tx.put('count', (await tx.get<number>('count'))! + 1)
  if (extra === 'clock') await tx.get('clock')
  if (extra === 'overdraw') tx.add('credit', -1, { min: 0 })
  for (const [at, cell] of writes.entries()) {
    const next = appended(run, cell, writes.length === 2 ? [-1, 1][at]! : 0)
    if (cell === board) await tx.collections.boards.update(board, next)
    else tx.put(keyOf(cell), next)
  }
  // This one has written first, and no other run may ever see that.
  if (declines) tx.abort(new Declined(run))
  return run
}

async function read(tx: HotTransaction, run: Run, cell: string, { readsBy }: Errand): Promise<void> {
  const key = keyOf(cell)
  const options = readsBy === 'forUpdate' ? { forUpdate: true } : undefined
  if (cell === board) run.seen.set(cell, (await tx.collections.boards.get(board, options))!)
  else if (readsBy === 'getEntry') noteEntry(run, cell, (await tx.getEntry<Cell>(key))!)
  else if (readsBy === 'scan') {
    const entries = await tx.scan<Cell>({ prefix: key.slice(0, 1) }).toArray()
    noteEntry(run, cell, entries[Number(key[1])]!)
  } else run.seen.set(cell, (await tx.get<Cell>(key, options))!)
}

async function update({ ifOdd, options }: Errand, { db, beginRun, runOf }: Caller): Promise<Run> {
  const { document } = await db.collections.boards.update(
    board,
    ({ id, runs, balance }) => {
      const run = beginRun()
      run.seen.set(board, { runs: [...runs], balance })
      if (ifOdd !== undefined && isOdd({ runs, balance })) throw new Declined(run)
      return { id, ...appended(run, board, 0) }
    },
    options,
  )
  // That need not be its last run: the repeat of a key gets the result of the first call.
  return runOf(document.runs.at(-1)!)
}

async function put({ writes: [cell], options }: Errand, { db, beginRun }: Caller): Promise<Run> {
  const run = beginRun()
  const entry = (await db.getEntry<Cell>(keyOf(cell!)))!
  noteEntry(run, cell!, entry)
  await db.put(keyOf(cell!), appended(run, cell!, 0), { ...options, ifVersion: entry.version })
  return run
}

function noteEntry(run: Run, cell: string, { value, version }: Entry<Cell>): void {
  run.seen.set(cell, value)
  run.versions.set(cell, version)
}

function appended(run: Run, cell: string, amount: number): Cell {
  const { runs, balance } = run.seen.get(cell)!
  run.written.push(cell)
  return { runs: [...runs, run.id], balance: balance + amount }
}

const isOdd = ({ runs }: Cell): boolean => runs.length % 2 === 1
