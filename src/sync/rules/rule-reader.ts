/** The reader that rules get. It counts their reads, because rules run for each guest. */

import type { Entry, Key, KeyPart, Range, Reader, ReadOptions, Scan, ScanOptions, Who } from '../../api/types.ts'
import type { ByteRange } from '../../base/bytes.ts'
import { HarmonyError } from '../../base/errors.ts'
import { encodeRange } from '../../core-ports/encoding/range.ts'
import type { Lookup } from '../../database/transaction/defaults.ts'
import { startOfCallSite } from './call-site.ts'
import type { GuardHost } from './claim-guard.ts'
import type { Lookups } from './lookups.ts'
import { guardedRule, type RuleCode } from './rule-guard.ts'
import type { RuleState } from './rules.ts'
import { type Grants, inEachReading } from './undefined-conditions.ts'

/** Gives the collections in a state. */
export type CollectionsIn = (state: Reader) => object

const ownCollections: CollectionsIn = state => (state as Partial<RuleState>).collections ?? {}

/** A rule has no use for the other options of a read. */
const including = (options: object | undefined): object => ({ include: Object(options).include })

const noKeys: Range = { start: 0, end: 0 }

/** What a query, a total or a scan depends on: the name of a collection, or a range of keys. */
export type Queried = string | ByteRange

/** What a `get` has read: a key, or the id of a document. */
export type Fetched = { readonly key: Key } | { readonly collection: string; readonly id: KeyPart }

interface Rule<R> {
  readonly name: string
  /** The app's function, which `code` calls. */
  readonly source: unknown
  readonly grants: Grants
  /** @param clonesChange As for `RuleCode`. */
  readonly code: (who: Who, read: R, clonesChange: boolean) => unknown
}

export class RuleReader implements RuleState {
  protected readonly reader: Reader
  protected readonly max: number
  private readonly collectionsIn: CollectionsIn
  private counted: RuleState['collections'] | undefined
  /** Calls of collections. */
  private queries = 0
  /** The keys and ranges read so far. */
  readonly reads: (Key | Range)[] = []
  readonly queried: Queried[] = []
  readonly fetched: Fetched[] = []
  /** The lookups of the current run. */
  private lookups: Lookups | undefined

  constructor(reader: Reader, max: number, collectionsIn = ownCollections) {
    this.reader = reader
    this.max = max
    this.collectionsIn = collectionsIn
  }

  /**
   * Runs a rule with this reader.
   * @throws What it throws, TypeError for U17, and ForGuest if it is slow.
   */
  run(host: GuardHost, who: Who, { name, source, grants, code }: Rule<this>): Promise<unknown> {
    const what = `the rule "${name}"`
    const codeWith =
      (readerOf: () => RuleReader): RuleCode =>
      (user, lookups, clonesChange) => {
        const reader = readerOf()
        reader.lookups = lookups
        return startOfCallSite(() => code(user, reader as this, clonesChange))
      }
    const again = codeWith(() => this.another())
    return inEachReading(host, what, grants, reading => {
      const reader = reading.dropped.length === 0 ? this : this.another()
      const result = guardedRule(host, who, { what, source, reading, code: codeWith(() => reader), again })
      return reader === this ? result : result.finally(() => this.adopt(reader))
    })
  }

  /** Takes note of another run on which the verdict depends, so that a replay knows it (U16). */
  protected adopt(other: RuleReader): void {
    this.queried.push(...other.queried)
    this.fetched.push(...other.fetched)
  }

  /** A reader of the same kind and state, whose reads do not count for this one. */
  protected another(): RuleReader {
    return new RuleReader(this.reader, this.max, this.collectionsIn)
  }

  /** Returns the result of `read`, after the guard has seen it. */
  checkedScopes(given: unknown): unknown {
    this.lookups?.checkScopes(given)
    return given
  }

  /** The collections with their read methods only, even if the state is a transaction. */
  get collections(): RuleState['collections'] {
    const counting = async <T>(reads: number, read: () => Promise<T>): Promise<T> => {
      this.queries += reads
      this.add()
      return read()
    }
    const fetching = async <T>(collection: string, ids: readonly KeyPart[], read: () => Promise<T>): Promise<T> => {
      const found = await counting(ids.length, read)
      for (const id of ids) this.fetched.push({ collection, id })
      return found
    }
    /** `read` gets undefined if the lookup must match nothing. */
    const querying = async <L extends Lookup, T>(
      collection: string,
      given: L,
      read: (lookup: L | undefined) => Promise<T>,
    ): Promise<T> => {
      const lookup = this.checked(given, collection)
      this.queried.push(collection)
      return counting(1, () => read(lookup))
    }
    this.counted ??= Object.fromEntries(
      Object.entries(this.collectionsIn(this.reader) as RuleState['collections']).map(([name, of]) => [
        name,
        {
          get: (id: KeyPart, options?: object) => fetching(name, [id], () => of.get(id, including(options))),
          getMany: (ids: readonly KeyPart[], options?: object) =>
            fetching(name, ids, () => of.getMany(ids, including(options))),
          find: (query?: object) => querying(name, { query }, async one => (one ? of.find(one.query) : [])),
          page: (query?: object) =>
            querying(name, { query }, async one => (one ? of.page(one.query) : { documents: [], cursor: null })),
          explain: query => counting(1, () => of.explain(query)),
          count: query => querying(name, { query }, async one => (one ? of.count(one.query) : 0)),
          total: (total, values) =>
            querying(name, { total, values }, async one => {
              const amount = await of.total(total, values)
              return one ? amount : typeof amount === 'bigint' ? 0n : 0
            }),
        } satisfies typeof of,
      ]),
    )
    return this.counted
  }

  async get<V = unknown>(key: Key, options?: ReadOptions): Promise<V | undefined> {
    return this.fetch([key], () => this.reader.get<V>(key, options))
  }

  async getEntry<V = unknown>(key: Key, options?: ReadOptions): Promise<Entry<V> | undefined> {
    return this.fetch([key], () => this.reader.getEntry<V>(key, options))
  }

  async getMany<V = unknown>(keys: readonly Key[], options?: ReadOptions): Promise<(V | undefined)[]> {
    return this.fetch(keys.slice(0, this.max + 1), () => this.reader.getMany<V>(keys, options))
  }

  scan<V = unknown>(range?: Range, options?: ScanOptions): Scan<V> {
    this.add(range ?? {})
    if (this.checked({ query: range }) === undefined) return this.reader.scan<V>(noKeys, options)
    try {
      this.queried.push(encodeRange(range))
    } catch {
      // The scan reports an invalid range when it is read.
    }
    return this.reader.scan<V>(range, options)
  }

  private checked<L extends Lookup>(lookup: L, collection?: string): L | undefined {
    return this.lookups === undefined ? lookup : this.lookups.check(lookup, collection)
  }

  /** Only a read that succeeds has valid keys. */
  private async fetch<T>(keys: readonly Key[], read: () => Promise<T>): Promise<T> {
    this.add(...keys)
    const found = await read()
    for (const key of keys) this.fetched.push({ key })
    return found
  }

  private add(...reads: readonly (Key | Range)[]): void {
    this.reads.push(...reads)
    if (this.reads.length + this.queries > this.max)
      throw new HarmonyError('TOO_LARGE', `a rule may read ${this.max} keys and ranges (limit ruleReads)`)
  }
}
