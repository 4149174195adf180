/** A full disk on one host, and in a cell. */
import { expect, it } from 'vitest'
import { simulate } from '../../../platform/simulation/cluster.ts'
import { CellWorld } from '../../../tools/runs/hosts/cell.ts'
import { HostMachine } from '../../../tools/runs/hosts/machine.ts'

async function fullHost() {
  const cluster = simulate(1)
  const machine = new HostMachine(cluster, 'host', { sleepAfterMs: 100 })
  const host = await cluster.run(machine.start())
  await cluster.run(host.rooms.create('large'))
  const kept = await cluster.run(host.rooms.create('kept'))
  await cluster.advance(1000)
  machine.setFull(true)
  return { cluster, machine, host, kept }
}

it('DISK1: a host is not ready until it has space again', async () => {
  const { cluster, machine, host } = await fullHost()
  const write = () => cluster.run(host.use('kept', db => db.put('k', 1)))
  expect(host.isReady).toBe(false)
  await expect(write()).rejects.toMatchObject({ code: 'QUOTA' })
  machine.setFull(false)
  await cluster.advance(5000)
  expect(host.isReady).toBe(true)
  await write()
})

it('DISK3: a deletion frees the space that the registry needs to record it', async () => {
  const { cluster, machine, host, kept } = await fullHost()
  await expect(cluster.run(host.rooms.create('more'))).rejects.toThrow()
  await cluster.advance(100_000)
  const { disk } = host.platform
  const { remove } = disk
  disk.remove = name => remove(name).then(() => machine.setFull(false))
  expect(await cluster.run(host.rooms.delete('large'))).toBe(true)
  expect(await cluster.run(host.rooms.get('large'))).toBeUndefined()
  expect(machine.roomIds).toEqual([kept.id])
})

it('DISK3: a deletion that frees too little says so, and is finished later', async () => {
  const { cluster, machine, host, kept } = await fullHost()
  await expect(cluster.run(host.rooms.delete('large'))).rejects.toThrow(/are removed/)
  expect(machine.roomIds).toEqual([kept.id])
  machine.setFull(false)
  await cluster.advance(20_000)
  expect((await cluster.run(host.rooms.list())).map(({ name }) => name)).toEqual(['kept'])
})

it.each([0, 1, 2])('DISK2: a cell goes on without the full host %i, which catches up later', async n => {
  const cell = await new CellWorld(1, { sleepAfterMs: 200 }).start()
  const { cluster, machines } = cell
  const [full, well, third] = [machines[n]!, machines[(n + 1) % 3]!, machines[(n + 2) % 3]!]
  await cluster.run(full.host.rooms.create('old'))
  await cluster.run(full.host.enter('old'))
  full.setFull(true)
  await cluster.run(well.host.rooms.create('new'))
  for (const room of ['old', 'new']) await cell.use(well, room, db => db.put('k', room))
  await cluster.advance(60_000)
  expect([full.host.isReady, well.host.isReady, full.host.gauges().awake]).toEqual([false, true, 0])
  await expect(cluster.run(full.host.enter('old'))).rejects.toMatchObject({ retryable: true })
  full.setFull(false)
  await cell.untilReady()
  third.crash()
  for (const room of ['old', 'new']) expect(await cell.use(full, room, db => db.get('k'))).toBe(room)
})
