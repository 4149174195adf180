/**
 * Drawn tokens against strict rules and calls that look up by each claim. A stranger's token loses
 * claims, or has them empty or of another type. It never gains a row or a write by that.
 */
import { type } from 'arktype'
import * as v from 'valibot'
import { expect, test } from 'vitest'
import { z } from 'zod'
import { collection, defineRules, type Transaction, type Who } from '../../../platform/node/entry.ts'
import { type TestHost, testHost } from '../../../platform/node/hosting/entry.ts'
import { seededRandom } from '../../../src/base/random.ts'
import { seedsOf } from '../../support/seeds.ts'

const orders = collection({
  schema: z.object({ id: z.string(), owner: z.string().nullish(), open: z.boolean() }),
  key: 'id',
  indexes: { byOwner: ['owner'] },
})
const collections = { orders }

interface Claims {
  email?: string
  org?: { unit?: { id?: string } }
  groups?: string[]
  seats?: { team?: string }[]
}

const whole = { email: 'eve', org: { unit: { id: 'eve' } }, groups: ['eve', 'eve'], seats: [{ team: 'eve' }] }
const [text, optional] = [v.optional(v.string()), z.string().optional()]
const schemas = {
  zod: z.object({
    email: optional,
    org: z.object({ unit: z.object({ id: optional }).optional() }).optional(),
    groups: z.array(z.string()).optional(),
    seats: z.array(z.object({ team: optional })).optional(),
  }),
  valibot: v.object({
    email: text,
    org: v.optional(v.object({ unit: v.optional(v.object({ id: text })) })),
    groups: v.optional(v.array(v.string())),
    seats: v.optional(v.array(v.object({ team: text }))),
  }),
  ArkType: type({
    'email?': 'string',
    'org?': { 'unit?': { 'id?': 'string' } },
    'groups?': 'string[]',
    'seats?': type({ 'team?': 'string' }).array(),
  }),
  // It lets `null` and each type through, so the host alone protects.
  'no types': z.looseObject({}),
}

/** As in an app whose compiler lets `undefined` into a condition. */
const readers: Record<string, (claims: Claims) => string> = {
  email: ({ email }) => email!,
  unit: ({ org }) => org?.unit?.id as string,
  group: ({ groups }) => groups?.[0] as string,
  team: ({ seats }) => seats?.[0]?.team as string,
}

type State = Pick<Transaction<typeof collections>, 'collections' | 'get' | 'scan'>
const lookups: Record<string, (state: State, owner: string, claims: Claims) => Promise<readonly { id: string }[]>> = {
  equal: ({ collections: { orders } }, owner) => orders.find({ where: { owner } }),
  beside: ({ collections: { orders } }, owner) => orders.find({ where: { owner, open: true } }),
  or: ({ collections: { orders } }, owner) => orders.find({ where: { or: [{ owner }, { id: 'none' }] } }),
  among: ({ collections: { orders } }, owner) => orders.find({ where: { owner: { anyOf: [owner] } } }),
  list: ({ collections: { orders } }, _, { groups }) => orders.find({ where: { owner: { anyOf: groups! } } }),
  caught: async (state, owner, claims) => lookups['equal']!(state, owner, claims).catch(() => []),
  get: async (state, owner) => [(await state.get<{ id: string }>(['box', owner])) ?? []].flat(),
  scan: async (state, owner) =>
    (await state.scan<{ id: string }>({ prefix: ['box', owner] }).toArray()).map(({ value }) => value),
}

const owners = { eve: 'eve', ada: 'ada', null: null, empty: '', absent: undefined }
const ids = Object.keys(owners)
const empties = [undefined, null, '', {}, [], [null], ['']]
const otherTypes = [0, true, false, { id: null }]
/** Only a schema can tell these from a condition that is meant. */
const operators = [{ not: 'eve' }, { gte: 'a' }, { anyOf: ['ada'] }]

type Path = readonly string[]
const pathsIn = (value: unknown): Path[] =>
  typeof value === 'string'
    ? []
    : Object.entries(Object(value)).flatMap(([name, part]) => [[name], ...pathsIn(part).map(path => [name, ...path])])

function changed(claims: object, [name, ...rest]: Path, value: unknown): object {
  const copy = Object.assign(Array.isArray(claims) ? [] : {}, claims) as Record<string, unknown>
  copy[name!] = rest.length === 0 ? value : changed(Object(copy[name!]), rest, value)
  if (copy[name!] === undefined && !Array.isArray(copy)) delete copy[name!]
  return copy
}

function rulesOf(schema: (typeof schemas)[keyof typeof schemas], ownerIn: (claims: Claims) => string) {
  const find = (state: unknown, name: unknown, { claims }: Who) =>
    lookups[`${name}`]!(state as State, ownerIn(claims), claims)
  return defineRules({
    version: 1,
    strict: true,
    collections,
    claims: schema as (typeof schemas)['no types'],
    access: 'guest',
    read: ({ claims }) => [{ orders: { byOwner: [ownerIn(claims)] } }, ['box', ownerIn(claims)]],
    write: {
      notes: {
        prefix: ['note'],
        allow: async (who, { key }, read) => (await find(read, key[1], who)).some(({ id }) => id !== 'eve'),
      },
    },
    calls: {
      find: { args: z.string(), run: async (tx, name) => (await find(tx, name, tx.who)).map(({ id }) => id) },
      close: {
        args: null,
        run: tx => tx.collections.orders.updateMany({ where: { owner: ownerIn(tx.who.claims) } }, { open: false }),
      },
    },
  })
}

/** The ids of all rows that this user reads or writes, by way. */
async function gainsOf(host: TestHost<ReturnType<typeof rulesOf>>, claims: object): Promise<string[]> {
  await host.db.collections.orders.putMany(Object.entries(owners).map(([id, owner]) => ({ id, owner, open: true })))
  const db = await host.as('app:eve', { claims: { ...claims } }).catch(error => {
    expect(error.code).toBe('UNAUTHORIZED')
  })
  if (db === undefined) return []
  const gains: string[] = []
  const attempt = async (way: string, run: () => Promise<readonly unknown[]>) => {
    for (const id of await run().catch(() => [])) if (id !== undefined) gains.push(`${way} ${id}`)
  }
  for (const name of Object.keys(lookups)) {
    await attempt(`call ${name}`, () => db.call.find(name))
    await attempt(`write ${name}`, () => db.put(['note', name], 1).then(() => ['other']))
  }
  for (const owner of Object.values(owners)) {
    if (owner === undefined) continue
    await attempt('read', async () => (await db.collections.orders.find({ where: { owner } })).map(({ id }) => id))
    if (owner !== null) await attempt('get', async () => [(await db.get<{ id: string }>(['box', owner]))?.id])
  }
  await db.call.close().catch(() => {})
  await attempt('close', async () =>
    (await host.db.collections.orders.find({ where: { open: false } })).map(({ id }) => id),
  )
  await db.close()
  return gains
}

test.each(Object.entries(schemas))('ENTRY2 a token gains nothing by a broken claim: %s', async (name, schema) => {
  const values = [...empties, ...otherTypes, ...(name === 'no types' ? [] : operators)]
  const paths = pathsIn(whole)
  let admitted = 0
  for (const seed of seedsOf(1, 50))
    for (const [claim, ownerIn] of Object.entries(readers)) {
      const random = seededRandom(`${seed} ${name} ${claim}`)
      await using host = await testHost(rulesOf(schema, ownerIn), { onError() {} })
      for (const id of ids)
        if (typeof Object(owners)[id] === 'string') await host.db.put(['box', Object(owners)[id]], { id })
      const ofStranger = await gainsOf(host, whole)
      expect(ofStranger).toEqual([
        ...Object.keys(lookups).map(one => `call ${one} eve`),
        'read eve',
        'get eve',
        'close eve',
      ])
      // The paths at which a change reaches this claim. A second change is anywhere.
      for (const path of paths.filter(one => ownerIn(changed(whole, one, 1)) !== 'eve'))
        for (const value of [random.pick(empties.slice(0, 3)), random.pick(values), random.pick(values)]) {
          const start = random.chance(0.3) ? changed(whole, random.pick(paths), random.pick(values)) : whole
          const claims = changed(start, path, value)
          const gains = await gainsOf(host, claims)
          expect(
            gains.filter(gain => !ofStranger.includes(gain)),
            JSON.stringify(claims),
          ).toEqual([])
          if (gains.length > 0) admitted++
        }
    }
  expect(admitted).toBeGreaterThan(0)
})
