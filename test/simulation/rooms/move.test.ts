/** The SEAL rules: a new link for a room, and the removal of a device that is off. */

import { describe, expect, test, vi } from 'vitest'
import { coreOf, insideOf, type SimulatedPeer } from '../../../platform/simulation/cluster.ts'
import { HarmonyError } from '../../../src/base/errors.ts'
import { randomBytes } from '../../../src/base/random.ts'
import { joinOnOpen } from '../../../src/kv/database/cluster/joins.ts'
import { decodeLink } from '../../../src/kv/encoding/link.ts'
import { isDeep } from '../../support/seeds.ts'
import { via, witnessWorld } from '../witnesses/witness-world.ts'

const local = { consistency: 'local' } as const
const keysOf = ({ db }: SimulatedPeer) =>
  db
    .scan({}, local)
    .toArray()
    .then(all => all.map(({ key }) => `${key}`))

describe.each([true, false])('with witness: %s', witness => {
  /** The phone is lost. */
  async function world(seed: string) {
    const w = await witnessWorld(seed, { witness })
    const [tablet, phone] = [await w.join('tablet'), await w.join('phone')]
    await w.cluster.advance(witness ? 500 : 15_000)
    return { ...w, tablet, phone }
  }

  test('the old link reads nothing new and writes nothing, and the new one has all', async () => {
    const { laptop, tablet, phone, run, ...w } = await world('move')
    const { level } = laptop.db.cluster.status()
    await run(tablet.db.put('gone', 1))
    const link = await run(laptop.db.cluster.move())
    expect(decodeLink(link).secret).not.toBe(decodeLink(w.link).secret)
    await w.until(laptop, { health: 'ok', level, witness: witness ? 'ok' : undefined }, 0)
    await run(laptop.db.put('new', 1))
    await run(laptop.db.delete('gone'))
    for (const other of [tablet, phone]) {
      await w.until(other, { witness: 'moved', health: 'no-quorum' })
      await expect(run(other.db.put('late', 1))).rejects.toMatchObject({ code: 'NO_QUORUM', maybeCommitted: false })
    }
    await expect(run(phone.db.cluster.recover({ confirmDataLoss: true }))).rejects.toThrow('has moved')
    await run(tablet.db.cluster.join(link))
    expect(await run(keysOf(tablet))).toEqual(['new', 'note'])
    await run(tablet.db.cluster.join(w.link, { onConflict: 'merge' }))
    expect(await run(tablet.db.cluster.share())).toBe(link)
    expect(w.errors).toEqual([])
    await expect(w.join('stranger')).rejects.toMatchObject({ code: witness ? 'FORBIDDEN' : 'NO_QUORUM' })
    w.witness.crash()
    phone.crash()
    await phone.open()
    await w.until(phone, { witness: 'moved' })
    expect(await run(keysOf(phone))).toEqual(['gone', 'note'])
  })

  test('a mover that was off gets the rest, and a sleeper follows over two moves', async () => {
    const { laptop, tablet, run, ...w } = await world('stale')
    laptop.crash()
    await w.cluster.advance(5000)
    for (let n = 0; n < 6; n++) await run(tablet.db.put('large', new Uint8Array(100_000)))
    await run(tablet.db.put('last', 1))
    tablet.crash()
    if (witness) w.phone.crash()
    await laptop.open()
    await run(laptop.db.cluster.move())
    await run(laptop.db.delete('note'))
    const link = await run(laptop.db.cluster.move())
    await tablet.open()
    await run(tablet.db.cluster.join(link))
    expect(await run(keysOf(tablet))).toEqual(['large', 'last'])
  })

  test('of two movers one wins, and has each acknowledged write', async () => {
    const { laptop, tablet, phone, run } = await world('race')
    const written: string[] = []
    const write = async (name: string) => {
      for (let n = 0; ; n++) await phone.db.put(`${name} ${n}`, 1).then(() => written.push(`${name} ${n}`))
    }
    const writing = Promise.allSettled(['a', 'b', 'c'].map(write))
    await run(phone.db.put('first', 1))
    const results = await run(Promise.all([laptop, tablet].map(({ db }) => db.cluster.move().catch(e => e.code))))
    await run(writing)
    const [refusal, link] = results.toSorted()
    expect(refusal).toBe('ROOM_CONFLICT')
    expect(written).not.toEqual([])
    expect(await run(keysOf(results[0] === link ? laptop : tablet))).toEqual(expect.arrayContaining(written))
    for (const { db } of [laptop, tablet, phone]) await run(db.cluster.join(link))
  })

  test('force moves a room that the lost device has sealed', async () => {
    const { laptop, tablet, phone, run, ...w } = await world('second')
    await run(phone.db.cluster.move())
    await w.until(laptop, { witness: 'moved' })
    await expect(run(laptop.db.cluster.move())).rejects.toMatchObject({ code: 'ROOM_CONFLICT' })
    await run(tablet.db.cluster.join(await run(laptop.db.cluster.move({ force: true }))))
    await run(tablet.db.put('new', 1))
    expect(await run(Promise.all([laptop, phone].map(({ db }) => db.get('new'))))).toEqual([1, undefined])
  })

  test('without a seal it takes force, and later commits come along only on request', async () => {
    const { laptop, tablet, phone, run, ...w } = await world('force')
    laptop.db.cluster.partition(true)
    await expect(run(laptop.db.cluster.move())).rejects.toMatchObject({ code: 'NO_QUORUM' })
    expect(await run(laptop.db.cluster.share())).toBe(w.link)
    const link = await run(laptop.db.cluster.move({ force: true }))
    await w.cluster.advance(20_000)
    await run(phone.db.put('later', 1))
    await run(tablet.db.get('later'))
    await expect(run(tablet.db.cluster.join(link))).rejects.toMatchObject({ code: 'ROOM_CONFLICT' })
    await run(tablet.db.cluster.join(link, { onConflict: 'merge' }))
    expect(await run(laptop.db.get('later'))).toBe(1)
  })

  test('a device that has left shares its data under a new link', async () => {
    const { laptop, tablet, run, ...w } = await world('left')
    await run(laptop.db.cluster.leave())
    const link = await run(laptop.db.cluster.share({ via, witness }))
    expect(link).not.toBe(w.link)
    await run(tablet.db.cluster.join(link))
    await run(tablet.db.put('new', 1))
    expect(await run(laptop.db.getMany(['note', 'new']))).toEqual(['milk', 1])
  })

  test('two devices that follow while the mover is off do not revive the old room', async () => {
    const { laptop, tablet, phone, run, ...w } = await world('followers')
    const link = await run(laptop.db.cluster.move())
    laptop.crash()
    const joining = Promise.all([tablet, phone].map(({ db }) => db.cluster.join(link)))
    await w.cluster.advance(15_000)
    await laptop.open()
    await run(joining)
    for (const other of [tablet, phone]) await w.until(other, { clusterId: laptop.db.cluster.status().clusterId }, 0)
  })

  test.each(['mover', 'follower', ...(witness ? ['witness'] : [])])('the %s crashes at each step', async victim => {
    let steps = 0
    for (let isOver = false; !isOver; steps += isDeep ? 1 : 3) {
      const { laptop, run, ...w } = await witnessWorld('steps', { witness })
      const tablet = await w.join('tablet')
      await run(laptop.db.put('last', 1))
      const given = victim === 'follower' ? await run(tablet.db.cluster.move()) : undefined
      const device = given === undefined ? tablet : laptop
      let hasEnded = false
      const call = given === undefined ? tablet.db.cluster.move() : laptop.db.cluster.join(given)
      call.then(() => (hasEnded = true), String)
      const { disk } = w.cluster.world.process(device.name)
      const stepNow = () => `${disk.operations} ${insideOf(device)?.revocation.isSealed}`
      for (let step = 0, endMs = w.cluster.nowMs + 20_000; step < steps; step++)
        for (const before = stepNow(); stepNow() === before && !hasEnded; await w.cluster.advance(0.5))
          if (w.cluster.nowMs > endMs) expect.fail('the move does not end')
      isOver = hasEnded
      if (victim === 'witness') await w.restart()
      else {
        device.crash()
        await device.open()
      }
      await w.cluster.advance(8000)
      // No call is needed: the room has moved, or the move has never begun.
      await w.until(tablet, { health: 'ok', witness: witness ? 'ok' : undefined })
      const link = await run(tablet.db.cluster.share())
      if (steps > 5) expect(link, `step ${steps}`).not.toBe(w.link)
      if (steps > 5 && device === laptop) await w.until(laptop, { health: 'ok', room: decodeLink(link).room })
      await run(laptop.db.cluster.join(link))
      await run(laptop.db.put('after', 1))
      expect(await run(tablet.db.getMany(['note', 'last', 'after'])), `step ${steps}`).toEqual(['milk', 1, 1])
      expect([...w.errors, ...w.witness.errors], `step ${steps}`).toEqual([])
    }
    expect(steps).toBeGreaterThan(8)
  })

  test.each(witness ? ['on', 'off'] : ['on'])('a removed device stays out while the others are %s', async others => {
    const { laptop, tablet, phone, run, ...w } = await world('removed')
    const { self } = phone.db.cluster.status()
    phone.crash()
    await run(tablet.db.cluster.remove(self))
    for (let n = 0; n < 6; n++) await run(laptop.db.put('new', new Uint8Array(100_000)))
    await w.cluster.advance(5000)
    for (const device of [laptop, tablet]) device.crash()
    await w.restart()
    if (others === 'on') for (const device of [laptop, tablet]) await device.open()
    await phone.open()
    await w.until(phone, { health: 'left' })
    expect(await run(keysOf(phone))).toEqual(['note'])

    await run(phone.db.cluster.join(w.link))
    phone.crash()
    await phone.open()
    await w.cluster.advance(5000)
    await run(phone.db.put('back', 1))
    expect(await run(keysOf(phone))).toEqual(['back', 'new', 'note'])
  })
})

test('force moves a room whose witness was erased', async () => {
  const { laptop, run, ...w } = await witnessWorld('erased')
  await w.restart(() => w.witness.process.disk.wipe())
  await w.until(laptop, { witness: 'lost' })
  await expect(run(laptop.db.cluster.move())).rejects.toThrow('force: true')
  const link = await run(laptop.db.cluster.move({ force: true }))
  laptop.crash()
  const { db } = await w.open('tablet')
  await run(db.cluster.join(link))
  expect(await run(db.get('note'))).toBe('milk')
})

test('a sealed log is neither removed nor replaced, also after a restart of the witness', async () => {
  const { laptop, run, ...w } = await witnessWorld('sealed')
  const phone = await w.join('phone')
  const { self } = laptop.db.cluster.status()
  await run(laptop.db.cluster.move())
  await w.restart()
  await w.cluster.advance(10_000)
  const server = insideOf(phone)!.room!.witness.server!
  server.send({ type: 'seal' })
  await w.cluster.advance(500)
  const log = server.report!.state.log!
  const [snapshot, data] = ['1'.repeat(32), new Uint8Array(1)]
  server.send({ type: 'upload', snapshot, log: log.id, replaces: log.id, base: log.last, bytes: 1, manifest: data })
  server.send({ type: 'chunk', snapshot, number: 0, data })
  server.send({ type: 'remove', log: log.id })
  await w.cluster.advance(20_000)
  expect([server.revocation?.sealedBy, server.report?.state.log]).toEqual([self, log])
  const states: string[] = []
  for await (const { state } of w.witness.running!.service.rooms()) states.push(state)
  expect(states.sort()).toEqual(['sealed', 'stored'])
})

test('spaces move along', async () => {
  const { laptop, run, ...w } = await witnessWorld('spaces', { witness: false })
  const tablet = await w.join('tablet')
  await run(laptop.db.space('work').put('gone', 1))
  await run(laptop.db.space('work').put('kept', 1))
  const link = await run(tablet.db.cluster.move())
  await expect(run(laptop.db.space('work').put('late', 1))).rejects.toMatchObject({ code: 'NO_QUORUM' })
  expect(await run(tablet.db.space('work').get('kept'))).toBe(1)
  await run(tablet.db.space('work').delete('gone'))
  await run(laptop.db.cluster.join(link))
  expect(await run(laptop.db.space('work').getMany(['gone', 'kept', 'late']))).toEqual([undefined, 1, undefined])
})

test('a wrong call changes nothing', async () => {
  const { laptop, run, ...w } = await witnessWorld('wrong')
  for (const options of [{ via: 'http://x' }, { force: 1 }, { witness: true }])
    await expect(run(laptop.db.cluster.move(options as never))).rejects.toMatchObject({ code: 'VALIDATION' })
  await expect(run(laptop.db.cluster.move({ via: `${via}${'x'.repeat(2000)}` }))).rejects.toThrow('QR code')
  await expect(run((await w.open('alone')).db.cluster.move())).rejects.toThrow('in no room')
  await run(laptop.db.put('still', 1))
  expect(await run(laptop.db.cluster.share())).toBe(w.link)
})

test('on a slow line, move resolves once the witness has the new room', async () => {
  const { laptop, run, cluster } = await witnessWorld('slow move')
  await run(laptop.db.put('photo', randomBytes(cluster.world.random('photo'), 600_000)))
  cluster.shape('laptop', { roundTripMs: 300, bytesPerMs: 30 })
  const totals = new Set<number | undefined>()
  laptop.db.cluster.subscribe(({ transfers }) => totals.add(transfers?.up && Math.floor(transfers.up.total / 1e5)))
  await run(laptop.db.cluster.move())
  expect([laptop.db.cluster.status().witness, ...totals]).toEqual(['ok', undefined, 6])
})

test('a move that a restart has interrupted waits for its witness', async () => {
  const { laptop, run, ...w } = await witnessWorld('resumed')
  w.cluster.isolate('laptop')
  w.witness.crash()
  laptop.db.cluster.move().catch(() => {})
  while (laptop.filesWith('sealing').length === 0) await w.cluster.advance(0.1)
  laptop.crash('kept')
  await laptop.open()
  await w.cluster.advance(15_000)
  w.cluster.heal()
  await w.restart()
  await w.cluster.advance(30_000)
  const link = await run(laptop.db.cluster.share())
  expect(link).not.toBe(w.link)
  const { db } = await w.open('tablet')
  await run(db.cluster.join(link))
  expect(await run(db.get('note'))).toBe('milk')
})

test('a device with later commits that opens with the new link keeps them, and reports it', async () => {
  const { laptop, run, ...w } = await witnessWorld('opened', { witness: false })
  const tablet = await w.join('tablet')
  tablet.db.cluster.partition(true)
  const link = await run(tablet.db.cluster.move({ force: true }))
  await run(laptop.db.put('later', 1))
  await run(joinOnOpen(coreOf(laptop), { link }))
  await w.cluster.advance(2000)
  expect(w.errors).toContainEqual({
    device: 'laptop',
    code: 'ROOM_CONFLICT',
    message: expect.stringContaining('may lack'),
  })
  expect([await run(keysOf(laptop)), await run(keysOf(tablet))]).toEqual([['later', 'note'], ['note']])
})

test('a device that cannot store the new link keeps its data, and follows at the next call', async () => {
  const { laptop, run, ...w } = await witnessWorld('unstored')
  const tablet = await w.join('tablet')
  const link = await run(laptop.db.cluster.move())
  await run(laptop.db.put('new', 1))
  await w.cluster.advance(5000)
  const error = new HarmonyError('QUOTA', 'the disk is full')
  vi.spyOn(w.cluster.world.process('tablet').directory, 'openLog').mockImplementationOnce((_, done) =>
    done({ ok: false, error }),
  )
  await expect(run(tablet.db.cluster.join(link))).rejects.toMatchObject({ code: 'QUOTA' })
  expect(await run(keysOf(tablet))).toEqual(['note'])
  await run(tablet.db.cluster.join(link))
  expect(await run(keysOf(tablet))).toEqual(['new', 'note'])
})

describe('the removal of devices that are off', () => {
  async function withLost(names: readonly string[]) {
    const w = await witnessWorld('removals')
    const lost: SimulatedPeer[] = []
    for (const name of names) lost.push(await w.join(name))
    await w.cluster.advance(500)
    const ids = lost.map(({ db }) => db.cluster.status().self)
    for (const peer of lost) peer.crash()
    return { ...w, lost, remove: () => w.run(Promise.all(ids.map(id => w.laptop.db.cluster.remove(id)))) }
  }

  test('holds for all that are removed at once', async () => {
    const w = await withLost(['phone', 'tablet', 'watch'])
    await w.remove()
    for (const peer of w.lost) {
      await peer.open()
      await w.until(peer, { health: 'left' })
    }
  })

  test('holds on a full witness', async () => {
    const w = await withLost(['phone'])
    await w.run(w.laptop.db.put('photo', randomBytes(w.cluster.world.random('photo'), 150_000)))
    await w.restart(undefined, { roomBytesMax: 100_000 })
    await w.cluster.advance(10_000)
    await expect(w.run(w.laptop.db.put('more', 1))).rejects.toMatchObject({ code: 'QUOTA' })
    await w.remove()
    const phone = w.lost[0]!
    await phone.open()
    await w.until(phone, { health: 'left' })
    expect(await w.run(keysOf(phone))).toEqual(['note'])
  })

  test('is reported if the witness does not record it', async () => {
    const w = await withLost(['phone'])
    const server = insideOf(w.laptop)!.room!.witness.server!
    const send = server.send.bind(server)
    server.send = request => (request.type === 'dismiss' ? undefined : send(request))
    await w.remove()
    expect(w.errors).toMatchObject([
      { device: 'laptop', code: 'TIMEOUT', message: expect.stringContaining('cluster.move') },
    ])
  })
})
