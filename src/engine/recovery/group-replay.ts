/**
 * Rebuilds the Raft state of one group at a start: its term, vote and commit index, and the term
 * and file position of each entry. It begins with what the newest checkpoint says, and takes the
 * group's records in the order of the file. No entry is applied here, and no command is kept in
 * memory.
 *
 * The file is append-only, so Raft's truncation is implicit. A record with the index of an existing
 * entry and another term replaces that entry and all later ones (index/term):
 *
 *   records   5/1  6/1  7/1  6/2        log afterwards   5/1  6/2
 *
 * With the same term, it is a copy of that entry (`copied`). A gap in the indexes is damage.
 *
 * REPLAY1  After replay, every entry from the start of the log to its end has a position in the
 *       file.
 */

import { assert } from '../../base/assert.ts'
import type { HarmonyError } from '../../base/errors.ts'
import {
  type ClusterId,
  type GroupId,
  groupId,
  type Index,
  index,
  type Lsn,
  lsn,
  type Term,
  term,
} from '../../base/ids.ts'
import { decodeConfiguration } from '../raft/configuration.ts'
import type { Configuration, HardState, LogBase } from '../raft/types.ts'
import { EntryOffsets } from '../raft-group/entry-offsets.ts'
import { initialHardState, kindOf, type RestoredGroup } from '../raft-group/group-log.ts'
import type { CheckpointMetadata } from '../raft-group/state-machine/checkpoint-metadata.ts'
import type { Position, WalRecord } from '../storage/wal/record.ts'

/** The group that every store has. Its cluster and its members are those of the peer. */
export const group0 = groupId(0)

export type GroupRecord = Exclude<WalRecord, { type: 'removal' }>

/** A text describes damage. An error says that a newer build has written the record. */
export type RecordProblem = string | HarmonyError

export class GroupReplay {
  /** The offset from which the log must be read. */
  readonly from: Lsn
  private readonly group: GroupId
  private cluster: ClusterId | undefined
  private base: LogBase = { index: index(0), term: term(0), configuration: noMembers }
  private hardState = initialHardState
  private positions = new EntryOffsets()
  private termRuns: { from: Index; term: Term }[] = []
  private configurations: { index: Index; configuration: Configuration }[] = []
  private lastIndex = 0
  private begunAt: Lsn
  /** The positions of copied entries from this index on, while the run of copies is incomplete. */
  private copies: { readonly from: Index; readonly positions: Position[] } | undefined

  constructor(checkpoint: CheckpointMetadata | undefined, group = group0) {
    this.group = group
    const log = checkpoint?.log
    this.from = log?.from ?? lsn(0)
    this.begunAt = this.from
    if (checkpoint === undefined || log === undefined) return
    this.cluster = checkpoint.machine.cluster
    this.begin(log.base)
    this.hardState = { term: log.term, vote: log.vote, commit: checkpoint.machine.applied }
  }

  private begin(base: LogBase): void {
    this.base = base
    this.positions = new EntryOffsets(base.index)
    this.termRuns = []
    this.configurations = []
    this.lastIndex = base.index
  }

  /** Returns the problem with the record, if any. */
  visit(record: GroupRecord, position: Position): RecordProblem | undefined {
    // The file is read from an earlier offset if other groups need that.
    if (position.lsn < this.from) return undefined
    switch (record.type) {
      case 'bootstrap': {
        const initialConfiguration = decodeConfiguration(record.initialConfiguration)
        if (!initialConfiguration.ok) return 'its first configuration is malformed'
        this.cluster = record.cluster
        this.hardState = initialHardState
        this.begin({ index: index(0), term: term(0), configuration: initialConfiguration.value })
        this.begunAt = position.lsn
        return undefined
      }
      case 'hardState':
        this.take(record)
        return undefined
      case 'entry':
        return this.entry(record, position)
    }
  }

  /** The checkpoint may have a newer hard state than the first records after `from`. */
  private take({ term: of, vote, commit }: HardState): void {
    const known = this.hardState
    if (of < known.term) return
    this.hardState = {
      term: of,
      vote: of === known.term ? (vote ?? known.vote) : vote,
      commit: index(Math.max(commit, known.commit)),
    }
  }

  private entry(record: WalRecord & { type: 'entry' }, position: Position): RecordProblem | undefined {
    if (this.cluster === undefined) return `entry ${record.index} of a cluster that is not named`
    // The checkpoint already includes it.
    if (record.index <= this.base.index) return undefined
    if (record.index > this.lastIndex + 1) return `entry ${record.index} follows entry ${this.lastIndex}`
    if (record.index <= this.lastIndex && this.termOf(record.index) === record.term) {
      this.copied(record.index, position)
      return undefined
    }
    this.copies = undefined
    const kind = kindOf(record.kind)
    if (kind === undefined) return `entry ${record.index} has the unknown kind ${record.kind}`
    while (this.termRuns.length > 0 && this.termRuns[this.termRuns.length - 1]!.from >= record.index)
      this.termRuns.pop()
    while (
      this.configurations.length > 0 &&
      this.configurations[this.configurations.length - 1]!.index >= record.index
    ) {
      this.configurations.pop()
    }
    if (this.termRuns[this.termRuns.length - 1]?.term !== record.term)
      this.termRuns.push({ from: record.index, term: record.term })
    if (kind === 'configuration') {
      const configuration = decodeConfiguration(record.data)
      if (!configuration.ok && configuration.error.code === 'VERSION_MISMATCH') return configuration.error
      if (!configuration.ok) return `the configuration in entry ${record.index} is malformed`
      this.configurations.push({ index: record.index, configuration: configuration.value })
    }
    this.positions.set(record.index, position)
    this.lastIndex = record.index
    return undefined
  }

  private termOf(at: Index): Term | undefined {
    return this.termRuns.findLast(({ from }) => from <= at)?.term
  }

  /**
   * Entries are appended again so that the front of the log can be dropped. (The consensus core
   * never writes an entry twice: it replaces from the first one that differs.) The new positions
   * count once the last entry has one, because a crash may interrupt the copying.
   */
  private copied(at: Index, position: Position): void {
    const { copies } = this
    const follows = copies !== undefined && copies.from + copies.positions.length === at
    const { from, positions } = follows ? copies : { from: at, positions: [] }
    positions.push(position)
    this.copies = { from, positions }
    if (at < this.lastIndex) return
    for (const [i, copy] of positions.entries()) this.positions.set(index(from + i), copy)
    this.copies = undefined
  }

  result(): RestoredGroup | undefined {
    const { base, cluster, configurations, positions, termRuns } = this
    if (cluster === undefined) return undefined
    const lastIndex = index(this.lastIndex)
    assert(positions.lastIndex === lastIndex, 'REPLAY1: every entry has a position')
    // The commit index is written lazily. Only in a damaged log can it exceed the last entry.
    const hardState = { ...this.hardState, commit: index(Math.min(this.hardState.commit, lastIndex)) }
    const log = { hardState, base, lastIndex, termRuns, configurations }
    return { group: this.group, cluster, log, positions, from: this.begunAt }
  }
}

export const noMembers: Configuration = { voters: [], outgoing: [], learners: [], learnersNext: [] }
