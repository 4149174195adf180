/** Rooms with a witness under power failures, old copies, recoveries, partitions and slow lines. */
import { expect, test } from 'vitest'
import { insideOf, type SimulatedPeer } from '../../../platform/simulation/cluster.ts'
import { buildLevel } from '../../../src/base/levels.ts'
import { randomBytes } from '../../../src/base/random.ts'
import { answerCodec } from '../../../src/engine/witness/wire.ts'
import { isDeep } from '../../support/seeds.ts'
import { via, witnessWorld } from './witness-world.ts'

type World = Awaited<ReturnType<typeof witnessWorld>>

const local = { consistency: 'local' } as const
const recovery = { confirmDataLoss: true } as const
const replicaOf = (device: SimulatedPeer) => insideOf(device)!.replica!
const baseOn = (device: SimulatedPeer) => insideOf(device)!.room!.witness.server?.report?.state.log?.base.index

/** Writes 100 kB to each of this many keys. */
async function fill(w: World, keys: number, device = w.laptop): Promise<Uint8Array> {
  const value = randomBytes(w.cluster.world.random(`value ${w.cluster.nowMs}`), 100_000)
  for (let n = 0; n < keys; n++) await w.run(device.db.put(n, value))
  return value
}

test('WIT1 a write survives a power failure of all machines at its acknowledgement', async () => {
  const w = await witnessWorld('power')
  for (let n = 0, device = w.laptop; n < 4; n++) {
    w.witness.process.disk.slowSyncMs = 300
    await w.run(device.db.put('note', n))
    device.crash()
    await w.restart()
    device = await w.join(`phone ${n}`)
    expect(await w.run(device.db.get('note'))).toBe(n)
  }
})

test('WIT2 a device applies the last pulled entry only as the leader', async () => {
  const w = await witnessWorld('pulled')
  const phone = await w.join('phone')
  await phone.close()
  for (const note of ['tea', 'rice']) await w.run(w.laptop.db.put('note', note))
  w.cluster.partition(['laptop'], ['phone'])
  await phone.open()
  await w.cluster.advance(3000)
  expect(await w.run(phone.db.get('note', local))).toBe('tea')
  w.laptop.crash()
  expect(await w.run(phone.db.get('note'))).toBe('rice')
})

test('WIT3 a deposed leader answers no read from its own state', async () => {
  const w = await witnessWorld('deposed')
  const phone = await w.join('phone')
  w.cluster.isolate('laptop')
  w.laptop.freeze()
  await w.run(phone.db.put('note', 'tea'))
  w.laptop.thaw()
  await expect(w.run(w.laptop.db.get('note'))).rejects.toThrow()
})

test.each([300, 1500, 2700])('WIT4 the entries stay if all machines crash %i ms into an upload', async ms => {
  const w = await witnessWorld('cut upload')
  const base = baseOn(w.laptop)
  // A snapshot is due once half of the log is garbage.
  await fill(w, 3)
  const value = await fill(w, 3)
  w.cluster.shape('laptop', { bytesPerMs: 60 })
  await w.cluster.advance(ms)
  expect([insideOf(w.laptop)!.room!.witness.isIdle, baseOn(w.laptop)]).toEqual([false, base])
  w.laptop.crash()
  await w.restart()
  const phone = await w.join('phone')
  expect(await w.run(phone.db.getMany(['note', 2]))).toEqual(['milk', value])
  await w.cluster.advance(5000)
  expect(baseOn(phone)).toBeGreaterThan(base!)
})

test.each(['entries', 'snapshot'])('case 2: a device takes no %s of another history', async what => {
  const w = await witnessWorld(what)
  const phone = await w.join('phone')
  for (const device of [phone, w.laptop]) await device.close()
  const putBack = w.backUp('witness')
  for (const device of [w.laptop, phone]) {
    await w.restart(putBack)
    await device.open()
    await w.run(device.db.put('note', device.name))
    const base = baseOn(device)
    // Only overwritten values make a snapshot due.
    if (device === phone) for (const keys of what === 'snapshot' ? [3, 3, 3] : [1]) await fill(w, keys, phone)
    await w.cluster.advance(2000)
    expect(baseOn(device) !== base).toBe(device === phone && what === 'snapshot')
    await device.close()
  }
  await w.laptop.open()
  await w.cluster.advance(20_000)
  await w.until(w.laptop, { witness: 'lost' }, 0)
  expect(await w.run(w.laptop.db.getMany(['note', 0], local))).toEqual(['laptop', undefined])
  await phone.open()
  await w.cluster.advance(5000)
  await w.until(phone, { witness: 'refused', health: 'no-quorum' }, 0)
  expect(await w.run(w.laptop.db.get('note', local))).toBe('laptop')
  await w.laptop.close()
  await w.ready(phone)
  expect(await w.run(phone.db.get('note'))).toBe('phone')
})

test('WIT6 a device that has begun to take the votes back refills no old copy', async () => {
  const w = await witnessWorld('leaving')
  const putBack = w.backUp('witness')
  await w.run(w.laptop.db.put('note', 'tea'))
  w.laptop.db.cluster.setWitness(false).catch(String)
  while (!replicaOf(w.laptop).witness?.isLeaving) await w.cluster.advance(0.1)
  await w.restart(putBack)
  await w.cluster.advance(5000)
  await w.until(w.laptop, { witness: 'lost' }, 0)
})

const recoveries = ['wiped', 'put back'].flatMap(how => ['together', 'in turn'].map(when => ({ how, when })))

test.each(recoveries)('case 3: one of two recoveries $when wins a witness that was $how', async ({ how, when }) => {
  const w = await witnessWorld(how + when)
  const putBack = w.backUp('witness')
  const both = [w.laptop, await w.join('phone')]
  await w.run(w.laptop.db.put('note', 'tea'))
  await w.cluster.advance(2000)
  w.witness.crash()
  for (const device of both) await w.until(device, { health: 'no-quorum' })
  await w.run(Promise.all(both.map(({ db }) => db.cluster.recover(recovery))))
  for (const { db, name } of both) await w.run(db.put(name, 1))
  // The phone sees the vacant room, too. Its upload arrives when that of the laptop has ended, and
  // it hears nothing of that until the witness declines.
  let stage: 'first' | 'deaf' | 'declined' = 'first'
  w.witness.intercept = (pipe, device) => {
    if (device !== 'phone' || when !== 'in turn') return pipe
    const send = pipe.send.bind(pipe)
    const held: Uint8Array[] = []
    pipe.send = (lane, bytes) => {
      const type = answerCodec.decode(bytes.subarray(1))?.type
      if (stage === 'deaf' && type === 'state') return void held.push(bytes)
      stage = type === 'declined' || stage === 'declined' ? 'declined' : 'deaf'
      for (const one of stage === 'declined' ? [...held.splice(0), bytes] : [bytes]) send(lane, one)
    }
    return pipe
  }
  if (when === 'in turn') w.cluster.shape('phone', { roundTripMs: 1500 })
  if (when === 'in turn') w.laptop.freeze()
  await w.restart(how === 'wiped' ? () => w.witness.process.disk.wipe() : putBack)
  await w.cluster.advance(1400)
  if (when === 'in turn') w.laptop.thaw()
  await w.cluster.advance(20_000)
  const [winner, loser] = (w.laptop.db.cluster.status().witness === 'ok' ? both : both.reverse()) as [
    SimulatedPeer,
    SimulatedPeer,
  ]
  if (when === 'in turn') expect([winner.name, stage]).toEqual(['laptop', 'declined'])
  await w.ready(winner)
  expect(w.errors).toContainEqual(expect.objectContaining({ device: loser.name, code: 'ROOM_CONFLICT' }))
  w.cluster.shape('phone', {})
  await w.run(loser.db.cluster.join(w.link, { onConflict: 'merge' }))
  for (const device of both) device.crash()
  const { db } = await w.join('tablet')
  expect(await w.run(db.getMany(['note', 'laptop', 'phone']))).toEqual(['tea', 1, 1])
})

test.each(['leader', 'follower', 'follower of a closed leader'])(
  'case 3: a %s can recover as soon as it is told to',
  async role => {
    const w = await witnessWorld(role)
    const phone = await w.join('phone')
    await w.run(w.laptop.db.put('note', 'tea'))
    await w.ready(phone)
    await w.cluster.advance(500)
    if (role === 'follower of a closed leader') w.laptop.crash()
    await w.restart(() => w.witness.process.disk.wipe())
    const device = role === 'leader' ? w.laptop : phone
    await w.until(device, { witness: 'lost' })
    await w.run(device.db.cluster.recover(recovery))
    await w.ready(device)
    expect(await w.run(device.db.get('note'))).toBe('tea')
  },
)

test('case 3: a device follows a recovery with its drafts, while no other is on', async () => {
  const w = await witnessWorld('drafts')
  const mutators = {
    note: async (tx: { put(key: string, value: string): unknown }) => void (await tx.put('note', 'tea')),
  }
  const phone = w.cluster.peer('phone', { mutators })
  await w.run((await phone.open()).cluster.join(w.link))
  await w.restart(() => w.witness.process.disk.wipe())
  await w.run(phone.db.mutate.note().kept)
  await phone.close()
  await w.until(w.laptop, { witness: 'lost' })
  await w.run(w.laptop.db.cluster.recover(recovery))
  await w.ready(w.laptop)
  w.laptop.crash()
  await phone.open()
  await w.cluster.advance(20_000)
  phone.crash()
  await w.laptop.open()
  expect(await w.run(w.laptop.db.get('note'))).toBe('tea')
})

test('STAGE8 a device that follows a recovery shows its data offline, and brings no deleted row back', async () => {
  const w = await witnessWorld('following')
  const phone = await w.join('phone')
  const shown = () => w.run(phone.db.get('note', { consistency: 'local' }))
  const { self } = phone.db.cluster.status()
  await w.restart(() => w.witness.process.disk.wipe())
  await phone.close()
  await w.until(w.laptop, { witness: 'lost' })
  await w.run(w.laptop.db.cluster.recover(recovery))
  await w.ready(w.laptop)
  await w.run(w.laptop.db.delete('note'))
  w.laptop.crash()
  await phone.open()
  for (let left = 5000; left > 0 && phone.db.cluster.status().self === self; left--) await w.cluster.advance(1)
  expect(phone.db.cluster.status().self).not.toBe(self)
  w.witness.crash()
  expect(await shown()).toBe('milk')
  phone.crash()
  await phone.open()
  await w.cluster.advance(60_000)
  expect(await shown()).toBe('milk')
  await w.run(w.witness.start())
  await w.until(phone, { witness: 'ok', health: 'ok', merge: undefined }, 90_000)
  expect(await shown()).toBeUndefined()
})

test('case 2: a transaction that has read a dropped fork does not commit', async () => {
  const w = await witnessWorld('dropped fork')
  const { db } = w.laptop
  await w.run(db.put(['stock', 1], 0))
  const putBack = w.backUp('witness')
  await w.run(db.put(['stock', 1], 5))
  const tx = await w.run(db.begin({ timeoutMs: 120_000 }))
  tx.put('count', (await w.run(tx.scan({ prefix: ['stock'] }).toArray()))[0]!.value)
  await w.diverge(putBack, [w.laptop])
  await w.until(w.laptop, { witness: 'lost' })
  await w.run(db.cluster.join(w.link, { onConflict: 'discard-local' }))
  await expect(w.run(tx.commit())).rejects.toMatchObject({ code: 'CONFLICT' })
  expect(await w.run(db.get('count'))).toBeUndefined()
})

test('case 7: a newcomer admits itself, and no device gets a vote', async () => {
  const w = await witnessWorld('admission')
  w.laptop.crash()
  const phone = await w.join('phone')
  await w.join('tablet')
  await w.laptop.open()
  await w.cluster.advance(120_000)
  const { voters, learners, witness } = replicaOf(phone).status().configuration
  expect([voters, learners.length]).toEqual([[witness!.id], 3])
})

test('case 7: a device that pulls a higher level is told to update', async () => {
  const w = await witnessWorld('level')
  const phone = await w.join('phone')
  await phone.close()
  const { voters, learners } = replicaOf(w.laptop).status().configuration
  replicaOf(w.laptop).proposeConfiguration({ voters, learners, level: buildLevel + 1 })
  const { service } = w.witness.running!
  for (const { bytes } = service.stats(); service.stats().bytes === bytes;) await w.cluster.advance(0.1)
  w.laptop.crash()
  await phone.open()
  await w.until(phone, { witness: 'refused' })
  expect(w.errors).toMatchObject([{ device: 'phone', code: 'VERSION_MISMATCH' }])
  expect(await w.run(phone.db.get('note', local))).toBe('milk')
})

test.each(['a relay', 'no link'])('case 8: two devices with %s both commit, with few elections', async path => {
  const w = await witnessWorld(path)
  const phone = await w.join('phone')
  await phone.close()
  if (path === 'a relay') w.cluster.blockDirect('phone')
  else w.cluster.partition(['laptop'], ['phone'])
  const { term } = w.laptop.db.cluster.status()
  await phone.open()
  const endMs = w.cluster.nowMs + 60_000
  const commits = { laptop: 0, phone: 0 }
  for (; w.cluster.nowMs < endMs; await w.cluster.advance(1000)) {
    w.laptop.db.put('laptop', 1).then(() => commits.laptop++, String)
    phone.db.put('phone', 1).then(() => commits.phone++, String)
  }
  expect(Math.min(commits.laptop, commits.phone)).toBeGreaterThan(path === 'a relay' ? 58 : 20)
  expect(phone.db.cluster.status().term - term).toBeLessThanOrEqual(path === 'a relay' ? 0 : 7)
})

test('case 8: the promise to a silent leader ends, although its socket is open', async () => {
  const w = await witnessWorld('silent')
  const phone = await w.join('phone')
  await phone.close()
  w.laptop.freeze()
  await phone.open()
  await w.until(phone, { role: 'leader' }, 4000)
})

test.each([3, 4])('level %i: a large write is stored once, although the line of the leader is busy', async level => {
  const w = await witnessWorld('busy line', { witness: level === 4 })
  await w.run(w.laptop.db.cluster.setWitness(true))
  const writers = [await w.join('phone'), await w.join('tablet')]
  for (const { db } of writers) await w.run(db.put('note', 'tea'))
  await w.cluster.advance(5000)
  for (const { name } of [w.laptop, ...writers]) w.cluster.shape(name, { roundTripMs: 20, bytesPerMs: 30 })
  const before = replicaOf(w.laptop).status().lastIndex
  const photo = randomBytes(w.cluster.world.random('photo'), 600_000)
  await w.cluster.run(Promise.all(writers.map(({ db, name }) => db.put(name, photo))), 300_000)
  await w.cluster.advance(30_000)
  if (level === 3) expect(replicaOf(w.laptop).status().lastIndex).toBe(before + writers.length)
  expect(w.witness.running!.service.stats().bytes).toBeLessThan(1.05 * writers.length * photo.length)
})

/** The snapshot takes 80 seconds on this line. */
const keys = isDeep ? 500 : 24
const line = { roundTripMs: 200, bytesPerMs: keys * 1.25 }

/** Returns how often the device was on, for 20 seconds each, until it was done. */
async function turnsUntil(w: World, device: SimulatedPeer, isDone: () => boolean, on: () => unknown) {
  w.cluster.shape(device.name, line)
  for (let turns = 1; ; turns++) {
    await device.open()
    on()
    await w.cluster.advance(20_000)
    if (isDone() || turns === 8) return turns
    device.crash()
    await w.restart()
  }
}

test.each(['first', 'next'])('case 9: the upload of the %s snapshot goes on in each turn', async which => {
  const w = await witnessWorld(which, { witness: false })
  await fill(w, keys)
  if (which === 'first') {
    // The upload may begin before the call has returned.
    w.cluster.shape('laptop', line)
    await w.run(w.laptop.db.cluster.share({ via, witness: true }))
  } else {
    await w.run(w.laptop.db.cluster.setWitness(true))
    await w.cluster.advance(1000)
    while (insideOf(w.laptop)!.room!.witness.isIdle) await fill(w, 1)
  }
  const base = baseOn(w.laptop) ?? 0
  let commits = 0
  const on = () => w.laptop.db.put('note', commits + 1, { timeoutMs: 20_000 }).then(() => commits++, String)
  const isDone = () => baseOn(w.laptop)! > base && w.laptop.db.cluster.status().witness === 'ok'
  const turns = await turnsUntil(w, w.laptop, isDone, on)
  expect([5, 6]).toContain(turns)
  w.laptop.crash()
  const { db } = await w.join('tablet')
  expect([await w.run(db.get('note')), w.errors]).toEqual([turns, []])
})

test.each(['member', 'newcomer', 'member beside a leader', 'newcomer beside a leader'])(
  'case 9: the download of a %s goes on in each turn',
  async who => {
    const w = await witnessWorld(who, { witness: false, checkpointBytes: 500_000 })
    const phone = await (who.startsWith('newcomer') ? w.open('phone') : w.join('phone'))
    await phone.close()
    await fill(w, keys)
    await w.run(w.laptop.db.cluster.setWitness(true))
    await w.run(w.laptop.db.put('note', 'tea'))
    if (!who.endsWith('leader')) await w.laptop.close()
    const on = () => who.startsWith('newcomer') && phone.db.cluster.join(w.link).catch(String)
    const turns = await turnsUntil(w, phone, () => phone.db.cluster.status().witness === 'ok', on)
    expect([5, 6]).toContain(turns)
    expect([await w.run(phone.db.get('note')), w.errors]).toEqual(['tea', []])
  },
)

test('case 9: the witness retains a snapshot for a download, within a bound', async () => {
  const w = await witnessWorld('retained', { witness: false })
  await fill(w, 12)
  await w.run(w.laptop.db.cluster.setWitness(true))
  const base = baseOn(w.laptop)
  await w.laptop.close()
  const phone = await w.open('phone')
  w.cluster.shape('phone', { bytesPerMs: 30 })
  phone.db.cluster.join(w.link).catch(String)
  await w.cluster.advance(20_000)
  phone.crash()
  await w.laptop.open()
  for (const isRetained of [true, false]) {
    for (let n = 0; n < 2; n++) await fill(w, 8)
    await w.cluster.advance(60_000)
    expect(baseOn(w.laptop) === base).toBe(isRetained)
  }
})
