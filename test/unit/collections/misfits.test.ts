/** K22: what a peer remembers of the documents that an index cannot hold. */
import { expect, it, onTestFinished } from 'vitest'
import { z } from 'zod'
import { createMemoryDirectory } from '../../../platform/memory/directory.ts'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { collection } from '../../../src/app/collections/define.ts'
import { collectionLayer } from '../../../src/app/collections/layer.ts'
import { openDrafts } from '../../../src/app/drafts/open-drafts.ts'
import { openFileOutbox } from '../../../src/app/drafts/outbox/file-outbox.ts'
import { createLivePage } from '../../../src/app/live/live-page.ts'
import { seededRandom } from '../../../src/base/random.ts'
import { withResync } from '../../../src/kv/ports/cursor.ts'
import type { Core } from '../../../src/kv/ports/ports.ts'
import { openLoneCore } from '../../support/lone-core.ts'

const schema = z.object({ id: z.number(), owner: z.string(), hours: z.number(), due: z.string().optional() })
const declared = { tasks: collection({ schema, key: 'id', indexes: { byDue: ['due'], byOwner: ['owner', 'hours'] } }) }
const loose = { tasks: collection({ schema: z.looseObject({ id: z.number() }), key: 'id' }) }
const tooLong = 'z'.repeat(2100)
const dated = { where: { due: { gte: 'a' } }, orderBy: 'due' } as const
const idsOf = (found: readonly { id: number }[]) => found.map(({ id }) => id)

async function scene() {
  const core = await openLoneCore()
  const seen = { rows: 0, hasGap: false }
  const getMany: Core['getMany'] = (keys, options) => {
    seen.rows += keys.length
    return core.getMany(keys, options)
  }
  const watch: Core['watch'] = async request =>
    seen.hasGap ? withResync(await core.watch({ ...request, since: undefined })) : core.watch(request)
  const counted: Core = Object.create(core, { getMany: { value: getMany }, watch: { value: watch } })
  const db = createDatabase(counted, undefined, { collections: collectionLayer(declared), live: createLivePage })
  onTestFinished(() => db.close())
  const { tasks } = db.collections
  await tasks.insertMany(
    Array.from({ length: 500 }, (_, id) => ({ id, owner: id < 2 ? 'ada' : 'bob', hours: 1, due: ['a', 'b'][id] })),
  )
  const former = createDatabase(core, undefined, { collections: collectionLayer(loose) }).collections.tasks
  return { core: counted, db, tasks, former, seen }
}

it('reads the documents without a value once, also while others write', async () => {
  const { tasks, seen } = await scene()
  await tasks.find(dated)
  await tasks.update(7, { hours: 2 })
  seen.rows = 0
  expect([idsOf(await tasks.find(dated)), await tasks.count(dated)]).toEqual([[0, 1], 2])
  expect(idsOf([...(await tasks.live(dated).ready)])).toEqual([0, 1])
  expect(seen.rows).toBeLessThan(20)
})

it.each([false, true])('follows later writes of code without the index (a gap: %s)', async hasGap => {
  const { tasks, former, seen } = await scene()
  await tasks.find(dated)
  seen.hasGap = hasGap
  await former.update(7, { due: tooLong })
  expect(idsOf(await tasks.find(dated))).toEqual([0, 1, 7])
  await former.delete(7)
  expect(await tasks.explain(dated)).toEqual({ index: 'byDue', sorts: false })
})

it('finds a later document that only another schema allows', async () => {
  const { tasks, former } = await scene()
  await tasks.find({ where: { owner: 'ada' } })
  await former.put({ id: 7, owner: 'ada', hours: {} })
  expect(idsOf(await tasks.find({ where: { owner: 'ada' } }))).toEqual([0, 1, 7])
})

it('learns nothing from a draft', async () => {
  const { core, db, tasks, former } = await scene()
  await former.put({ id: 7, owner: 'ada', hours: {}, due: tooLong })
  const random = seededRandom(1)
  const outbox = await openFileOutbox(createMemoryDirectory(), random)
  // The draft is never committed.
  Object.defineProperty(core, 'write', { value: () => new Promise(() => {}) })
  await openDrafts(db, { core, outbox, mutators: {}, random })
  await db.draft.tasks.delete(7).kept
  for (const query of [dated, { where: { owner: 'ada' } }]) {
    const live = tasks.live(query)
    onTestFinished(live.subscribe(() => {}))
    await expect.poll(() => idsOf([...(live.current ?? [])])).toEqual([0, 1])
    expect(idsOf(await tasks.find(query))).toEqual([0, 1, 7])
  }
})
