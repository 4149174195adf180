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

const count = (tx: Transaction, query: object) => filesIn(tx).count!(query)
const inTeam = (tx: Transaction, team: unknown) => count(tx, { where: { team } })
const parsed = (tx: Transaction, name: string, type: z.ZodType) => type.nullable().parse(tx.who.claims[name])
const fixed = z.enum(['x'])
const orEmpty = (org: unknown) => org ?? { eq: null }

test('a call fails on evidence or by the name, and warns once where neither decides', async () => {
  const calls: Record<string, Record<string, (tx: Transaction) => unknown>> = {
    fails: {
      number: tx => inTeam(tx, parsed(tx, 'org', z.number())),
      address: tx => inTeam(tx, parsed(tx, 'org', z.email())),
      url: tx => inTeam(tx, parsed(tx, 'org', z.url())),
      named: tx => inTeam(tx, parsed(tx, 'team', fixed)),
      spelling: tx => inTeam(tx, parsed(tx, 'Te_am', fixed)),
      bound: tx => count(tx, { index: 'byTeam', startsWith: tx.who.claims.blank }),
      fallbackElsewhere: tx => Promise.all([tx.put('k', tx.who.claims.org ?? null), inTeam(tx, tx.who.claims.org)]),
      otherTested: tx => tx.who.claims.team === null && inTeam(tx, tx.who.claims.org),
      resultTested: async tx => {
        const found = await filesIn(tx).find!({ where: { team: tx.who.claims.team } })
        return (found as { team?: unknown }[]).filter(file => file.team === null).length
      },
      comment: Object.assign((tx: Transaction) => inTeam(tx, schema.parse(tx.who.claims).org), {
        toString: () => 'tx => { // Has the user claims.org?\n return inTeam(tx, schema.parse(tx.who.claims).org) }',
      }),
      otherPurpose: tx => {
        const { org } = schema.parse(tx.who.claims)
        if (org && tx.who.id === 'a') throw new Error('is this the right org?')
        return count(tx, { where: { team: org, owner: { not: tx.who.id }, gone: null } })
      },
      otherFallback: async tx => {
        const user = schema.parse(tx.who.claims)
        if (!user) throw new Error('sign in')
        const found = (await filesIn(tx).find!({ where: { team: user.org } })) as Record<string, unknown>[]
        return found.filter(file => file.org !== null).map(file => file.owner ?? null)
      },
      absentSpelling: tx => inTeam(tx, tx.who.claims['https://example.com/TEAM']),
    },
    runs: {
      eq: tx => parsed(tx, 'team', fixed) ?? inTeam(tx, { eq: null }),
      branch: tx => (tx.who.claims.team === null ? inTeam(tx, null) : inTeam(tx, tx.who.claims.team)),
      parsedBranch: async tx => {
        const team = parsed(tx, 'team', z.string())
        await tx.get('k')
        return team ? count(tx, { index: 'byTeam', eq: [team] }) : inTeam(tx, null)
      },
      helper: tx => inTeam(tx, orEmpty(schema.parse(tx.who.claims).org)),
      many: tx => z.record(z.string(), z.string().nullable()).parse(tx.who.claims.many) && inTeam(tx, null),
    },
    warns: {
      unknown: tx => inTeam(tx, parsed(tx, 'org', fixed)),
      fallback: tx => inTeam(tx, schema.parse(tx.who.claims).org ?? null),
      choice: tx => {
        const { org } = schema.parse(tx.who.claims)
        return count(tx, { where: org ? { team: org } : { team: null } })
      },
      assigned: tx => {
        const { org } = schema.parse(tx.who.claims)
        const where: { team: string | null } = { team: null }
        if (org) where.team = org
        return count(tx, { where })
      },
      indirect: tx => {
        const result = schema.safeParse(tx.who.claims)
        const { org: own } = result.data!
        return inTeam(tx, own ?? null)
      },
      inner: tx => {
        const { org } = schema.parse(tx.who.claims)
        const team = () => {
          if (!org) return null
          return org
        }
        return inTeam(tx, team())
      },
      tooMany: tx => z.record(z.string(), fixed.nullable()).parse(tx.who.claims.many) && inTeam(tx, null),
    },
  }
  const { host, errors } = await start({ calls: Object.assign({}, ...Object.values(calls)) })
  const many = Object.fromEntries(Array.from({ length: 17 }, (_, n) => [`c${n}`, null]))
  const { call } = await host.as('app:eve', {
    claims: { ...claimsWith(null), team: null, Te_am: null, blank: '', many },
  })
  const reports = { fails: ['lacks the claim', 'lacks the claim'], runs: [], warns: ['WARNING'] }
  for (const [outcome, texts] of Object.entries(reports))
    for (const name of Object.keys(calls[outcome]!)) {
      for (const _ of [1, 2])
        expect.soft(await Object(call)[name]().catch(Object), name).toEqual(outcome === 'fails' ? expect.any(Error) : 1)
      expect.soft(errors.splice(0), name).toEqual(texts.map(text => expect.stringContaining(text)))
    }
})

test.each<(who: Who) => object[]>([
  who => [{ files: { byTeam: [schema.parse(who.claims).org ?? null] } }],
  ({ claims }) => [{ files: { byTeam: claims.org === null ? [null] : [claims.org] } }],
  ({ claims: { org } }) => [{ files: { byTeam: org === null ? [null] : [org] } }],
  who => {
    const user = schema.parse(who.claims)
    if (!user.org) return [{ files: { byTeam: [null] } }]
    return [{ files: { byTeam: [user.org] } }]
  },
])('a scope opens if its rule has a case for the empty claim (%#)', async read => {
  const { host } = await start({ read })
  expect(await filesIn(await host.as('app:eve', { claims: claimsWith(null) })).get!('a')).toEqual(stored[0])
})

test('a further run that never ends fails neither a call nor a rule', async () => {
  const look = async (state: unknown, { claims }: Who) => {
    if (claims.org !== null) await new Promise(() => {})
    return (await inTeam(state as Transaction, null)) === 1
  }
  const { host } = await start({
    guests: { limits: { ruleMs: 400 } },
    write: { all: { prefix: [], allow: (who: Who, _: unknown, read: unknown) => look(read, who) } },
    calls: { look: (tx: Transaction) => look(tx, tx.who) },
  })
  const db = await host.as('app:eve', { claims: { org: null } })
  await Promise.all([db.put('a', 1), Object(db.call).look()])
})

test('the claims of a rule are deeply equal to their plain form', async () => {
  const claims = { roles: [], plan: { name: 'free' } }
  const allow = (who: Who) => isDeepStrictEqual(who.claims, claims)
  const { host } = await start({ write: { all: { prefix: [], allow } } })
  await (await host.as('app:eve', { claims })).put('a', 1)
})
