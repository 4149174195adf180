/**
 * A *witness* is a server that votes and stores the Raft log encrypted, but never leads. So a peer
 * without a leader catches up by *pulling* entries from it. This file unpacks those entries, and
 * delivers them to the peer's replica.
 *
 * A packed entry is a delta over the earlier values of its keys, its *bases* (`appends.ts`). Each
 * entry carries the commit index that its leader had, and the state at that index has the bases.
 *
 *   an entry that                      is
 *   is not packed                      delivered as it is
 *   the replica has already            skipped, because its bases may be gone
 *   has its bases in the same pull     unpacked at once
 *   has other bases                    unpacked from the store, once the replica has applied the
 *                                      commit index that the entry names (WIT9)
 *
 * A short delta may unpack to megabytes, as after a small edit of a photo, and one pull may have
 * hundreds. So the work goes in steps of bounded size.
 */

import { HarmonyError } from '../../../base/errors.ts'
import { type Index, index } from '../../../base/ids.ts'
import type { Clock } from '../../../platform.ts'
import type { Entry, LogPoint } from '../../raft/types.ts'
import type { Pulled } from '../../raft/witnessed.ts'
import type { Progress } from '../../raft-group/part-rows.ts'
import type { Replica } from '../../raft-group/replica.ts'
import type { GroupEngine } from '../../storage/engine.ts'
import { type Answer, entryOverheadBytes, type LogSummary } from '../../witness/wire.ts'
import { longPuts, readValues, type Values, writesIn } from '../traffic/bases.ts'
import { type Opened, openPacked, unpack } from '../traffic/packed.ts'
import { RecentValues } from '../traffic/recent-values.ts'
import { packedMark } from './appends.ts'
import type { StoredEntry } from './keys.ts'

/** A step ends once it has unpacked this much. */
const stepBytes = 4 * 1024 * 1024

export interface IntakeDeps {
  readonly clock: Pick<Clock, 'after'>
  readonly replica: Replica
  readonly engine: Pick<GroupEngine, 'read'>
  /** Runs a later step, unless the session has ended. */
  resume(run: () => void): void
  /**
   * Ends the intake. True: the replica has taken all entries. False: it has not, as when it has
   * found a leader. An error: an entry cannot be unpacked.
   */
  done(isTaken: boolean | HarmonyError): void
}

const isPacked = ({ kind, data }: Entry): boolean => kind === 'command' && data[0] === packedMark

const cannotUnpack = (at: Index): HarmonyError =>
  new HarmonyError(
    'CORRUPT',
    `entry ${at} on the witness is too large, or does not fit the data of this device. Check its store with harmonydb verify`,
  )

/** Estimates the progress of a catch-up. The witness reports only the size of its whole log. */
export function pullProgress(
  before: Progress | undefined,
  log: LogSummary,
  prev: LogPoint,
  stored: Answer<'pulled'>['entries'],
): Progress | undefined {
  const entriesLeft = log.last.index - prev.index - stored.length
  if (entriesLeft <= 0 || stored.length === 0) return before && { done: before.total, total: before.total }
  const bytes = stored.reduce((sum, { data }) => sum + data.length + entryOverheadBytes, 0)
  const done = (before?.done ?? 0) + bytes
  if (before !== undefined && done < before.total) return { done, total: before.total }
  const likelyBytesLeft = Math.ceil((entriesLeft * bytes) / stored.length)
  return { done, total: done + Math.min(log.entryBytes - bytes, likelyBytesLeft) }
}

export class Intake {
  private readonly deps: IntakeDeps
  private readonly log: Pick<Pulled, 'last' | 'term'>
  /** The values that this pull has unpacked. Later entries may be deltas over them. */
  private readonly recent = new RecentValues()
  private readonly stored: readonly StoredEntry[]
  /** The position in `stored` of the next entry to unpack. */
  private next = 0
  /** Unpacked entries after `prev` that the replica does not have yet. */
  private ready: Entry[] = []
  private prev: LogPoint
  /** The highest commit index that the entries so far name. */
  private commit = 0

  constructor(deps: IntakeDeps, log: Pick<Pulled, 'last' | 'term' | 'prev'>, stored: readonly StoredEntry[]) {
    this.deps = deps
    this.log = log
    this.prev = log.prev
    this.stored = stored
  }

  /** Call it once. It schedules the later steps itself. */
  step(): void {
    const { replica, done } = this.deps
    let bytes = 0
    while (this.next < this.stored.length) {
      const entry = this.stored[this.next]!
      this.commit = Math.max(this.commit, entry.commit)
      if (!isPacked(entry)) this.add(entry.data)
      else if (replica.has(entry)) this.skip(entry)
      else if (bytes > stepBytes) return this.deliverAndRead([], () => this.step())
      else {
        const opened = openPacked(entry.data.subarray(1))
        if (opened === undefined) return done(cannotUnpack(entry.index))
        const bases = opened.names.map(name => this.recent.find(name))
        const data = unpack(opened, bases)
        if (data === undefined) return this.unpackFromStore(entry, opened)
        this.addUnpacked(data)
      }
      bytes += this.ready.at(-1)?.data.length ?? 0
    }
    done(this.deliver())
  }

  private unpackFromStore(entry: Entry, opened: Opened): void {
    const { replica, done } = this.deps
    const keys = opened.names.map(({ key }) => key)
    this.deliverAndRead(keys, values => {
      // The entry itself may have overwritten its bases by now.
      if (replica.status().commit >= entry.index) return done(false)
      const data = unpack(opened, values)
      if (data === undefined) return done(cannotUnpack(entry.index))
      this.addUnpacked(data)
      this.step()
    })
  }

  /** Delivers what is ready, and reads these keys once the replica has applied all commits. */
  private deliverAndRead(keys: readonly Uint8Array[], then: (values: Values) => void): void {
    const { replica, engine, clock, resume, done } = this.deps
    if (!this.deliver()) return done(false)
    const before = replica.status()
    const onRead = (values: Values): void =>
      resume(() => {
        const { term, lastIndex } = replica.status()
        // A leader has come meanwhile, so the pulled entries are outdated.
        if (term !== before.term || lastIndex !== before.lastIndex || replica.leader !== undefined) done(false)
        else then(values)
      })
    // The timer yields to the event loop, so that the connection can answer pings.
    replica.whenApplied(before.commit, () => clock.after(0, () => resume(() => readValues(engine, keys, onRead))))
  }

  /** Returns whether the replica has taken the entries. */
  private deliver(): boolean {
    const { prev, ready: entries } = this
    this.ready = []
    this.prev = entries.at(-1) ?? prev
    return this.deps.replica.pulled({
      ...this.log,
      prev,
      entries,
      commit: index(Math.min(this.commit, this.prev.index)),
    })
  }

  /** A replica that has this entry has all before it, too. So those are dropped. */
  private skip(entry: LogPoint): void {
    this.ready = []
    this.prev = entry
    this.next++
  }

  private addUnpacked(data: Uint8Array): void {
    for (const put of longPuts(writesIn({ kind: 'command', data }))) this.recent.add(put)
    this.add(data)
  }

  private add(data: Uint8Array): void {
    const { commit, ...entry } = this.stored[this.next++]!
    this.ready.push({ ...entry, data })
  }
}
