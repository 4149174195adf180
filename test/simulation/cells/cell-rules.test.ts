import { expect, it } from 'vitest'
import { useAs } from '../../../src/hosting/host/local-user.ts'
import { RoomGuests } from '../../../src/hosting/host/room-guests.ts'
import { CellWorld } from '../../../tools/runs/hosts/cell.ts'
import { strict } from '../../support/open-rules.ts'

it('HOST8: a host stops being ready for users once newer rules are in use, and still votes', async () => {
  const withRules = (version: number) => ({ rules: { ...strict, version, read: () => [] } })
  const cell = await new CellWorld(1, withRules(1)).start()
  const { cluster, machines } = cell
  const serving = () => machines.map(({ host }) => host.servesUsers)
  async function restart(at: 0 | 1 | 2, version: number): Promise<void> {
    await cluster.run(machines[at].close())
    await machines[at].boot(withRules(version))
    await cell.untilReady()
  }
  await cluster.run(machines[0].host.rooms.create('hall'))
  await restart(0, 2)
  expect(serving()).toEqual([true, true, true])
  await cluster.run(useAs(new RoomGuests(machines[0].host), 'hall', () => {}, { as: 'app:ada' }))
  await cluster.advance(1000)
  expect(serving()).toEqual([true, false, false])
  expect(machines[2].reports).toMatchObject([{ error: { code: 'VERSION_MISMATCH' } }])
  await restart(1, 1)
  await restart(2, 2)
  expect(serving()).toEqual([true, false, true])
})
