/**
 * Decides whether this host may write to the backup's bucket. After a restore on a new server, the
 * old one may still run, and the two would mix their histories. So each owner has an *epoch*, a
 * fencing token, and announces it by *owner records* in the bucket (`epochs.ts` has the formats). A
 * host that finds itself replaced is *fenced*.
 *
 * OWNER1  A host is fenced if the bucket has an owner record of an epoch that its own has not
 *       superseded, or a record or a commit that its directory lacks. A fenced host puts and
 *       deletes nothing. Only a new epoch ends that: a whole restore begins one, and so does the
 *       operator.
 * OWNER2  Each write follows a list of the records that is at most a second old. An epoch writes to
 *       generations of its own, so a late upload of the former owner changes no restore.
 * OWNER3  A host makes a new record between marking a room as unsent on its disk and uploading it.
 *       So an older copy of its directory has that room marked, or lacks a record of the bucket.
 *       Likewise, an older copy of the bucket lacks a record of the directory.
 * OWNER4  A record is a *renewal*, which reuses an object's name, only if this process has seen the
 *       one before it acknowledged. So if the bucket is ahead of a directory, the list shows that,
 *       or the very next renewal does.
 */
import { HarmonyError } from '../../../base/errors.ts'
import { encodeText } from '../../../base/text.ts'
import type { Cancel, Clock } from '../../../platform.ts'
import { hostClosed } from '../hibernation.ts'
import type { BackupDeps } from './backup-deps.ts'
import { addressOf, type Bucket } from './bucket.ts'
import { CommitLog } from './commit-log.ts'
import {
  type Epoch,
  nameOfRecord,
  nameOfRenewal,
  newId,
  nextEpoch,
  type OwnerRecord,
  ownerRecordsIn,
  renewalsAt,
} from './epochs.ts'
import { newestFirst, parseName, registryFolder } from './names.ts'
import { epochKey } from './registry-rows.ts'
import { Places } from './waits.ts'

const leaseMs = 1000
/** A fenced host asks only its registry, in which another host may begin the next epoch. */
const pollMs = { owner: 30_000, unconfirmed: 8000, fenced: 2000 } as const
const deletesMax = 2
const localKey = ['claim']

export const superseded = 'another host has taken it over'

/** What this host remembers of its records, in its own database (`local-list.ts`). */
interface LocalRow {
  /** The last record, under its stored name. Written here before it is sent. */
  readonly claim: OwnerRecord
  /** The records that a bucket has acknowledged since all rooms were last marked. */
  readonly stored:
    | {
        readonly address: string
        readonly first: number
        /**
         * The sequence number of the last record that is no renewal, which a list of the bucket
         * shows.
         */
        readonly last: number
        /** The last renewal after it. */
        readonly renewed?: number
        readonly content: string
      }
    | undefined
}

/** `sinceMs` is by the wall clock, and `listedMs` by `Clock.now`. */
type State =
  | { readonly is: 'unconfirmed'; readonly sinceMs: number }
  | { readonly is: 'owner'; readonly listedMs: number; readonly directories: number }
  | { readonly is: 'fenced'; readonly sinceMs: number; readonly epochId: string; readonly reason: string }

/** One comparison with the bucket, for all callers that wait for it. */
interface Round {
  renews: boolean
  readonly done: Promise<void>
}

export interface OwnershipEvents {
  /** A new epoch has begun, so every room must be uploaded anew. Resolves when all are marked. */
  onEpoch(): Promise<void>
  /** The bucket lacks what it had. Resolves when all rooms are marked. */
  onLost(): Promise<void>
  onFenced(error: HarmonyError): void
  onError(error: unknown): void
}

export class Ownership {
  /** The bucket, with puts and deletes that fail with LOCKED while this host is fenced. */
  readonly guarded: Bucket
  /** The number of the cell's epoch. Valid after `confirmed`. */
  epoch = 0
  private readonly deps: BackupDeps
  private readonly bucket: Bucket
  private readonly events: OwnershipEvents
  private readonly clock: Clock
  private readonly turns = new Places(1)
  private state: State
  private queued: Round | undefined
  private uploadsSinceRecord = 0
  /** OWNER4: the sequence number of the record that a renewal may follow. */
  private renewable: number | undefined
  /** SAVE12: names the last object with commits of the registry that this process has uploaded. */
  private registryChanges: string | undefined
  private poll: { readonly atMs: number; readonly cancel: Cancel } | 'stopped' | undefined

  constructor(deps: BackupDeps, bucket: Bucket, events: OwnershipEvents) {
    this.deps = deps
    this.bucket = bucket
    this.events = events
    this.clock = deps.platform.clock
    this.state = { is: 'unconfirmed', sinceMs: this.clock.wall() }
    this.guarded = {
      place: bucket.place,
      get: (...given) => bucket.get(...given),
      list: (...given) => bucket.list(...given),
      delete: name => this.leased().then(() => bucket.delete(name)),
      put: async (name, bytes) => {
        await this.leased()
        await bucket.put(name, bytes)
        this.uploadsSinceRecord++
        if (parseName(registryFolder, name)?.kind === 'changes') this.registryChanges = name
      },
    }
  }

  get isFenced(): boolean {
    return this.state.is === 'fenced'
  }

  /** How many directories had a record of this epoch in the last list, if that is recent. */
  get directories(): number | undefined {
    const { state } = this
    return state.is === 'owner' && this.clock.now() - state.listedMs < 2 * pollMs.owner ? state.directories : undefined
  }

  /** Since when this host cannot tell that the backup has its state. */
  get inDoubtSinceMs(): number | undefined {
    return this.state.is === 'owner' ? undefined : this.state.sinceMs
  }

  start(): void {
    const sinceMs = this.deps.list.behindSinceMs
    if (sinceMs !== undefined) this.state = { is: 'unconfirmed', sinceMs }
    this.check().catch(this.events.onError)
  }

  /**
   * Asks the bucket unless this host is known as the owner.
   * @throws LOCKED if this host is fenced; the bucket's errors.
   */
  async confirmed(): Promise<void> {
    if (this.state.is !== 'owner') await this.check()
  }

  /** Compares the records now. @throws LOCKED if this host is fenced; the bucket's errors. */
  check(): Promise<void> {
    return this.nextRound().done
  }

  /**
   * Puts a new owner record into the bucket, as needed before a marked room is uploaded (OWNER3).
   * @throws LOCKED if this host is fenced; the bucket's errors.
   */
  renew(): Promise<void> {
    const round = this.nextRound()
    round.renews = true
    return round.done
  }

  /** Lets the next start notice a copy of the bucket that lacks the last uploads. */
  async flush(): Promise<void> {
    if (this.uploadsSinceRecord > 0) await this.renew()
  }

  /**
   * Fences this host, because a room's backup contradicts its data.
   * @throws LOCKED, unless that epoch has ended.
   */
  async fence(number: number, reason: string): Promise<void> {
    await this.turns.run(async () => {
      const epoch = await this.latestEpoch()
      await this.compare(false)
      if (epoch.number === number) await this.refuse(epoch, reason)
    })
  }

  /** Resolves when the bucket has the record, and all rooms are marked. */
  async takeOver(): Promise<void> {
    const { registry } = this.deps
    const epoch = await nextEpoch(this.deps, this.bucket, 'takeover')
    await registry.surely(() => registry.db.put(epochKey, epoch))
    await this.turns.run(() => this.compare(false, epoch))
  }

  stop(): void {
    if (typeof this.poll === 'object') this.poll.cancel()
    this.poll = 'stopped'
  }

  /** Before a write: lists the owner records again, unless the last list is recent (OWNER2). */
  private async leased(): Promise<void> {
    if (this.state.is !== 'owner' || this.state.listedMs + leaseMs <= this.clock.now()) await this.check()
    this.assertRuns()
    // Another host may have taken over since that list, and no further write may follow.
    this.pollWithin(2 * leaseMs, false)
  }

  private nextRound(): Round {
    this.queued ??= {
      renews: false,
      done: this.turns.run(() => {
        const { renews } = this.queued!
        this.queued = undefined
        return this.compare(renews)
      }),
    }
    return this.queued
  }

  private async compare(renews: boolean, begun?: Epoch): Promise<void> {
    this.assertRuns()
    if (typeof this.poll === 'object') this.poll.cancel()
    this.poll = undefined
    try {
      const { db } = this.deps.registry
      const epoch = begun ?? (await db.get<Epoch>(epochKey, { consistency: 'local' }))
      await this.compareIn(epoch ?? (await this.latestEpoch()), renews)
    } finally {
      this.pollWithin(pollMs[this.state.is], true)
    }
  }

  private async compareIn(epoch: Epoch, renews: boolean): Promise<void> {
    const { bucket, state, events } = this
    const address = addressOf(bucket)
    const refuseUnlessEnded = async (reason: string): Promise<void> => {
      const latest = await this.latestEpoch()
      return latest.id === epoch.id ? this.refuse(latest, reason) : this.compareIn(latest, renews)
    }
    if (state.is === 'fenced' && state.epochId === epoch.id) return refuseUnlessEnded(state.reason)
    if (epoch.fenced?.address === address) return refuseUnlessEnded(epoch.fenced.reason)
    const { claim: record, stored } = (await this.deps.list.db.get<LocalRow>(localKey)) ?? {}
    const listedMs = this.clock.now()
    const sequences = stored?.renewed === undefined ? [] : [stored.renewed]
    const isIdle = state.is === 'owner' && !renews && this.uploadsSinceRecord === 0
    const [records, renewals] = await Promise.all([
      ownerRecordsIn(bucket),
      record === undefined
        ? []
        : renewalsAt(bucket, record.hostId, isIdle ? sequences : [...sequences, record.sequence + 1]),
    ])
    if (hasRival(epoch, records)) return refuseUnlessEnded(superseded)
    if (records.length === 0 && (await this.isForeign(epoch))) return refuseUnlessEnded(superseded)
    const isOwn = ({ epochId, hostId }: OwnerRecord): boolean => epochId === epoch.id && hostId === record?.hostId
    const listed = records.filter(isOwn)
    const own = [...listed, ...renewals.filter(isOwn)]
    if (own.some(({ sequence, nonce }) => sequence >= record!.sequence && nonce !== record!.nonce))
      return refuseUnlessEnded('it is ahead of the directory of this host, which is an older copy')

    this.epoch = epoch.number
    const isNewEpoch = record === undefined ? state.is === 'fenced' : record.epochId !== epoch.id
    const expected = !isNewEpoch && stored?.address === address ? stored : undefined
    const others = listed.filter(({ sequence }) => sequence !== expected?.first)
    const hasLast =
      expected !== undefined && own.some(({ sequence }) => sequence >= (expected.renewed ?? expected.last))
    // The first record stays. It reveals a bucket that was exchanged between a list and a record.
    if (hasLast && others.length < listed.length) {
      if (renews) {
        const last = await this.putRecord(epoch, record, expected)
        const replaced = others.filter(({ sequence }) => sequence < last)
        for (const old of replaced.slice(-deletesMax)) bucket.delete(nameOfRecord(old)).catch(() => {})
      }
    } else {
      this.state = { is: 'unconfirmed', sinceMs: this.inDoubtSinceMs ?? this.clock.wall() }
      if (isNewEpoch) await events.onEpoch()
      else if (expected !== undefined) await events.onLost()
      await this.putRecord(epoch, record, undefined)
      // Of two cells that begin at once, at least one sees the other here.
      if (hasRival(epoch, await ownerRecordsIn(bucket))) return refuseUnlessEnded(superseded)
    }
    const directories = new Set(records.filter(({ epochId }) => epochId === epoch.id).map(({ hostId }) => hostId)).size
    this.state = { is: 'owner', listedMs, directories }
  }

  /** Returns the sequence number of the last record that a list shows. */
  private async putRecord(epoch: Epoch, former: OwnerRecord | undefined, stored: LocalRow['stored']): Promise<number> {
    const { list, platform } = this.deps
    const sequence = (former?.sequence ?? 0) + 1
    const hostId = former?.hostId ?? newId(platform.random)
    const takeover = epoch.takenOverMs !== undefined && { takenOverMs: epoch.takenOverMs }
    const record = {
      epoch: epoch.number,
      epochId: epoch.id,
      hostId,
      sequence,
      nonce: newId(platform.random),
      ...takeover,
    }
    if (stored === undefined) this.registryChanges = undefined
    const content = this.registryChanges ?? stored?.content ?? ''
    const uploads = this.uploadsSinceRecord
    await list.db.put(localKey, { claim: record, stored } satisfies LocalRow)
    this.assertRuns()
    const isRenewal = stored !== undefined && this.renewable === sequence - 1
    if (isRenewal)
      await this.bucket.put(nameOfRenewal(hostId, sequence), encodeText(`${nameOfRecord(record)} ${content}`))
    else await this.bucket.put(nameOfRecord(record), encodeText(content))
    const acknowledged = isRenewal
      ? { ...stored, renewed: sequence, content }
      : { address: addressOf(this.bucket), first: stored?.first ?? sequence, last: sequence, content }
    await list.db.put(localKey, { claim: record, stored: acknowledged } satisfies LocalRow)
    this.uploadsSinceRecord -= uploads
    this.renewable = sequence
    return acknowledged.last
  }

  /** A backup of release 0.3 has no records. Its owner is the cell that has saved the registry. */
  private async isForeign(epoch: Epoch): Promise<boolean> {
    const { value: newest } = await newestFirst(this.bucket, registryFolder).next()
    if (newest === undefined || newest.generation.number < epoch.number) return false
    return newest.generation.cluster !== new CommitLog(this.deps.registry.core).cluster
  }

  /** Asks the leader of the registry. The first epoch of a cell supersedes none. */
  private latestEpoch(): Promise<Epoch> {
    return this.deps.registry.db.transaction(async tx => {
      const found = await tx.get<Epoch>(epochKey)
      if (found !== undefined) return found
      const first = { number: 0, id: newId(this.deps.platform.random), supersedes: [] }
      tx.put(epochKey, first)
      return first
    })
  }

  /**
   * Stops all writes to the bucket (OWNER1). The registry tells the other hosts of the cell, and
   * the next start.
   */
  private async refuse(epoch: Epoch, reason: string): Promise<never> {
    const error = new HarmonyError(
      'LOCKED',
      `this host is fenced off from the backup in ${this.bucket.place}, and saves nothing: ${reason}. If the backup has the right data, restore it into empty directories. If this host has them, stop any other cell that uses the backup, and run "harmonydb rooms take-over-backup" (host.takeOverBackup())`,
    )
    const wasFenced = this.isFenced
    this.state = { is: 'fenced', sinceMs: this.inDoubtSinceMs ?? this.clock.wall(), epochId: epoch.id, reason }
    if (!wasFenced) this.events.onFenced(error)
    this.pollWithin(pollMs.fenced, false)
    const fenced = { address: addressOf(this.bucket), reason }
    if (!wasFenced || epoch.fenced === undefined) {
      await this.deps.registry.db.transaction(async tx => {
        if ((await tx.get<Epoch>(epochKey))?.id === epoch.id) tx.put(epochKey, { ...epoch, fenced })
      })
    }
    throw error
  }

  private pollWithin(ms: number, mayRenew: boolean): void {
    const atMs = this.clock.now() + ms
    if (this.poll === 'stopped' || (this.poll !== undefined && this.poll.atMs <= atMs)) return
    this.poll?.cancel()
    const run = () => (mayRenew && this.uploadsSinceRecord > 0 ? this.renew() : this.check())
    this.poll = { atMs, cancel: this.clock.after(ms, () => void run().catch(this.events.onError)) }
  }

  private assertRuns(): void {
    if (this.poll === 'stopped') throw hostClosed()
  }
}

const hasRival = ({ id, supersedes }: Epoch, records: readonly OwnerRecord[]): boolean =>
  records.some(({ epochId }) => epochId !== id && !supersedes.includes(epochId))
