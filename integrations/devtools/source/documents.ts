/** Reads and writes documents for the panel. Ids, queries and documents come and go as text. */

import type { Collection } from '../../../src/api/collection-types.ts'
import type { Database } from '../../../src/api/types.ts'
import type { Fields } from '../../../src/app/collections/format/layout.ts'
import type { Definition } from '../../../src/app/collections/schema/definitions.ts'
import { HarmonyError } from '../../../src/base/errors.ts'
import { valueToText } from '../../../src/kv/database/text/tagged-json.ts'
import { limitOf } from '../../../src/kv/options/options.ts'
import { editableOf, isPlainText, parseEdited } from '../editable.ts'
import { formatValue } from '../format.ts'
import { typeWarningOf } from './other-types.ts'
import { type InSpace, insideOf, local, type Paging, spaceOf } from './place.ts'

/** A database that was opened with the collections of a space. */
export interface WithCollections {
  readonly db: Database
  /** The names of collections whose schema is not known. */
  readonly unchecked: readonly string[]
}

export interface InCollection extends InSpace {
  readonly collection: string
}

export interface Selected extends InCollection {
  /** The beginning of ids, a number that is an id, or a query of `find` as JSON. */
  readonly query: string
}

export interface AtDocument extends InCollection {
  /** As JSON. */
  readonly id: string
}

const columnsMax = 8
const suggestedMax = 20

export function documentsOf(open: (asked: InSpace) => Promise<WithCollections>) {
  const definitionsOf = (db: Database) => insideOf(db).declared as readonly Definition[]

  async function find(asked: InCollection) {
    const { db } = await open(asked)
    const definition = definitionsOf(db).find(({ name }) => name === asked.collection)
    if (definition === undefined) throw new HarmonyError('ABSENT', `there is no collection "${asked.collection}"`)
    const all = spaceOf(db, asked).collections as Readonly<Record<string, Collection<Fields, unknown, unknown, Fields>>>
    return { definition, documents: all[definition.name]! }
  }

  return {
    async collections(asked: InSpace) {
      const { db, unchecked } = await open(asked)
      return definitionsOf(db).map(({ name, key, indexes }) => ({
        name,
        key,
        /** A query for each index. */
        orders: indexes
          .filter(({ to }) => to === undefined)
          .map(index => JSON.stringify({ index: index.name, ...(index.words && { match: '' }) })),
        queries: liveQueriesOf(db, name),
        isChecked: !unchecked.includes(name),
      }))
    },

    async documents(asked: Selected & Paging) {
      const { definition, documents } = await find(asked)
      const query = queryOf(asked.query)
      const plan = await documents.explain(query, local)
      // A later page has the rest of the query's limit, and a cursor in the place of its offset.
      const [left = limitOf(query), after] = asked.after?.split(' ') ?? []
      const limit = Math.min(Number(left), asked.rows)
      const { documents: rows, cursor } =
        limit === 0
          ? { documents: [], cursor: null }
          : await documents.page({ ...query, ...(after && { after, offset: 0 }), limit }, local)
      // A full page has a cursor even if it is the last one.
      const following = { ...query, after: cursor, offset: 0, limit: 1 }
      const hasMore = cursor !== null && limit < Number(left) && (await documents.find(following, local)).length > 0
      const next = hasMore ? `${Number(left) - limit} ${cursor}` : undefined
      const columns = [...new Set([definition.key, ...rows.flatMap(Object.keys)])].slice(0, columnsMax)
      const rowOf = (document: Fields) => ({
        id: valueToText(document[definition.key]),
        cells: columns.map(name => (Object.hasOwn(document, name) ? formatValue(document[name], 120) : '')),
      })
      const warning = await typeWarningOf(definition, query, rows, sample => documents.find(sample, local))
      return { columns, rows: rows.map(rowOf), next, warning, plan }
    },

    countDocuments: async (asked: Selected) => (await find(asked)).documents.count(queryOf(asked.query), local),

    async openDocument(asked: AtDocument) {
      const document = await (await find(asked)).documents.get(parseEdited(asked.id), local)
      if (document === undefined) throw new HarmonyError('ABSENT', 'this document was deleted')
      return { id: asked.id, text: editableOf(document).text }
    },

    /** @param asked Without `opened`, which is from `openDocument`, the document is a new one. */
    async saveDocument(
      asked: InCollection & { readonly text: string; readonly opened?: { id: string; text: string } | undefined },
    ) {
      const { definition, documents } = await find(asked)
      const { opened, text } = asked
      const change = (stored: Fields): unknown => {
        const now = editableOf(stored)
        if (now.text === opened?.text) return parseEdited(text, now.kept)
        const message = 'the document has changed since you opened it; copy your changes, and open it again'
        throw new HarmonyError('CONFLICT', message)
      }
      const { document } = await (opened
        ? documents.update(parseEdited(opened.id), change)
        : documents.insert(parseEdited(text)))
      return { id: valueToText(document[definition.key]), text: editableOf(document).text }
    },

    deleteDocument: async (asked: AtDocument) => (await find(asked)).documents.delete(parseEdited(asked.id)),
  }
}

/** What the app itself asks for. The rules may not let a guest read anything else. */
function liveQueriesOf(db: Database, collection: string): string[] {
  const texts = [...insideOf(db).lives]
    .flatMap(({ byId }) => [...byId.values()])
    .flatMap(({ source: { about } }) => {
      if (about?.call !== `${collection}.live` && about?.call !== `${collection}.liveCount`) return []
      const selecting = Object.entries(about.args[0] ?? {}).filter(
        ([name, value]) => value !== undefined && !['limit', 'offset', 'after', 'include'].includes(name),
      )
      return selecting.length === 0 ? [] : [valueToText(Object.fromEntries(selecting))]
    })
  return [...new Set(texts)].slice(0, suggestedMax)
}

/** @throws INVALID_VALUE */
function queryOf(typed: string): Fields {
  const text = typed.trim()
  if (text === '') return {}
  const value = isPlainText(text) ? text : parseEdited(text)
  if (typeof value === 'string') return { startsWith: value }
  const isQuery = typeof value === 'object' && value !== null && Object.getPrototypeOf(value) === Object.prototype
  return isQuery ? (value as Fields) : { gte: value, lte: value }
}
