/** K17: `insertMany` and `putMany` beside the single calls, and what only they have. */

import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import * as fc from 'fast-check'
import { afterEach, describe, expect, it } from 'vitest'
import { z } from 'zod'
import type { CollectionDefinitions } from '../../../src/api/collection-types.ts'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { collection } from '../../../src/app/collections/define.ts'
import { catalogKey } from '../../../src/app/collections/format/layout.ts'
import { collectionLayer } from '../../../src/app/collections/layer.ts'
import type { HarmonyError } from '../../../src/base/errors.ts'
import { hexEncode } from '../../../src/base/hex.ts'
import { convertDocument } from '../../../src/index.ts'
import type { LocalCore } from '../../../src/kv/peer/local-core.ts'
import type { Core, CoreWrite } from '../../../src/kv/ports/ports.ts'
import { openLoneCore } from '../../support/lone-core.ts'
import { sleep } from '../../support/waiting.ts'

const schema = z.object({
  id: z.number(),
  mail: z.string().optional(),
  boss: z.number().optional(),
  days: z.number().default(1),
  text: z.string().optional(),
})
type Person = z.input<typeof schema>
const plain = { people: collection({ schema, key: 'id' }) }
const indexed = {
  schema,
  key: 'id',
  indexes: { mail: { on: ['mail'], unique: true }, days: ['days'], text: { words: ['text'] } },
  references: { boss: 'people' },
} as const
const bounded = { ...indexed, totals: { days: { by: ['text'], sum: 'days', min: 0, max: 6 } } } as const

const cores: LocalCore[] = []
afterEach(() => Promise.all(cores.splice(0).map(core => core.close())))

/**
 * An empty space that notes its reads and commits. A write for which `isHeld` is true never ends.
 */
async function watched() {
  const core = await openLoneCore()
  cores.push(core)
  const seen = { reads: 0, commits: [] as CoreWrite[], isHeld: (_: CoreWrite): boolean => false }
  const space: Core['space'] = encoded => {
    const inner = core.space(encoded)
    const getMany: Core['getMany'] = (keys, options) => {
      seen.reads++
      return inner.getMany(keys, options)
    }
    const write: Core['write'] = async request => {
      if (seen.isHeld(request)) return new Promise(() => {})
      const committed = await inner.write(request)
      if (request.ops.length > 0) seen.commits.push(request)
      return committed
    }
    return Object.create(inner, { getMany: { value: getMany }, write: { value: write } })
  }
  const over: Core = Object.create(core, { space: { value: space } })
  const open = <C extends CollectionDefinitions>(definitions: C) =>
    createDatabase(over, undefined, { collections: collectionLayer(definitions) }).space('team')
  return { seen, open }
}

const upTo = (length: number): Person[] => Array.from({ length }, (_, id) => ({ id }))
const sometimes = <T>(value: fc.Arbitrary<T>) => fc.oneof(fc.constant(undefined), value)
const person = fc.record({
  id: fc.nat(6),
  mail: sometimes(fc.constantFrom('m0', 'm1', 'm2', 'm3')),
  boss: sometimes(sometimes(fc.nat(3))),
  days: sometimes(fc.integer({ min: -1, max: 3 })),
  text: fc.constantFrom('red', 'red fox', 'fox'),
})
const call = fc.record({ verb: fc.constantFrom('insert', 'put', 'put'), list: fc.array(person, { maxLength: 5 }) })
type Call = typeof call extends fc.Arbitrary<infer T> ? T : never

/** Older code has stored three people, with a field that newer code does not know. */
async function upgraded(version: number) {
  const { seen, open } = await watched()
  const old = open({ people: collection({ schema: schema.extend({ extra: z.number() }), key: 'id' }) })
  for (const id of [0, 1, 2]) await old.collections.people.insert({ id, mail: `m${id}`, extra: id })
  const migrate = (one: Person): Person => ({ ...one, mail: `m${one.id + 1}` })
  const space = open({
    people: collection({ ...indexed, migrations: version > 1 ? { 2: [convertDocument(migrate)] } : {} }),
  })
  // The builder declares the indexes, and then stands still.
  await new Promise<void>(resolve => {
    seen.isHeld = ({ ops }) => {
      if (ops.every(({ key }) => hexEncode(key) === hexEncode(catalogKey))) return false
      resolve()
      return true
    }
    void space.collections.people.get(99)
  })
  seen.isHeld = () => false
  return { seen, space }
}

async function empty(checked = schema) {
  const { seen, open } = await watched()
  return { seen, space: open({ people: collection({ ...bounded, schema: checked }) }) }
}

const starts = {
  'a new collection': () => empty(),
  'indexes whose entries no two documents share': async () => {
    const { seen, open } = await watched()
    return { seen, space: open({ people: collection({ ...bounded, indexes: { days: ['days'] }, references: {} }) }) }
  },
  'new documents that need no plan of their own': async () => {
    const { seen, open } = await watched()
    const { days, text } = indexed.indexes
    return { seen, space: open({ people: collection({ schema, key: 'id', indexes: { days, text } }) }) }
  },
  'an asynchronous schema': () => empty(schema.refine(async () => true)),
  'indexes that are being built': () => upgraded(1),
  'a migration': () => upgraded(2),
}

const changesOf = ({ ops, additions = [] }: CoreWrite): string[] =>
  [
    ...ops.map(op => `${hexEncode(op.key)} ${op.type === 'put' ? hexEncode(op.value) : 'deleted'}`),
    ...additions.map(({ key, delta }) => `${hexEncode(key)} + ${delta}`),
  ].sort()

it.each(Object.entries(starts))('results, errors and commits equal those of single calls: %s', async (_, start) => {
  const run = async (calls: readonly Call[], way: 'single' | 'many' | 'halves') => {
    const { seen, space } = (await start()) as unknown as Awaited<ReturnType<typeof upgraded>>
    const story: unknown[] = []
    for (const { verb, list } of calls) {
      seen.commits.length = 0
      let done: unknown[] = []
      try {
        if (way === 'many') done = (await space.collections.people[`${verb}Many`](list)).map(one => one.document)
        else
          await space.transaction(async ({ collections: { people } }) => {
            done = []
            if (way === 'single') for (const one of list) done.push(await people[verb](one))
            else for (const half of [list.slice(0, 2), list.slice(2)]) done.push(...(await people[`${verb}Many`](half)))
          })
        story.push(done)
      } catch (error) {
        const { code, issues } = error as HarmonyError
        const paths = issues.map(({ path }) => (way === 'single' ? [0, ...path] : path))
        story.push([code, paths.map(([position, ...rest]) => [done.length + Number(position), ...rest])])
      }
      story.push(seen.commits.map(changesOf))
    }
    return story
  }
  await fc.assert(
    fc.property(fc.array(call, { minLength: 3, maxLength: 8 }), async calls => {
      const wanted = await run(calls, 'single')
      expect(await run(calls, 'many')).toEqual(wanted)
      expect(await run(calls, 'halves')).toEqual(wanted)
    }),
    { numRuns: 8 },
  )
})

it('1,000 documents take one write, and one read if they may replace others', async () => {
  const { seen, open } = await watched()
  const { people } = open({ people: collection({ schema, key: 'id', indexes: indexed.indexes }) }).collections
  await people.insert({ id: -1 })
  await people.get(-1)
  Object.assign(seen, { reads: 0, commits: [] })
  expect(await people.putMany([])).toEqual([])
  await people.insertMany(upTo(1000).map(({ id }) => ({ id, mail: `${id}` })))
  expect([seen.reads, seen.commits.length]).toEqual([0, 1])
  await people.putMany(upTo(1000).map(({ id }) => ({ id, mail: `new ${id}` })))
  expect([seen.reads, seen.commits.length]).toEqual([1, 2])
})

it('what is invalid or too large is refused before anything is sent', async () => {
  const { seen, open } = await watched()
  const { people } = open({ people: collection({ schema, key: 'id', indexes: { days: ['days'] } }) }).collections
  await expect(people.insertMany({ id: 1 } as never)).rejects.toThrow('takes an array')
  await expect(people.putMany([{ id: 1 }, { id: 'x' } as never, null as never])).rejects.toMatchObject({
    code: 'VALIDATION',
    message: expect.stringMatching(/^documents\[1\]: /),
    issues: [{ path: [1, 'id'] }],
  })
  const text = 'x'.repeat(8 << 20)
  for (const list of [new Array(1e8), upTo(10_001), upTo(3).map(({ id }) => ({ id, text }))])
    await expect(people.insertMany(list)).rejects.toMatchObject({ code: 'TOO_LARGE', issues: [] })
  expect(seen.commits).toEqual([])
})

it.each(['insertMany', 'putMany'] as const)('a repeated %s returns the first defaults', async verb => {
  const { open } = await watched()
  const drawing = {
    people: collection({ schema: schema.extend({ days: z.number().default(Math.random) }), key: 'id' }),
  }
  const write = () => open(drawing).collections.people[verb](upTo(3), { idempotencyKey: verb })
  expect(await write()).toEqual(await write())
})

describe('K9 calls with an idempotency key', () => {
  it.each(['insertMany', 'putMany'] as const)('retain no input of %s', async verb => {
    setFlagsFromString('--expose-gc')
    const collect = runInNewContext('gc') as () => void
    const { people } = (await watched()).open(plain).collections
    const write = async () => {
      // Copies of the input share a function, and the schema strips it.
      const marker = () => {}
      const list = [
        { id: 1, marker },
        { id: 2, days: 2, marker },
      ]
      await people[verb](list, { idempotencyKey: verb })
      return new WeakRef(marker)
    }
    const marker = await write()
    await sleep(0)
    collect()
    expect(marker.deref()).toBeUndefined()
    expect(await people.count()).toBe(2)
  })

  it('keep the ids that the schema has drawn, during the first call and after it', async () => {
    const drawing = collection({ schema: schema.extend({ id: z.number().default(Math.random) }), key: 'id' })
    const { people } = (await watched()).open({ people: drawing }).collections
    await people.insert({ id: -1 })
    const write = () => people.insertMany([{}, {}, { text: 'other' }], { idempotencyKey: 'three' })
    const [first, meanwhile] = await Promise.all([write(), write()])
    expect([meanwhile, await write(), await write()]).toEqual([first, first, first])
    expect(await people.count()).toBe(4)
  })
})

it('of two databases that write one unique value at once, one stores nothing', async () => {
  const { open } = await watched()
  const both = [1, 2].map(() => open({ people: collection(indexed) }).collections.people)
  await both[0]!.insert({ id: -1 })
  const calls = both.map((people, id) => people.putMany([{ id: id + 2 }, { id, mail: 'one' }]))
  await expect(Promise.all(calls)).rejects.toMatchObject({ code: 'UNIQUE', issues: [{ path: [1, 'mail'] }] })
  expect(await both[0]!.count()).toBe(3)
})

it('a bound that newer code declares counts the documents that are there', async () => {
  const { open } = await watched()
  const red = upTo(7).map(({ id }) => ({ id, text: 'red' }))
  await open(plain).collections.people.insertMany(red.slice(0, 5))
  const { people } = open({ people: collection(bounded) }).collections
  await expect(people.insertMany(red.slice(5))).rejects.toMatchObject({ code: 'BOUND' })
})

describe('K10 the order of calls', () => {
  it('is kept if none is awaited', async () => {
    const run = async (calls: readonly Call[], isAwaited: boolean) => {
      const { people } = (await watched()).open(plain).collections
      const outcomes: Promise<unknown>[] = []
      for (const { verb, list } of calls) {
        const made = list.length === 1 ? people.delete(list[0]!.id) : people[`${verb}Many`](list)
        outcomes.push(made.then(() => 'ok', String))
        if (isAwaited) await outcomes.at(-1)
      }
      return [await Promise.all(outcomes), await people.find()]
    }
    await fc.assert(
      fc.property(fc.array(call), async calls => {
        expect(await run(calls, false)).toEqual(await run(calls, true))
      }),
      { numRuns: 20 },
    )
  })

  it('lets a write by query wait for a call with many documents that is alone', async () => {
    const { people } = (await watched()).open(plain).collections
    await people.insert({ id: 9 })
    await Promise.all([people.putMany(upTo(3)), people.deleteMany({ where: { days: 1 } })])
    expect(await people.find()).toEqual([])
  })

  it('holds up neither other documents, nor those of a call that was aborted', async () => {
    const { people } = (await watched()).open(plain).collections
    await people.insert({ id: 0 })
    let release!: (changed: Person) => void
    const result = new Promise<Person>(resolve => (release = resolve))
    const slow = people.update(0, () => result as never)
    const controller = new AbortController()
    const waiting = people.putMany(upTo(3), { signal: controller.signal })
    const behind = people.insert({ id: 1 })
    await people.insertMany([{ id: 7 }])
    controller.abort()
    await expect(waiting).rejects.toMatchObject({ code: 'ABORTED', maybeCommitted: false })
    await behind
    release({ id: 0 })
    await slow
    expect((await people.find()).map(({ id }) => id)).toEqual([0, 1, 7])
  })
})
