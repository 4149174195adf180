/** WIT7: the moves to and from a witness, with crashes, sleepers, old copies and two servers. */
import { expect, test } from 'vitest'
import { insideOf, type SimulatedPeer } from '../../../platform/simulation/cluster.ts'
import { SimulatedWitness } from '../../../platform/simulation/witness.ts'
import { isDeep } from '../../support/seeds.ts'
import { via, witnessWorld } from './witness-world.ts'

type World = Awaited<ReturnType<typeof witnessWorld>>

const local = { consistency: 'local' } as const
const roomsOn = (witness: SimulatedWitness): number => witness.running!.service.stats().rooms

/** Changes with each entry, commit and role of the device, and each write of the witness. */
function stepOf({ laptop, witness }: World): string {
  const { role, lastIndex, commit } = insideOf(laptop)!.replica!.status()
  return `${role} ${lastIndex} ${commit} ${witness.running!.service.stats().bytes}`
}

async function fill(w: World, device: SimulatedPeer): Promise<void> {
  for (let n = 0; n < 4; n++) await w.run(device.db.put('large', new Uint8Array(100_000)))
  await w.cluster.advance(2000)
}

const crashes = (isDeep ? [1, 2, 3] : [2]).flatMap(devices =>
  ['to', 'from'].flatMap(move => ['leader', 'witness'].map(victim => ({ devices, move, victim }))),
)

test.each(crashes)('the $victim crashes at each step $move a witness, with $devices devices', async plan => {
  const isWanted = plan.move === 'to'
  let steps = 0
  for (let isOver = false; !isOver; steps++) {
    const w = await witnessWorld('steps', { witness: !isWanted })
    const all = [w.laptop]
    while (all.length < plan.devices) all.push(await w.join(`phone ${all.length} at step ${steps}`))
    await w.cluster.advance(plan.devices > 2 ? 15_000 : 500)
    let hasMoved = false
    w.laptop.db.cluster.setWitness(isWanted).then(() => (hasMoved = true), String)
    for (let step = 0, endMs = w.cluster.nowMs + 5000; step <= steps; step++) {
      for (const before = stepOf(w); stepOf(w) === before && !hasMoved; await w.cluster.advance(0.2))
        if (w.cluster.nowMs > endMs) expect.fail('the move does not end')
    }
    isOver = hasMoved
    const victim = plan.victim === 'leader' ? w.laptop : w.witness
    victim.crash()
    const last = all.at(-1)!
    const isWritten = last !== victim && (await w.run(last.db.put('meanwhile', 1)).then(Boolean, () => false))
    await (victim === w.laptop ? w.laptop.open() : w.restart())
    await w.cluster.advance(5000)
    // Only a wish that no log has may be forgotten.
    const hasWitness = isOver ? isWanted : last.db.cluster.status().witness !== undefined
    for (const device of all) await w.until(device, { health: 'ok', witness: hasWitness ? 'ok' : undefined }, 0)
    expect(roomsOn(w.witness), `step ${steps}`).toBe(Number(hasWitness))
    await w.run(last.db.cluster.setWitness(isWanted))
    for (const unneeded of isWanted ? all : [w.witness]) unneeded.crash()
    const { db } = isWanted ? await w.join('tablet') : last
    expect(await w.run(db.get('note'))).toBe('milk')
    if (isWritten) expect(await w.run(db.get('meanwhile'))).toBe(1)
    await w.run(db.put('note', 'tea'))
    expect([...w.errors, ...w.witness.errors], `step ${steps}`).toEqual([])
  }
  expect(steps).toBeGreaterThan(5)
})

test('the devices vote until the witness has the snapshot', async () => {
  const w = await witnessWorld('slow move', { witness: false })
  await fill(w, w.laptop)
  w.cluster.shape('laptop', { bytesPerMs: 20 })
  await w.run(w.laptop.db.cluster.share({ via, witness: true }))
  await w.cluster.advance(2000)
  await w.until(w.laptop, { witness: 'joining' }, 0)
  w.witness.crash()
  await w.run(w.laptop.db.put('note', 'tea'))
  await w.restart()
  await w.ready(w.laptop)
})

test.each(['at once', 'after a snapshot'])('a copy from before the move follows %s', async when => {
  const w = await witnessWorld(when, { witness: false })
  await w.laptop.close()
  const putBack = w.backUp('laptop')
  await w.laptop.open()
  await w.run(w.laptop.db.cluster.setWitness(true))
  await w.run(w.laptop.db.put('note', 'tea'))
  if (when !== 'at once') await fill(w, w.laptop)
  w.laptop.crash()
  putBack()
  await w.laptop.open()
  await w.ready(w.laptop)
  expect(await w.run(w.laptop.db.get('note'))).toBe('tea')
})

test('copies of all three voters from before the move do not go on beside the witness', async () => {
  const w = await witnessWorld('three copies', { witness: false })
  const all = [w.laptop, await w.join('phone'), await w.join('tablet')]
  await w.cluster.advance(20_000)
  const copies = all.map(({ name }) => w.backUp(name))
  await w.run(w.laptop.db.cluster.setWitness(true))
  await w.run(w.laptop.db.put('note', 'tea'))
  await fill(w, w.laptop)
  for (const device of all) device.crash()
  for (const putBack of copies) putBack()
  w.cluster.world.network.isolate('witness')
  for (const device of all) await device.open()
  for (const device of all) await w.until(device, { health: 'ok' })
  w.cluster.heal()
  for (const device of all) await w.ready(device)
  for (const { db } of all) expect(await w.run(db.get('note'))).toBe('tea')
})

test.each(['has written', 'asks for a witness'])('a copy from before the move that %s has a conflict', async how => {
  const w = await witnessWorld(how, { witness: false })
  const putBack = w.backUp('laptop')
  await w.run(w.laptop.db.cluster.setWitness(true))
  await w.run(w.laptop.db.put('later', 1))
  for (const machine of [w.laptop, w.witness]) machine.crash()
  putBack()
  await w.laptop.open()
  for (let n = 1; n <= 20; n++) await w.run(w.laptop.db.put('copy', n))
  if (how !== 'has written') await w.run(w.laptop.db.cluster.share({ via, witness: true }))
  await w.restart()
  await w.cluster.advance(5000)
  const phone = await w.join('phone')
  expect(await w.run(phone.db.getMany(['later', 'copy']))).toEqual([1, undefined])
  expect(w.errors).toContainEqual(expect.objectContaining({ device: 'laptop', code: 'ROOM_CONFLICT' }))
  await w.run(w.laptop.db.cluster.join(w.link, { onConflict: 'merge' }))
  expect(await w.run(phone.db.getMany(['later', 'copy']))).toEqual([1, 20])
})

test('a copy from the middle of the move cannot erase the log', async () => {
  const w = await witnessWorld('middle', { witness: false })
  await fill(w, w.laptop)
  w.cluster.shape('laptop', { bytesPerMs: 20 })
  await w.run(w.laptop.db.cluster.share({ via, witness: true }))
  await w.cluster.advance(2000)
  const putBack = w.backUp('laptop')
  await w.ready(w.laptop)
  await w.run(w.laptop.db.put('note', 'tea'))
  for (const machine of [w.laptop, w.witness]) machine.crash()
  putBack()
  await w.laptop.open()
  await w.run(w.laptop.db.cluster.setWitness(false))
  await w.restart()
  await w.cluster.advance(20_000)
  expect(await w.run(w.laptop.db.get('note'))).toBe('tea')
})

async function withTwoServers(seed: string) {
  const w = await witnessWorld(seed, { witness: false })
  const { world } = w.cluster
  const second = new SimulatedWitness(world, 'second', world.network.addSignaling('wss://second.example/signal'))
  await w.run(second.start())
  await w.laptop.close()
  await w.laptop.open()
  return { ...w, second, phone: await w.join('phone') }
}

test.each(['empty', 'a copy'])('case 4: a second server that is %s elects no leader', async state => {
  const { second, phone, ...w } = await withTwoServers(state)
  phone.crash()
  await w.run(w.laptop.db.cluster.setWitness(true))
  expect([w.witness, second].map(roomsOn)).toEqual([1, 0])
  second.crash()
  if (state === 'a copy') {
    second.process.disk.wipe()
    second.process.disk.copyFrom(w.witness.process.disk)
  }
  await w.run(second.start())
  const { bytes } = second.running!.service.stats()
  await w.run(w.laptop.db.put('note', 'tea'))
  for (const machine of [w.laptop, w.witness]) machine.crash()
  const tablet = await w.open('tablet')
  await expect(w.run(tablet.db.cluster.join(w.link))).rejects.toThrow()
  for (const device of [phone, w.laptop]) {
    await device.open()
    await expect(w.run(device.db.put('note', 'fork'))).rejects.toMatchObject({ code: 'NO_QUORUM' })
  }
  w.laptop.crash()
  await w.restart()
  await w.run(tablet.db.cluster.join(w.link))
  for (const { db } of [phone, tablet]) expect(await w.run(db.get('note'))).toBe('tea')
  expect(second.running!.service.stats().bytes).toBe(bytes)
})

test.each(['is back', 'stays down'])(
  'case 4: a sleeper finds the witness on another server if its own %s',
  async how => {
    const { second, phone, ...w } = await withTwoServers(how)
    await w.run(phone.db.cluster.setWitness(true))
    await phone.close()
    await w.run(w.laptop.db.cluster.setWitness(false))
    w.witness.crash()
    await w.run(w.laptop.db.cluster.setWitness(true))
    await w.run(w.laptop.db.put('note', 'tea'))
    w.laptop.crash()
    if (how === 'is back') await w.restart()
    await phone.open()
    await w.ready(phone)
    expect([await w.run(phone.db.get('note')), roomsOn(second), w.errors]).toEqual(['tea', 1, []])
  },
)

test.each(['removed', 'deleted', 'expired'])('case 5: a sleeper learns that the log was %s', async why => {
  const w = await witnessWorld(why, { limits: { expireAfterDays: 0.001 } })
  const phone = await w.join('phone')
  await phone.close()
  const { service } = w.witness.running!
  // The witness must serve until the joint configuration is on this disk, too.
  w.laptop.slowSyncMs = 300
  if (why === 'removed') await w.run(w.laptop.db.cluster.setWitness(false))
  w.laptop.crash()
  if (why === 'deleted') await w.run(service.delete((await w.run(service.rooms().next())).value.name))
  await w.cluster.advance(200_000)
  await w.restart()
  await phone.open()
  await w.cluster.advance(20_000)
  await w.until(phone, { witness: why === 'removed' ? undefined : 'lost', health: 'no-quorum' }, 0)
  expect(w.errors.map(({ message }) => message)).toEqual(why === 'removed' ? [] : [expect.stringContaining(why)])
  expect([await w.run(phone.db.get('note', local)), roomsOn(w.witness)]).toEqual(['milk', 0])
})

test('case 5: a sleeper that recovers after the removal gets a witness only if it asks', async () => {
  const w = await witnessWorld('recovers')
  const phone = await w.join('phone')
  await phone.close()
  for (let n = 0; n < 250; n++) await w.run(w.laptop.db.put('note', n))
  await w.run(w.laptop.db.cluster.setWitness(false))
  w.laptop.crash()
  await phone.open()
  await w.until(phone, { health: 'no-quorum' })
  await w.run(phone.db.cluster.recover({ confirmDataLoss: true }))
  await w.cluster.advance(5000)
  expect(roomsOn(w.witness)).toBe(0)
  await w.run(phone.db.cluster.setWitness(true))
  expect(roomsOn(w.witness)).toBe(1)
})

test('case 5: a recovery does not undo a removal, even with a longer log', async () => {
  const { laptop, run, ...w } = await witnessWorld('longer log')
  const phone = await w.join('phone')
  const lastIndexOf = (device: SimulatedPeer) => insideOf(device)!.replica!.status().lastIndex
  w.cluster.world.network.isolate('laptop')
  for (let n = 0; n < 30; n++) {
    laptop.db.put('uncommitted', n).catch(String)
    await w.cluster.advance(10)
  }
  const lastIndex = lastIndexOf(laptop)
  laptop.crash()
  w.cluster.heal()
  await w.cluster.advance(20_000)
  await run(phone.db.cluster.setWitness(false))
  expect(lastIndexOf(phone)).toBeLessThan(lastIndex)
  phone.crash()
  await laptop.open()
  await w.until(laptop, { health: 'no-quorum' })
  await run(laptop.db.cluster.recover({ confirmDataLoss: true }))
  await w.cluster.advance(5000)
  expect(roomsOn(w.witness)).toBe(0)
})

test.each(['first', 'recovered'])('case 5: a %s cluster refills a copy with an earlier removal', async which => {
  const { laptop, run, ...w } = await witnessWorld(which)
  const all = [laptop, await w.join('phone')]
  async function refillAfter(loss: () => void): Promise<void> {
    await w.restart(loss)
    for (const device of all) await w.until(device, { witness: 'lost' })
    await run(laptop.db.cluster.recover({ confirmDataLoss: true }))
    for (const device of all) await w.ready(device)
  }
  await run(laptop.db.cluster.setWitness(false))
  const putBack = w.backUp('witness')
  await run(laptop.db.cluster.setWitness(true))
  await run(laptop.db.put('note', 'tea'))
  if (which === 'recovered') await refillAfter(() => w.witness.process.disk.wipe())
  await refillAfter(putBack)
  for (const device of all) device.crash()
  const tablet = await w.join('tablet')
  expect(await run(tablet.db.get('note'))).toBe('tea')
})

test('case 5: a log that comes back after its removal is erased again', async () => {
  const w = await witnessWorld('comes back')
  const putBack = w.backUp('witness')
  await w.run(w.laptop.db.cluster.setWitness(false))
  await w.restart(putBack)
  await w.cluster.advance(5000)
  await w.until(w.laptop, { witness: undefined, health: 'ok' }, 0)
  expect(roomsOn(w.witness)).toBe(0)
})

test('case 5: the log stays when the last device leaves', async () => {
  const w = await witnessWorld('leaves')
  await w.run(w.laptop.db.cluster.leave())
  const phone = await w.join('phone')
  expect(await w.run(phone.db.get('note'))).toBe('milk')
})

test('a diagnosis names a witness that has lost its log', async () => {
  const { laptop, run, ...w } = await witnessWorld('diagnosed')
  await w.restart(() => w.witness.process.disk.wipe())
  await w.until(laptop, { witness: 'lost' })
  const { ok, checks } = await run(laptop.db.cluster.diagnose())
  expect(ok).toBe(false)
  expect(checks).toContainEqual(
    expect.objectContaining({ result: 'failed', message: 'the status of the witness is "lost"' }),
  )
})

test('setWitness times out while the witness is down, and the room goes on trying', async () => {
  const { laptop, run, ...w } = await witnessWorld('down', { witness: false })
  w.witness.crash()
  await expect(run(laptop.db.cluster.setWitness(true))).rejects.toMatchObject({
    code: 'TIMEOUT',
    message: expect.stringContaining('goes on trying'),
  })
  await w.restart()
  await w.ready(laptop)
})

test('setWitness is aborted by a call that removes the witness', async () => {
  const { laptop, run, ...w } = await witnessWorld('second thought', { witness: false })
  w.witness.crash()
  const adding = laptop.db.cluster.setWitness(true).catch(error => error)
  while (laptop.db.cluster.status().witness === undefined) await w.cluster.advance(10)
  await run(laptop.db.cluster.setWitness(false))
  expect(await run(adding)).toMatchObject({ code: 'ABORTED' })
  await run(laptop.db.put('still', 1))
})
