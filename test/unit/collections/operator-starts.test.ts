/** An operator on an absent field starts from its constant default. */
import { randomUUID } from 'node:crypto'
import type { StandardSchemaV1 } from '@standard-schema/spec'
import { type } from 'arktype'
import * as v from 'valibot'
import { describe, expect, it } from 'vitest'
import { z } from 'zod'
import { z as z3 } from 'zod/v3'
import { arrayRemove, arrayUnion, editText, increment, patch } from '../../../src/app/collections/operators.ts'
import { committed, definitionOf, draftOf, opaque, type Row, ways } from './update-ways.ts'

const id = z.string()
const player = z.object({ lives: z.int().min(0).default(3), items: z.array(id).default(['map', 'key']) })
const game = z.object({ id, round: z.int().default(1), players: z.record(id, player).nullish() })
const games: Record<string, StandardSchemaV1> = {
  zod: game,
  'zod with a catchall': game.extend({ players: z.object({}).catchall(player).nullish() }),
  'zod with a preprocessing step': z.preprocess(value => value, game),
  'zod 3': z3.object({
    id: z3.string(),
    round: z3.number().default(1),
    players: z3
      .record(z3.object({ lives: z3.number().min(0).default(3), items: z3.array(z3.string()).default(['map', 'key']) }))
      .nullish(),
  }),
  valibot: v.object({
    id: v.string(),
    round: v.optional(v.number(), 1),
    players: v.nullish(
      v.record(
        v.string(),
        v.object({ lives: v.optional(v.number(), 3), items: v.optional(v.array(v.string()), ['map', 'key']) }),
      ),
    ),
  }),
  ArkType: type({
    id: 'string',
    round: 'number = 1',
    'players?': type({ '[string]': { lives: 'number = 3', items: ['string[]', '=', () => ['map', 'key']] } }).or(
      'null',
    ),
  }),
  'another validator': opaque(game),
}
const ofAda = (fields: Row): Row => ({ players: patch({ ada: patch(fields) }) })

describe.each(Object.entries(ways))('%s', (name, write) => {
  it.each(Object.entries(games))('starts from the defaults of %s, at any depth', async (_, schema) => {
    const definition = definitionOf(schema)
    const change = { round: increment(1), ...ofAda({ lives: increment(-1), items: arrayRemove('key') }) }
    const before = [{ id: 'a' }, { id: 'a', players: null }, { id: 'a', players: { ada: {} } }]
    for (const stored of name.endsWith('upsert') ? [...before, undefined] : before)
      expect(await write(definition, stored, change)).toEqual({
        id: 'a',
        round: 2,
        players: { ada: { lives: 2, items: ['map'] } },
      })
  })

  const pair = z.object({ a: z.int().default(1), b: z.int().default(1) })
  const kinds = z.discriminatedUnion('kind', [
    z.object({ kind: z.literal('cat'), lives: z.int().default(9) }),
    z.object({ kind: z.literal('dog'), lives: z.int().default(1) }),
  ])
  const withId = z.object({ id: id.default(randomUUID), a: z.int().default(1) })
  let count = 0
  it.each<[string, z.ZodType, unknown, unknown]>([
    ['a wrapped default', z.int().prefault(5).nullable().pipe(z.int()), increment(1), 6],
    ['a lazy one', z.lazy(() => z.int().default(5)), increment(1), 6],
    ['a large number', z.number().default(2e9), increment(-1), 2e9 - 1],
    ['a bigint', z.bigint().default(5n), increment(1n), 6n],
    ['a list', z.array(z.int()).default([5]), arrayUnion(1), [5, 1]],
    ['a text', id.default('a\nb\nc'), editText('a\nb\nc', 'a\nb\nd'), 'a\nb\nd'],
    ['an empty text', id.default(''), editText('a\nb\nc', 'a\nb\nd'), 'a\nb\nd'],
    ['the default of an object', pair.default({ a: 5, b: 5 }), patch({ a: increment(1) }), { a: 6, b: 5 }],
    ['an empty object', pair.default({} as never), patch({ a: increment(1) }), { a: 2, b: 1 }],
    ['a generated id', withId.prefault({ a: 5 }), patch({ a: increment(1) }), { id: expect.any(String), a: 6 }],
    ['a variant', kinds, patch({ kind: 'dog', lives: increment(1) }), { kind: 'dog', lives: 2 }],
    ['a required neighbour', pair.extend({ b: z.int() }), patch({ a: increment(1), b: increment(1) }), { a: 2, b: 1 }],
    ['a fallback', z.int().catch(5), increment(1), 1],
    ['a default and a fallback', z.int().default(5).catch(5), increment(1), 6],
    ['no default', z.int(), increment(1), 1],
    ['a counter', z.int().default(() => ++count), increment(1), 1],
    ['the clock', z.number().default(Date.now), increment(1), 1],
  ])('in a new entry with %s', async (_, n, operator, made) => {
    const definition = definitionOf(z.object({ id, players: z.record(id, z.object({ n })).optional() }))
    expect(await write(definition, { id: 'a' }, ofAda({ n: operator }))).toEqual({
      id: 'a',
      players: { ada: { n: made } },
    })
  })

  it('takes null for nothing, and leaves a stored value of another type to its error', async () => {
    const definition = definitionOf(game.extend({ round: z.int().nullable().default(5) }))
    expect(await write(definition, { id: 'a', round: null }, { round: increment(1) })).toEqual({ id: 'a', round: 1 })
    await expect(write(definition, { id: 'a', players: 7 }, ofAda({ lives: increment(1) }))).rejects.toThrow(
      'needs an object',
    )
  })
})

it('an asynchronous schema has its defaults, too', async () => {
  const definition = definitionOf(opaque(game.refine(async () => true)))
  expect(await ways.update(definition, { id: 'a' }, { round: increment(1) })).toEqual({ id: 'a', round: 2 })
})

it('each run of a draft gives a new entry the same generated id', async () => {
  const players = z.record(id, player.extend({ id: id.default(randomUUID) })).optional()
  const definition = definitionOf(z.object({ id, players }))
  const draft = draftOf(definition, 'update', ofAda({ lives: increment(-1) }))
  const run = () => committed(definition, draft, { id: 'a' })
  expect(await run()).toMatchObject({ players: { ada: { lives: 2 } } })
  expect(await run()).toEqual(await run())
})
