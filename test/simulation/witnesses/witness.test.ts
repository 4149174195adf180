/** Rooms with a witness, as their users see them. */
import { expect, test } from 'vitest'
import { via, witnessWorld } from './witness-world.ts'

const local = { consistency: 'local' } as const
const recovery = { confirmDataLoss: true } as const

test('devices that are never on together all commit', async () => {
  const w = await witnessWorld('apart')
  w.laptop.crash()
  const phone = await w.join('phone')
  phone.crash()
  for (let turn = 0; turn < 6; turn++) {
    const device = turn % 2 === 0 ? w.laptop : phone
    await device.open()
    expect(await w.run(device.db.get('note'))).toBe(turn === 0 ? 'milk' : turn - 1)
    await w.run(device.db.put('note', turn))
    device.crash()
  }
  expect(w.errors).toEqual([])
})

test.each(['crash', 'freeze', 'close'] as const)('another device leads after a %s of the leader', async end => {
  const w = await witnessWorld(end)
  const others = [await w.join('phone'), await w.join('tablet')]
  await w.cluster.advance(60_000)
  const { term, role } = w.laptop.db.cluster.status()
  expect([role, w.laptop.db.cluster.members().length]).toEqual(['leader', 3])
  await w.laptop[end]()
  await w.run(Promise.all(others.map(({ db, name }) => db.put(name, 1))))
  expect(others.map(({ db }) => db.cluster.status().term)).toEqual([term + 1, term + 1])
})

test('WIT4 the log is compacted, and a device that was away gets the snapshot', async () => {
  const w = await witnessWorld('snapshots')
  const phone = await w.join('phone')
  phone.crash()
  for (let n = 0; n < 100; n++) await w.run(w.laptop.db.put(n % 10, new Uint8Array(30_000).fill(n)))
  await w.cluster.advance(2000)
  expect(w.witness.running!.db.status().storage.bytes).toBeLessThan(900_000)
  w.laptop.crash()
  await w.restart()
  await phone.open()
  expect((await w.run(phone.db.get<Uint8Array>(9)))![0]).toBe(99)
  expect(w.errors).toEqual([])
})

test('share needs no network, and the room gets its witness after a restart', async () => {
  const w = await witnessWorld('offline')
  w.witness.crash()
  const other = await w.open('other')
  await w.run(other.db.cluster.share({ via, witness: true }))
  other.crash()
  await other.open()
  await w.run(other.db.put('offline', 1))
  await w.until(other, { witness: 'unreachable' })
  await w.until(w.laptop, { witness: 'unreachable', health: 'no-quorum' })
  expect(w.laptop.db.cluster.status().waitingFor).toHaveLength(1)
  await expect(w.run(w.laptop.db.put('x', 1))).rejects.toThrow('the witness cannot be reached')
  await w.restart()
  for (const device of [other, w.laptop]) await w.ready(device)
})

test('WIT7 devices sleep through the moves to and from a witness', async () => {
  const w = await witnessWorld('moves', { witness: false })
  const [phone, tablet] = [await w.join('phone'), await w.join('tablet')]
  tablet.crash()
  await w.run(phone.db.cluster.setWitness(true))
  for (const device of [w.laptop, phone]) device.crash()
  await tablet.open()
  await w.run(tablet.db.put('note', 'tea'))
  await w.run(tablet.db.cluster.setWitness(false))
  expect(w.witness.running!.service.stats().rooms).toBe(0)
  tablet.crash()
  await phone.open()
  await w.until(phone, { witness: undefined, health: 'no-quorum' })
  await tablet.open()
  await w.until(phone, { health: 'ok' })
  await w.run(phone.db.cluster.setWitness(true))
  for (const device of [tablet, phone]) device.crash()
  await w.laptop.open()
  expect(await w.run(w.laptop.db.get('note'))).toBe('tea')
  expect(w.errors).toEqual([])
})

test.each(['wiped', 'put back and used'])('WIT6 a witness that was %s is lost until a device recovers', async how => {
  const w = await witnessWorld(how)
  const putBack = w.backUp('witness')
  const phone = await w.join('phone')
  await w.run(phone.db.put('note', 'tea'))
  if (how === 'wiped') await w.restart(() => w.witness.process.disk.wipe())
  else await w.diverge(putBack, [w.laptop, phone])
  await w.cluster.advance(20_000)
  for (const device of [w.laptop, phone]) await w.until(device, { witness: 'lost', health: 'no-quorum' }, 0)
  if (how === 'wiped')
    await expect(w.run(phone.db.cluster.join(w.link, { onConflict: 'merge' }))).rejects.toThrow('cluster.recover')
  await w.run(w.laptop.db.cluster.recover(recovery))
  await w.ready(w.laptop)
  await w.ready(phone)
  w.laptop.crash()
  expect(await w.run(phone.db.get('note'))).toBe('tea')
  expect(w.errors).toHaveLength(2)
})

test.each(['goes on', 'recovers'])('WIT6 a device keeps its commits if a staler one %s, and merges them', async how => {
  const w = await witnessWorld(how)
  const phone = await w.join('phone')
  phone.crash()
  const putBack = w.backUp('witness')
  await w.run(w.laptop.db.put('laptop', 1))
  w.laptop.crash('kept')
  await w.restart(how === 'recovers' ? () => w.witness.process.disk.wipe() : putBack)
  await phone.open()
  if (how === 'recovers')
    await w.until(phone, { witness: 'lost' }).then(() => w.run(phone.db.cluster.recover(recovery)))
  await w.ready(phone)
  await w.run(phone.db.delete('note'))
  phone.crash()
  await w.laptop.open()
  await w.cluster.advance(5000)
  await w.until(w.laptop, { witness: 'lost' })
  expect(w.errors.at(-1)).toMatchObject({ device: 'laptop', code: 'ROOM_CONFLICT' })
  expect(await w.run(w.laptop.db.get('note', local))).toBe('milk')
  await w.run(w.laptop.db.cluster.join(w.link, { onConflict: 'merge' }))
  expect(await w.run(w.laptop.db.getMany(['note', 'laptop']))).toEqual([undefined, 1])
})

test('WIT8 a full room refuses writes, elects, reads and shrinks', async () => {
  const w = await witnessWorld('full', { limits: { roomBytesMax: 200_000 } })
  const phone = await w.join('phone')
  const put = (n: number) => w.run(phone.db.put(n, new Uint8Array(19_000)))
  for (let n = 0; n < 40; n++) await put(n % 5)
  for (let n = 5; n < 10; n++) await put(n)
  await expect(put(10)).rejects.toMatchObject({ code: 'QUOTA', maybeCommitted: false })
  await w.until(phone, { witness: 'full' })
  w.laptop.crash()
  expect(await w.run(phone.db.get('note'))).toBe('milk')
  await expect(put(10)).rejects.toMatchObject({ code: 'QUOTA', maybeCommitted: false })
  await w.run(phone.db.delete(0))
  await put(10)
  await w.ready(phone)
})

test('spaces and pass phrases are refused', async () => {
  const w = await witnessWorld('refusals')
  await expect(w.run(w.laptop.db.space('a').put('k', 1))).rejects.toThrow('cannot have spaces')
  await w.run(w.laptop.db.cluster.setWitness(false))
  await w.run(w.laptop.db.space('a').put('k', 1))
  await expect(w.run(w.laptop.db.cluster.setWitness(true))).rejects.toThrow('with spaces')
  const other = await w.open('other')
  await other.join({ secret: 'correct horse battery staple' })
  await expect(w.run(other.db.cluster.setWitness(true))).rejects.toThrow('pass phrase')
})

test('a device that is not allowed hears why, and a room without a witness stops asking', async () => {
  const w = await witnessWorld('not allowed')
  const asked: string[] = []
  w.witness.isAllowed = device => asked.push(device) < 0
  w.laptop.crash()
  const other = await w.open('other')
  await w.run(other.db.cluster.share({ via }))
  await expect(w.join('phone')).rejects.toThrow('witness.allow')
  expect(asked.filter(device => device === 'other')).toHaveLength(1)
  w.witness.isAllowed = () => true
  await w.run(other.db.cluster.setWitness(true))
})

test('a file with spaces deletes nothing, and a refused share enters no room', async () => {
  const w = await witnessWorld('import')
  const { db } = await w.open('other')
  await w.run(db.space('a').put('k', 1))
  await expect(w.run(db.cluster.share({ via, witness: true }))).rejects.toThrow('with spaces')
  expect.soft(db.cluster.status()).toMatchObject({ room: undefined, health: 'solo' })
  await expect(w.run(w.laptop.db.import(db.export(), { replace: true }))).rejects.toThrow('cannot have spaces')
  expect(await w.run(w.laptop.db.get('note'))).toBe('milk')
})

test('D12 the first read waits for a witness that answers, and not for one that is gone', async () => {
  const w = await witnessWorld('first read', { offline: true })
  w.laptop.crash('kept')
  const phone = await w.join('phone')
  await w.run(phone.db.put('note', 'tea'))
  await phone.close()
  w.cluster.shape('laptop', { roundTripMs: 100 })
  await w.laptop.open()
  expect(await w.run(w.laptop.db.get('note'))).toBe('tea')
  w.witness.crash()
  await phone.open()
  expect(await w.run(phone.db.get('note'))).toBe('tea')
  await w.until(phone, { witness: 'unreachable', health: 'no-quorum' }, 2000)
})

test.each([
  ['laptop', 'laptop'],
  ['phone', 'laptop'],
  ['phone', 'phone'],
])('a photo of the %s is appended once while the %s has a narrow line', async (writer, narrow) => {
  const w = await witnessWorld('narrow')
  const { db } = writer === 'phone' ? await w.join('phone') : w.laptop
  w.cluster.shape(narrow, { roundTripMs: 300, bytesPerMs: 30 })
  await w.run(db.put('session', 1))
  await w.cluster.advance(5000)
  const { lastIndex, term } = db.cluster.status()
  await w.cluster.run(db.put('photo', new Uint8Array(writer === 'laptop' ? 4_000_000 : 600_000)), 400_000)
  await w.cluster.run(db.put('next', 1), 400_000)
  expect(db.cluster.status()).toMatchObject({ lastIndex: lastIndex + 2, term })
})

test('WIT8 a file that the witness has no space for deletes nothing, and a merge says that it waits', async () => {
  const w = await witnessWorld('large file', { limits: { roomBytesMax: 200_000 } })
  const { db } = await w.join('phone')
  const other = (await w.open('other')).db
  await w.run(other.put('first', new Uint8Array(150_000)))
  for (let n = 0; n < 2; n++) await w.run(db.import(other.export(), { replace: true }))
  await w.run(other.put('second', new Uint8Array(150_000)))
  await expect(w.run(db.import(other.export(), { replace: true }))).rejects.toMatchObject({ code: 'QUOTA' })
  expect(await w.run(db.get('first'))).toHaveLength(150_000)
  await expect(w.run(other.cluster.join(w.link, { onConflict: 'merge' }))).rejects.toThrow('Nothing is lost')
})
