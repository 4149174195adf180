import { expect, it } from 'vitest'
import type { Database } from '../../../src/api/types.ts'
import { useAs } from '../../../src/hosting/host/local-user.ts'
import { RoomGuests } from '../../../src/hosting/host/room-guests.ts'
import { defineRules } from '../../../src/hosting/sync/rules/typed-rules.ts'
import { CellWorld } from '../../../tools/runs/hosts/cell.ts'
import { strict } from '../../support/open-rules.ts'

it('each host of a cell gives a user the rights and the data of all earlier commits', async () => {
  const rules = defineRules({
    ...strict,
    version: 1,
    access: async (who, read) => (await read.get('in')) === who.id && 'member',
    members: { write: 'allow' },
  })
  const cell = await new CellWorld(1, { rules, sleepAfterMs: 1000 }).start()
  const [first] = cell.machines
  const hosts = cell.machines.map(({ host }) => new RoomGuests(host))
  await cell.cluster.run(first.host.rooms.create('hall'))
  await cell.use(first, 'hall', db => db.put('in', 'app:0'))
  const use = (host: number, user: number, run: (db: Database) => unknown) =>
    cell.cluster.run(useAs(hosts[host % 3]!, 'hall', run, { as: `app:${user}` }))
  for (let i = 0; i < 9; i++) {
    if (i >= 6) await cell.untilAsleep()
    expect(await use(i, i, db => db.get('in', { consistency: 'local' }))).toBe(`app:${i}`)
    await use(i, i, db => db.put('in', `app:${i + 1}`))
    if (i % 2 === 1) await expect(use(i + 1, i, () => {})).rejects.toMatchObject({ code: 'FORBIDDEN' })
  }
  await cell.untilAsleep()
})
