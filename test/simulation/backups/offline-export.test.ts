/** The export of an app with `offline`, which has just opened (D12). */
import { expect, test } from 'vitest'
import { coreOf, simulate } from '../../../platform/simulation/cluster.ts'
import { joinOnOpen } from '../../../src/kv/database/cluster/joins.ts'
import { via } from '../witnesses/witness-world.ts'

test.each([
  ['has what the device has missed', true],
  ['has the data of a device that is offline', false],
])('an export before the leader is known %s', async (_, isOnline) => {
  const cluster = simulate('export')
  const [laptop, phone] = [cluster.peer('laptop', { offline: true }), cluster.peer('phone', { offline: true })]
  await laptop.open()
  await phone.open()
  await cluster.run(laptop.db.put('seen', 1))
  const link = await cluster.run(laptop.db.cluster.share({ via }))
  await cluster.run(phone.db.cluster.join(link))
  await cluster.advance(3000)
  phone.crash()
  await cluster.run(laptop.db.put('missed', 2))
  if (!isOnline) cluster.isolate('phone')
  await phone.open()
  await cluster.run(joinOnOpen(coreOf(phone), { link }))
  expect(phone.db.cluster.status().health).toBe('electing')
  const file = await cluster.run(async () => {
    let text = ''
    for await (const chunk of phone.db.export({ format: 'jsonl' })) text += new TextDecoder().decode(chunk)
    return text
  })
  expect([file.includes('seen'), file.includes('missed')]).toEqual([true, isOnline])
})
