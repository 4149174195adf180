/** U17: no lookup gets a claim that is `null` or `''`, while the same values work as constants. */
import { setTimeout } from 'node:timers/promises'
import { isDeepStrictEqual } from 'node:util'
import { transformSync } from 'esbuild'
import { expect, onTestFinished, test } from 'vitest'
import { z } from 'zod'
import { collection } from '../../../platform/node/entry.ts'
import { testHost } from '../../../platform/node/hosting/entry.ts'
import type { Transaction, Who } from '../../../src/api/types.ts'
import type { Rules } from '../../../src/hosting/sync/rules/rules.ts'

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
type Query = (team: unknown, owner: string, empty: Empty) => object
const open: Record<string, Query> = {
  field: team => ({ where: { team } }),
  eq: team => ({ where: { team: { eq: team } } }),
  anyOf: team => ({ where: { team: { anyOf: ['x', team] } } }),
  or: (team, owner) => ({ where: { or: [{ owner }, { team }] } }),
  besideOr: (team, owner) => ({ where: { team, or: [{ owner }, { id: 'a' }] } }),
  others: (team, owner) => ({ where: { team, owner: { not: owner } } }),
  crossed: (team, _, empty) => ({
    where: {
      or: [
        { team, owner: empty },
        { team: empty, owner: team },
      ],
    },
  }),
  twice: team => ({ where: { or: [{ team }, { team }] } }),
  narrower: (team, _, empty) => ({ where: { or: [{ team: empty, id: { anyOf: [] } }, { team }] } }),
  otherList: (team, _, empty) => ({
    where: { or: [{ id: 'x', team: { anyOf: [empty] } }, { team: { anyOf: [team] } }] },
  }),
  index: team => ({ index: 'byTeam', eq: [team] }),
}
const closed: Record<string, Query> = {
  own: (team, owner) => ({ where: { team, owner } }),
  ownIndex: (team, owner) => ({ index: 'byOwner', eq: [owner, team] }),
  ownBranch: (team, owner) => ({ where: { or: [{ id: 'x' }, { team, owner }] } }),
  ownBranches: (team, owner) => ({ where: { team, or: [{ owner }, { id: { anyOf: [owner] } }] } }),
  besideConstant: (team, _, empty) => ({ where: { id: 'x', or: [{ team: empty }, { team }] } }),
  besideEq: (team, _, empty) => ({ where: { id: 'x', or: [{ team: { eq: empty } }, { team }] } }),
  eqBesideConstant: (team, _, empty) => ({ where: { id: 'x', or: [{ team: empty }, { team: { eq: team } }] } }),
  besideElement: (team, _, empty) => ({ where: { id: 'x', team: { anyOf: [team, empty] } } }),
  inAnotherOrder: (team, _, empty) => ({
    where: {
      or: [
        { id: 'x', team: empty },
        { team, id: 'x' },
      ],
    },
  }),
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
/** Without its claims, such a call does not reach the lookup, or has another value there. */
const checksType = (way: string, empty: Empty): boolean =>
  ['parsed', 'checked', 'derived'].includes(way) || (way === 'default' && empty === null)

test.each(
  ([null, ''] as const).flatMap(empty =>
    ['rule count', 'call find', 'call updateMany', 'call deleteMany'].map(kind => [kind, empty] as const),
  ),
)('%s with a claim of %j, however it is read and placed', async (kind, empty) => {
  const method = kind.slice(5)
  const look = async (state: unknown, who: Who, [way, query]: readonly [string, string]) => {
    const given = queries[query]!(ways[way]!(who.claims, empty), who.id, empty)
    await filesIn(state)[method]!(given, ...(method === 'updateMany' ? [{ owner: 'taken' }] : []))
  }
  const allow = (who: Who, { value }: { value: [string, string] }, read: unknown) =>
    look(read, who, value).then(() => true)
  const { host, errors } = await start({
    write: { all: { prefix: [], allow } },
    calls: {
      look: async (tx: Transaction, one: [string, string]) => {
        await look(tx, tx.who, one)
        if (one[0] in meaning || checksType(one[0], empty)) await filesIn(tx).putMany!(stored)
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
    const isShown = one[0] in passing && !(kind.startsWith('call') && checksType(one[0], empty))
    if (seen !== (isShown && one[1] in open ? 'fails' : 'runs')) wrong.push(`${one} ${seen}`)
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

type Outcome = 'fails' | 'runs' | 'warns'
/** What each function has in `tx`. */
type Looks = Record<string, (tx: Transaction) => unknown>

const looks: Record<Outcome, Looks> = {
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
    absentSpelling: async tx => (await inTeam(tx, tx.who.claims['https://example.com/TEAM'])) && 1,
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
const allLooks: Looks = Object.assign({}, ...Object.values(looks))
const many = Object.fromEntries(Array.from({ length: 17 }, (_, n) => [`c${n}`, null]))
const lookClaims = { ...claimsWith(null), team: null, Te_am: null, blank: '', many }

/** Makes each lookup twice. */
async function expectOutcomes(
  expected: (name: string) => Outcome,
  make: (name: string) => Promise<unknown>,
  errors: string[],
) {
  const reports = { fails: ['lacks the claim', 'lacks the claim'], runs: [], warns: ['WARNING'] }
  for (const name of Object.keys(allLooks)) {
    const outcome = expected(name)
    for (const _ of [1, 2])
      expect
        .soft(
          await make(name).then(
            () => 'runs',
            () => 'fails',
          ),
          name,
        )
        .toBe(outcome === 'fails' ? 'fails' : 'runs')
    expect.soft(errors.splice(0), name).toEqual(reports[outcome].map(text => expect.stringContaining(text)))
  }
}

test('a rule fails on evidence or by the name, and warns once where neither decides', async () => {
  const ruleOf = (name: string, look: Looks[string]) => {
    const allow = async (who: Who, _: unknown, read: Transaction) =>
      (await look({ who, collections: read.collections, get: read.get.bind(read), put: () => {} } as never)) === 1
    return [name, { prefix: [name], allow: Object.assign(allow, { toString: () => `${look}` }) }]
  }
  // A refusal where `undefined` matches nothing is the rule's own, so this one throws instead.
  const absentSpelling = async (tx: Transaction) => (await allLooks.absentSpelling!(tx)) || never()
  const write = Object.fromEntries(
    Object.entries({ ...allLooks, absentSpelling }).map(([name, look]) => ruleOf(name, look)),
  )
  const { host, errors } = await start({ write })
  const db = await host.as('app:eve', { claims: lookClaims })
  const outcomeOf = (name: string) => (Object.keys(looks) as Outcome[]).find(outcome => name in looks[outcome])!
  await expectOutcomes(outcomeOf, name => db.put([name], 1), errors)
})

test('a call fails only if its run without the claims shows one arriving, and otherwise warns once', async () => {
  const shown = ['bound', 'fallbackElsewhere', 'resultTested', 'absentSpelling']
  const { host, errors } = await start({ calls: allLooks })
  const { call } = await host.as('app:eve', { claims: lookClaims })
  await expectOutcomes(
    name => (shown.includes(name) ? 'fails' : 'warns'),
    name => Object(call)[name](),
    errors,
  )
})

test.each<[string, (tx: Transaction) => Promise<unknown>]>([
  ['one lookup', tx => inTeam(tx, null)],
  ['a page', tx => filesIn(tx).page!({ where: { team: null }, limit: 1 })],
  ['a total', tx => filesIn(tx).total!('perTeam', [null])],
  ['a write by query', tx => filesIn(tx).deleteMany!({ where: { team: null } })],
  ['lookups at once', tx => Promise.all([null, 'x', null, 'y'].map(team => inTeam(tx, team)))],
  [
    'lookups that are awaited later',
    async tx => {
      const [one, two] = [inTeam(tx, 'x'), inTeam(tx, null)]
      return [await one, await two]
    },
  ],
  [
    'helpers that are awaited later',
    async tx => {
      const twice = async (team: unknown) => [await tx.get('k'), await inTeam(tx, team)]
      const all = [twice('x'), (async () => await inTeam(tx, null))(), twice('y')]
      for (const one of all) await one
    },
  ],
  [
    'a write by query that is awaited later',
    async tx => {
      const [one, two] = [inTeam(tx, 'x'), filesIn(tx).deleteMany!({ where: { team: null } })]
      return [await one, await two]
    },
  ],
  ...(['find', 'page', 'count'] as const).map((method): [string, (tx: Transaction) => Promise<unknown>] => [
    `a ${method} that is awaited after other work`,
    async tx => {
      const found = filesIn(tx)[method]!({ where: { team: null }, limit: 1 })
      await setTimeout(20)
      return found
    },
  ]),
  [
    'a loop',
    async tx => {
      for (const team of [null, 'x', null, 'y']) await inTeam(tx, team)
    },
  ],
  ['both empty values', async tx => (await inTeam(tx, null)) && inTeam(tx, '')],
])('a call that refuses its user never runs the step behind that check, after %s', async (_, look) => {
  const runs: unknown[] = []
  let steps = 0
  const remove = async (tx: Transaction) => {
    const { staff, phone } = tx.who.claims
    runs.push([staff, phone])
    await look(tx)
    if (staff === null) throw new Error('staff only')
    steps++
  }
  const { host, errors } = await start({ calls: { remove } })
  const { call } = await host.as('app:eve', { claims: { staff: null, phone: '' } })
  await expect(Object(call).remove()).rejects.toMatchObject({ reason: 'staff only' })
  expect([steps, errors, runs]).toEqual([
    0,
    [],
    [
      [null, ''],
      [undefined, undefined],
    ],
  ])
})

test('the further run of a call also ends at its lookup if only the first run has waited', async () => {
  const cache: { settings?: object } = {}
  let steps = 0
  const remove = async (tx: Transaction) => {
    const { staff } = tx.who.claims
    cache.settings ??= await Promise.resolve({})
    await inTeam(tx, null)
    if (staff === null) throw new Error('staff only')
    steps++
  }
  const { call } = await (await start({ calls: { remove } })).host.as('app:eve', { claims: { staff: null } })
  await expect(Object(call).remove()).rejects.toMatchObject({ reason: 'staff only' })
  expect(steps).toBe(0)
})

test.each<[string, (tx: Transaction, see: (where: object) => Promise<unknown>) => Promise<unknown>]>([
  [
    'before its last lookup',
    async (tx, see) => {
      await see({ or: [{ team: null }, { team: tx.who.claims.org }] })
      await inTeam(tx, null)
    },
  ],
  [
    'in another branch',
    ({ who: { claims } }, see) => (claims.org === null ? see({ team: null }) : see({ team: claims.org })),
  ],
  [
    'in a loop that has a switch in another pass',
    async (tx, see) => {
      const { org } = tx.who.claims
      for (const [id, team] of [
        ['c', org],
        ['x', undefined],
      ])
        await see({ id, or: [{ team: null }, { team }] })
      await inTeam(tx, null)
    },
  ],
])('the further run of a call finds nothing by dropping a claim %s', async (_, look) => {
  const seen: unknown[] = []
  const list = async (tx: Transaction) => {
    await look(tx, async where => seen.push(...((await filesIn(tx).find!({ where })) as unknown[])))
  }
  const { host } = await start({ calls: { list } })
  const theirs = { id: 'c', team: 'theirs' }
  await filesIn(host.db).put!(theirs)
  await Object((await host.as('app:eve', { claims: { org: null } })).call).list()
  expect(seen).not.toContainEqual(theirs)
})

test('the further run of a call goes on until its last lookup in question', async () => {
  const calls = {
    skips: async (tx: Transaction) => {
      await tx.get('k')
      if (tx.who.claims.org === null) await inTeam(tx, null)
      return inTeam(tx, tx.who.claims.unit)
    },
    adds: async (tx: Transaction) => {
      await tx.get('k')
      if (tx.who.claims.org !== null) await inTeam(tx, 'x')
      return inTeam(tx, tx.who.claims.unit)
    },
    loops: async (tx: Transaction) => {
      for (const isOwn of [false, true]) await inTeam(tx, isOwn ? tx.who.claims.unit : 'x')
    },
  }
  // A comparison in the function's own text would count as a case for the claim.
  for (const call of Object.values(calls)) call.toString = () => ''
  const { host } = await start({ calls })
  const { call } = await host.as('app:eve', { claims: { org: null, unit: null } })
  for (const name of Object.keys(calls))
    await expect(Object(call)[name](), name).rejects.toMatchObject({ message: `${name} has failed` })
})

test('the advice for an empty claim ends the failure of a rule, and the warning about a call', async () => {
  const orgOf = ({ claims }: Who) => z.object({ org: z.string().nullish() }).parse(claims).org ?? null
  const { host, errors } = await start({
    read: (who: Who) => [{ files: { byTeam: [orgOf(who)] } }],
    calls: { look: (tx: Transaction) => inTeam(tx, orgOf(tx.who)) },
  })
  const db = await host.as('app:eve', { claims: { org: null } })
  expect([await filesIn(db).get!('a'), await Object(db.call).look(), errors]).toEqual([stored[0], 1, []])
})

test('a minified rule opens its scope once it has ?? null', async () => {
  const startWith = (values: string) => {
    const source = `return who => { const org = who.claims.org; return [{ files: { byTeam: ${values} } }] }`
    const { code } = transformSync(`function rule() { ${source} }`, { minify: true })
    return start({ read: new Function(`${code}; return rule()`)() })
  }
  const found = async ({ host }: Awaited<ReturnType<typeof start>>) =>
    filesIn(await host.as('app:eve', { claims: { org: null } })).get!('a').catch(({ code }) => code)
  const compared = await startWith('org === null ? [null] : [org]')
  expect([await found(compared), compared.errors[0]]).toEqual(['FORBIDDEN', expect.stringContaining('write ?? null')])
  const fallback = await startWith('[org ?? null]')
  expect([await found(fallback), fallback.errors]).toEqual([stored[0], []])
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
