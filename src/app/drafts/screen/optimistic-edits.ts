/**
 * Shows the edits of a new draft synchronously, until its *preview* has them. A preview runs the
 * draft's mutator and is asynchronous, but React resets a controlled input at the end of its event,
 * and Vue at its next rendering. So components get these edits during the call. Only fields of
 * shown documents change, and `liveOne` gets a new document. The rows of lists, counts and sums
 * follow with the preview.
 *
 * A mutator's edits count only if it makes them with fields before its first `await`.
 */

import type { Fields } from '../../../kv/database/layers/collection-layer.ts'
import {
  collectionOf,
  mapDocuments,
  noteOrigin,
  originOf,
  type WantedDocument,
} from '../../../kv/database/live/equal-results.ts'
import { isOperator } from '../../../kv/encoding/operator.ts'
import type { Data, LiveOverlay } from '../../../kv/ports/ports.ts'
import type { Call } from '../lifecycle/call.ts'
import type { FirstEdit } from './first-edits.ts'

interface FieldEdit {
  readonly sequence: number
  readonly field: string
  readonly value: unknown
}

/** The pending edits of one document. Each further edit replaces this object. */
interface DocumentEdit {
  readonly call: Call
  /** In order. A value replaces the earlier edits of its field, and an operator follows them. */
  readonly fields: readonly FieldEdit[]
  /** The edited row for each original row, cached so that memoized components keep their props. */
  readonly edited: WeakMap<Fields, Fields>
}

/** An edit that creates its document, if that is absent. */
interface Creation {
  readonly sequence: number
  readonly call: Call
  readonly create: NonNullable<FirstEdit['create']>
  /** What `create` has returned. It may generate defaults, so it is called once. */
  made?: { readonly document: Fields | undefined }
}

/**
 * After this many edits in one turn, components are notified of the rest together, because each
 * notice makes them visit all rows.
 */
const noticesPerTurn = 16

const nameOf = (collection: string, id: unknown): string => `${collection.length} ${collection} ${typeof id} ${id}`

/**
 * Groups the edits into as few changes as possible, because a schema may check fields against each
 * other.
 */
function changesOf(edits: readonly FieldEdit[]): Fields[] {
  const changes = [new Map<string, unknown>()]
  for (const { field, value } of edits) {
    if (changes.at(-1)!.has(field)) changes.push(new Map())
    changes.at(-1)!.set(field, value)
  }
  return changes.map(change => Object.fromEntries(change))
}

export class OptimisticEdits implements LiveOverlay {
  views: LiveOverlay['views']
  /** The number of the newest edit. */
  sequence = 0
  /** The feed has passed on a preview of all edits up to this one. */
  previewed = 0
  private readonly clock: Data['clock']
  private readonly documents = new Map<string, DocumentEdit>()
  /** In order, by the names of their documents. */
  private readonly creations = new Map<string, Creation[]>()
  private readonly authors = new WeakMap<object, Call>()
  private results = new WeakMap<object, unknown>()
  private notices = 0

  constructor(clock: Data['clock']) {
    this.clock = clock
  }

  /** @param find Is called only if components render results. */
  add(call: Call, find: () => readonly FirstEdit[]): void {
    if (this.views?.exist() !== true) return
    const edits = find()
    if (edits.length === 0) return
    const sequence = ++this.sequence
    for (const { collection, id, fields: changed, create } of edits) {
      const name = nameOf(collection, id)
      if (create !== undefined) {
        if (!this.creations.has(name)) this.creations.set(name, [])
        this.creations.get(name)!.push({ sequence, call, create })
      }
      if (changed === undefined) continue
      const fields = (this.documents.get(name)?.fields ?? []).filter(
        ({ field }) => !Object.hasOwn(changed, field) || isOperator(changed[field]),
      )
      for (const [field, value] of Object.entries(changed)) fields.push({ sequence, field, value })
      this.documents.set(name, { call, fields, edited: new WeakMap() })
    }
    this.results = new WeakMap()
    if (this.notices++ === 0) this.clock.soon(() => this.endTurn())
    if (this.notices <= noticesPerTurn) this.views.tell()
  }

  apply(value: unknown, wanted?: WantedDocument): unknown {
    if (value === null && wanted !== undefined && this.creations.size > 0) {
      if (!this.results.has(wanted)) this.results.set(wanted, this.created(wanted))
      return this.results.get(wanted)
    }
    if (this.documents.size === 0 || typeof value !== 'object' || value === null) return value
    if (!this.results.has(value)) this.results.set(value, mapDocuments(value, this.edited))
    return this.results.get(value)
  }

  retire(upTo = this.previewed): boolean {
    const { results } = this
    for (const [name, { call, fields }] of this.documents) {
      const left = fields.filter(({ sequence }) => sequence > upTo)
      if (left.length === 0) this.documents.delete(name)
      else if (left.length < fields.length) this.documents.set(name, { call, fields: left, edited: new WeakMap() })
      else continue
      this.results = new WeakMap()
    }
    for (const [name, creations] of this.creations) {
      const left = creations.filter(({ sequence }) => sequence > upTo)
      if (left.length === 0) this.creations.delete(name)
      else this.creations.set(name, left)
      if (left.length < creations.length) this.results = new WeakMap()
    }
    return results !== this.results
  }

  authorOf(value: unknown): Call | undefined {
    return this.authors.get(originOf(value) as object)
  }

  private endTurn(): void {
    const areLeft = this.notices > noticesPerTurn
    this.notices = 0
    if (areLeft) this.views?.tell()
  }

  /** The document that the first creation makes, with the later edits applied. */
  private created({ collection, id }: WantedDocument): Fields | null {
    const name = nameOf(collection.name, id)
    const [first] = this.creations.get(name) ?? []
    if (first === undefined) return null
    first.made ??= { document: first.create(collection) }
    const edit = this.documents.get(name)
    const later = edit?.fields.filter(({ sequence }) => sequence > first.sequence) ?? []
    let { document } = first.made
    if (later.length > 0) for (const change of changesOf(later)) document &&= collection.updated(document, change)
    document ??= first.made.document
    if (document !== undefined) this.authors.set(document, later.length > 0 ? edit!.call : first.call)
    return document ?? null
  }

  /** @param row A document, perhaps with included ones in the place of ids. */
  private readonly edited = (row: Fields): Fields => {
    const document = originOf(row)
    const collection = collectionOf(document)
    const edit = collection && this.documents.get(nameOf(collection.name, document[collection.key]))
    if (collection === undefined || edit === undefined) return row
    const known = edit.edited.get(row)
    if (known !== undefined) return known
    let updated: Fields | undefined = document
    for (const change of changesOf(edit.fields)) updated &&= collection.updated(updated, change)
    if (updated === undefined) return row
    const included = Object.entries(row).filter(([field, value]) => !Object.is(value, document[field]))
    const result = row === document ? updated : { ...updated, ...Object.fromEntries(included) }
    if (result !== updated) noteOrigin(result, updated)
    this.authors.set(updated, edit.call)
    edit.edited.set(row, result)
    return result
  }
}
