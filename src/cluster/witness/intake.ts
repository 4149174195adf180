/**
 * Unpacks the entries of one pull, and gives them to the replica. A delta may have to wait until
 * the entries before it are applied (WIT9). Hundreds of short deltas may each stand for a photo, so
 * they go in bounded steps.
 */

import { HarmonyError } from '../../base/errors.ts'
import { type Index, index } from '../../base/ids.ts'
import type { Clock } from '../../platform.ts'
import type { Entry, LogPoint } from '../../raft/types.ts'
import type { Pulled } from '../../raft/witnessed.ts'
import type { Progress } from '../../raft-group/part-rows.ts'
import type { Replica } from '../../raft-group/replica.ts'
import type { GroupEngine } from '../../storage/engine.ts'
import { type Answer, entryOverheadBytes, type LogSummary } from '../../witness/wire.ts'
import { longPuts, readValues, writesIn } from '../traffic/bases.ts'
import { type Opened, openPacked, unpack } from '../traffic/packed.ts'
import { RecentValues } from '../traffic/recent-values.ts'
import { packedMark } from './appends.ts'
import type { StoredEntry } from './keys.ts'

const stepBytes = 4 * 1024 * 1024

export interface IntakeHost {
  readonly clock: Pick<Clock, 'after'>
  readonly replica: Replica
  readonly engine: Pick<GroupEngine, 'read'>
  /** Runs a later step, unless the session has ended. */
  resume(run: () => void): void
  /** False: the replica has not taken them all, as when it has found a leader. */
  done(isTaken: boolean | HarmonyError): void
}

const unfit = (at: Index): HarmonyError =>
  new HarmonyError(
    'CORRUPT',
    `entry ${at} on the witness is too large, or does not fit the data of this device. Check its store with harmonydb verify`,
  )

/** The witness tells only the size of its whole log. The size of a part of it is estimated. */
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
  return { done, total: done + Math.min(log.entryBytes - bytes, Math.ceil((entriesLeft * bytes) / stored.length)) }
}

export class Intake {
  private readonly host: IntakeHost
  private readonly log: Pick<Pulled, 'last' | 'term'>
  private readonly recent = new RecentValues()
  private readonly stored: readonly StoredEntry[]
  private next = 0
  /** Unpacked entries behind `prev` that the replica does not have yet. */
  private ready: Entry[] = []
  private prev: LogPoint
  private commit = 0

  constructor(host: IntakeHost, log: Pick<Pulled, 'last' | 'term' | 'prev'>, stored: readonly StoredEntry[]) {
    this.host = host
    this.log = log
    this.prev = log.prev
    this.stored = stored
  }

  step(): void {
    const { replica, done } = this.host
    for (let bytes = 0; this.next < this.stored.length; bytes += this.ready.at(-1)?.data.length ?? 0) {
      const entry = this.stored[this.next]!
      this.commit = Math.max(this.commit, entry.commit)
      if (entry.kind !== 'command' || entry.data[0] !== packedMark) this.add(entry.data)
      else if (replica.has(entry)) this.skip(entry)
      else if (bytes > stepBytes) return this.whenApplied([], () => this.step())
      else {
        const opened = openPacked(entry.data.subarray(1))
        if (opened === undefined) return done(unfit(entry.index))
        const data = unpack(
          opened,
          opened.names.map(name => this.recent.find(name)),
        )
        if (data === undefined) return this.fromTree(entry, opened)
        this.addUnpacked(data)
      }
    }
    done(this.give())
  }

  private fromTree(entry: Entry, opened: Opened): void {
    const { replica, done } = this.host
    const keys = opened.names.map(({ key }) => key)
    this.whenApplied(keys, values => {
      if (replica.status().commit >= entry.index) return done(false)
      const data = unpack(opened, values)
      if (data === undefined) return done(unfit(entry.index))
      this.addUnpacked(data)
      this.step()
    })
  }

  /**
   * Gives the replica what is ready, and reads these keys once it has applied what is committed.
   */
  private whenApplied(keys: readonly Uint8Array[], then: Parameters<typeof readValues>[2]): void {
    const { replica, engine, clock, resume, done } = this.host
    if (!this.give()) return done(false)
    const before = replica.status()
    const goOn: typeof then = values =>
      resume(() => {
        const { term, lastIndex } = replica.status()
        // A leader has come meanwhile, so the answer is old.
        if (term !== before.term || lastIndex !== before.lastIndex || replica.leader !== undefined) done(false)
        else then(values)
      })
    // The timer lets the connection answer its pings.
    replica.whenApplied(before.commit, () => clock.after(0, () => resume(() => readValues(engine, keys, goOn))))
  }

  private give(): boolean {
    const { prev, ready: entries } = this
    this.ready = []
    this.prev = entries.at(-1) ?? prev
    return this.host.replica.pulled({
      ...this.log,
      prev,
      entries,
      commit: index(Math.min(this.commit, this.prev.index)),
    })
  }

  /** The replica then has all entries before it, too. Their bases may be gone. */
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
