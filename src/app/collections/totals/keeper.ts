/**
 * Builds the totals (stored counts and sums) that this app declares, in the background. It brings
 * them into the catalog, with their bounds, and counts the existing documents while others go on
 * writing. It also finishes totals that other apps have begun, because its own writes may wait for
 * them.
 *
 * SUM4  The builder counts a document only if it has no entry, and checks the versions of both.
 *
 * An *entry* is a row that marks a document as counted. Every write counts its own document, so
 * each conflict leaves the builder less to do. A failure ends the work, and the next call of any
 * collection begins it again.
 */
import { concatBytes, keySuccessor } from '../../../base/bytes.ts'
import { HarmonyError, isHarmonyError } from '../../../base/errors.ts'
import { timestamp } from '../../../base/ids.ts'
import { keyText } from '../../../base/key-map.ts'
import { isLevelRefusal } from '../../../base/levels.ts'
import type { WriteCheck } from '../../../engine/raft-group/state-machine/command.ts'
import { pause } from '../../../kv/clocks/pause.ts'
import { encodeValue } from '../../../kv/encoding/value-encode.ts'
import { readDefaults, shown } from '../../../kv/options/options.ts'
import { EntryReader } from '../../../kv/ports/entries.ts'
import type { CoreOp } from '../../../kv/ports/ports.ts'
import {
  type Catalog,
  collectionIn,
  encodeCatalog,
  isComplete,
  type StoredCollection,
  type StoredTotal,
  totalIn,
  withTotal,
} from '../format/catalog.ts'
import type { KnownCatalog } from '../format/known-catalog.ts'
import { catalogKey, prefixBytes, prefixOf, rowsOf } from '../format/layout.ts'
import { storedFields } from '../format/stored-document.ts'
import type { Background } from '../maintenance/background.ts'
import type { Definition } from '../schema/definitions.ts'
import { distinctTotals, isBounded } from './declared.ts'
import type { TotalsWriter } from './plan.ts'
import { entryKeyOf, isSummable, noShare, type Share, shareOf, sumChanges, titleOf } from './shares.ts'

const documentsAtOnce = 200
/** A step of the build ends once its documents add to this many sums. */
const sumsAtOnce = 2000
/** How often waiting writes look at the catalog. */
const lookMs = 25
/** Another peer that builds a total shows progress within this time. */
const progressMs = 1000
/** How long to wait after an error that the next attempt would meet again. */
const restMs = 5000

type Task =
  | { readonly catalog: Catalog }
  | { readonly catalog?: undefined; readonly collection: StoredCollection; readonly total: StoredTotal }

type Activity =
  | { readonly type: 'working' }
  /** There is nothing to do in this catalog. */
  | { readonly type: 'idle'; readonly settled: KnownCatalog | undefined }
  | { readonly type: 'resting'; readonly error: HarmonyError; readonly untilMs: number }

/**
 * The collections for which this app has stored its bounds in the catalog (SUM5), each with the
 * *timeline*, the id of the database's history, at that time.
 */
export interface Announced {
  get(collection: string): string | undefined
  set(collection: string, timeline: string): void
}

export class TotalsKeeper implements TotalsWriter {
  private readonly background: Background
  private readonly definitions: readonly Definition[]
  /** Starts all background work that the newest catalog needs, also migrations. */
  private readonly wake: () => void
  private readonly onError: (error: HarmonyError) => void
  private activity: Activity = { type: 'idle', settled: undefined }
  private readonly announced: Announced
  /** By the number of a total: its progress as this peer has last seen or left it. */
  private readonly progress = new Map<number, string>()
  /** The read that all waiting writes share. It has not begun yet. */
  private nextLook: Promise<KnownCatalog> | undefined
  private readonly reported = new Set<string>()

  constructor(
    background: Background,
    definitions: readonly Definition[],
    announced: Announced,
    wake: () => void,
    onError: (error: HarmonyError) => void,
  ) {
    this.background = background
    this.definitions = definitions
    this.announced = announced
    this.wake = wake
    this.onError = onError
  }

  hasAnnounced({ name }: Definition): boolean {
    return this.announced.get(name) === this.background.catalogs.timeline()
  }

  async untilComplete(definition: Definition, assertWaiting: () => void): Promise<void> {
    this.wake()
    for (;;) {
      this.nextLook ??= this.pause(lookMs).then(async () => {
        this.nextLook = undefined
        const entry = await this.background.read([catalogKey])
        entry.next()
        return this.background.catalogs.take(entry)
      })
      const { catalog } = await this.whileWaiting(this.nextLook, assertWaiting)
      if (!isAwaited(definition, collectionIn(catalog, definition.name))) return
      this.wake()
      if (this.activity.type === 'resting') throw this.activity.error
      assertWaiting()
    }
  }

  /** A read without a quorum may take longer than the caller has. */
  private async whileWaiting(look: Promise<KnownCatalog>, assertWaiting: () => void): Promise<KnownCatalog> {
    for (;;) {
      const known = await Promise.race([look, this.pause(2 * lookMs)])
      if (known !== undefined) return known
      assertWaiting()
    }
  }

  /** Called after each call that has read the catalog. */
  notice(): void {
    const { activity, background } = this
    const { newest } = background.catalogs
    if (newest === undefined || activity.type === 'working') return
    if (activity.type === 'idle' ? activity.settled === newest : background.core.clock.now() < activity.untilMs) return
    if (this.nextTask(newest) === undefined) {
      this.activity = { type: 'idle', settled: newest }
      return
    }
    this.activity = { type: 'working' }
    const end = (error?: unknown): void => {
      this.activity = isPermanent(error)
        ? { type: 'resting', error, untilMs: background.core.clock.now() + restMs }
        : { type: 'idle', settled: undefined }
      if (isPermanent(error)) this.report(error.message, error)
    }
    this.work().then(end, end)
  }

  private report(name: string, error: HarmonyError): void {
    if (this.reported.has(name)) return
    this.reported.add(name)
    this.onError(error)
  }

  private pause(ms: number): Promise<undefined> {
    return pause(this.background.core.clock, ms) as Promise<undefined>
  }

  private nextTask({ catalog, at }: KnownCatalog): Task | undefined {
    // This catalog is not committed: only a draft or an open transaction has written it.
    if (at === 0) return undefined
    let building: Task | undefined
    for (const definition of this.definitions) {
      const collection = collectionIn(catalog, definition.name)
      if (collection?.version !== definition.version || collection.key !== definition.key) continue
      const isAnnounced = this.hasAnnounced(definition)
      for (const declared of distinctTotals(definition.declaredTotals)) {
        const stored = totalIn(collection, declared)
        const isSame = stored?.name === declared.name && stored.min === declared.min && stored.max === declared.max
        if (stored === undefined || !(isSame || isAnnounced))
          return { catalog: withTotal(catalog, collection.name, { ...stored, ...declared }) }
      }
      if (definition.declaredTotals) this.announced.set(definition.name, this.background.catalogs.timeline())
      const total = collection.totals?.find(({ state }) => state === 'building')
      // Stored fields may be those of an older version, which a total could not sum.
      if (total !== undefined && !collection.isMigrating) building ??= { collection, total }
    }
    return building
  }

  private async work(): Promise<void> {
    for (;;) {
      const known = await this.background.readCatalog()
      const task = this.nextTask(known)
      if (task === undefined) return
      if (task.catalog !== undefined) await this.background.writeCatalog(task.catalog, known)
      else await this.step(known, task.collection, task.total)
    }
  }

  /** Counts the next documents. Its reads may be of different states: the write checks them all. */
  private async step(known: KnownCatalog, collection: StoredCollection, total: StoredTotal): Promise<void> {
    const { background } = this
    const progressKey = prefixOf(total.number)
    const head = await background.read([progressKey])
    head.next()
    const last = head.present ? head.bytes.slice(head.valueFrom, head.valueTo) : new Uint8Array()
    const expected = this.progress.get(total.number) ?? keyText(last)
    this.progress.set(total.number, keyText(last))
    // Two builders do no harm, but one is enough.
    if (expected !== keyText(last)) return this.pause(progressMs)

    const { from: prefix, to } = rowsOf(collection.number)
    const range = { from: keySuccessor(concatBytes(prefix, last)), to, reverse: false, keysOnly: false }
    const request = { ...readDefaults, ...range, limit: documentsAtOnce, continuation: undefined, once: true }
    const page = await background.core.scan(request)
    const found: { readonly check: WriteCheck; readonly id: Uint8Array; readonly share: Share }[] = []
    let sums = 0
    for (const row = new EntryReader(page.entries); sums < sumsAtOnce && row.next();) {
      const key = row.key().slice()
      const document = storedFields(row, collection.name)
      const share = shareOf(total, document)
      if (!isSummable(total, document))
        this.report(`${total.number}`, notSummable(collection, total, document[collection.key]))
      found.push({ check: { key, at: row.timestamp() }, id: key.subarray(prefixBytes), share })
      sums += share.sums.length
    }

    const ops: CoreOp[] = []
    const checks: WriteCheck[] = [
      { key: catalogKey, at: known.at },
      { key: progressKey, at: head.timestamp() },
    ]
    const entries = await background.read(found.map(({ id }) => entryKeyOf(total, id)))
    const uncounted = found.filter(() => entries.next() && !entries.present)
    for (const { check, id, share } of uncounted) {
      const key = entryKeyOf(total, id)
      ops.push({ type: 'put', key, value: encodeValue(share.amount) })
      checks.push(check, { key, at: timestamp(0) })
    }
    const reached = found.at(-1)?.id ?? last
    if (page.done && found.length === page.entries.count) {
      const catalog = withTotal(known.catalog, collection.name, { ...total, state: 'ready' })
      ops.push({ type: 'put', key: catalogKey, value: encodeCatalog(catalog) }, { type: 'delete', key: progressKey })
    } else ops.push({ type: 'put', key: progressKey, value: reached })
    const title = titleOf(collection.name, total.name)
    const shares = uncounted.map(({ share }) => share)
    const additions = sumChanges(noShare, shares).map(change => ({ ...change, total: title }))
    if (await background.write(ops, checks, additions)) this.progress.set(total.number, keyText(reached))
  }
}

/** Whether a write of this app may have to wait. If it cannot write at all, it finds that out. */
function isAwaited({ version, declaredTotals = [] }: Definition, collection: StoredCollection | undefined): boolean {
  if (collection === undefined || collection.version > version) return false
  if (collection.version < version) return true
  const stored = collection.totals?.filter(({ state }) => state !== 'failed') ?? []
  return [...declaredTotals, ...stored].some(one => isBounded(one) && !isComplete(collection, totalIn(collection, one)))
}

const isPermanent = (error: unknown): error is HarmonyError =>
  isHarmonyError(error) && (isLevelRefusal(error) || ['TOO_LARGE', 'INVALID_VALUE', 'CORRUPT'].includes(error.code))

const notSummable = ({ name }: StoredCollection, total: StoredTotal, id: unknown): HarmonyError =>
  new HarmonyError(
    'VALIDATION',
    `${titleOf(name, total.name)} counts the document ${shown(id)} as 0, because its ${total.sum} is no safe integer or bigint; there may be others. Update them`,
  )
