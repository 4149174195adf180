/** U17: no lookup gets a claim that is `null` or `''`, while the same values work as constants. */
import { isDeepStrictEqual } from 'node:util'
import { expect, onTestFinished, test } from 'vitest'
import { z } from 'zod'
import { collection } from '../../platform/node/entry.ts'
import { testHost } from '../../platform/node/hosting/entry.ts'
import type { Transaction, Who } from '../../src/api/types.ts'
import type { Rules } from '../../src/sync/rules/rules.ts'

const text = z.string().nullish()
const collections = {
  files: collection({
    schema: z.object({ id: z.string(), owner: text, team: text }),
    key: 'id',
    indexes: { byTeam: ['team'], byOwner: ['owner', 'team'] },
    totals: { perTeam: { by: ['team'] } },
  }),
}
const stored = [
  { id: 'a', owner: 'app:ada' },
  { id: 'b', owner: 'app:ada', team: '' },
]
type Files = Record<string, (...given: unknown[]) => Promise<unknown>>
type Empty = null | ''
type Claims = Who['claims']
const filesIn = (state: unknown): Files => Object(state).collections.files

async function start(rules: object) {
  const errors: string[] = []
  const onError = (error: unknown) => errors.push(`${error} ${(error as Error).cause}`)
  const host = await testHost({ version: 1, collections, ...rules } as Rules, { onError })
  onTestFinished(() => host.close())
  await filesIn(host.db).putMany!(stored)
  return { host, errors }
}

const claimsWith = (empty: Empty) => ({ org: empty, banned: empty, profile: { unit: empty }, units: [empty] })
const schema = z.object({ org: z.string().nullable(), banned: z.string().nullable() })
const never = (): never => {
  throw new Error('not this user')
}
type Way = (claims: Claims, empty: Empty) => unknown
const passing: Record<string, Way> = {
  direct: ({ org }) => org,
  nested: ({ profile }) => Object(profile).unit,
  element: ({ units }) => Object(units)[0],
  spread: claims => ({ ...claims }).org,
  clone: claims => structuredClone(claims).org,
  json: claims => JSON.parse(JSON.stringify(claims)).org,
  parsed: claims => schema.parse(claims).org,
  default: ({ org = 'none' }) => org,
  checked: ({ banned, org }) => (banned || org === undefined ? never() : org),
  derived: ({ org }) => (typeof org === 'string' ? org.toUpperCase() : org === null ? org : never()),
}
const meaning: Record<string, Way> = {
  constant: (_, empty) => empty,
  beside: ({ banned }, empty) => (banned ? never() : empty),
  fallback: ({ org }, empty) => org ?? empty,
  schema: (claims, empty) => schema.parse(claims) && empty,
  strict: (claims, empty) => z.object({ org: z.literal(empty) }).parse(claims) && empty,
}
type Query = (team: unknown, owner: string) => object
const open: Record<string, Query> = {
  field: team => ({ where: { team } }),
  eq: team => ({ where: { team: { eq: team } } }),
  anyOf: team => ({ where: { team: { anyOf: ['x', team] } } }),
  or: (team, owner) => ({ where: { or: [{ owner }, { team }] } }),
  besideOr: (team, owner) => ({ where: { team, or: [{ owner }, { id: 'a' }] } }),
  others: (team, owner) => ({ where: { team, owner: { not: owner } } }),
  index: team => ({ index: 'byTeam', eq: [team] }),
}
const closed: Record<string, Query> = {
  own: (team, owner) => ({ where: { team, owner } }),
  ownIndex: (team, owner) => ({ index: 'byOwner', eq: [owner, team] }),
  ownBranch: (team, owner) => ({ where: { or: [{ id: 'x' }, { team, owner }] } }),
  ownBranches: (team, owner) => ({ where: { team, or: [{ owner }, { id: { anyOf: [owner] } }] } }),
  negated: team => ({ where: { id: 'x', team: { not: team } } }),
}
const [ways, queries] = [
  { ...passing, ...meaning },
  { ...open, ...closed },
]
/** Each way meets each open place. A closed place has the same verdict for every way. */
const cases = [
  ...Object.keys(ways).flatMap(way => Object.keys(open).map(query => [way, query] as const)),
  ...Object.keys(closed).map(query => ['direct', query] as const),
]

test.each(
  ([null, ''] as const).flatMap(empty =>
    ['rule count', 'call find', 'call updateMany', 'call deleteMany'].map(kind => [kind, empty] as const),
  ),
)('%s with a claim of %j, however it is read and placed', async (kind, empty) => {
  const method = kind.slice(5)
  const look = async (state: unknown, who: Who, [way, query]: readonly [string, string]) => {
    const given = queries[query]!(ways[way]!(who.claims, empty), who.id)
    await filesIn(state)[method]!(given, ...(method === 'updateMany' ? [{ owner: 'taken' }] : []))
  }
  const allow = (who: Who, { value }: { value: [string, string] }, read: unknown) =>
    look(read, who, value).then(() => true)
  const { host, errors } = await start({
    write: { all: { prefix: [], allow } },
    calls: {
      look: async (tx: Transaction, one: [string, string]) => {
        await look(tx, tx.who, one)
        if (one[0] in meaning) await filesIn(tx).putMany!(stored)
      },
    },
  })
  const db = await host.as('app:eve', { claims: claimsWith(empty) })
  const wrong = []
  for (const one of cases) {
    const work: Promise<unknown> = kind.startsWith('rule') ? db.put('a', one) : Object(db.call).look(one)
    const seen = await work.then(
      () => 'runs',
      () => (errors.splice(0).join().includes('lacks the claim') ? 'fails' : 'throws'),
    )
    if (seen !== (one[0] in passing && one[1] in open ? 'fails' : 'runs')) wrong.push(`${one} ${seen}`)
  }
  expect(wrong).toEqual([])
  expect(await filesIn(host.db).find!()).toEqual(stored)
})

test.each<Empty>([null, ''])('scopes, totals and access with a claim of %j', async empty => {
  const count = (read: unknown, team: unknown) => filesIn(read).total!('perTeam', [team])
  const teamOf = ({ claims }: Who) => ways[claims.way as string]!(claims, empty)
  for (const rules of [
    { read: (who: Who) => [{ files: { byTeam: [teamOf(who)] } }, ['k']] },
    { read: (who: Who) => [{ files: { totals: { perTeam: [teamOf(who)] } } }, ['k']] },
    { read: (who: Who, read: unknown) => count(read, teamOf(who)).then(() => [['k']]) },
  ]) {
    const { host } = await start(rules)
    for (const way of Object.keys(ways)) {
      const db = await host.as(`app:${way}`, { claims: { ...claimsWith(empty), way } })
      expect(await db.get(['k', 1]).catch(({ code }) => code), way).toBe(way in passing ? 'FORBIDDEN' : undefined)
    }
  }
  const { host, errors } = await start({
    access: (who: Who, read: unknown) => count(read, who.claims.org).then(() => 'member'),
  })
  host
    .as('app:eve', { claims: claimsWith(empty) })
    .then(db => db.get('k'))
    .catch(() => {})
  await expect.poll(() => errors[0]).toContain('lacks the claim "org"')
})

test('a call runs again only for an empty claim that it has read, in its own state and without effect', async () => {
  let runs = 0
  const add = async (tx: Transaction, id: string) => {
    runs++
    await tx.put('n', ((await tx.get<number>('n', { forUpdate: true })) ?? 0) + 1)
    await filesIn(tx).insert!({ id })
    await filesIn(tx).count!({ where: { team: id === 'passed' || tx.who.claims.org ? tx.who.claims.org : null } })
  }
  const { host } = await start({ calls: { add } })
  const runsOf = async (id: string, claims: Claims) => {
    runs = 0
    await Object((await host.as(`app:${id}`, { claims })).call).add(id)
    return runs
  }
  expect([await runsOf('c', { org: 'x', unread: null }), await runsOf('d', { org: null })]).toEqual([1, 2])
  await expect(runsOf('passed', { org: null })).rejects.toMatchObject({ code: 'REFUSED' })
  expect(await host.db.get('n')).toBe(2)
})

test('the name decides if a schema accepts no other value, and a bound counts as a lookup', async () => {
  const strict = z.object({ team: z.email().nullable() })
  const count = (tx: Transaction, query: object) => filesIn(tx).count!(query)
  const calls = {
    named: (tx: Transaction) => count(tx, { where: strict.parse(tx.who.claims) }),
    meant: (tx: Transaction) => count(tx, strict.parse(tx.who.claims) && { where: { team: { eq: null } } }),
    bound: (tx: Transaction) => count(tx, { index: 'byTeam', startsWith: tx.who.claims.org }),
  }
  const { host } = await start({ calls })
  const call = Object((await host.as('app:eve', { claims: { team: null, org: '' } })).call)
  for (const name of ['named', 'bound']) await expect(call[name](), name).rejects.toMatchObject({ code: 'REFUSED' })
  expect(await call.meant()).toBe(1)
})

test('the claims of a rule are deeply equal to their plain form', async () => {
  const claims = { roles: [], plan: { name: 'free' } }
  const allow = (who: Who) => isDeepStrictEqual(who.claims, claims)
  const { host } = await start({ write: { all: { prefix: [], allow } } })
  await (await host.as('app:eve', { claims })).put('a', 1)
})
