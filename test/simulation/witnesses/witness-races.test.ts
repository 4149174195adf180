/** A device hears from its leader and from the witness, and either may overtake the other. */
import { expect, test } from 'vitest'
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
