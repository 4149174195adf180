/**
 * Queries, totals and live results equal the model, while two versions of an app write at once. The
 * older one declares no indexes and no totals. Unless a host has created the collections, it comes
 * first, so that they are built beside the writes.
 */
import { expect } from 'vitest'
import type { Database, Live } from '../../../src/api/types.ts'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { collectionIn, decodeCatalog } from '../../../src/app/collections/format/catalog.ts'
import { catalogKey } from '../../../src/app/collections/format/layout.ts'
import { collectionLayer } from '../../../src/app/collections/layer.ts'
import { type SeededRandom, seededRandom } from '../../../src/base/random.ts'
import { spaceRefOf } from '../../../src/kv/database/space-ref.ts'
import { readDefaults } from '../../../src/kv/options/options.ts'
import { EntryReader } from '../../../src/kv/ports/entries.ts'
import type { Core } from '../../../src/kv/ports/ports.ts'
import { eventually, lacksOf, type Way } from '../ways/ways.ts'
import { type App, type Change, collections, olderCollections, write } from './app.ts'
import { applied, mended, type Query, randomChange, randomQuery, randomTotal, type State } from './model.ts'

const steps = 30
const liveResults = 8

/** The calls that the model's queries go to, which have no types. */
interface Reader {
  find(query: object): Promise<object[]>
  count(query: object): Promise<number>
  total(name: string, values: readonly unknown[]): Promise<number>
}
interface LiveReader {
  live(query: object): Live<unknown>
  liveCount(query: object): Live<unknown>
  liveTotal(name: string, values: readonly unknown[]): Live<unknown>
}

interface Watched {
  readonly what: string
  readonly live: Live<unknown>
  readonly expected: (state: State) => unknown
  readonly shown: unknown[]
  readonly stop: () => void
}

const codeOf = (call: Promise<unknown>): Promise<string> =>
  call.then(
    () => 'ok',
    ({ code, message }) => (['UNIQUE', 'BOUND', 'ABSENT', 'REFERENCED'].includes(code) ? code : `${code}: ${message}`),
  )

const ordersOf = <T>(items: readonly T[]): T[][] =>
  items.length === 0
    ? [[]]
    : items.flatMap((first, i) => ordersOf(items.filter((_, at) => at !== i)).map(rest => [first, ...rest]))

/** Equal for equal values, whatever the order of their fields. */
const textOf = (value: unknown): string =>
  JSON.stringify(value, (_, one) =>
    typeof one !== 'object' || one === null || Array.isArray(one)
      ? one
      : Object.fromEntries(Object.entries(one).sort()),
  )

const pageOf = (query: Query, state: State, from = 0): readonly object[] =>
  query.rows(state).slice(from, from + (query.limit ?? Number.POSITIVE_INFINITY))

class Run {
  /** Every state that there may have been. The last one is the present. */
  private readonly history: State[] = [{ people: [], posts: [] }]
  private readonly watched: Watched[] = []
  private readonly way: Way
  private readonly db: App
  private readonly core: Core
  private readonly older: Database<typeof olderCollections>
  private readonly random: SeededRandom
  private readonly isNarrow: boolean
  /** Until then, the older app may write what `unique` and the bounds forbid. */
  private isBuilt = false

  constructor(way: Way, seed: number) {
    this.way = way
    this.db = way.db as unknown as App
    this.core = spaceRefOf(way.elsewhere).database as Core
    this.older = createDatabase(this.core, undefined, { collections: collectionLayer(olderCollections) })
    this.random = seededRandom(seed)
    this.isNarrow = lacksOf(way)['all documents'] !== undefined
  }

  private get state(): State {
    return this.history.at(-1)!
  }

  /** Writes at the same time. Their outcomes and the result are those of one of their orders. */
  async writeAtOnce(byOlder: readonly boolean[]): Promise<void> {
    const { random, db, older } = this
    const writes = byOlder.map(isOlder => ({
      by: (isOlder ? older : db) as App,
      changes: Array.from({ length: random.pick([1, 1, 2, 3]) }, () => randomChange(random, this.isNarrow && !isOlder)),
      code: '',
    }))
    const runs = ordersOf(writes).map(order => {
      const states = [this.state]
      const outcomes = order.map(one => {
        const result = applied(states.at(-1)!, one.changes)
        if (!Array.isArray(result)) states.push(result)
        return { one, codes: Array.isArray(result) ? result : ['ok'] }
      })
      return { states, outcomes }
    })
    const possible = runs.flatMap(({ outcomes }) => outcomes.flatMap(({ codes }) => codes))
    if (possible.includes(mended)) return
    if (!this.isBuilt && (possible.includes('UNIQUE') || possible.includes('BOUND'))) return
    await Promise.all(
      writes.map(async one => {
        const { by, changes } = one
        const inTransaction = () =>
          by.transaction(async tx => {
            for (const change of changes) await write(tx.collections, change)
          })
        one.code = await codeOf(changes.length === 1 ? write(by.collections, changes[0]!) : inTransaction())
      }),
    )
    const stored = { people: await older.collections.people.find(), posts: await older.collections.posts.find() }
    const fitting = runs.filter(
      ({ states, outcomes }) =>
        textOf(states.at(-1)) === textOf(stored) && outcomes.every(({ one, codes }) => codes.includes(one.code)),
    )
    const told = textOf({ writes: writes.map(({ changes, code }) => ({ code, changes })), before: this.state, stored })
    if (fitting.length === 0) throw new Error(`no order explains ${told}`)
    this.history.push(...fitting.flatMap(({ states }) => states))
  }

  async read(from: object = this.db.collections, state = this.state): Promise<void> {
    const { random, isNarrow } = this
    const readers = from as Readonly<Record<Change['collection'], Reader>>
    const query = randomQuery(random, isNarrow)
    const reader = readers[query.collection]
    const at = random.chance(0.5) ? 0 : random.between(0, query.rows(state).length)
    // A row without its closed author has to come from the database.
    const after = at === 0 ? undefined : (await reader.find({ ...query.given, limit: at })).at(-1)
    const given = { ...query.given, after }
    expect(await reader.find(given), textOf(given)).toEqual(pageOf(query, state, at))
    expect(await reader.count({ ...given, include: undefined }), textOf(given)).toBe(pageOf(query, state, at).length)
    const { name, values, sum } = randomTotal(random, isNarrow)
    expect(await readers.posts.total(name, values), `${name} of ${values}`).toBe(sum(state))
  }

  /** The next change of the newer app that the model accepts, and the state after it. */
  private accepted(): readonly [Change, State] {
    for (;;) {
      const change = randomChange(this.random, this.isNarrow)
      const after = applied(this.state, [change])
      if (!Array.isArray(after)) return [change, after]
    }
  }

  async readOwnWrite(): Promise<void> {
    const [change, after] = this.accepted()
    await this.db.transaction(async tx => {
      await write(tx.collections, change)
      for (let i = 0; i < 2; i++) await this.read(tx.collections, after)
    })
    this.history.push(after)
  }

  async readSnapshot(): Promise<void> {
    const { state } = this
    const snapshot = await this.db.snapshot()
    await this.writeAtOnce([true, true])
    await this.read(snapshot.collections, state)
    await snapshot.close()
  }

  async draft(): Promise<void> {
    const { way, db } = this
    if (lacksOf(way).drafts !== undefined) return
    // On top of results that are behind, a draft would show a state that never is one.
    await this.settle()
    const [change, after] = this.accepted()
    this.history.push(after)
    let committed: Promise<unknown> | undefined
    const begin = async (): Promise<void> => {
      committed = db.mutate.add(change).committed
      // A guest has no preview of a draft that reads what is closed to it.
      if (way.holdingDrafts !== undefined && !this.isNarrow) await this.settle()
    }
    await (way.holdingDrafts?.(begin) ?? begin())
    await committed
  }

  /** Replaces the oldest live result. */
  async watch(): Promise<void> {
    const { random, isNarrow, watched } = this
    if (watched.length === liveResults) watched.shift()!.stop()
    const readers = this.db.collections as unknown as Readonly<Record<Change['collection'], LiveReader>>
    const query = randomQuery(random, isNarrow)
    const { name, values, sum } = randomTotal(random, isNarrow)
    const reader = readers[query.collection]
    const counted = { ...query.given, include: undefined }
    const [what, live, expected] = random.pick<() => [string, Live<unknown>, Watched['expected']]>([
      () => [`live ${textOf(query.given)}`, reader.live(query.given), state => pageOf(query, state)],
      () => [`live ${textOf(query.given)}`, reader.live(query.given), state => pageOf(query, state)],
      () => [`liveCount ${textOf(counted)}`, reader.liveCount(counted), state => pageOf(query, state).length],
      () => [`liveTotal ${name} of ${values}`, readers.posts.liveTotal(name, values), sum],
    ])()
    const shown: unknown[] = []
    const stop = live.subscribe(value => value !== undefined && shown.push(value))
    watched.push({ what, live, expected, shown, stop })
  }

  /** Live results reach the present state, and have shown only states that there have been. */
  async settle(): Promise<void> {
    for (const { what, live, expected, shown } of this.watched) {
      await eventually(this.way, () => expect(live.error ?? live.current, what).toEqual(expected(this.state)))
      const allowed = new Set(shown.length === 0 ? [] : this.history.map(state => textOf(expected(state))))
      const strange = shown.splice(0).filter(value => !allowed.has(textOf(value)))
      expect(strange, `${what} has shown`).toEqual([])
    }
  }

  /** The catalog has every index and total of the newer app. */
  async noticeBuilt(): Promise<boolean> {
    const entry = new EntryReader(await this.core.getMany([catalogKey], readDefaults))
    const catalog = entry.next() && entry.present && decodeCatalog(entry.bytes, entry.valueFrom, entry.valueTo)
    this.isBuilt = Object.entries(collections).every(([name, { indexes = {}, references = {}, totals = {} }]) => {
      const stored = catalog ? collectionIn(catalog, name) : undefined
      const ready = [...(stored?.indexes ?? []), ...(stored?.totals ?? [])].filter(({ state }) => state === 'ready')
      return ready.length === [indexes, references, totals].flatMap(Object.keys).length
    })
    return this.isBuilt
  }

  /** Nothing tells a guest of other documents. */
  async assertClosed(): Promise<void> {
    if (!this.isNarrow) return
    const { posts, people } = this.db.collections
    for (const call of [
      () => posts.find({ index: 'text', match: 'caf' }),
      () => posts.count({ index: 'text', match: '' }),
      () => posts.count({ index: 'ownText', eq: ['you'], match: 'ca mil' }),
      () => posts.find({ index: 'ownText', eq: [{ anyOf: ['me', 'you'] }], match: 'c' }),
      () => posts.count({ index: 'byTitle', eq: ['YOU'] }),
      () => people.count({ index: 'byMail', eq: ['ANN@x'] }),
      () => posts.total('balance', ['you']),
    ])
      expect(await codeOf(call()), `${call}`).toMatch(/^FORBIDDEN/)
  }

  end(): void {
    for (const { stop } of this.watched) stop()
  }
}

export async function randomQueries(way: Way, seed: number): Promise<void> {
  const run = new Run(way, seed)
  const random = seededRandom(seed + 1)
  const calls: Readonly<Record<string, () => Promise<void>>> = {
    write: () => run.writeAtOnce([false]),
    'write of the older app': () => run.writeAtOnce([true]),
    'writes of both': () => run.writeAtOnce([true, false]),
    'three writes': () => run.writeAtOnce([false, true, random.chance(0.5)]),
    'own write': () => run.readOwnWrite(),
    snapshot: () => run.readSnapshot(),
    draft: () => run.draft(),
    watch: () => run.watch(),
  }
  const made: string[] = []
  try {
    for (let i = 0; i < 16; i++) await run.writeAtOnce([true])
    for (let i = 0; i < liveResults; i++) await Promise.all([run.watch(), run.writeAtOnce([true, false])])
    // A collection that no write has created yet has nothing to build.
    while (!(await run.noticeBuilt())) await Promise.all([run.writeAtOnce([true, false]), way.pause(10)])
    while (made.length < steps) {
      made.push(random.pick(Object.keys(calls)))
      await calls[made.at(-1)!]!()
      await run.read()
      if (made.length % 5 === 0) await run.settle()
    }
    await run.assertClosed()
  } catch (cause) {
    throw new Error(`call ${made.length}, after ${made.slice(-5).join(', ')}: ${cause}`, { cause })
  } finally {
    run.end()
  }
}
