/**
 * Follows what one guest may read: runs `access` and `read` again when something changes that they
 * have read. Each guest has a watch of its own for that, so that no other guest waits for a slow
 * rule.
 *
 * U13  A guest gets a state or a commit only if its rule allows that in the same version. What is
 *      newer than the last run of the rule waits until the rights in its version are known.
 *
 * The *fingerprint*, a keyed hash of the rights, tells a guest whether what it has read is still
 * what it may read, also after it has come back to another host.
 */

import { hmac } from '@noble/hashes/hmac.js'
import { sha256 } from '@noble/hashes/sha2.js'
import type { Reader, Who } from '../../../api/types.ts'
import { RecordedState } from '../../../app/live/recorded-state.ts'
import { assert } from '../../../base/assert.ts'
import { Backoff } from '../../../base/backoff.ts'
import { type ByteRange, keySuccessor } from '../../../base/bytes.ts'
import { isHarmonyError } from '../../../base/errors.ts'
import { hexEncode } from '../../../base/hex.ts'
import { isPermanentDamage } from '../../../base/permanent-damage.ts'
import { encodeText } from '../../../base/text.ts'
import type { Identity } from '../../../engine/mesh/types.ts'
import { parseVersion, versionOf } from '../../../engine/raft-group/versioned.ts'
import { pause } from '../../../kv/clocks/pause.ts'
import { RangeSet } from '../../../kv/encoding/range-set.ts'
import { readDefaults, readOptions, timeoutMsDefault } from '../../../kv/options/options.ts'
import { clusterIn } from '../../../kv/ports/conflicts.ts'
import { latestVersion } from '../../../kv/ports/latest-version.ts'
import type { CoreReadOptions, Cursor, Data } from '../../../kv/ports/ports.ts'
import { unpackBatches } from '../../../kv/ports/watch-batches.ts'
import { blockedRow } from '../../../kv/rows/blocked-guests.ts'
import { ForGuest } from '../protocol/errors.ts'
import { fingerprintOf } from '../protocol/history-fingerprint.ts'
import type { ReadRequest } from '../protocol/requests.ts'
import type { ReadRights } from '../rules/read-rights.ts'
import { isSettled, noRights, type ReadRule, undecided } from '../rules/read-rule.ts'
import type { Rules } from '../rules/rules.ts'
import { rulesRow } from './guest-rows.ts'
import { RightsHistory, type Span, unchangedSince } from './rights-history.ts'

export interface RightsDeps {
  readonly core: Data
  readonly rules: Pick<Rules, 'version'>
  readonly readRule: Pick<ReadRule, 'run' | 'decided'>
  /** Its seed is the key of the fingerprint. All hosts of the room have the same one. */
  readonly room: Pick<Identity, 'seed'>
}

const local = readOptions({ consistency: 'local' })
const forever = Number.POSITIVE_INFINITY
/** Until a rule that has failed or was too slow is asked again. */
const retryPolicy = { minMs: 1_000, maxMs: 30_000 }
/** After a failure of the database, for example while its peer is replaced. */
const pauseMs = 200

/** One run of the rule. */
interface Run {
  readonly version: number
  readonly rights: ReadRights
  /** What it has read. */
  readonly ranges: readonly ByteRange[]
}

interface Waiter {
  readonly version: number
  readonly resolve: () => void
  readonly reject: (error: unknown) => void
}

export class RightsWatch {
  private readonly deps: RightsDeps
  private readonly who: Who
  private readonly onChange: () => void
  private readonly turn: () => Promise<void> | undefined
  private history = new RightsHistory({ from: 0, to: 0, rights: noRights })
  /** The rights at admission, and what they depend on. Undefined once their beginning is known. */
  private first: { readonly span: Span; readonly ranges: readonly ByteRange[] } | undefined
  /** What the last run has read. */
  private ranges: readonly ByteRange[] = []
  private lastRunAt = 0
  private waiters: readonly Waiter[] = []
  /** Watches the ranges that the rule has read. */
  private watch: Cursor | undefined
  private readonly backoff = new Backoff(retryPolicy)
  private isOver = false
  private changes = 0
  private known: { readonly rights: ReadRights; readonly fingerprint: number } | undefined

  /** @param turn Is awaited before each run of the rule but the first. */
  constructor(deps: RightsDeps, who: Who, onChange: () => void, turn: () => Promise<void> | undefined) {
    this.deps = deps
    this.who = who
    this.onChange = onChange
    this.turn = turn
  }

  /** The rights from the last run of the rule. The database may have changed since. */
  get current(): ReadRights {
    return this.history.newest.rights
  }

  /**
   * A hash of the current rights. A change of rights that is taken back gives another fingerprint,
   * because the guest may have read meanwhile. So a guest may be told to read again once without
   * need, at its next connection. The fingerprint is keyed, so that a guest cannot find out by
   * trying which rights it stands for. Other data under the same versions also give another one:
   * those of a room for which the host has given up its own.
   */
  get fingerprint(): number {
    const { current, changes } = this
    if (this.known?.rights !== current) {
      const rights = this.keyed('harmonydb guest rights v1', this.deps.rules.version, changes, current.text)
      const first = (digest: string, bytes: number): number => Number.parseInt(digest.slice(0, 2 * bytes), 16)
      this.known = { rights: current, fingerprint: fingerprintOf(first(rights, 4), first(this.dataHistory, 2)) }
    }
    return this.known.fingerprint
  }

  /** Stands for the history of the data (`About.history`). */
  get dataHistory(): string {
    return this.keyed('harmonydb guest history v1', clusterIn(this.deps.core.timeline?.()))
  }

  private keyed(...parts: readonly unknown[]): string {
    return hexEncode(hmac(sha256, this.deps.room.seed, encodeText(JSON.stringify(parts))), 0, 16)
  }

  /** @param state `local` needs no quorum. */
  async start(state: 'newest' | 'local' = 'newest'): Promise<void> {
    const run = await this.run(state === 'local' ? local : readDefaults)
    const span = { from: run.version, to: endOf(run), rights: run.rights }
    // Earlier, other rules may have been in force, or the guest may have been blocked.
    const rows = [rulesRow, blockedRow(this.who.id)].map(from => ({ from, to: keySuccessor(from) }))
    this.first = { span, ranges: [...run.ranges, ...rows] }
    this.history = new RightsHistory(span)
    this.ranges = run.ranges
    this.lastRunAt = run.version
    void this.follow(run)
  }

  /** Tells whether a change of a key may change the rights of this version. `reach` it first. */
  inputsAt(version: string): (key: Uint8Array) => boolean {
    const ranges = new RangeSet(this.ranges)
    return (parseVersion(version) ?? 0) < this.lastRunAt ? () => true : key => ranges.has(key)
  }

  /** Undefined unless the rights are known by now, and the same, in all these versions. */
  during(from: number, to: number): ReadRights | undefined {
    return this.history.during(from, to)
  }

  /**
   * Resolves when the rule has taken in all commits up to this one, which this peer has applied.
   * @throws TIMEOUT
   */
  async reach(version: number): Promise<void> {
    if (version <= this.history.newest.to) return
    if (this.isOver) throw undecided()
    await new Promise<void>((resolve, reject) => {
      this.waiters = [...this.waiters, { version, resolve, reject }]
      this.watch?.flush()
    })
  }

  /**
   * Checks that the guest may make this read (U11). Before a refusal, the rule takes in the newest
   * commits: one of them may give the right.
   * @throws ForGuest, and the errors of reads.
   */
  async allow(request: ReadRequest): Promise<void> {
    if (this.current.refuses(request) === undefined) return
    const refusal = (await this.latest()).refuses(request)
    if (refusal !== undefined) throw new ForGuest(refusal)
  }

  /**
   * As `current`, once the rule has taken in all commits so far.
   * @param state `local`: those that this peer has applied.
   * @throws TIMEOUT, and the errors of reads.
   */
  async latest(state: 'newest' | 'local' = 'newest'): Promise<ReadRights> {
    if (this.history.newest.to !== forever)
      await this.reach(await latestVersion(this.deps.core, state === 'local' ? local : readDefaults))
    return this.current
  }

  /** Finds out whether the rights at admission held in an earlier version already. */
  async lookBack(version: number): Promise<void> {
    const { first } = this
    if (first === undefined || version >= first.span.from) return
    const since = await unchangedSince(this.deps.core, first.ranges, version, first.span.from)
    first.span.from = Math.min(first.span.from, since)
    if (since > version) this.first = undefined
  }

  /**
   * The rights in a state that the host has taken for this guest.
   * @throws TIMEOUT
   */
  async in(version: string, state: Reader): Promise<ReadRights> {
    const at = parseVersion(version) ?? 0
    await this.reach(at)
    const known = this.during(at, at)
    if (known !== undefined) return known
    await this.turn()
    return this.deps.readRule.decided(this.who, state)
  }

  /**
   * Call it when the claims have changed. Returns whether the rule still reads the same ranges, and
   * gives the same rights. @throws The errors of reads.
   */
  async holds(): Promise<boolean> {
    await this.turn()
    const { version, rights, ranges } = await this.run(local)
    await this.reach(version)
    return rights.text === this.current.text && textOf(ranges) === textOf(this.ranges)
  }

  close(): void {
    this.isOver = true
    this.watch?.close()
    this.fail()
  }

  private async follow(first: Run): Promise<void> {
    const { clock } = this.deps.core
    let last: Run | undefined = first
    while (!this.isOver && this.history.newest.to !== forever) {
      try {
        const isRetry = last !== undefined && (await this.untilChanged(last)) === 'retry'
        last = undefined
        if (!this.isOver) await this.turn()
        if (!this.isOver) last = await this.renew(isRetry)
      } catch (error) {
        // A watch also ends when its peer is replaced. A closed database has no states either.
        if (last === undefined && isHarmonyError(error, 'CLOSED')) this.close()
        last = undefined
        this.fail(isPermanentDamage(error) ? error : undecided())
        if (!this.isOver) await pause(clock, pauseMs)
      }
    }
  }

  /** Extends the newest rights over the commits that leave alone what the rule has read. */
  private async untilChanged({ version, rights, ranges }: Run): Promise<'changed' | 'retry'> {
    const { core } = this.deps
    const watch = await core.watch({ ranges, since: versionOf(version as never), timeoutMs: timeoutMsDefault })
    assert(this.watch === undefined, 'one watch at a time follows the reads of a rule')
    this.watch = watch
    let isDue = false
    const again = (): void => {
      isDue = true
      watch.flush()
    }
    // Why a rule has failed or was too slow may have nothing to do with what it has read.
    const cancel = isSettled(rights) ? undefined : core.clock.after(this.backoff.nextMs(), again)
    if (isSettled(rights)) this.backoff.reset()
    try {
      while (!this.isOver && !isDue) {
        const wanted = Math.max(0, ...this.waiters.map(waiter => waiter.version))
        const next = watch.next()
        if (wanted > 0) watch.flush()
        const [change] = unpackBatches(await next)
        if (change?.resync) return 'changed'
        const { newest } = this.history
        newest.to = Math.max(newest.to, change === undefined ? wanted : change.version - 1)
        this.wake()
        if (change !== undefined) return 'changed'
      }
      return 'retry'
    } finally {
      cancel?.()
      this.watch = undefined
      watch.close()
    }
  }

  private async renew(isRetry: boolean): Promise<Run> {
    const { history, current } = this
    const run = await this.run(local, isRetry)
    const from = await unchangedSince(this.deps.core, run.ranges, history.newest.to, run.version)
    const { rights } = run
    this.ranges = run.ranges
    this.lastRunAt = run.version
    const isSame = rights.text === current.text
    history.add({ from, to: endOf(run), rights: isSame ? current : rights })
    if (!isSame) {
      this.changes++
      this.onChange()
    }
    this.wake()
    return run
  }

  private async run(options: CoreReadOptions, isRetry = false): Promise<Run> {
    const { core, readRule } = this.deps
    const { name, version } = await core.snapshot(options)
    const state = new RecordedState({ core, documents: undefined }, { name })
    const rights = await readRule.run(this.who, state, isRetry).finally(() => {
      state.end()
      core.release(name)
    })
    if (state.isLost) throw undecided()
    return { version: parseVersion(version) ?? 0, rights, ranges: new RangeSet(state.ranges).ranges }
  }

  private wake(): void {
    const { to } = this.history.newest
    for (const { version, resolve } of this.waiters) if (version <= to) resolve()
    this.waiters = this.waiters.filter(({ version }) => version > to)
  }

  private fail(error: unknown = undecided()): void {
    for (const { reject } of this.waiters) reject(error)
    this.waiters = []
  }
}

const textOf = (ranges: readonly ByteRange[]): string =>
  ranges.map(({ from, to }) => [from, to].map(end => end && hexEncode(end))).join(' ')

/** The last version for which a run holds, as far as the run itself tells. */
const endOf = ({ version, rights, ranges }: Run): number =>
  isSettled(rights) && ranges.length === 0 ? forever : version
