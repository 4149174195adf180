/**
 * Totals with two versions of an app at once, and in a room below level 2. The rules of
 * writers and of the builder also have a control: the same run without the rule has to fail.
 */
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { z } from 'zod'
import type { CollectionDefinitions } from '../../../src/api/types.ts'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { collection } from '../../../src/app/collections/define.ts'
import { collectionLayer } from '../../../src/app/collections/layer.ts'
import { bundle, type Mutation, removeBundles } from '../../support/mutated-bundle.ts'
import { isDeep, seedsOf } from '../../support/seeds.ts'
import { type Device, MixedRoom, thisBuild } from '../releases/mixed-builds.ts'
import { firstBroken } from '../seeds.ts'
import type * as Run from './totals-run.ts'
import { runTotals } from './totals-run.ts'

afterAll(removeBundles)

describe('old and new code at once', () => {
  it.each(seedsOf(1, 300))('under faults, seed %i', async seed => {
    expect(await runTotals(seed)).toEqual([])
  })

  it('SUM1 without faults, calls fail only for a reason of the app', async () => {
    expect(await runTotals(1, false)).toEqual([])
  })
})

/** In the bundle, `without` names the rule that is left out. */
const without = (rule: string): string => `(globalThis as { without?: string }).without === '${rule}'`

const mutations: readonly Mutation[] = [
  {
    file: 'src/app/collections/totals/plan.ts',
    edits: [
      ["total.state === 'building') {", `total.state === 'building' && !(${without('SUM2')})) {`],
      ['awaited: writer && awaited', `awaited: ${without('SUM3')} ? undefined : writer && awaited`],
    ],
  },
  {
    file: 'src/app/collections/totals/keeper.ts',
    edits: [['      checks.push(check,', `      if (!(${without('SUM4')})) checks.push(check,`]],
  },
  {
    file: 'src/app/collections/totals/read.ts',
    edits: [
      [
        'stored && isComplete(collection!, stored)',
        `stored && (isComplete(collection!, stored) || ${without('SUM6')})`,
      ],
    ],
  },
]

describe('without a rule, the run finds a mistake', () => {
  let mutated: typeof Run
  beforeAll(async () => {
    mutated = (await import(await bundle('test/simulation/collections/totals-run.ts', ...mutations))) as typeof Run
  })

  it.each([
    ['SUM2', /^SUM1 a stored sum/],
    ['SUM3', /^SUM3/],
    ['SUM4', /^SUM1 a stored sum/],
    ['SUM6', /^SUM6/],
  ])('%s', async (rule, report) => {
    Object.assign(globalThis, { without: rule })
    const run = async (seed: number) => (await mutated.runTotals(seed, false)).filter(text => report.test(text))
    expect((await firstBroken(isDeep ? 100 : 10, run)).what).toMatch(report)
  })
})

describe('in a room of level 1', () => {
  const schema = z.object({ id: z.number(), event: z.string() })
  const plain = { seats: collection({ schema, key: 'id' }) }
  const counted = { seats: collection({ schema, key: 'id', totals: { taken: { by: ['event'], max: 2 } } }) }
  const appOn = <C extends CollectionDefinitions>({ core }: Device, collections: C) =>
    createDatabase<C>(core, undefined, { collections: collectionLayer(collections) })
  const seat = (id: number) => ({ id, event: 'gig' })

  const fileOf = async (format: 'binary' | 'jsonl'): Promise<Uint8Array[]> => {
    const room = new MixedRoom(2)
    const db = appOn(await room.device().open(thisBuild), counted)
    const chunks: Uint8Array[] = []
    await room.cluster.run(async () => {
      await db.collections.seats.insert(seat(1))
      for await (const chunk of db.export({ format })) chunks.push(chunk)
    })
    return chunks
  }
  const importOf = (format: 'binary' | 'jsonl') => async () => {
    const chunks = await fileOf(format)
    async function* file() {
      yield* chunks
    }
    return (device: Device) => appOn(device, plain).import(file(), { replace: true })
  }

  /** Each way in which a total gets into a room. */
  const firstUses: Record<string, () => Promise<(device: Device) => Promise<unknown>>> = {
    'the first document': async () => device => appOn(device, counted).collections.seats.insert(seat(1)),
    'a transaction in a space': async () => device =>
      appOn(device, counted)
        .space('hall')
        .transaction(tx => tx.collections.seats.insert(seat(1))),
    'the builder': async () => async device => {
      await appOn(device, plain).collections.seats.put(seat(0))
      await appOn(device, counted).collections.seats.insert(seat(1))
    },
    'a backup': importOf('binary'),
    'an export as text': importOf('jsonl'),
  }

  it.each(Object.entries(firstUses))('%s raises the level first, or is refused', async (_, prepared) => {
    const use = await prepared()
    const room = new MixedRoom(1)
    const { cluster } = room
    const newer = await room.device().start(thisBuild)
    const held = await room.device({ role: 'learner', levelMax: 1 }).start(thisBuild)
    const person = { id: 'ada', mail: 'a@b' }
    await cluster.run(newer.db.collections.people.insert(person))
    await cluster.advance(1000)

    await expect(cluster.run(use(held))).rejects.toMatchObject({
      code: 'VERSION_MISMATCH',
      message: expect.stringContaining('level 2'),
    })
    expect(newer.status.level).toBe(1)
    expect(await cluster.run(held.db.collections.people.get('ada'))).toMatchObject(person)

    await cluster.run(use(newer))
    expect(newer.status.level).toBe(2)
  })
})
