/** A tab with a peer of its own wakes, and finds that its draft has left the shared outbox. */
import { expect, test } from 'vitest'
import { coreOf, simulate } from '../../../platform/simulation/cluster.ts'
import type { Transaction } from '../../../src/api/types.ts'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { openDrafts } from '../../../src/app/drafts/open-drafts.ts'
import type { Outbox } from '../../../src/app/drafts/outbox/outbox.ts'
import { Profile } from '../../../tools/runs/lifetime/profile.ts'

const mutators = { put: (tx: Transaction, key: string) => tx.put(key, 1) }

/** The sleeper hears of no change, never gets the outbox lock, and its peer is cut off. */
async function asleep() {
  const cluster = simulate('woken')
  const [leader, follower] = await cluster.peers(2)
  const process = cluster.world.process('browser')
  const profile = new Profile(process)
  const { clock, random } = process.platform
  const openOutbox = () => cluster.run(profile.openOutbox('outbox', { clock, ended: new Promise(() => {}) }))
  async function tab(peer: object, outbox: Outbox) {
    const core = coreOf(peer)
    const db = createDatabase<object, { put: string }>(core)
    await cluster.run(openDrafts(db, { core, outbox, mutators, random }))
    return db
  }
  const outbox: Outbox = { ...(await openOutbox()), exclusively: () => new Promise(() => {}) }
  const db = await tab(follower!, outbox)
  const draft = db.mutate.put('a')
  await cluster.run(draft.kept)
  cluster.isolate(follower!.name)
  return { cluster, db, draft, outbox, openOther: async () => tab(leader!, await openOutbox()) }
}

test.each([0, 20_000])('a committed draft is not taken for withdrawn by a peer that lags for %i ms', async lagMs => {
  const { cluster, draft, outbox, openOther } = await asleep()
  const other = await openOther()
  await cluster.advance(1000)
  const { version } = (await cluster.run(other.getEntry('a')))!
  outbox.onChange({ type: 'missed' })
  await cluster.advance(lagMs)
  cluster.heal()
  expect(await cluster.run(draft.committed)).toMatchObject({ version })
})

test('a draft that no tab has sent counts as withdrawn without a quorum', async () => {
  const { cluster, draft, outbox } = await asleep()
  await cluster.run(async () => outbox.remove((await outbox.drafts())[0]!, undefined))
  outbox.onChange({ type: 'missed' })
  await cluster.advance(100)
  expect(draft).toMatchObject({ state: 'refused', code: 'ABORTED' })
})

test('a withdrawn draft is not taken for committed when the watermark has passed it', async () => {
  const { cluster, db, draft, outbox, openOther } = await asleep()
  const later = db.mutate.put('b')
  await cluster.run(later.kept)
  await cluster.run(async () => outbox.remove((await outbox.drafts())[0]!, undefined))
  const other = await openOther()
  cluster.heal()
  await cluster.advance(1000)
  expect(await cluster.run(Promise.all([other.get('a'), other.get('b')]))).toEqual([undefined, 1])
  outbox.onChange({ type: 'missed' })
  await cluster.run(later.committed)
  expect(draft).toMatchObject({ state: 'refused', code: 'ABORTED' })
})
