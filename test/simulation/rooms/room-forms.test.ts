/** A room name and a pass phrase with accents, typed on two systems. */
import { expect, test } from 'vitest'
import { simulate } from '../../../platform/simulation/entry.ts'
import type { JoinOptions } from '../../../src/api/types.ts'

const composed = { room: 'caf\u00e9', secret: 'cr\u00e8me br\u00fbl\u00e9e' }
const decomposed = { room: composed.room.normalize('NFD'), secret: composed.secret.normalize('NFD') }

test.each<[string, Partial<JoinOptions>]>([
  ['the name', { ...composed, room: decomposed.room }],
  ['the pass phrase', { ...composed, secret: decomposed.secret }],
  ['both', decomposed],
])('peers meet although %s has another Unicode form', async (_, typed) => {
  const cluster = simulate(3)
  const [ada, bob] = [cluster.peer('ada'), cluster.peer('bob')]
  await ada.open()
  await bob.open()
  await ada.join(composed)
  await cluster.run(ada.db.put('seat', 'ada'))
  await bob.join(typed)
  expect(await cluster.run(bob.db.get('seat'))).toBe('ada')
  expect(bob.db.cluster.status().clusterId).toBe(ada.db.cluster.status().clusterId)
})

test('another pass phrase is refused all the same', async () => {
  const cluster = simulate(4)
  const [ada, eve] = [cluster.peer('ada'), cluster.peer('eve')]
  await ada.open()
  await eve.open()
  await ada.join(composed)
  await expect(eve.join({ ...composed, secret: 'creme brulee' })).rejects.toMatchObject({ code: 'UNAUTHORIZED' })
})
