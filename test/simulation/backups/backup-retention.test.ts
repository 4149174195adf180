/** The retention in rooms that write little or nothing, in virtual time. */
import { expect, it } from 'vitest'
import { dayMs, SimulatedBucket } from '../../../tools/runs/hosts/bucket.ts'
import { CellWorld } from '../../../tools/runs/hosts/cell.ts'
import { toLatest, world } from '../hosts/saved-host.ts'

/** Ends with a record that was put and deleted within one object. */
async function withDeletedRecord() {
  const w = await world()
  await w.use(db => db.put('kept', true))
  await w.use(db => db.put('record', 'secret'))
  const at = Math.ceil(w.wall())
  await w.cluster.advance(5)
  await w.use(db => db.delete('record'))
  await w.cluster.advance(3000)
  let copies = 0
  async function rowsAt(atMs: number | undefined): Promise<unknown> {
    const { name } = await w.restore(atMs, `at-${++copies}`)
    return w.use(db => db.getMany(['kept', 'record']), name)
  }
  return { w, at, rowsAt, first: w.bucket.namesOf(w.id) }
}

it.each([false, true])('SAVE18: a deleted record expires over restarts; with rare writes: %s', async writes => {
  const { w, at, rowsAt, first } = await withDeletedRecord()
  for (let day = 5; day < 60; day += 5) {
    await w.close()
    w.machine.process.time.jumpWall(5 * dayMs)
    await w.start()
    if (writes) await w.use(db => db.put('day', day))
    await w.cluster.advance(3000)
    if (day === 25) expect(await rowsAt(at)).toEqual([true, 'secret'])
    if (day >= 30) expect(await rowsAt(w.wall() - 29.9 * dayMs)).toEqual([true, undefined])
  }
  expect(first.filter(name => w.bucket.objects.has(name))).toEqual([])
  expect(await w.cluster.run(w.host.verifyBackup())).toMatchObject({ problems: [] })
  expect(w.reported()).toEqual([])
})

it('SAVE18: a cell leaves one base of a sleeping room, and only lists it until it changes', async () => {
  const cell = new CellWorld(1, { sleepAfterMs: 500 })
  const { cluster, machines } = cell
  const bucket = new SimulatedBucket(cluster)
  const keepMs = 40_000
  for (const machine of machines) await machine.boot({ backup: bucket.settingsFor(machine.process, { keepMs }) })
  const { id } = await cluster.run(machines[0].host.rooms.create('hall'))
  const requests = () => bucket.requests.filter(({ verb, name }) => verb !== 'list' && name.includes(id)).length
  for (const machine of machines.slice(0, 2)) {
    await cell.use(machine, 'hall', db => db.put('by', machine.name))
    await cluster.advance(1.5 * keepMs)
    expect(bucket.namesOf(id)).toEqual([expect.stringMatching(/\.base$/)])
    const before = requests()
    await cluster.advance(keepMs / 2)
    expect(requests()).toBe(before)
  }
  expect(await cluster.run(machines[0].host.verifyBackup())).toMatchObject({ problems: [] })
  expect(machines.flatMap(({ reports }) => reports)).toEqual([])
})

it('SAVE8: a sweep notices that the oldest object of an idle room has expired', async () => {
  const { w, rowsAt, first } = await withDeletedRecord()
  w.bucket.objects.delete(first[0]!)
  w.machine.process.time.jumpWall(3 * dayMs)
  await w.cluster.advance(15_000)
  expect(w.reported()).toEqual([expect.stringContaining('lacks the backup of the room "hall"')])
  expect(await rowsAt(undefined)).toEqual([true, undefined])
})

it.each(['restart', 'restore'])('a retention that a %s shortens is reported, and waits a grace period', async how => {
  const { w, at, rowsAt } = await withDeletedRecord()
  const keepMs = 100_000
  await w.cluster.advance(2 * keepMs)
  await w.close()
  if (how === 'restore') w.loseDisks()
  await w.start({ keepMs, ...toLatest })
  expect(w.reported()).toEqual([expect.stringContaining('has kept 30 days')])
  await w.cluster.advance(keepMs / 20)
  expect(await rowsAt(at)).toEqual([true, 'secret'])
  await w.cluster.advance(1.3 * keepMs)
  await expect(rowsAt(at)).rejects.toMatchObject({ code: 'ABSENT' })
  expect(await rowsAt(undefined)).toEqual([true, undefined])
})
