/** A guest's write gets through, although an owner keeps changing the same key (PRIO4). */
import { expect, test } from 'vitest'
import type { Transaction } from '../../../src/api/types.ts'
import { codeOf, type Entry, Stage } from './stage.ts'

const key = ['entry', 'hot']

async function add(tx: Transaction): Promise<void> {
  const { times = 0 } = (await tx.get<Entry>(key)) ?? {}
  tx.put(key, { id: 'hot', times: times + 1, rules: 0 })
}

interface Player {
  readonly call: { add(id: string): Promise<unknown> }
  readonly mutate: { add(id: string): { readonly committed: Promise<unknown> } }
}

const cases = [5, 20].flatMap(rate => [
  { rate, busy: 'the owner that serves them', rules: [1] },
  { rate, busy: 'the leader', rules: [0, 1] },
  { rate, busy: 'a follower', rules: [1, 0] },
])

test.each(cases)('calls and drafts commit while $busy adds $rate times a second', async ({ rate, rules }) => {
  const stage = await Stage.open(1)
  const { cluster, owners } = stage
  for (const [at, version] of rules.entries()) await stage.owner(`owner${at}`, version)
  const serving = owners.find(({ rules }) => rules > 0)!
  const busy = owners.find(({ rules }) => rules === 0) ?? serving
  const link = await serving.linkFor({ as: 'visitor' })
  const guests = [await stage.guest('rita', link), await stage.guest('sam', link)]
  const [rita, sam] = guests.map(({ db }) => db as unknown as Player)
  for (const { name } of [...owners, ...guests, { name: 'witness' }]) stage.network.shape(name, { roundTripMs: 50 })
  await cluster.advance(5000)

  const ofOwner: Promise<string>[] = []
  const ofGuests: string[] = []
  const note = (write: Promise<unknown>) => void codeOf(write).then(code => ofGuests.push(code))
  for (let tick = 0; tick < 15 * rate; tick++) {
    ofOwner.push(codeOf(busy.db.transaction(add)))
    if ([rate, 4 * rate, 7 * rate].includes(tick)) {
      note(rita!.call.add('hot'))
      note(sam!.mutate.add('hot').committed)
    }
    await cluster.advance(1000 / rate)
  }
  expect(ofGuests, 'while the owner is still busy').toEqual(Array(6).fill('done'))
  expect(new Set(await cluster.run(Promise.all(ofOwner)))).toEqual(new Set(['done']))
  expect(await cluster.run(serving.db.get(key))).toMatchObject({ times: ofOwner.length + 6 })
})
