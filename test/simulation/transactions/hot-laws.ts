/**
 * The laws of the hot lists (`hot-lists.ts`), judged at the end from the record of the calls.
 *
 *   one state       Every run of a function sees one state, even a run that never commits.
 *   once            Of a call, or of all calls with one idempotency key, at most one run commits.
 *   committed       What a call returns or throws comes from lists that were committed.
 *   serializable    Commits, results and thrown errors fit one strictly serializable history.
 *   count           No increment is lost between transactions and plain `add` calls.
 *   ends            Every call ends. Without a time limit, neither a conflict nor a fault fails it.
 */
import { checkCalls } from '../../../platform/simulation/checkers/check.ts'
import { type Outcome, Recorder } from '../../../platform/simulation/checkers/recorder.ts'
import { accounts, type Cell, type Errand, firstCell, type Run } from './hot-calls.ts'

export type End =
  /** `resolved`: with the result of this run. `declined`: with what it has thrown. */
  | { readonly type: 'resolved' | 'declined'; readonly run: Run }
  /** A bound or a version has refused it, as its errand allows. */
  | { readonly type: 'refused' }
  | { readonly type: 'failed'; readonly code: string; readonly maybeCommitted: boolean }
  /** Its tab was killed. */
  | { readonly type: 'orphaned' }

export interface HotCall {
  readonly errand: Errand
  readonly runs: Run[]
  /** Places in the one order of all beginnings and ends. */
  readonly began: number
  ended?: number
  end?: End
}

interface HotRecord {
  readonly calls: readonly HotCall[]
  /** The cells after all calls. */
  readonly last: ReadonlyMap<string, Cell>
  /** The key `count`, and how many plain `add` calls have succeeded, or may have. */
  readonly count: { readonly last: number; readonly added: number; readonly maybeAdded: number }
}

/** The codes with which contention or a fault may fail a call that has a time limit. */
const excusedCodes = ['CONFLICT', 'DEADLOCK', 'TIMEOUT', 'NO_QUORUM', 'COMMIT_UNKNOWN', 'SNAPSHOT_TOO_OLD']

/** A pending write has no version yet. A run that has looked at that must not count (CHAIN6). */
const isPending = (version: string): boolean => Number.parseInt(version, 16) === 0

export function violationsIn(record: HotRecord): string[] {
  const stored = new Set([...record.last.values()].flatMap(({ runs }) => runs))
  const isStored = ({ id }: Run): boolean => stored.has(id)
  return [
    ...oneState(record),
    ...once(record, isStored),
    ...committed(record),
    ...serializable(record, isStored),
    ...count(record, isStored),
    ...ends(record),
  ]
}

function* oneState({ calls }: HotRecord): Iterable<string> {
  const runs = new Map(calls.flatMap(call => call.runs).map(run => [run.id, run]))
  const lists = new Map<string, string>()
  for (const { id, seen, versions } of runs.values()) {
    const total = accounts.reduce((sum, account) => sum + (seen.get(account)?.balance ?? Number.NaN), 0)
    if (!Number.isNaN(total) && total !== accounts.length * firstCell.balance)
      yield `one state: run ${id} saw a total of ${total}`
    // A run that sees another one's write also sees all that the other one has read and written.
    for (const writer of new Set([...seen.values()].flatMap(cell => cell.runs))) {
      const { seen: before, written } = runs.get(writer)!
      for (const [cell, { runs: list }] of before) {
        const needed = written.includes(cell) ? writer : list.at(-1)
        if (needed !== undefined && seen.get(cell)?.runs.includes(needed) === false)
          yield `one state: run ${id} saw a write of run ${writer}, but ${cell} without run ${needed}`
      }
    }
    for (const [cell, version] of versions) {
      if (isPending(version)) continue
      const [name, list] = [`${cell} at version ${version}`, `${seen.get(cell)!.runs}`]
      if ((lists.get(name) ?? list) !== list) yield `one state: run ${id} saw a second value of ${name}`
      lists.set(name, list)
    }
  }
}

function* once({ calls }: HotRecord, isStored: (run: Run) => boolean): Iterable<string> {
  for (const errand of new Set(calls.map(call => call.errand))) {
    const same = calls.filter(call => call.errand === errand)
    const ids = same.flatMap(({ runs }) => runs.filter(isStored)).map(({ id }) => id)
    const acknowledged = same.find(({ end }) => end?.type === 'resolved' && end.run.written.length > 0)
    if (ids.length > 1) yield `once: the runs ${ids} have all committed`
    if (ids.length === 0 && acknowledged)
      yield `once: run ${acknowledged.runs.at(-1)!.id} was acknowledged, and is lost`
  }
}

/** This also covers the repeat of an idempotency key, which has no place in the history. */
function* committed({ calls, last }: HotRecord): Iterable<string> {
  for (const { end } of calls) {
    if (end === undefined || !('run' in end)) continue
    if ([...end.run.versions.values()].some(isPending)) yield `committed: run ${end.run.id} counts, without a version`
    for (const [cell, { runs }] of end.run.seen) {
      if (runs.some((id, at) => id !== last.get(cell)!.runs[at]))
        yield `committed: the caller of run ${end.run.id} got a ${cell} that never was: ${runs}`
    }
  }
}

function* serializable({ calls, last }: HotRecord, isStored: (run: Run) => boolean): Iterable<string> {
  const recorder = new Recorder()
  const events: (() => void)[] = []
  for (const call of calls) {
    const client = `call ${call.began}`
    events[call.began] = () => recorder.invoke(client, { txn: [] })
    const [outcome, txn] = entryOf(call, call.runs.find(isStored))
    events[call.ended ?? 2 * calls.length + call.began] = () => recorder.end(client, outcome, { txn })
  }
  for (const event of events) event?.()
  recorder.invoke('last', { txn: [] })
  recorder.end('last', 'ok', { txn: readsOf(last) })
  const report = checkCalls(recorder.history, { model: 'list-append', level: 'strict-serializable' })
  if (!report.ok) throw new Error(report.problem)
  for (const { kind, explanation } of report.value.findings) yield `serializable: ${kind}: ${explanation.join(' ')}`
}

/** A call as the checker gets it. @param stored Its run that the last state has. */
function entryOf({ end, errand }: HotCall, stored: Run | undefined): [Outcome, unknown[]] {
  if (end?.type === 'declined') return ['ok', readsOf(end.run.seen)]
  if (end?.type === 'resolved' && errand.options.idempotencyKey === undefined) return ['ok', stepsOf(end.run)]
  if (stored === undefined) return ['fail', []]
  // With a key, the run that has committed may be an earlier one, whose answer was lost.
  if (end?.type === 'resolved') return ['ok', stepsOf(stored)]
  const isDenied = end?.type === 'refused' || (end?.type === 'failed' && !end.maybeCommitted)
  return [isDenied ? 'fail' : 'info', stepsOf(stored)]
}

const readsOf = (cells: ReadonlyMap<string, Cell>) => [...cells].map(([cell, { runs }]) => ['read', cell, runs])

const stepsOf = ({ id, seen, written }: Run) => [...readsOf(seen), ...written.map(cell => ['append', cell, id])]

function* count({ calls, count: { last, added, maybeAdded } }: HotRecord, isStored: (run: Run) => boolean) {
  const least = added + calls.filter(({ errand, runs }) => errand.extra === 'count' && runs.some(isStored)).length
  if (last < least || last > least + maybeAdded) yield `count: ${last}, and not ${least} to ${least + maybeAdded}`
}

function* ends({ calls }: HotRecord): Iterable<string> {
  for (const { errand, end, runs } of calls) {
    const call = `${JSON.stringify(errand)}, with the runs ${runs.map(({ id }) => id)},`
    if (end === undefined) yield `ends: ${call} never ends`
    if (end?.type !== 'failed') continue
    // The read before a plain `put` always has a time limit.
    const isPatient = errand.options.timeoutMs === Infinity && errand.way !== 'put'
    if (isPatient || !excusedCodes.includes(end.code)) yield `ends: ${call} fails with ${end.code}`
  }
}
