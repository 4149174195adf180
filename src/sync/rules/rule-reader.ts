/** What a rule reads the database with. It counts, because rules run for each guest. */

import type { Entry, Key, KeyPart, Range, Reader, ReadOptions, Scan, ScanOptions } from '../../api/types.ts'
import { HarmonyError } from '../../base/errors.ts'
import type { RuleState } from './rules.ts'

/** Gives the collections in a state. */
export type CollectionsIn = (state: Reader) => object

const ownCollections: CollectionsIn = state => (state as Partial<RuleState>).collections ?? {}

/** A rule has no use for the other options of a read. */
const including = (options: object | undefined): object => ({ include: Object(options).include })

/** A read whose result depends on how many keys or documents there are. */
export type Count =
  | { readonly type: 'scan'; readonly range: Range | undefined }
  | { readonly type: 'query' | 'total'; readonly collection: string; amount: number | bigint }

export class RuleReader implements RuleState {
  private readonly reader: Reader
  private readonly max: number
  private readonly collectionsIn: CollectionsIn
  private counted: RuleState['collections'] | undefined
  /** Calls of collections. */
  private queries = 0
  /** So far. */
  readonly reads: (Key | Range)[] = []
  /** In the order of the calls. */
  readonly counts: Count[] = []

  constructor(reader: Reader, max: number, collectionsIn = ownCollections) {
    this.reader = reader
    this.max = max
    this.collectionsIn = collectionsIn
  }

  /** Only their reads, also if the state is a transaction. */
  get collections(): RuleState['collections'] {
    const counting = async <T>(reads: number, read: () => Promise<T>): Promise<T> => {
      this.queries += reads
      this.add()
      return read()
    }
    const measured = async <T extends number | bigint | readonly unknown[]>(
      type: 'query' | 'total',
      collection: string,
      read: () => Promise<T>,
    ): Promise<T> => {
      const count: Count = { type, collection, amount: 0 }
      this.counts.push(count)
      const result = await counting(1, read)
      count.amount = typeof result === 'object' ? result.length : result
      return result
    }
    this.counted ??= Object.fromEntries(
      Object.entries(this.collectionsIn(this.reader) as RuleState['collections']).map(([name, of]) => [
        name,
        {
          get: (id: KeyPart, options?: object) => counting(1, () => of.get(id, including(options))),
          getMany: (ids: readonly KeyPart[], options?: object) =>
            counting(ids.length, () => of.getMany(ids, including(options))),
          find: (query?: object) => measured('query', name, () => of.find(query)),
          async page(query?: object) {
            let page!: Awaited<ReturnType<typeof of.page>>
            await measured('query', name, async () => {
              page = await of.page(query)
              return page.documents
            })
            return page
          },
          explain: query => counting(1, () => of.explain(query)),
          count: query => measured('query', name, () => of.count(query)),
          total: (total, values) => measured('total', name, () => of.total(total, values)),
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
    const scan = this.reader.scan<V>(range, options)
    this.counts.push({ type: 'scan', range })
    return scan
  }

  private add(...reads: readonly (Key | Range)[]): void {
    this.reads.push(...reads)
    if (this.reads.length + this.queries > this.max)
      throw new HarmonyError('TOO_LARGE', `a rule may read ${this.max} keys and ranges (limit ruleReads)`)
  }
}
