/**
 * Reads committed writes back from a group's Raft log, for watches and backups that continue from
 * an earlier point. It reaches from the start of the log to the last applied entry. Writes that
 * changed nothing are left out (`state-machine/idle-writes.ts`). For the past versions of keys, see
 * `past.ts`.
 */
import { type Index, index, type Timestamp, timestamp } from '../../base/ids.ts'
import { repeat } from '../../base/repeat.ts'
import type { Entry } from '../raft/types.ts'
import type { GroupLog } from './group-log.ts'
import { decodeCommand, opsDone, stampsOf, type WriteOp } from './state-machine/command.ts'
import type { IdleWrites } from './state-machine/idle-writes.ts'
import { acrossId } from './state-machine/phase.ts'

/** One entry may hold several commits. */
export interface Commit {
  readonly index: Index
  readonly at: Timestamp
  readonly ops: readonly WriteOp[]
  /** Id of the transaction across spaces that this is a part of. */
  readonly transaction?: string | undefined
}

export interface HistoryDeps {
  readonly log: Pick<GroupLog, 'read'>
  readonly idle: Pick<IdleWrites, 'has'>
  applied(): Index
  /** The log starts after this entry. */
  base(): Index
  /** The last entry that was known to be committed when the replica started. */
  readonly atStart?: Index
  /** The first value of `keptAfter`. */
  readonly keptAfter?: Index | undefined
}

export interface LoggedCommit extends Commit {
  /** Milliseconds since 1970, by the clock of the leader that appended the entry. */
  readonly wallMs: number
}

/**
 * All commits of the entries up to `through`, after which the next read continues. `gone`: the log
 * does not go back far enough, or it is not known which of its writes changed anything.
 */
export type Part = { readonly commits: readonly LoggedCommit[]; readonly through: Index } | 'gone'

const bytesAtOnce = 256 * 1024

export class History {
  /**
   * Checkpoints keep the entries after this one, as far as they are within the last 32 MiB of the
   * log. A backup sets it. Undefined: none are kept for that.
   */
  keptAfter: Index | undefined
  readonly atStart: Index
  private readonly deps: HistoryDeps

  constructor(deps: HistoryDeps) {
    this.deps = deps
    this.keptAfter = deps.keptAfter
    this.atStart = deps.atStart ?? index(0)
  }

  /**
   * Reads a part of what follows the entry `after`. Does not complete once the replica has stopped.
   */
  read(after: Index, done: (part: Part) => void): void {
    const applied = this.deps.applied()
    if (after < this.deps.base()) return done('gone')
    if (after >= applied) return done({ commits: [], through: applied })
    this.deps.log.read({ from: index(after + 1), through: applied, bytesMax: bytesAtOnce }, entries => {
      // The log was cut during the read.
      const first = entries[0]
      if (first === undefined || first.index !== after + 1 || after < this.deps.base()) return done('gone')
      const commits: LoggedCommit[] = []
      for (const entry of entries) {
        for (const commit of commitsOf(entry)) {
          const idle = this.deps.idle.has(commit)
          if (idle === undefined) return done('gone')
          if (!idle) commits.push(commit)
        }
      }
      done({ commits, through: (entries.at(-1) as Entry).index })
    })
  }

  /**
   * The last entry whose commits are all `at` or older, if the log proves that none is missing in
   * between. Scans the log from its start: some tens of megabytes at most.
   */
  find(at: Timestamp, done: (found: Index | 'gone') => void): void {
    const base = this.deps.base()
    let found: Index | undefined = base === 0 ? base : undefined
    let from = base
    repeat(again => {
      const applied = this.deps.applied()
      if (from >= applied) return done(found ?? 'gone')
      this.deps.log.read({ from: index(from + 1), through: applied, bytesMax: bytesAtOnce }, entries => {
        // A checkpoint has cut the log during the search. The rest may still reach back to `at`.
        if (from < this.deps.base()) return this.find(at, done)
        if (entries[0]?.index !== from + 1) return done('gone')
        for (const entry of entries) {
          const stamps = stampsIn(entry)
          if (stamps === undefined) {
            if (found !== undefined) found = entry.index
            continue
          }
          // Commits of one history have consecutive timestamps. So if this one is at most `at` + 1,
          // the entry before it is the one to find.
          if (stamps.last > at) return done(found ?? (stamps.first <= at + 1 ? index(entry.index - 1) : 'gone'))
          found = entry.index
        }
        from = (entries.at(-1) as Entry).index
        again()
      })
    })
  }
}

function commitsOf(entry: Entry): readonly LoggedCommit[] {
  if (entry.kind !== 'command') return []
  const decoded = decodeCommand(entry.data)
  // Applied entries can always be decoded.
  if (!decoded.ok || decoded.value.command.type !== 'writes') return []
  const { header, command } = decoded.value
  return command.writes.map(({ ops, phase }, i) => {
    const at = timestamp(header.at + i)
    return { index: entry.index, at, wallMs: header.wallMs, ops: opsDone(ops, phase), transaction: acrossId(phase) }
  })
}

function stampsIn(entry: Entry): { readonly first: Timestamp; readonly last: Timestamp } | undefined {
  if (entry.kind !== 'command') return undefined
  const decoded = decodeCommand(entry.data)
  if (!decoded.ok) return undefined
  const { header, command } = decoded.value
  return { first: header.at, last: timestamp(header.at + stampsOf(command) - 1) }
}
