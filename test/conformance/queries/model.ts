/** What writes and queries of `app.ts` have to do, on two plain lists. */
import type { SeededRandom } from '../../../src/base/random.ts'
import { type Change, type Person, type Post, postsInStateMax } from './app.ts'

export interface State {
  readonly people: readonly Person[]
  readonly posts: readonly Post[]
}

// The host's rules are right for the texts below.
const folded = (text: string): string => text.normalize('NFKD').toLowerCase().replaceAll('ß', 'ss')
const wordsOf = (text: string): string[] =>
  folded(text)
    .replace(/\p{M}/gu, '')
    .match(/[a-z0-9]+/g) ?? []

/** In the order of an index: a missing value first. */
type Value = string | number | undefined
function compare(a: readonly Value[], b: readonly Value[]): number {
  for (const [i, one] of a.entries()) {
    const other = b[i]
    if (one !== other) return one === undefined || (other !== undefined && one < other) ? -1 : 1
  }
  return 0
}

const sumOf = (posts: readonly Post[]): number => posts.reduce((sum, { amount }) => sum + amount, 0)

/**
 * A later change of a transaction mends what an earlier one breaks. A member refuses the first one,
 * and the host of a guest sees only the result.
 */
export const mended = 'mended'

/** The state after these changes in one write, or the codes with which that may be refused. */
export function applied(before: State, changes: readonly Change[]): State | string[] {
  let state = before
  const codes: string[] = []
  let isBroken = false
  for (const change of changes) {
    const known = codes.length
    const list: readonly (Person | Post)[] = state[change.collection]
    const old = list.find(({ id }) => id === change.id)
    if (change.kind === 'update' && old === undefined) return [...codes, 'ABSENT']
    const others = list.filter(one => one !== old)
    const made =
      change.kind === 'delete' ? [] : [{ ...(change.kind === 'update' && old), ...change.fields, id: change.id }]
    state = { ...state, [change.collection]: [...others, ...made].sort((a, b) => compare([a.id], [b.id])) }
    const mails = state.people.flatMap(({ mail }) => (mail === undefined ? [] : folded(mail)))
    if (new Set(mails).size < mails.length) codes.push('UNIQUE')
    if (state.posts.some(({ author }) => author !== undefined && !state.people.some(({ id }) => id === author)))
      codes.push(change.kind === 'delete' ? 'REFERENCED' : 'ABSENT')
    isBroken = codes.length > known
  }
  if (codes.length > 0 && !isBroken) return [mended]
  for (const { owner, state: group } of state.posts) {
    const own = state.posts.filter(post => post.owner === owner)
    if (sumOf(own) < 0 || own.filter(post => post.state === group).length > postsInStateMax) codes.push('BOUND')
  }
  return codes.length > 0 ? codes : state
}

const owners = ['me', 'you']
const states = ['todo', 'doing', 'done']
const tags = ['tea', 'Tee', 'milk']
const vocabulary = ['Café', 'cafe', 'CAFETERIA', 'cake', 'milk', 'Mild', 'tea', 'Straße', 'strasse', 'ａ1']
const mails = ['ann@x', 'Ann@X', 'änn@x', 'A\u0308NN@x', 'bob@x', 'BOB@x', 'cy@x']

const someOf = <T>(random: SeededRandom, all: readonly T[]): T[] => all.filter(() => random.chance(0.5))
const textOf = (random: SeededRandom, most: number): string =>
  Array.from({ length: random.between(0, most) }, () => random.pick(vocabulary)).join(random.pick([' ', ', ', '-']))

/** Posts 0 to 5 are always those of "me", and people 0 and 1 always in the team "us". */
export function randomChange(random: SeededRandom, isNarrow: boolean): Change {
  const collection = random.chance(0.25) ? 'people' : 'posts'
  const [open, all] = collection === 'people' ? [2, 4] : [6, 14]
  const number = random.below(isNarrow ? open : all)
  const id = `${collection}${number}`
  const kind = random.pick(['put', 'put', 'put', 'update', 'update', 'delete'] as const)
  if (kind === 'delete') return { collection, id, kind }
  const fields =
    collection === 'people'
      ? {
          team: number < open ? 'us' : random.pick(['us', 'them']),
          ...(random.chance(0.8) && { mail: random.pick(mails) }),
        }
      : {
          owner: number < open ? 'me' : random.pick(owners),
          state: random.pick(states),
          title: textOf(random, 3),
          tags: someOf(random, tags),
          amount: random.between(-4, 5),
          ...(random.chance(0.8) && { rank: random.below(4) }),
          ...(random.chance(0.7) && { body: textOf(random, 5) }),
          ...(random.chance(0.5) && { author: `people${random.below(isNarrow ? 2 : 4)}` }),
        }
  return {
    collection,
    id,
    kind,
    fields: kind === 'put' ? fields : Object.fromEntries(someOf(random, Object.entries(fields))),
  }
}

export interface Query {
  readonly collection: Change['collection']
  readonly given: object
  /** The whole result, without `limit`. */
  rows(state: State): readonly object[]
  readonly limit: number | undefined
}

interface Selection<T> {
  readonly given: object
  /** The places at which the query finds a document, without its id. */
  placesOf(document: T): readonly (readonly Value[])[]
}

function searchOf(random: SeededRandom, textIn: (post: Post) => string): Selection<Post> {
  const beginnings = Array.from({ length: random.below(4) }, () =>
    random.pick(vocabulary).slice(0, random.between(1, 5)),
  )
  const match = beginnings.join(' ')
  const terms = wordsOf(match).sort((a, b) => b.length - a.length || compare([a], [b]))
  return {
    given: { match },
    placesOf(post) {
      const words = wordsOf(textIn(post))
      if (!terms.every(term => words.some(word => word.startsWith(term)))) return []
      return terms.length === 0 ? [[]] : words.filter(word => word.startsWith(terms[0]!)).map(word => [word])
    },
  }
}

function selectionOfPosts(random: SeededRandom, isNarrow: boolean): Selection<Post> {
  const kind = random.pick(['ownText', 'byState', 'byTag', 'byTitle', ...(isNarrow ? [] : ['text', 'text', 'ids'])])
  if (kind === 'ids') return { given: {}, placesOf: () => [[]] }
  if (kind === 'text') {
    const { given, placesOf } = searchOf(random, ({ title, body = '' }) => `${title} ${body}`)
    return { given: { index: kind, ...given }, placesOf }
  }
  const chosen = isNarrow ? ['me'] : random.pick([['me'], ['you'], owners])
  const owner = chosen.length === 1 && random.chance(0.7) ? chosen[0] : { anyOf: chosen }
  const within = (given: object, eq: readonly unknown[], placesOf: Selection<Post>['placesOf']): Selection<Post> => ({
    given: { index: kind, eq: [owner, ...eq], ...given },
    placesOf: post => (chosen.includes(post.owner) ? placesOf(post) : []),
  })
  if (kind === 'ownText') {
    const { given, placesOf } = searchOf(random, post => [post.title, ...post.tags].join(' '))
    return within(given, [], placesOf)
  }
  if (kind === 'byTitle') {
    const text = random.pick(vocabulary).slice(0, random.between(1, 9))
    const [given, eq, holds] = random.pick<[object, unknown[], (title: string) => boolean]>([
      [{ startsWith: text }, [], title => title.startsWith(folded(text))],
      [{ gt: text }, [], title => title > folded(text)],
      [{ lte: text }, [], title => title <= folded(text)],
      [{}, [{ anyOf: [text, text.toUpperCase()] }], title => title === folded(text)],
    ])
    return within(given, eq, ({ title }) => (holds(folded(title)) ? [[folded(title)]] : []))
  }
  const values = someOf(random, kind === 'byState' ? states : tags)
  const gte = random.pick([undefined, 1, 2])
  return within(gte === undefined ? {} : { gte }, [{ anyOf: values }], post => {
    const isIn = (kind === 'byState' ? [post.state] : post.tags).some(value => values.includes(value))
    return isIn && (gte === undefined || (post.rank ?? -1) >= gte) ? [[post.rank]] : []
  })
}

const conditions: readonly (readonly [object, (post: Post) => boolean])[] = [
  [{ state: 'todo' }, ({ state }) => state === 'todo'],
  [{ state: { not: 'done' }, amount: { gte: 0 } }, ({ state, amount }) => state !== 'done' && amount >= 0],
  [{ rank: { lt: 2 } }, ({ rank }) => rank !== undefined && rank < 2],
  [{ author: null }, ({ author }) => author === undefined],
  [{ tags: { anyOf: ['tea', 'milk'] } }, post => post.tags.includes('tea') || post.tags.includes('milk')],
  [{ title: { startsWith: 'ca' } }, ({ title }) => title.startsWith('ca')],
]

function ordered<T extends Person | Post>(documents: readonly T[], { placesOf }: Selection<T>, reverse: boolean): T[] {
  const places = documents.flatMap(one => placesOf(one).map(place => ({ one, place: [...place, one.id] })))
  places.sort((a, b) => compare(a.place, b.place) * (reverse ? -1 : 1))
  return [...new Set(places.map(({ one }) => one))]
}

export function randomQuery(random: SeededRandom, isNarrow: boolean): Query {
  const reverse = random.chance(0.3)
  const limit = random.pick([undefined, 1, 2, 4])
  if (!isNarrow && random.chance(0.1)) {
    const anyOf = someOf(random, mails)
    const placesOf = ({ mail = '' }: Person) => (anyOf.map(folded).includes(folded(mail)) ? [[]] : [])
    const given = { index: 'byMail', eq: [{ anyOf }], reverse, limit }
    return { collection: 'people', given, limit, rows: ({ people }) => ordered(people, { given, placesOf }, reverse) }
  }
  const selection = selectionOfPosts(random, isNarrow)
  const [where, holds] = random.chance(0.4) ? random.pick(conditions) : [{}, () => true]
  const includes = random.chance(0.4)
  return {
    collection: 'posts',
    given: { ...selection.given, where, reverse, limit, ...(includes && { include: { author: true } }) },
    limit,
    rows: ({ posts, people }) =>
      ordered(posts.filter(holds), selection, reverse).map(post => {
        const author = people.find(({ id, team }) => id === post.author && (!isNarrow || team === 'us'))
        return includes ? { ...post, author } : post
      }),
  }
}

export interface Total {
  readonly name: string
  readonly values: readonly (string | null)[]
  sum(state: State): number
}

export function randomTotal(random: SeededRandom, isNarrow: boolean): Total {
  const [owner, state, tag] = [isNarrow ? 'me' : random.pick(owners), random.pick(states), random.pick(tags)]
  const own = ({ posts }: State) => posts.filter(post => post.owner === owner)
  return random.pick<Total>([
    { name: 'inState', values: [owner, state], sum: all => own(all).filter(post => post.state === state).length },
    { name: 'balance', values: [owner], sum: all => sumOf(own(all)) },
    { name: 'tagged', values: [owner, tag], sum: all => sumOf(own(all).filter(post => post.tags.includes(tag))) },
  ])
}
