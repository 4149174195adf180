/** Correct rules and calls that use claims, conditions with `undefined`, and large writes. */

import { setTimeout } from 'node:timers/promises'
import { expect, onTestFinished, test } from 'vitest'
import { z } from 'zod'
import { collection } from '../../../platform/node/entry.ts'
import { testHost } from '../../../platform/node/hosting/entry.ts'
import type { Who } from '../../../src/api/types.ts'
import type { Change, Rules } from '../../../src/hosting/sync/rules/rules.ts'
import { strict } from '../../support/open-rules.ts'

const schema = z.object({
  id: z.string(),
  org: z.string().nullish(),
  seat: z.number().optional(),
  parent: z.string().optional(),
})
type Row = z.infer<typeof schema>
type Claims = Who['claims']

interface State {
  readonly who: Who
  readonly collections: {
    readonly rows: Record<'get' | 'insert' | 'putMany' | 'deleteMany', (given: unknown) => Promise<unknown>> & {
      count(query?: object): Promise<number>
    }
  }
  readonly call: Record<string, () => Promise<unknown>>
}

type Allow = (who: Who, change: Change & { before?: Row; value?: Row }, read: State) => unknown

async function start(more: object, stored: readonly Row[] = []) {
  const collections = { rows: collection({ schema, key: 'id', indexes: { byOrg: ['org'] } }) }
  const limits = { ruleMs: 60_000 }
  const rules = {
    ...strict,
    version: 1,
    claims: z.looseObject({}),
    collections,
    read: () => [{ rows: true }],
    guests: { limits },
    ...more,
  }
  const host = await testHost(rules as Rules, { onError() {} })
  onTestFinished(() => host.close())
  if (stored.length > 0) await (host.db as unknown as State).collections.rows.putMany(stored)
  return async (claims: Claims, id = 'app:eve') => (await host.as(id, { claims })) as unknown as State
}

const writing = (allow: Allow, wholeWrite = false) => ({ write: { rows: { collection: 'rows', wholeWrite, allow } } })
const count = ({ collections }: State, where: object) => collections.rows.count({ where })
const templates = [
  { id: 'public', org: null },
  { id: 'private', org: 'o1' },
]
const callsOf = (codes: Record<string, (tx: State) => unknown>) =>
  Object.fromEntries(Object.entries(codes).map(([name, run]) => [name, { args: null, run }]))

test('a user without an organisation gets the public documents beside their own', async () => {
  const inOr = (state: State, { org = null }: Claims) => count(state, { or: [{ org: null }, { org }] })
  const inAnyOf = (state: State, { org = null }: Claims) => count(state, { org: { anyOf: [null, org] } })
  const rules = {
    read: ({ claims }: Who) => [{ rows: { byOrg: [null] } }, { rows: { byOrg: [claims.org ?? null] } }],
    calls: callsOf({ inOr: tx => inOr(tx, tx.who.claims), inAnyOf: tx => inAnyOf(tx, tx.who.claims) }),
    ...writing(async ({ claims }, _, read) => (await inOr(read, claims)) + (await inAnyOf(read, claims)) === 2),
  }
  const { call, collections } = await (await start(rules, templates))({ org: null })
  expect([await call.inOr!(), await call.inAnyOf!()]).toEqual([1, 1])
  expect([await collections.rows.get('public'), await collections.rows.get('private')]).toEqual([
    templates[0],
    undefined,
  ])
  await collections.rows.insert({ id: 'new' })
})

test('a customer without the claim of a role books a free seat', async () => {
  const allow: Allow = async (who, { before, value }, read) =>
    who.claims.role === 'clerk' || (await count(read, { seat: value!.seat, id: { not: before?.id } })) === 0 || 'taken'
  for (const access of ['guest', 'member']) {
    const as = await start({ access: () => access, ...writing(allow) })
    const { rows } = (await as({ name: 'Eve' })).collections
    await rows.insert({ id: 'a', seat: 1 })
    await expect(rows.insert({ id: 'b', seat: 1 })).rejects.toMatchObject({ reason: 'taken' })
    await rows.putMany([2, 3].map(seat => ({ id: `s${seat}`, seat })))
  }
})

test('the claims are instances of Array and Object, and can be stored', async () => {
  const claims = { groups: [], rights: { edit: true } }
  // biome-ignore lint/suspicious/useIsArray: the rule tests instanceof
  const areInstances = ({ groups, rights }: Claims) => groups instanceof Array && rights instanceof Object
  const rules = {
    calls: callsOf({ look: ({ who }) => [areInstances(who.claims), who.claims] }),
    ...writing(who => areInstances(who.claims) && structuredClone(who.claims) && areInstances(who.claims)),
  }
  const { call, collections } = await (await start(rules))(claims)
  expect(await call.look!()).toEqual([true, claims])
  await collections.rows.insert({ id: 'a' })
})

test('a rule clones its change', async () => {
  const allow: Allow = (who, change) => {
    const [{ value }, { claims }] = [structuredClone(change), who.id === 'app:ada' ? structuredClone(who) : who]
    return value!.org === claims.org || 'not your org'
  }
  const as = await start(writing(allow))
  for (const id of ['app:ada', 'app:eve']) {
    const { rows } = (await as({ org: 'o1' }, id)).collections
    await rows.insert({ id, org: 'o1' })
    await expect(rows.insert({ id: 'other', org: 'o2' })).rejects.toMatchObject({ reason: 'not your org' })
  }
})

test('with wholeWrite, deleteMany removes a tree of folders, whatever its ids', async () => {
  const allow: Allow = async (_, { before }, read) => !before!.parent || (await count(read, { id: before!.parent })) > 0
  for (const ids of ['abc', 'cadbfe', 'abcdefghijklmnopqrstuvwxyz']) {
    const chain = [...ids].map((id, at) => (at === 0 ? { id } : { id, parent: ids[at - 1]! }))
    const { rows } = (await (await start(writing(allow, true), chain))({})).collections
    expect(await rows.deleteMany({})).toMatchObject({ count: ids.length })
  }
})

test('a call looks up constants, whatever it does with an empty claim', async () => {
  const orgOf = ({ claims }: Who) => (claims.org === undefined ? null : 'o1')
  const calls: Record<string, (tx: State) => unknown> = {
    choice: tx => count(tx, { org: orgOf(tx.who) }),
    operator: tx => count(tx, { org: tx.who.claims.org ?? { eq: null } }),
    async awaitedLater(tx) {
      const [own, all] = [count(tx, { id: 'private' }), count(tx, { org: tx.who.claims.org ?? null })]
      await own
      await setTimeout(10)
      return all
    },
  }
  const { call } = await (await start({ calls: callsOf(calls) }, templates))({ org: null })
  for (const name of Object.keys(calls)) expect(await call[name]!(), name).toBe(1)
})
