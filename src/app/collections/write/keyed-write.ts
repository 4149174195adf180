/**
 * Gives a write of documents that repeats its idempotency key the documents of the first call
 * (`kv/database/keyed-call.ts`). The key's row has them, unless they are too large. They are then
 * read by their ids, which the row has unless the caller has chosen them.
 */
import type { WrittenDocument } from '../../../api/collection-types.ts'
import { isHarmonyError } from '../../../base/errors.ts'
import type { FirstRun, KeyedCall } from '../../../kv/database/keyed-call.ts'
import { isArray } from '../../../kv/options/options.ts'
import type { Fields } from '../format/layout.ts'
import { storedFields } from '../format/stored-document.ts'
import { encoded, fieldOf } from '../format/values.ts'
import type { Definition } from '../schema/definitions.ts'

export type WriteMethod = 'insert' | 'put' | 'insertMany' | 'putMany' | 'update' | 'upsert' | 'delete'

interface KeyedWrite {
  readonly keyed: KeyedCall
  readonly definition: Definition
  readonly method: WriteMethod
  /** The call's first argument: an id, a document, or a list of documents. */
  readonly named: unknown
}

type Written = WrittenDocument<Fields> | WrittenDocument<Fields>[]
type Find = (ids: readonly unknown[]) => Promise<readonly (Fields | undefined)[]>

/** More never fit into the row, so encoding them would be wasted. */
const documentsKeptMax = 1000
const generated = new Uint8Array()
const chosenIds = new WeakMap<KeyedCall, readonly unknown[]>()

/** @throws VALIDATION (ONCE3), EXISTS if a first call's document is gone, and as `write`. */
export function writeOnce(call: KeyedWrite, write: () => Promise<Written>, find: Find): Promise<Written> {
  const { keyed, method } = call
  const ids = idsIn(call)
  chosenIds.set(keyed, ids)
  for (const id of ids) keyed.names((id === undefined ? undefined : encoded(id)) ?? generated)
  // A schema may refuse today what it has accepted in the first call, such as a date.
  return keyed.settle((async () => write())(), async first => {
    if (method === 'delete') return []
    const documents = keptIn(first, call.definition) ?? (await stored(keyed, first.ids ?? ids, find))
    const all = documents.map(document => ({ document, version: first.version }))
    return method.endsWith('Many') ? all : all[0]!
  })
}

/** Says what the call returns if its next write commits. */
export function propose(keyed: KeyedCall, { key, version }: Definition, documents: readonly Fields[]): void {
  const result = documents.length <= documentsKeptMax ? ([documents] as const) : undefined
  const [ids, chosen] = [documents.map(document => document[key]), chosenIds.get(keyed)]
  keyed.propose({ result, ids: ids.every((id, n) => id === chosen?.[n]) ? undefined : ids, schema: version })
}

/** The ids that the caller has chosen, and undefined for each that the schema generates. */
function idsIn({ method, named, definition: { key } }: KeyedWrite): readonly unknown[] {
  if (method.endsWith('Many')) return isArray(named) ? named.map(document => fieldOf(document, key)) : []
  return [method === 'insert' || method === 'put' ? fieldOf(named, key) : named]
}

/** Documents of a former schema version would lack their migration. */
function keptIn({ result, ofHost, schema }: FirstRun, { name, version }: Definition): readonly Fields[] | undefined {
  if (schema !== version || ofHost === null) return undefined
  const rows = ofHost as readonly Uint8Array[] | undefined
  return (
    rows?.map(bytes => storedFields({ bytes, valueFrom: 0, valueTo: bytes.length }, name)) ?? (result?.[0] as Fields[])
  )
}

async function stored(keyed: KeyedCall, ids: readonly unknown[], find: Find): Promise<readonly Fields[]> {
  const found = ids.includes(undefined)
    ? [undefined]
    : await find(ids).catch(error => {
        // A guest may not be allowed to read what it has stored.
        if (isHarmonyError(error, 'FORBIDDEN')) return [undefined]
        throw error
      })
  if (found.includes(undefined)) throw keyed.lostResult()
  return found as Fields[]
}
