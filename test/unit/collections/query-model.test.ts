/** `anyOf`, `where` and `include` against a plain model, under random changes. */
import { expect, it } from 'vitest'
import type { Transaction } from '../../../src/api/types.ts'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { collectionLayer } from '../../../src/app/collections/layer.ts'
import { anyOf } from '../../../src/app/collections/query/any-of.ts'
import { createLivePage } from '../../../src/app/live/live-page.ts'
import { type SeededRandom, seededRandom } from '../../../src/base/random.ts'
import { openLoneCore } from '../../support/lone-core.ts'
import { seedsOf } from '../../support/seeds.ts'
import { type Post, people, posts } from './posts.ts'

type Value = string | number | null
interface Case {
  readonly index: 'byState' | 'byTag' | 'byStateTag' | 'slot'
  /** The values of each `anyOf`. */
  readonly eq: readonly (readonly Value[])[]
  readonly gte: number | undefined
  readonly reverse: boolean
  readonly where: number
  readonly includes: boolean
}
const columns = {
  byState: ['state', 'at'],
  byTag: ['tags', 'at'],
  byStateTag: ['state', 'tags'],
  slot: ['state', 'at'],
} as const
// One text continues another with a zero, which is the byte that ends it.
const choices = { state: ['a', 'a\0', 'b', null], tags: ['x', 'y', 'z', null], at: [0, 1, 2, 3, 4, 5, null] }
const conditions: readonly (readonly [object, (post: Post) => boolean])[] = [
  [{}, () => true],
  [{ author: 'ada' }, ({ author }) => author === 'ada'],
  [{ tags: { not: 'x' }, id: { gt: 3 } }, ({ tags, id }) => !tags.includes('x') && id > 3],
  [{ readers: anyOf(['bob', null]) }, ({ readers }) => readers.includes('bob') || readers.length === 0],
]
const some = <T>(random: SeededRandom, from: readonly T[], most: number): T[] =>
  Array.from({ length: random.below(most + 1) }, () => random.pick(from))

function caseOf(random: SeededRandom): Case {
  const index = random.pick(['byState', 'byTag', 'byStateTag', 'slot'] as const)
  const eq = columns[index].slice(0, random.between(1, 2)).map(column => some<Value>(random, choices[column], 5))
  const gte = eq.length === 1 && index !== 'byStateTag' && random.chance(0.3) ? 2 : undefined
  return { index, eq, gte, reverse: random.chance(0.5), where: random.below(4), includes: random.chance(0.5) }
}

const queryOf = ({ index, eq, gte, reverse, where, includes }: Case, more: object = {}) =>
  ({
    index,
    eq: eq.map(anyOf),
    ...(gte !== undefined && { gte }),
    reverse,
    where: conditions[where]![0],
    include: { author: includes, readers: includes, parent: includes },
    ...more,
  }) as unknown as { index: 'slot' }

const compare = (a: readonly Value[], b: readonly Value[]): number => {
  const at = a.findIndex((value, i) => value !== b[i])
  return at < 0 ? 0 : a[at] === null || (b[at] !== null && a[at]! < b[at]!) ? -1 : 1
}

function expected({ index, eq, gte, reverse, where, includes }: Case, all: Post[], names: Map<string, string>) {
  const inOrder = (a: Value[], b: Value[]) => compare(a, b) * (reverse ? -1 : 1)
  const placed = all.filter(conditions[where]![1]).flatMap(post => {
    const [first, second] = columns[index]
      .map(column => [post[column] ?? []].flat())
      .map(one => (one.length > 0 ? one : [null]))
    const places = first!
      .flatMap(a => second!.map((b): Value[] => [a, b]))
      .filter(entry => eq.every((values, i) => values.includes(entry[i]!)))
      .filter(([, b]) => gte === undefined || (b !== null && Number(b) >= gte))
      .map(entry => [...entry.slice(eq.length), post.id])
    return places
      .sort(inOrder)
      .slice(0, 1)
      .map(place => ({ place, post }))
  })
  const found = placed.sort((a, b) => inOrder(a.place, b.place)).map(({ post }) => post)
  if (!includes) return found
  const person = (id: string) => ({ id, name: names.get(id) })
  return found.map(post => ({
    ...post,
    author: post.author && person(post.author),
    readers: post.readers.map(person),
    parent: all.find(({ id }) => id === post.parent),
  }))
}

it.each(seedsOf(2, 40))('find, pages, count and live results equal the model, SEED=%i', async seed => {
  const random = seededRandom(seed)
  const collections = collectionLayer({ people, posts })
  await using db = createDatabase(await openLoneCore(), undefined, { collections, live: createLivePage })
  const list = db.collections.posts
  const ids = ['ada', 'bob', 'cy']
  for (const id of ids) await db.collections.people.put({ id, name: id })
  const cases = Array.from({ length: 16 }, () => caseOf(random))
  const lives = cases.map(
    one => [list.live(queryOf(one)), list.live(queryOf(one, { limit: 2 })), list.liveCount(queryOf(one))] as const,
  )
  for (const live of lives.flat()) live.subscribe(() => {})
  await Promise.all(lives.flat().map(({ ready }) => ready))
  const change = async ({ collections }: Transaction<{ people: typeof people; posts: typeof posts }>) => {
    const id = random.below(30)
    if (random.chance(0.2)) return collections.people.update(random.pick(ids), { name: `${random.below(99)}` })
    if (random.chance(0.15)) return collections.posts.delete(id)
    return collections.posts.put({
      id,
      state: random.pick(choices.state) ?? undefined,
      at: random.pick(choices.at) ?? undefined,
      tags: some(random, ['x', 'y', 'z'], 3),
      author: random.pick([...ids, null, undefined]),
      readers: some(random, ids, 2),
      parent: random.chance(0.3) ? random.below(4) : undefined,
    })
  }
  let rows = 0
  for (let step = 0; step < 100; step++) {
    await db
      .transaction(async tx => {
        for (let left = random.between(1, 2); left > 0; left--) await change(tx)
      })
      .catch(error => expect(['UNIQUE', 'ABSENT', 'REFERENCED']).toContain(error.code))
    const all = await list.find()
    const names = new Map((await db.collections.people.find()).map(({ id, name }) => [id, name]))
    for (const [i, one] of cases.entries()) {
      const wanted = expected(one, all, names)
      expect(lives[i]!.map(({ current }) => current)).toEqual([wanted, wanted.slice(0, 2), wanted.length])
    }
    const one = caseOf(random)
    const wanted = expected(one, all, names)
    const paged: unknown[] = []
    for (let more = true; more;) {
      const page = await list.find(queryOf(one, { limit: 2, after: paged.at(-1) }))
      paged.push(...page)
      more = page.length > 0 && paged.length <= wanted.length
    }
    const isolation = random.pick(['read-committed', 'serializable'] as const)
    const inside = await db.transaction(tx => tx.collections.posts.find(queryOf(one)), { isolation })
    expect([paged, inside, await list.count(queryOf(one))]).toEqual([wanted, wanted, wanted.length])
    const after = wanted[0]
    const rest = list.live(queryOf(one, { after }))
    expect([await rest.ready.then(() => rest.current), await list.count(queryOf(one, { after }))]).toEqual([
      wanted.slice(1),
      wanted.slice(1).length,
    ])
    rows += wanted.length
  }
  expect(rows).toBeGreaterThan(50)
})
