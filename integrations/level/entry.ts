/**
 * `harmonydb/level`: a database or a space as an abstract-level database, for the packages of the
 * Level ecosystem.
 *
 * A key of Level is one part, its bytes, which keep their order. Other keys of the same database
 * are invisible here.
 */
import {
  type AbstractDatabaseOptions,
  AbstractIterator,
  type AbstractIteratorOptions,
  AbstractLevel,
  AbstractSnapshot,
} from 'abstract-level'
import type { Consistency, Entry, Key, KeyPart, KeySpace, Range, Reader, Scan, Snapshot } from '../../src/api/types.ts'
import { compareBytes } from '../../src/base/bytes.ts'

/** What a `Database` and a `Space` have. */
export type LevelSource = Pick<KeySpace, 'put' | 'delete' | 'batch' | 'getMany' | 'scan' | 'snapshot'>

export interface HarmonyLevelOptions<K = string, V = string> extends AbstractDatabaseOptions<K, V> {
  /**
   * How recent reads are. Default: `local`, which sees all writes of this handle and asks no
   * other peer.
   */
  consistency?: Consistency
  /** Put before every key, so that others can use the same database. */
  prefix?: Key
}

/** The options that abstract-level passes to reads, already complete. */
interface Bounds {
  readonly gt?: Uint8Array
  readonly gte?: Uint8Array
  readonly lt?: Uint8Array
  readonly lte?: Uint8Array
  readonly reverse?: boolean
  readonly limit?: number
}

interface InSnapshot {
  readonly snapshot?: LevelSnapshot
}

type LevelOp =
  | { readonly type: 'put'; readonly key: Uint8Array; readonly value: Uint8Array }
  | { readonly type: 'del'; readonly key: Uint8Array }

const deletedAtOnce = 5_000

/** Level's keys as those of the database, and back. */
class Keys {
  private readonly prefix: readonly KeyPart[]

  constructor(prefix: Key | undefined) {
    this.prefix = prefix === undefined ? [] : Array.isArray(prefix) ? [...prefix] : [prefix as KeyPart]
  }

  of(key: Uint8Array): Key {
    return [...this.prefix, key]
  }

  /** Keys of others can lie between those of Level, and have further parts. */
  has({ length }: readonly KeyPart[]): boolean {
    return length === this.prefix.length + 1
  }

  /** The first key after it, because no key of Level has a further part. */
  behind(key: Uint8Array): Key {
    return [...this.prefix, key, false]
  }

  range({ gt, gte, lt, lte }: Bounds): Range {
    const start = gte !== undefined ? this.of(gte) : gt !== undefined ? this.behind(gt) : this.of(new Uint8Array())
    const [lower, upper] = [gte ?? gt, lte ?? lt]
    const order = lower === undefined || upper === undefined ? -1 : compareBytes(lower, upper)
    // Level defines crossed bounds as an empty range, and the database refuses them.
    if (order > 0 || (order === 0 && lte === undefined)) return { start, end: start }
    return {
      start,
      // All other parts sort after bytes.
      end: lte !== undefined ? this.behind(lte) : lt !== undefined ? this.of(lt) : [...this.prefix, ''],
    }
  }
}

/**
 * A database with the interface of abstract-level, for the packages of the Level ecosystem.
 * @example
 * ```ts
 * import { HarmonyLevel } from 'harmonydb/level'
 *
 * const level = new HarmonyLevel(db, { prefix: 'level' })
 * await level.put('theme', 'dark')
 * console.log(await level.get('theme')) // dark
 * ```
 */
export class HarmonyLevel<K = string, V = string> extends AbstractLevel<Uint8Array, K, V> {
  private readonly opens: () => LevelSource | Promise<LevelSource>
  private readonly isOwn: boolean
  private readonly read: { readonly consistency: Consistency }
  private source: LevelSource | undefined
  readonly places: Keys

  /**
   * Wraps a database or a space as a Level database.
   * @param source A database or a space, which stays open when this is closed. Or a function that
   *   opens a database, which is closed with this one.
   */
  constructor(
    source: LevelSource | Promise<LevelSource> | (() => LevelSource | Promise<LevelSource>),
    { consistency = 'local', prefix, ...options }: HarmonyLevelOptions<K, V> = {},
  ) {
    super(
      {
        encodings: { view: true },
        has: true,
        seek: true,
        explicitSnapshots: true,
        implicitSnapshots: true,
        permanence: true,
        createIfMissing: false,
        errorIfExists: false,
      },
      options,
    )
    this.isOwn = typeof source === 'function'
    this.opens = typeof source === 'function' ? source : () => source
    this.read = { consistency }
    this.places = new Keys(prefix)
  }

  /** The database or space. Level calls the methods below only while it is open. */
  private get data(): LevelSource {
    return this.source as LevelSource
  }

  async _open(): Promise<void> {
    this.source = await this.opens()
  }

  async _close(): Promise<void> {
    const { source } = this
    this.source = undefined
    if (this.isOwn) await (source as Partial<AsyncDisposable> | undefined)?.[Symbol.asyncDispose]?.()
  }

  async _put(key: Uint8Array, value: Uint8Array): Promise<void> {
    await this.data.put(this.places.of(key), value)
  }

  async _del(key: Uint8Array): Promise<void> {
    await this.data.delete(this.places.of(key))
  }

  async _batch(ops: readonly LevelOp[]): Promise<void> {
    if (ops.length === 0) return
    await this.data.batch(
      ops.map(op =>
        op.type === 'put'
          ? { type: 'put', key: this.places.of(op.key), value: op.value }
          : { type: 'delete', key: this.places.of(op.key) },
      ),
    )
  }

  async _get(key: Uint8Array, options: InSnapshot): Promise<Uint8Array | undefined> {
    return (await this._getMany([key], options))[0]
  }

  async _getMany(keys: readonly Uint8Array[], { snapshot }: InSnapshot): Promise<(Uint8Array | undefined)[]> {
    const wanted = keys.map(key => this.places.of(key))
    if (snapshot === undefined) return this.data.getMany<Uint8Array>(wanted, this.read)
    return (await snapshot.state).getMany<Uint8Array>(wanted)
  }

  async _has(key: Uint8Array, options: InSnapshot): Promise<boolean> {
    return (await this._get(key, options)) !== undefined
  }

  async _hasMany(keys: readonly Uint8Array[], options: InSnapshot): Promise<boolean[]> {
    return (await this._getMany(keys, options)).map(value => value !== undefined)
  }

  /** Deletes what is there now, or what the snapshot has, in several writes if there is much. */
  async _clear({ snapshot, ...bounds }: Bounds & InSnapshot): Promise<void> {
    const own = snapshot === undefined ? await this.data.snapshot(this.read) : undefined
    try {
      let left = bounds.limit === undefined || bounds.limit < 0 ? Number.POSITIVE_INFINITY : bounds.limit
      let cursor = ''
      do {
        const state: Reader = own ?? (await (snapshot as LevelSnapshot).state)
        const limit = Math.min(left, deletedAtOnce)
        const page = state.scan(this.places.range(bounds), {
          keysOnly: true,
          reverse: bounds.reverse === true,
          limit,
          cursor,
        })
        const found = (await page.toArray()).filter(({ key }) => this.places.has(key))
        if (found.length > 0) await this.data.batch(found.map(({ key }) => ({ type: 'delete', key })))
        left -= found.length
        cursor = page.cursor
      } while (left > 0 && cursor !== '')
    } finally {
      await own?.close()
    }
  }

  _iterator(options: AbstractIteratorOptions<K, V> & Bounds & InSnapshot): LevelIterator<K, V> {
    const { snapshot } = options
    const own = snapshot === undefined ? this.data.snapshot(this.read) : undefined
    return new LevelIterator(this, options, own ?? (snapshot as LevelSnapshot).state, own !== undefined)
  }

  _snapshot(options: object): LevelSnapshot {
    return new LevelSnapshot(options, this.data.snapshot(this.read))
  }
}

/** The class that abstract-level exports takes options, which its types leave out. */
const SnapshotBase = AbstractSnapshot as unknown as new (options: object) => AbstractSnapshot

class LevelSnapshot extends SnapshotBase {
  /** Taken at once, although this resolves later. */
  readonly state: Promise<Snapshot>

  constructor(options: object, state: Promise<Snapshot>) {
    super(options)
    this.state = state
    state.catch(() => {}) // reported by the reads
  }

  _close(): Promise<void> {
    return closed(this.state)
  }
}

class LevelIterator<K, V> extends AbstractIterator<HarmonyLevel<K, V>, K, V> {
  private readonly places: Keys
  private readonly bounds: Bounds
  private readonly keysOnly: boolean
  private readonly state: Promise<Snapshot>
  private readonly isOwn: boolean
  private entries: AsyncIterator<Entry<Uint8Array>> | undefined
  private target: Uint8Array | undefined

  constructor(
    db: HarmonyLevel<K, V>,
    options: AbstractIteratorOptions<K, V> & Bounds,
    state: Promise<Snapshot>,
    isOwn: boolean,
  ) {
    super(db, options)
    this.places = db.places
    this.bounds = options
    this.keysOnly = options.values === false
    this.state = state
    this.isOwn = isOwn
    state.catch(() => {}) // reported by the reads
  }

  async _next(): Promise<[Uint8Array, Uint8Array | undefined] | undefined> {
    this.entries ??= (await this.begin())[Symbol.asyncIterator]()
    for (;;) {
      const next = await this.entries.next()
      if (next.done === true) return undefined
      if (this.places.has(next.value.key)) return pairOf(next.value)
    }
  }

  async _nextv(size: number): Promise<[Uint8Array, Uint8Array | undefined][]> {
    const pairs: [Uint8Array, Uint8Array | undefined][] = []
    for (let pair = await this._next(); pair !== undefined; pair = await this._next()) {
      pairs.push(pair)
      if (pairs.length >= size) break
    }
    return pairs
  }

  _seek(target: Uint8Array): void {
    this.target = target
    this.entries = undefined
  }

  async _close(): Promise<void> {
    if (this.isOwn) await closed(this.state)
  }

  private async begin(): Promise<Scan<Uint8Array>> {
    const { target, bounds, places, keysOnly } = this
    const reverse = bounds.reverse === true
    const state = await this.state
    const range = places.range(bounds)
    if (target === undefined) return state.scan(range, { reverse, keysOnly })
    // Level defines a target outside of the range as its end.
    if (!isWithin(target, bounds)) return state.scan(places.range({ gte: target, lt: target }))
    const rest = reverse ? { end: places.behind(target) } : { start: places.of(target) }
    return state.scan({ ...range, ...rest }, { reverse, keysOnly })
  }
}

/** A state that could not be read has nothing to close. An error would keep the Level open. */
const closed = (state: Promise<Snapshot>): Promise<void> =>
  state.then(
    taken => taken.close(),
    () => {},
  )

const pairOf = ({ key, value }: Entry<Uint8Array>): [Uint8Array, Uint8Array | undefined] => [
  key.at(-1) as Uint8Array,
  value,
]

const isWithin = (key: Uint8Array, { gt, gte, lt, lte }: Bounds): boolean =>
  (gte === undefined ? gt === undefined || compareBytes(key, gt) > 0 : compareBytes(key, gte) >= 0) &&
  (lte === undefined ? lt === undefined || compareBytes(key, lt) < 0 : compareBytes(key, lte) <= 0)
