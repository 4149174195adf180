/** A device hears from its leader and from the witness, and either may overtake the other. */
import { expect, test } from 'vitest'
import { insideOf } from '../../../platform/simulation/cluster.ts'
import { witnessWorld } from './witness-world.ts'

test('a witness is not lost if its report is older than the move to it', async () => {
  const w = await witnessWorld('late report', { witness: false })
  const phone = await w.join('phone')
  const { network } = w.cluster.world
  network.cut('witness', 'phone')
  await w.run(w.laptop.db.cluster.setWitness(true))
  await w.cluster.advance(300)
  network.heal()
  await w.ready(phone)
  expect(w.errors).toEqual([])
})

test("it is no fork if pulled entries overtake the leader's position", async () => {
  const w = await witnessWorld('late position')
  const phone = await w.join('phone')
  const { network } = w.cluster.world
  await w.cluster.advance(5000)
  network.configure({ healDeliversChance: 1 })
  network.cut('laptop', 'phone')
  network.cut('phone', 'witness')
  await w.restart()
  for (const note of ['tea', 'rice', 'salt']) await w.run(w.laptop.db.put('note', note))
  network.heal('phone', 'witness')
  await w.cluster.advance(1000)
  expect(await w.run(phone.db.get('note', { consistency: 'local' }))).toBe('rice')
  network.heal()
  await w.ready(phone)
  expect(w.errors).toEqual([])
})

const newcomers = ['joins', 'merges'].flatMap(how => ['no entry', 'its first entries'].map(has => ({ how, has })))

test.each(newcomers)('it is no fork if a newcomer that $how has $has, and misses an election', async ({ how, has }) => {
  const w = await witnessWorld('late election')
  const { network } = w.cluster.world
  const phone = await w.open('phone')
  const own = how === 'merges' ? 'jam' : undefined
  if (own !== undefined) await w.run(phone.db.put('own', own))
  network.configure({ healDeliversChance: 1 })
  network.cut('phone', 'witness')
  const joined = phone.db.cluster.join(w.link, own === undefined ? {} : { onConflict: 'merge' }).catch(error => error)
  const leader = w.laptop.db.cluster.status().self
  const raft = () => insideOf(phone)?.replica?.status()
  const isThere = () => raft()?.leader === leader && (raft()?.lastIndex === 0) === (has === 'no entry')
  for (const endMs = w.cluster.nowMs + 30_000; !isThere(); await w.cluster.advance(0.2))
    if (w.cluster.nowMs > endMs) expect.fail('the newcomer does not get there')
  const { id } = raft()!
  network.cut('laptop', 'phone')
  const read = phone.db.get('note').catch(error => error)
  await w.restart()
  await w.run(w.laptop.db.put('later', 1))
  expect(isThere()).toBe(true)
  network.heal('phone', 'witness')
  await w.cluster.advance(1000)
  network.heal()
  expect(await w.run(read)).toBe('milk')
  expect(await w.run(joined)).not.toBeInstanceOf(Error)
  expect(await w.run(phone.db.getMany(['later', 'own']))).toEqual([1, own])
  expect([raft()?.id, w.errors]).toEqual([id, []])
})
