/**
 * Live queries over documents. They take in each commit without reading anything.
 *
 * L2  The bytes that order an index also place each changed document in the result. A result with a
 *     limit holds twice as many documents, and is read again only when it runs short.
 */

import { type ByteRange, compareBytes, keySuccessor, startsWith } from '../../base/bytes.ts'
import { isHarmonyError } from '../../base/errors.ts'
import { keyText } from '../../base/key-map.ts'
import { isCacheMiss } from '../../core/cache-miss.ts'
import type { EntryReader } from '../../core/entries.ts'
import { readOptions } from '../../core/options.ts'
import type { CoreOp, CoreSnapshot, Data } from '../../core/ports.ts'
import { RangeSet } from '../../core/range-set.ts'
import { markDrafted, originalDocuments } from '../../database/equal-results.ts'
import type { LiveEffect, LiveQuery, LiveResult } from '../../database/live-result.ts'
import { CoreStateReader } from '../../database/snapshot.ts'
import { catalogKey, encodeId, type Fields, prefixOf, rowsOf } from '../format/layout.ts'
import { documentOf } from '../format/stored-document.ts'
import { Included } from '../query/include.ts'
import type { GivenQuery, QueryPlan } from '../query/plan.ts'
import { planIn, visitDocuments } from '../query/read.ts'
import type { Definition } from '../schema/definitions.ts'
import type { CollectionSpace } from '../space.ts'
import { type ChangedDocuments, idIn } from './changes.ts'
import type { LiveCollection } from './collection.ts'
import { LiveIncluded } from './included.ts'
import { LiveRows, type Row } from './rows.ts'

export interface LiveDocumentsOptions {
  readonly definition: Definition
  readonly query: GivenQuery | undefined
  /** What the result shows of the documents. */
  readonly view: (documents: readonly Fields[]) => unknown
  /** What the result shows already. */
  readonly first: readonly Fields[]
}

const local = readOptions({ consistency: 'local' })
const ofCatalog = { from: catalogKey, to: keySuccessor(catalogKey) }

export class LiveDocuments implements LiveQuery {
  ranges = new RangeSet([ofCatalog])
  readonly result: LiveResult
  private readonly space: CollectionSpace
  private readonly core: Data
  readonly group: LiveCollection
  private readonly changes: ChangedDocuments
  private readonly definition: Definition
  private readonly query: GivenQuery | undefined
  private readonly view: LiveDocumentsOptions['view']
  /** Undefined while there is no such collection. */
  private plan: QueryPlan | undefined
  private rows: LiveRows
  /** Undefined without `include`. */
  private included: LiveIncluded | undefined
  /** There may be further documents after the last row. */
  private hasMore = false
  private hasChanged = false
  /** Others hold the same documents, so nothing may be released twice, or held after the end. */
  private isOver = false
  private failure: { readonly error: unknown } | undefined

  constructor(
    space: CollectionSpace,
    core: Data,
    result: LiveResult,
    { definition, query, view, first }: LiveDocumentsOptions,
  ) {
    this.space = space
    this.core = core
    this.changes = space.changes
    this.group = space.liveOf(definition)
    this.result = result
    this.definition = definition
    this.query = query
    this.view = view
    const { key } = definition
    // Their places do not matter, because the result is read before it takes in changes.
    const place = new Uint8Array()
    const rows = first.map(document => ({
      owner: this,
      place,
      id: keyText(encodeId(document[key], key)),
      document,
    }))
    this.rows = new LiveRows(this.group.rows, rows, false)
    this.group.set(this, undefined)
  }

  async read(state: CoreSnapshot): Promise<boolean> {
    try {
      await this.space.noticed(this.definition.name, this.readFrom(state))
      this.failure = undefined
    } catch (error) {
      if (isHarmonyError(error, 'SNAPSHOT_TOO_OLD') || isHarmonyError(error, 'CLOSED')) return false
      // An offline guest goes on with the rows that it holds.
      if (!isCacheMiss(error) || this.plan === undefined) this.failure = { error }
      // What a guest may not read, it cannot watch.
      if (isHarmonyError(error, 'FORBIDDEN')) this.ranges = new RangeSet([ofCatalog])
    }
    if (this.isOver) return true
    this.group.set(this, this.failure === undefined ? this.plan : undefined, this.included?.documents)
    this.hasChanged = true
    return true
  }

  apply(op: CoreOp): LiveEffect {
    const { plan } = this
    if (plan === undefined || this.failure !== undefined || compareBytes(op.key, catalogKey) === 0) return 'due'
    if (this.included === undefined) return this.applyToRows(op, plan)
    const effect = this.included.apply(op)
    if (effect === 'changed') this.hasChanged = true
    // A document may refer to one of its own collection.
    if (effect === 'due' || !startsWith(op.key, prefixOf(plan.collection.number))) return effect
    const own = this.applyToRows(op, plan)
    return own === 'none' ? effect : own
  }

  private applyToRows(op: CoreOp, plan: QueryPlan): LiveEffect {
    const change = this.group.change(op)
    if (change === undefined) return 'due'
    const old = this.group.rowOf(this, change.id)
    const place = change.placeIn(plan)
    // Most commits concern other results.
    if (old === undefined && place === undefined) return 'none'
    if (change.document !== undefined && this.core.isDrafted?.(change.document)) markDrafted(change.document)
    if (old !== undefined && originalDocuments.canKeep(old.document, change.document)) return 'none'
    if (old !== undefined) this.remove(old)
    const { id, document } = change
    originalDocuments.record(document)
    const isAdded = place !== undefined && document !== undefined && this.add({ owner: this, place, id, document })
    if (isAdded && this.included?.lacks(document)) return 'due'
    return !this.hasMore || this.rows.length >= plan.limit ? 'changed' : 'due'
  }

  show(): boolean {
    const { result, failure } = this
    if (failure !== undefined) return result.fail(failure.error)
    if (!this.hasChanged) return false
    this.hasChanged = false
    const limit = this.plan?.limit ?? 0
    const documents = this.rows.first(limit)
    const value = this.view(this.included?.rowsOf(documents) ?? documents)
    // It may have been read again, or later commits have undone earlier ones.
    if (result.isReady && result.error === undefined && isShown(value, result.value)) return false
    result.show(value)
    return true
  }

  end(): void {
    this.isOver = true
    this.rows.end()
    this.group.end(this)
  }

  private async readFrom(snapshot: CoreSnapshot): Promise<void> {
    const { source, catalogs } = this.space
    const { key } = this.definition
    // A document that the app has changed in place stays until it is written. But its stored
    // content, the key here, decides about its place.
    const modified = new Map<Fields, Fields>()
    const decode = (entry: EntryReader): Fields | Promise<Fields> => {
      const at = entry.timestamp()
      const known = this.group.rowOf(this, idIn(entry.bytes, entry.keyFrom, entry.keyTo))?.document
      const isCurrent = known !== undefined && this.changes.versionOf(known, snapshot.name) === at
      if (isCurrent && !originalDocuments.isModified(known)) return known
      const document = documentOf(entry, this.definition)
      const kept = (read: Fields): Fields => {
        if (isCurrent) modified.set(read, known)
        // Only what drafts have written has no version.
        if (at === 0) markDrafted(read)
        const same =
          known !== undefined && originalDocuments.canKeep(known, read) ? known : originalDocuments.record(read)
        return at === 0 ? same : this.changes.remember(same, at, snapshot.name)
      }
      return document instanceof Promise ? document.then(kept) : kept(document)
    }
    const reader = new CoreStateReader(this.core, snapshot, () => source.ended())
    const state = { source: reader, options: local, lock: undefined, catalogs, isOne: true, decode }
    const { plan, catalog } = await planIn(state, this.definition, this.query).catch(error => {
      // The schema is newer than this code, which no document can change.
      if (isHarmonyError(error, 'VERSION_MISMATCH')) this.ranges = new RangeSet([ofCatalog])
      throw error
    })
    const rows: Row[] = []
    const most = 2 * (plan?.limit ?? 0)
    const watched = plan === undefined || most === 0 ? [ofCatalog] : [ofCatalog, ...watchedBy(plan)]
    this.ranges = new RangeSet(watched)
    if (plan !== undefined && most > 0) {
      await visitDocuments(state, this.definition, plan, most + 1, document => {
        const id = encodeId(document[key], key)
        const place = plan.place(document, id) ?? id
        rows.push({ owner: this, place, id: keyText(id), document: modified.get(document) ?? document })
        return rows.length <= most
      })
    }
    const hasMore = rows.length > most
    if (hasMore) rows.pop()
    let included: LiveIncluded | undefined
    if (plan !== undefined && plan.includes.length > 0) {
      const documents = rows.map(({ document }) => document)
      included = new LiveIncluded(this.core, this.changes, new Included(plan.includes, catalog), documents)
      this.ranges = new RangeSet([...watched, ...included.ranges])
      await included.read(state, this.included)
    }
    if (this.isOver) return
    this.hasMore = hasMore
    this.included = included
    this.plan = plan
    this.rows.end()
    this.rows = new LiveRows(this.group.rows, rows, plan?.reverse === true)
  }

  /** Returns whether the row is among those that the result holds. */
  private add(row: Row): boolean {
    const { rows } = this
    const limit = this.plan?.limit ?? 0
    const position = rows.positionOf(row)
    // Others that are not here may come before it.
    if (position.at === rows.length && this.hasMore) return false
    rows.add(row, position)
    if (position.at < limit) this.hasChanged = true
    if (rows.length <= 2 * limit) return true
    rows.dropLast()
    this.hasMore = true
    return position.at < rows.length
  }

  private remove(row: Row): void {
    const position = this.rows.positionOf(row)
    this.rows.remove(row, position)
    if (position.at < (this.plan?.limit ?? 0)) this.hasChanged = true
  }
}

/** Lists are frozen, so the app can have changed only their documents. */
function isShown(value: unknown, shown: unknown): boolean {
  if (!Array.isArray(value) || !Array.isArray(shown)) return value === shown || originalDocuments.canKeep(shown, value)
  if (value.length !== shown.length) return false
  for (let i = 0; i < value.length; i++) if (value[i] !== shown[i] && !isShown(value[i], shown[i])) return false
  return true
}

/** Without an index, only documents in the range matter. */
const watchedBy = ({ index, collection, ranges }: QueryPlan): readonly ByteRange[] =>
  index === undefined || ranges.length === 0
    ? ranges.map(({ from, to }) => ({ from, to }))
    : [rowsOf(collection.number)]
