/** Counts what the live results of a page do, from the moment when the devtools are mounted. */

import type { Database } from '../../../src/api/types.ts'
import { decodeCatalog, emptyCatalog } from '../../../src/app/collections/format/catalog.ts'
import { catalogKey, prefixBytes } from '../../../src/app/collections/format/layout.ts'
import type { LiveResult, LiveTracer } from '../../../src/kv/database/live/live-result.ts'
import { decodeKey } from '../../../src/kv/encoding/key.ts'
import { readOptions } from '../../../src/kv/options/options.ts'
import { EntryReader } from '../../../src/kv/ports/entries.ts'
import type { CoreOp, Data } from '../../../src/kv/ports/ports.ts'
import { formatKey, formatValue } from '../format.ts'
import { problemOf } from '../problem.ts'
import { insideOf, local } from './place.ts'

interface Trace {
  /** Tells results apart whose calls look the same. */
  readonly number: number
  runs: number
  /** Changes that the result has taken in without a read. */
  updates: number
  lastMs: number
  totalMs: number
  woken: { readonly type: CoreOp['type']; readonly key: Uint8Array; readonly atMs: number } | undefined
}

const traces = new WeakMap<LiveResult, Trace>()
let traced = 0

function traceOf(result: LiveResult): Trace {
  const trace = traces.get(result) ?? { number: ++traced, runs: 0, updates: 0, lastMs: 0, totalMs: 0, woken: undefined }
  traces.set(result, trace)
  return trace
}

export const tracer: LiveTracer = {
  reading(result, read) {
    const begunMs = performance.now()
    void read.then(() => {
      const trace = traceOf(result)
      trace.runs++
      trace.lastMs = performance.now() - begunMs
      trace.totalMs += trace.lastMs
    })
  },
  woken(result, { type, key }, effect) {
    if (effect === 'none') return
    const trace = traceOf(result)
    if (effect === 'changed') trace.updates++
    // A copy, because the key is a part of the whole commit.
    trace.woken = { type, key: key.slice(), atMs: Date.now() }
  },
}

export const liveQueriesOf = (db: Database) => ({
  async lives() {
    const rows = []
    for (const { host, byId } of [...insideOf(db).lives]) {
      const names = await namesIn(host.core)
      for (const result of byId.values()) {
        const { woken, ...counts } = traceOf(result)
        const { call = 'live', args = [] } = result.source.about ?? {}
        const { value, error, listeners } = result
        const shown = args.filter(one => one !== undefined).map(one => formatValue(one))
        rows.push({
          ...counts,
          call: `${call}(${shown.join(', ')})`,
          rows: Array.isArray(value) ? value.length : undefined,
          value: value === undefined ? '' : formatValue(Array.isArray(value) ? value.slice(0, 3) : value),
          error: error === undefined ? undefined : problemOf(error).message,
          listeners: listeners.size,
          woken: woken && { by: `${woken.type} ${describeKey(woken.key, names)}`, agoMs: Date.now() - woken.atMs },
        })
      }
    }
    return rows
  },
})

interface Owner {
  readonly name: string
  readonly isCollection: boolean
}
type Names = ReadonlyMap<number, Owner>

/** The collections, indexes and totals, by their numbers. A guest may be refused them. */
async function namesIn(core: Data): Promise<Names> {
  const read = async () => {
    const entry = new EntryReader(await core.getMany([catalogKey], readOptions(local)))
    entry.next()
    return entry.present ? decodeCatalog(entry.bytes, entry.valueFrom, entry.valueTo) : emptyCatalog
  }
  const { collections } = await read().catch(() => emptyCatalog)
  return new Map<number, Owner>(
    collections.flatMap(({ number, name, indexes, totals = [] }) => [
      [number, { name, isCollection: true }],
      ...indexes.map(one => [one.number, { name: `${name} by ${one.on.join(', ')}`, isCollection: false }] as const),
      ...totals.map(one => [one.number, { name: `a total of ${name}`, isCollection: false }] as const),
    ]),
  )
}

function describeKey(key: Uint8Array, names: Names): string {
  if (key[0] !== catalogKey[0]) {
    const parts = decodeKey(key)
    return parts.ok ? formatKey(parts.value) : 'an internal row'
  }
  const number = (key[1]! << 8) | key[2]!
  const owner = names.get(number)
  if (owner === undefined) return number === 0 ? 'the catalog' : 'an internal row'
  const id = decodeKey(key.subarray(prefixBytes))
  return owner.isCollection && id.ok ? `${owner.name} ${formatValue(id.value[0])}` : owner.name
}
