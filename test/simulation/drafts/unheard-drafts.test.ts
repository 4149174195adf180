/** A tab gets the outbox lock, and has not heard what the last holder has done. */
import { expect, test } from 'vitest'
import { z } from 'zod'
import { coreOf, simulate } from '../../../platform/simulation/cluster.ts'
import type { Database } from '../../../src/api/types.ts'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { collection } from '../../../src/app/collections/define.ts'
import { collectionLayer } from '../../../src/app/collections/layer.ts'
import { openDrafts } from '../../../src/app/drafts/open-drafts.ts'
import type { Outbox } from '../../../src/app/drafts/outbox/outbox.ts'
import { Profile } from '../../../tools/runs/lifetime/profile.ts'

const collections = { notes: collection({ key: 'id', schema: z.object({ id: z.number(), text: z.string() }) }) }

/**
 * The tab has inserted a note and edited it. It hears no other tab, and sends only after `allow`.
 */
async function scene() {
  const cluster = simulate('unheard')
  const [peer] = await cluster.peers(1)
  const process = cluster.world.process('browser')
  const profile = new Profile(process)
  const { clock, random } = process.platform
  const openOutbox = () => cluster.run(profile.openOutbox('outbox', { clock, ended: new Promise(() => {}) }))
  async function tab(outbox: Outbox) {
    const core = coreOf(peer!)
    const db = createDatabase(core, undefined, { collections: collectionLayer(collections, () => {}, false) })
    await cluster.run(openDrafts(db, { core, outbox, mutators: {}, random }))
    return db as unknown as Database<typeof collections>
  }
  let allow = (): void => {}
  const allowed = new Promise<void>(resolve => (allow = resolve))
  const outbox = await openOutbox()
  const db = await tab({ ...outbox, exclusively: work => allowed.then(() => outbox.exclusively(work)) })
  const drafts = [db.draft.notes.insert({ id: 1, text: 'mine' }), db.draft.notes.update(1, { text: 'edited' })]
  await cluster.run(Promise.all(drafts.map(({ kept }) => kept)))
  return { cluster, db, outbox, drafts, allow, openOther: async () => tab(await openOutbox()) }
}

test('D2 it learns of commits whose sender has ended without a message', async () => {
  const { cluster, drafts, allow, openOther } = await scene()
  await openOther()
  await cluster.advance(1000)
  allow()
  await cluster.advance(10_000)
  expect(drafts.map(({ state }) => state)).toEqual(['committed', 'committed'])
})

test.each([
  ['its own', 'refused'],
  ['its own', 'withdrawn'],
  ['a new', 'withdrawn'],
])('D24 %s tab refuses an edit whose creator was %s without it', async (sender, fate) => {
  const { cluster, db, outbox, allow, openOther } = await scene()
  await cluster.run(db.transaction(tx => tx.collections.notes.insert({ id: 1, text: 'theirs' })))
  const [creator] = await cluster.run(outbox.drafts())
  await cluster.run(
    fate === 'refused' ? outbox.refuse(creator!, 'taken', 'EXISTS') : outbox.remove(creator!, undefined),
  )
  await (sender === 'a new' ? openOther() : allow())
  await cluster.advance(10_000)
  expect(await cluster.run(db.collections.notes.get(1))).toMatchObject({ text: 'theirs' })
  expect((await cluster.run(outbox.drafts())).at(-1)).toMatchObject({ code: 'ABSENT' })
})
