/** Collections as a page has them whose app declares no migrations, totals or mutators. */
import { expect, it, onTestFinished } from 'vitest'
import { z } from 'zod'
import type { OpenOptions } from '../../../src/api/types.ts'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { declaresFeatures } from '../../../src/app/assembly/declares-features.ts'
import { collection } from '../../../src/app/collections/define.ts'
import { collectionLayer } from '../../../src/app/collections/layer.ts'
import { layerWith } from '../../../src/app/collections/make-layer.ts'
import { openLoneCore } from '../../support/lone-core.ts'

const schema = z.object({ id: z.number(), event: z.string() })
const tickets = collection({ schema, key: 'id' })
const counted = collection({ schema, key: 'id', totals: { taken: { by: ['event'], max: 2 } } })

async function plain() {
  const core = await openLoneCore()
  onTestFinished(() => core.close())
  const db = createDatabase(core, undefined, { collections: layerWith(undefined, { tickets }) })
  return { core, tickets: db.collections.tickets, db }
}

it.each<[object, boolean]>([
  [{}, false],
  [{ mutators: { add() {} } }, false],
  [{ collections: { tickets }, mutators: {} }, false],
  [{ collections: { tickets: null } }, false],
  [{ collections: { tickets }, mutators: { add() {} } }, true],
  [{ collections: { tickets, counted } }, true],
  ...['migrations', 'totals', 'version', 'migrate'].map((name): [object, boolean] => [
    { collections: { tickets: { ...tickets, [name]: null } } },
    true,
  ]),
])('the options of case %# tell whether the features are needed', (options, isNeeded) => {
  expect(declaresFeatures(options as OpenOptions)).toBe(isNeeded)
})

it('keeps a total and its bound that only another release declares', async () => {
  const { core, tickets } = await plain()
  const newer = createDatabase(core, undefined, { collections: collectionLayer({ tickets: counted }) })
  await tickets.insert({ id: 1, event: 'opera' })
  await newer.collections.tickets.insert({ id: 9, event: 'ballet' })
  await tickets.insert({ id: 2, event: 'opera' })
  await expect(tickets.insert({ id: 3, event: 'opera' })).rejects.toMatchObject({ code: 'BOUND' })
  expect(await newer.collections.tickets.total('taken', ['opera'])).toBe(2)
})

it('refuses to read a total that it does not declare', async () => {
  const { db, tickets } = await plain()
  const refusal = { code: 'VALIDATION', message: expect.stringContaining('declare it in totals') }
  // Only a program without types can ask.
  await expect(Object(tickets).total('taken')).rejects.toMatchObject(refusal)
  await expect(db.transaction(tx => Object(tx.collections.tickets).total('taken'))).rejects.toMatchObject(refusal)
  expect(() => Object(tickets).liveTotal('taken')).toThrow(expect.objectContaining(refusal))
})

it('is outdated once another release has migrated the collection', async () => {
  const { core, tickets } = await plain()
  await tickets.insert({ id: 1, event: 'opera' })
  const second = collection({ schema, key: 'id', migrations: { 2: [] } })
  const newer = createDatabase(core, undefined, { collections: collectionLayer({ tickets: second }) })
  await newer.collections.tickets.put({ id: 2, event: 'opera' })
  await expect(tickets.put({ id: 3, event: 'opera' })).rejects.toMatchObject({ code: 'VERSION_MISMATCH' })
})
