/** The reader that rules get. It counts their reads, because rules run for each guest. */

import type { Entry, Key, KeyPart, Range, Reader, ReadOptions, Scan, ScanOptions, Who } from '../../api/types.ts'
import type { ByteRange } from '../../base/bytes.ts'
import { HarmonyError } from '../../base/errors.ts'
import { encodeRange } from '../../core-ports/encoding/range.ts'
import type { Lookup } from '../../database/transaction/defaults.ts'
import { startOfCallSite } from './call-site.ts'
import { ClaimGuard, type GuardHost } from './claim-guard.ts'
import { inTime } from './in-time.ts'
import type { RuleState } from './rules.ts'

/** Gives the collections in a state. */
export type CollectionsIn = (state: Reader) => object

const ownCollections: CollectionsIn = state => (state as Partial<RuleState>).collections ?? {}

/** A rule has no use for the other options of a read. */
const including = (options: object | undefined): object => ({ include: Object(options).include })

/** What a query, a total or a scan depends on: the name of a collection, or a range of keys. */
export type Queried = string | ByteRange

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
  /** The guard of the current run. */
  private guard: ClaimGuard | undefined

  constructor(reader: Reader, max: number, collectionsIn = ownCollections) {
    this.reader = reader
    this.max = max
    this.collectionsIn = collectionsIn
  }

  /**
   * Runs a rule with this reader.
   * @param source The app's function, which `rule` calls.
   * @throws What it throws, and ForGuest if it is slow.
   */
  run(
    host: GuardHost,
    name: string,
    who: Who,
    source: unknown,
    rule: (who: Who, read: this) => unknown,
  ): Promise<unknown> {
    const what = `the rule "${name}"`
    const guard = new ClaimGuard(host, what)
    this.guard = guard
    const code = (user: Who, reader = this) => startOfCallSite(() => rule(user, reader))
    const again = async (user: Who, probe: ClaimGuard): Promise<unknown> => {
      const reader = this.another()
      reader.guard = probe
      return code(user, reader as this)
    }
    return guard.run(who, { source, code, again, timed: work => inTime(host.clock, host.limits.ruleMs, what, work) })
  }

  /** A reader of the same kind and state, whose reads do not count for this one. */
  protected another(): RuleReader {
    return new RuleReader(this.reader, this.max, this.collectionsIn)
  }

  /** Returns the result of `read`, after the guard has seen it. */
  checkedScopes(given: unknown): unknown {
    this.guard?.checkScopes(given)
    return given
  }

  /** The collections with their read methods only, even if the state is a transaction. */
  get collections(): RuleState['collections'] {
    const counting = async <T>(reads: number, read: () => Promise<T>): Promise<T> => {
      this.queries += reads
      this.add()
      return read()
    }
    const querying = async <T>(collection: string, lookup: Lookup, read: () => Promise<T>): Promise<T> => {
      this.guard?.check(lookup, collection)
      this.queried.push(collection)
      return counting(1, read)
    }
    this.counted ??= Object.fromEntries(
      Object.entries(this.collectionsIn(this.reader) as RuleState['collections']).map(([name, of]) => [
        name,
        {
          get: (id: KeyPart, options?: object) => counting(1, () => of.get(id, including(options))),
          getMany: (ids: readonly KeyPart[], options?: object) =>
            counting(ids.length, () => of.getMany(ids, including(options))),
          find: (query?: object) => querying(name, { query }, () => of.find(query)),
          page: (query?: object) => querying(name, { query }, () => of.page(query)),
          explain: query => counting(1, () => of.explain(query)),
          count: query => querying(name, { query }, () => of.count(query)),
          total: (total, values) => querying(name, { total, values }, () => of.total(total, values)),
        } satisfies typeof of,
      ]),
    )
    return this.counted
  }

  async get<V = unknown>(key: Key, options?: ReadOptions): Promise<V | undefined> {
    this.add(key)
    return this.reader.get<V>(key, options)
  }

  async getEntry<V = unknown>(key: Key, options?: ReadOptions): Promise<Entry<V> | undefined> {
    this.add(key)
    return this.reader.getEntry<V>(key, options)
  }

  async getMany<V = unknown>(keys: readonly Key[], options?: ReadOptions): Promise<(V | undefined)[]> {
    this.add(...keys.slice(0, this.max + 1))
    return this.reader.getMany<V>(keys, options)
  }

  scan<V = unknown>(range?: Range, options?: ScanOptions): Scan<V> {
    this.add(range ?? {})
    this.guard?.check({ query: range })
    try {
      this.queried.push(encodeRange(range))
    } catch {
      // The scan reports an invalid range when it is read.
    }
    return this.reader.scan<V>(range, options)
  }

  private add(...reads: readonly (Key | Range)[]): void {
    this.reads.push(...reads)
    if (this.reads.length + this.queries > this.max)
      throw new HarmonyError('TOO_LARGE', `a rule may read ${this.max} keys and ranges (limit ruleReads)`)
  }
}
