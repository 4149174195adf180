/**
 * Passes on the reads of a write rule, and notices if an earlier operation of the same write
 * changes what was read. The rule then has to run again, after that operation. Otherwise ten
 * inserts in one write would each pass a limit of three.
 */

import type { Key, KeyPart, Range } from '../../../../api/types.ts'
import { encodeId } from '../../../../app/collections/format/layout.ts'
import { fieldOf } from '../../../../app/collections/format/values.ts'
import type { Definition } from '../../../../app/collections/schema/definitions.ts'
import { originOf } from '../../../../kv/database/live/equal-results.ts'
import { encodeKey } from '../../../../kv/encoding/key.ts'
import { encodeRange } from '../../../../kv/encoding/range.ts'
import { isArray } from '../../../../kv/options/options.ts'
import { handled, type RuleReader } from '../rule-reader.ts'
import type { RuleState } from '../rules.ts'
import type { FirstChanges } from './first-changes.ts'

type Collection = RuleState['collections'][string]

/** A read counts when it starts, because a rule can also learn from its failure. */
export class TracedReads {
  readonly reader: RuleReader
  /** Whether the rule has read something that an earlier operation of the write changes. */
  isOutdated = false
  private readonly state: RuleState
  private readonly changes: FirstChanges
  private turn = 0

  constructor(reader: RuleReader, changes: FirstChanges, definitions: readonly Definition[]) {
    this.reader = reader
    this.changes = changes
    const collections = Object.entries(reader.collections).map(([name, collection]) => [
      name,
      this.traced(name, collection, definitions.find(one => one.name === name)!),
    ])
    this.state = {
      collections: Object.fromEntries(collections),
      get: (key, options) => {
        this.noteEach(undefined, [key])
        return reader.get(key, options)
      },
      getEntry: (key, options) => {
        this.noteEach(undefined, [key])
        return reader.getEntry(key, options)
      },
      getMany: (keys, options) => {
        this.noteEach(undefined, keys)
        return reader.getMany(keys, options)
      },
      scan: (range, options) => {
        this.noteRange(range)
        return reader.scan(range, options)
      },
    }
  }

  /** Call it before each run of a rule. `turn` is the position of its operation in the write. */
  begin(turn: number): void {
    this.turn = turn
    this.isOutdated = false
  }

  /**
   * The `read` of one run. Its objects are new, so a rule that uses one as a cache key still
   * repeats its reads in each run.
   */
  newState(): RuleState {
    const collections: Record<string, Collection> = { ...this.state.collections }
    for (const name of Object.keys(collections)) collections[name] = { ...collections[name]! }
    return { ...this.state, collections }
  }

  private traced(name: string, collection: Collection, definition: Definition): Collection {
    /** `include` reads documents by their ids, also absent ones. */
    const including = <T>(read: Promise<T>, options: unknown, rowsOf: (result: T) => readonly unknown[]) => {
      const { include } = Object(options)
      if (include === undefined) return read
      const references = definition.indexes.filter(
        ({ on, to }) => to !== undefined && fieldOf(include, on[0]!) === true,
      )
      const noteIncluded = (result: T): T => {
        for (const { on, to } of references)
          for (const row of rowsOf(result)) this.noteEach(to, [fieldOf(originOf(row), on[0]!)].flat())
        return result
      }
      return handled(
        read.then(noteIncluded, error => {
          // The read may have failed at any of the included documents.
          for (const { to } of references) this.noteAll(to!)
          throw error
        }),
      )
    }
    const querying = <T>(read: Promise<T>): Promise<T> => {
      this.noteAll(name)
      return read
    }
    return {
      get: (id: KeyPart, options?: object) => {
        this.noteEach(name, [id])
        return including(collection.get(id, options), options, row => [row])
      },
      getMany: (ids: readonly KeyPart[], options?: object) => {
        this.noteEach(name, ids)
        return including(collection.getMany(ids, options), options, rows => rows)
      },
      find: (query?: object) => including(querying(collection.find(query)), query, rows => rows),
      page: (query?: object) => including(querying(collection.page(query)), query, page => page.documents),
      explain: query => querying(collection.explain(query)),
      count: query => querying(collection.count(query)),
      total: (total, values) => querying(collection.total(total, values)),
    }
  }

  /**
   * Whether a read of this collection (undefined: of keys) could still set `isOutdated`. If not,
   * its keys need not be encoded.
   */
  private mayOutdate(collection: string | undefined): boolean {
    return !this.isOutdated && this.changes.ofAny(collection) < this.turn
  }

  private noteAll(collection: string): void {
    this.isOutdated ||= this.mayOutdate(collection)
  }

  private noteEach(collection: string | undefined, keys: readonly unknown[]): void {
    if (!this.mayOutdate(collection) || !isArray(keys)) return
    for (const one of keys)
      this.note(() => {
        const key = collection === undefined ? encodeKey(one as Key) : encodeId(one, 'id')
        return this.changes.ofOne({ collection, key })
      })
  }

  private noteRange(range: Range | undefined): void {
    if (this.mayOutdate(undefined)) this.note(() => this.changes.ofRange(encodeRange(range)))
  }

  private note(firstChange: () => number): void {
    try {
      this.isOutdated ||= firstChange() < this.turn
    } catch {
      // No operation has an invalid key. The read itself reports it.
    }
  }
}
