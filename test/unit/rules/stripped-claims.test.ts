/** ENTRY2: reading a claim throws if the token has it, and the schema's output does not. */
import { isDeepStrictEqual } from 'node:util'
import type { StandardSchemaV1 } from '@standard-schema/spec'
import { type } from 'arktype'
import { UnsecuredJWT } from 'jose'
import * as v from 'valibot'
import { describe, expect, test } from 'vitest'
import { z } from 'zod'
import type { Who } from '../../../src/api/types.ts'
import { defaultLimits } from '../../../src/hosting/sync/rules/limits.ts'
import { identityOf } from '../../../src/hosting/sync/rules/strict/identity.ts'
import { encodeValue } from '../../../src/kv/encoding/value-encode.ts'
import { strict } from '../../support/open-rules.ts'

/** Without a type, as in rules that are written in JavaScript. */
async function claimsOf(schema: StandardSchemaV1, claims: Who['claims']) {
  const rules = { ...strict, version: 1, claims: schema }
  const clock = { now: () => 0, after: () => () => {} }
  const report = (error: unknown) => expect.unreachable(`${error} ${Object(error).cause}`)
  const who = await identityOf({ rules, limits: defaultLimits, clock, report }, { id: 'app:a', claims }, { by: 'app' })
  return Object(who.claims)
}

const stripped = (path: string) => `who.claims.${path} is in the token, but the schema "claims" strips it`
const validating = (validate: (claims: Record<string, unknown>) => object): StandardSchemaV1 => ({
  '~standard': { version: 1, vendor: 'test', validate: claims => ({ value: validate(Object(claims)) }) },
})

describe('of each kind of schema', () => {
  const inZod = z.object({ meta: z.object({ role: z.string() }), teams: z.array(z.object({ id: z.number() })) })
  const declared = { meta: { role: 'staff' }, teams: [{ id: 1 }, { id: 2 }] }
  const token = { banned: true, meta: { role: 'staff', banned: false }, teams: [{ id: 1 }, { id: 2, banned: 0 }] }

  describe.each<[string, StandardSchemaV1]>([
    ['zod', inZod],
    ['async zod', inZod.refine(async () => true)],
    ['a union', z.union([z.object({ service: z.string() }), inZod])],
    ['a transform', z.looseObject({}).transform(claims => inZod.parse(claims))],
    ['valibot', v.object({ meta: v.object({ role: v.string() }), teams: v.array(v.object({ id: v.number() })) })],
    [
      'ArkType',
      type({ meta: { role: 'string' }, teams: type({ id: 'number' }).array() }).onDeepUndeclaredKey('delete'),
    ],
    [
      'one that edits its input',
      validating(claims => {
        for (const part of [claims, claims['meta'], Object(claims['teams'])[1]])
          for (const name of ['banned', 'then', 'toJSON', 'constructor']) delete part[name]
        return claims
      }),
    ],
  ])('%s', (_, schema) => {
    test('a stripped claim throws with its path, and one that the token lacks is undefined', async () => {
      const claims = await claimsOf(schema, token)
      expect(() => claims.banned).toThrow(stripped('banned'))
      expect(() => claims.meta.banned).toThrow(stripped('meta.banned'))
      expect(() => claims.teams[1].banned).toThrow(stripped('teams[1].banned'))
      expect(() => claims.banned).toThrow(TypeError)
      expect([claims.other, claims.meta.other, claims.teams[0].banned]).toEqual([undefined, undefined, undefined])
    })

    test('a test for a stripped claim throws, or does not find it', async () => {
      const claims = await claimsOf(schema, token)
      expect(() => 'banned' in claims).toThrow(stripped('banned'))
      expect(() => 'banned' in claims.teams[1]).toThrow(stripped('teams[1].banned'))
      expect(Object.hasOwn(claims, 'banned')).toBe(false)
      expect(['meta' in claims, 'other' in claims, 'toString' in claims]).toEqual([true, false, true])
    })

    test('the claims are plain data', async () => {
      const claims = await claimsOf(schema, { ...token, toJSON: 1, constructor: 1, ...JSON.parse('{ "then": 1 }') })
      for (const copy of [claims, { ...claims }, structuredClone(claims), JSON.parse(JSON.stringify(claims))])
        expect(copy).toEqual(declared)
      expect(isDeepStrictEqual(claims, declared)).toBe(true)
      expect(UnsecuredJWT.decode(new UnsecuredJWT(claims).encode()).payload).toEqual(declared)
      expect(encodeValue(claims)).toEqual(encodeValue(structuredClone(claims)))
    })
  })
})

test('a user does not pass for the variant of a union that has refused the claim', async () => {
  const schema = z.union([z.object({ role: z.literal('admin') }), z.object({ sub: z.string() })])
  expect('role' in (await claimsOf(schema, { sub: 'a', role: 'admin' }))).toBe(true)
  const viewer = await claimsOf(schema, { sub: 'a', role: 'viewer' })
  expect(() => 'role' in viewer).toThrow(stripped('role'))
})

test('no depth is too great', async () => {
  const nested = (depth: number, inner: object): Who['claims'] => ({
    a: depth === 1 ? inner : nested(depth - 1, inner),
  })
  let claims = await claimsOf(
    validating(() => nested(30, {})),
    nested(30, { banned: true }),
  )
  while (claims.a !== undefined) claims = claims.a
  expect(() => claims.banned).toThrow(stripped(`${'a.'.repeat(30)}banned`))
})

describe('in a list that the schema changes', () => {
  const team = z.object({ id: z.string(), admin: z.boolean().optional() })
  type Team = z.infer<typeof team>
  const teams = [{ id: 'C', admin: true }, null, { id: 'B', banned: true }, { id: 'A' }]

  test.each<[string, (all: Team[]) => Team[]]>([
    ['sorted', all => [all[1]!, all[2]!, all[0]!]],
    ['filtered', all => all.filter(({ admin }) => !admin)],
    ['extended', all => [all[1]!, all[2]!, all[0]!, all[0]!]],
    ['given defaults', all => all.slice(1).map(one => ({ ...one, since: 0 }))],
  ])('each element has the claims of its source: %s', async (_, change) => {
    const { teams: found } = await claimsOf(z.object({ teams: z.array(team).transform(change) }), { teams })
    expect(() => found[0].banned).toThrow(stripped('teams[0].banned'))
    expect([found[0].admin, found[1].admin, found[1].banned]).toEqual([undefined, undefined, undefined])
  })

  test('converted elements are known by their positions, or else have the claims of all', async () => {
    const converted = z.array(team.extend({ id: z.string().toLowerCase() }))
    const { teams: all } = await claimsOf(z.object({ teams: converted }), { teams })
    expect(() => all[1].banned).toThrow(stripped('teams[1].banned'))
    expect([all[1].admin, all[2].banned]).toEqual([undefined, undefined])
    const { teams: some } = await claimsOf(z.object({ teams: converted.transform(all => all.slice(1)) }), { teams })
    expect(() => some[0].banned).toThrow(stripped('teams[0].banned'))
  })
})

test('a claim that is empty, or that the schema returns as undefined, is undefined', async () => {
  const schema = z
    .object({ age: z.number().optional().catch(undefined) })
    .transform(all => ({ ...all, mail: undefined }))
  const claims = await claimsOf(schema, { age: 'old', mail: 'a@example.org', phone: '', org: null })
  expect([claims.age, claims.mail, claims.phone, claims.org]).toEqual(Array(4).fill(undefined))
})

test('a frozen output stays frozen, and a shared one is left as it is', async () => {
  const shared = Object.freeze({ teams: Object.freeze([Object.freeze({ id: 1 })]) })
  const schema = validating(() => shared)
  const claims = await claimsOf(schema, { banned: true, teams: [{ id: 1, banned: true }] })
  expect(() => claims.teams[0].banned).toThrow(stripped('teams[0].banned'))
  expect([claims, claims.teams, claims.teams[0]].every(Object.isFrozen)).toBe(true)
  expect((await claimsOf(schema, {})).banned).toBeUndefined()
})

test('an instance keeps its class, and an object may lack a prototype', async () => {
  class Account {
    readonly #role = 'staff'
    readonly meta = Object.create(null)
    get role() {
      return this.#role
    }
  }
  const claims = await claimsOf(
    validating(() => new Account()),
    { role: 'x', banned: true, meta: { banned: true } },
  )
  expect([claims.role, claims instanceof Account]).toEqual(['staff', true])
  expect(() => claims.banned).toThrow(stripped('banned'))
  expect(() => claims.meta.banned).toThrow(stripped('meta.banned'))
})

test('an instance that users share is guarded once for each claim', async () => {
  const shared = new (class Account {})()
  const schema = validating(() => shared)
  for (const token of [{ banned: true }, { locked: true }]) await claimsOf(schema, token)
  const guard: unknown = Object.getPrototypeOf(shared)
  const claims = await claimsOf(schema, { banned: true, locked: true })
  expect(Object.getPrototypeOf(claims) === guard).toBe(true)
  expect(() => 'banned' in claims).toThrow(stripped('banned'))
})

test('what the schema passes on is unchanged, also with cycles', async () => {
  const account = { since: new Date(1), teams: [{}] }
  account.teams.push({ account })
  const claims = await claimsOf(z.object({ account: z.unknown() }), { account, banned: true })
  expect(claims.account.teams[1].account).toBe(claims.account)
  expect(claims.account.since).toEqual(new Date(1))
})
