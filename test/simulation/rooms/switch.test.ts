/** A device that changes rooms keeps its data: the SWITCH rules, SEAL7, SEAL9 and FORK10. */
import { describe, expect, test } from 'vitest'
import { insideOf, type SimulatedPeer } from '../../../platform/simulation/cluster.ts'
import { HarmonyError } from '../../../src/base/errors.ts'
import { randomBytes } from '../../../src/base/random.ts'
import { decodeLink } from '../../../src/kv/encoding/link.ts'
import { resultOrCode } from '../../support/outcomes.ts'
import { advanceUntil } from '../../support/virtual-time.ts'
import { via, witnessWorld } from '../witnesses/witness-world.ts'

const merging = { onConflict: 'merge' } as const

/** The phone has all data of the laptop. */
async function household(seed: string, witness = true) {
  const mutators = { put: (tx: { put(key: string, value: string): void }, key: string) => tx.put(key, key) }
  const w = await witnessWorld(seed, { witness, mutators })
  const { laptop, run, cluster } = w
  await run(laptop.db.put('photo', randomBytes(cluster.world.random('photo'), 200_000)))
  const phone = await w.join('phone')
  await cluster.advance(1000)
  const keysOf = async ({ db }: SimulatedPeer, consistency: 'local' | 'linearizable' = 'local') =>
    (await run(db.scan({}, { consistency }).toArray())).map(({ key }) => key).join()
  const reopen = async (peer: SimulatedPeer) => {
    peer.crash('kept')
    await peer.open()
  }
  const wait = (holds: () => boolean) => advanceUntil(cluster, holds, 30_000, 5)
  const draft = (key: string) =>
    run((phone.db.mutate as Record<string, (key: string) => { kept: never }>).put!(key).kept)
  return { ...w, phone, keysOf, reopen, wait, draft }
}

describe.each([true, false])('with witness: %s', witness => {
  async function moved(seed: string) {
    const w = await household(seed, witness)
    const next = await w.run(w.laptop.db.cluster.move())
    await w.until(w.phone, { witness: 'moved' })
    await w.draft('typed')
    return { ...w, next }
  }

  /** The phone has dropped its store, and its line has broken amid the download. */
  async function interrupted(seed: string) {
    const w = await moved(seed)
    const { phone, cluster } = w
    const cancel = new AbortController()
    const { clusterId } = phone.db.cluster.status()
    cluster.shape('phone', { bytesPerMs: 30 })
    const joining = resultOrCode(phone.db.cluster.join(w.next, { signal: cancel.signal }))
    await w.wait(() => phone.db.cluster.status().clusterId !== clusterId)
    cluster.isolate('phone')
    return { ...w, cancel, joining }
  }

  test.each([{ timeoutMs: 2000 }, {}])('SWITCH2 a switch that finds no room keeps the old link: %j', async options => {
    const { phone, run, cluster, next, ...w } = await moved('offline')
    cluster.isolate('phone')
    expect(await run(resultOrCode(phone.db.cluster.join(next, options)))).toBe('TIMEOUT')
    for (const _ of ['at once', 'after a restart']) {
      await w.until(phone, { witness: 'moved', room: decodeLink(w.link).room })
      expect(await w.keysOf(phone)).toBe('note,photo')
      await expect(run(phone.db.cluster.share())).rejects.toThrow('has moved')
      await w.reopen(phone)
    }
    cluster.heal()
    await run(phone.db.cluster.join(next))
    await cluster.advance(2000)
    expect(await w.keysOf(w.laptop)).toBe('note,photo,typed')
  })

  test('SWITCH2 a device whose switch has failed can move the room itself', async () => {
    const { phone, run, cluster, next, ...w } = await moved('own move')
    cluster.isolate('phone')
    await run(resultOrCode(phone.db.cluster.join(next, { timeoutMs: 2000 })))
    cluster.heal()
    await cluster.advance(1000)
    await run(phone.db.cluster.move({ force: true }))
    await cluster.advance(2000)
    expect(await w.keysOf(phone, 'linearizable')).toBe('note,photo,typed')
  })

  test('SWITCH2 a device goes on in a room that was not sealed', async () => {
    const { laptop, phone, run, cluster, ...w } = await household('unsealed', witness)
    const tablet = await w.join('tablet')
    await cluster.advance(witness ? 500 : 8000)
    cluster.isolate('tablet')
    const next = await run(tablet.db.cluster.move({ force: true }))
    expect(await run(resultOrCode(phone.db.cluster.join(next, { timeoutMs: 2000 })))).toBe('TIMEOUT')
    await w.until(phone, { health: 'ok', room: decodeLink(w.link).room })
    await run(phone.db.put('still', 1))
    expect(await run(laptop.db.get('still'))).toBe(1)
  })

  test.each(['is cancelled', 'times out'])(
    'SWITCH3 after the store is dropped, a join that %s only ends',
    async how => {
      const { phone, run, cluster, cancel, joining, ...w } = await interrupted(how)
      if (how === 'is cancelled') cancel.abort()
      expect(await run(joining)).toBe(how === 'is cancelled' ? 'ABORTED' : 'NO_QUORUM')
      for (const _ of ['at once', 'after a restart']) {
        await cluster.advance(1000)
        expect(await w.keysOf(phone)).toBe('note,photo')
        expect(await run(resultOrCode(phone.db.get('note')))).toMatch(/NO_QUORUM|TIMEOUT/)
        expect(phone.db.cluster.status()).toMatchObject({ merge: 'waiting', room: decodeLink(w.next).room })
        if (how === 'is cancelled') await w.reopen(phone)
      }
      cluster.shape('phone', {})
      cluster.heal()
      await w.until(phone, { health: 'ok', merge: undefined }, 60_000)
      await cluster.advance(2000)
      expect(await w.keysOf(w.laptop)).toBe('note,photo,typed')
    },
  )

  test.each(['shares', 'merges', 'returns'])('SWITCH1 a device that leaves amid a switch, and %s', async then => {
    const { phone, run, cluster, ...w } = await interrupted(then)
    await run(phone.db.cluster.leave())
    await cluster.advance(1000)
    await w.reopen(phone)
    expect(await w.keysOf(phone)).toMatch(/^note,photo/)
    expect(await run(resultOrCode(phone.db.get('note')))).toMatch(/milk|NOT_MEMBER/)
    cluster.shape('phone', {})
    cluster.heal()
    const other = then === 'returns' ? w.laptop : await w.open('other')
    if (then === 'shares') await run(other.db.cluster.join(await run(phone.db.cluster.share({ via }))))
    else if (then === 'returns') await run(phone.db.cluster.join(w.next, merging))
    else {
      await run(other.db.put('own', 1))
      const link = await run(other.db.cluster.share({ via }))
      expect(await run(resultOrCode(phone.db.cluster.join(link)))).toBe('ROOM_CONFLICT')
      await run(phone.db.cluster.join(link, merging))
    }
    await cluster.advance(2000)
    expect(await w.keysOf(other)).toBe(then === 'merges' ? 'note,own,photo,typed' : 'note,photo,typed')
  })

  test('a recovery amid a switch does not call the device empty', async () => {
    const { phone, run, cluster, until } = await interrupted('not empty')
    cluster.heal()
    await cluster.advance(3000)
    cluster.isolate('phone')
    await until(phone, { health: 'no-quorum' })
    await expect(run(phone.db.cluster.recover({ confirmDataLoss: true }))).rejects.toThrow('Keep this directory')
  })

  test('FORK10 data that come back amid a switch keep their history, and are a copy once shared', async () => {
    const { laptop, phone, run, cluster, next, ...w } = await interrupted('copy amid')
    await run(phone.db.cluster.leave())
    cluster.shape('phone', {})
    cluster.heal()
    await run(phone.db.cluster.share({ via }))
    await run(Promise.all([phone.db.delete('note'), laptop.db.delete('photo')]))
    await run(phone.db.cluster.leave())
    await run(phone.db.cluster.join(next, merging))
    expect(await w.keysOf(phone, 'linearizable')).toBe('note,typed')
  })

  test.runIf(witness)('a second move amid a switch is reported, and its link is not shared', async () => {
    const { laptop, phone, run, cluster, cancel, ...w } = await interrupted('second move')
    cancel.abort()
    const newest = await run(laptop.db.cluster.move())
    cluster.shape('phone', {})
    cluster.heal()
    await w.until(phone, { witness: 'moved' })
    await expect(run(phone.db.cluster.share())).rejects.toThrow('has moved')
    await run(phone.db.cluster.join(newest))
    await cluster.advance(2000)
    expect(await w.keysOf(laptop)).toBe('note,photo,typed')
  })

  test('SWITCH1 a device without space for the copy keeps its store', async () => {
    const { phone, run, cluster, next, ...w } = await moved('full')
    const { directory } = cluster.world.process('phone')
    const openLog = directory.openLog.bind(directory)
    const error = new HarmonyError('QUOTA', 'the disk is full')
    directory.openLog = (name, done) => (name.startsWith('merge-') ? done({ ok: false, error }) : openLog(name, done))
    const refusal = { code: 'QUOTA', message: expect.stringContaining("join with onConflict: 'discard-local'") }
    await expect(run(phone.db.cluster.join(next))).rejects.toMatchObject(refusal)
    await w.until(phone, { witness: 'moved', room: decodeLink(w.link).room })
    expect(await w.keysOf(phone)).toBe('note,photo')
  })

  test.runIf(!witness).each(['leaves', 'is lost'])('FORK10 holds if the last other member %s amid it', async how => {
    const { laptop, phone, run, link, ...w } = await household('copy alone', witness)
    await run(phone.db.cluster.leave())
    await run(phone.db.cluster.share({ via }))
    await run(Promise.all([phone.db.delete('photo'), phone.db.put('note', 'tea')]))
    await run(phone.db.batch(Array.from({ length: 3000 }, (_, n) => ({ type: 'put', key: ['list', n], value: n }))))
    await run(phone.db.cluster.leave())
    void resultOrCode(phone.db.cluster.join(link, merging))
    await w.until(phone, { merge: 'adding', health: 'ok' })
    if (how === 'leaves') await run(laptop.db.cluster.leave())
    else {
      laptop.crash()
      await w.until(phone, { health: 'no-quorum' })
      await run(phone.db.cluster.recover({ confirmDataLoss: true }))
    }
    expect(phone.db.cluster.status().merge).toBeDefined()
    await w.until(phone, { merge: undefined }, 150_000)
    const [note, photo, last] = await run(phone.db.getMany(['note', 'photo', ['list', 2999]]))
    expect([note, photo !== undefined, last]).toEqual(['milk', true, 2999])
  })

  test.each(['times out', 'is cancelled'])('SWITCH2 a device with data seeks on if its switch %s', async ending => {
    const { run, cluster, link, next, ...w } = await moved('seeker')
    const tablet = await w.open('tablet')
    await run(tablet.db.put('own', 1))
    cluster.isolate('tablet')
    void resultOrCode(tablet.db.cluster.join(link, merging))
    await cluster.advance(500)
    await w.reopen(tablet)
    await cluster.advance(500)
    const cancel = new AbortController()
    const joining = resultOrCode(tablet.db.cluster.join(next, { timeoutMs: 2000, signal: cancel.signal }))
    await cluster.advance(500)
    if (ending === 'is cancelled') cancel.abort()
    expect(await run(joining)).toBe(ending === 'is cancelled' ? 'ABORTED' : 'TIMEOUT')
    await cluster.advance(2000)
    expect(tablet.db.cluster.status().room).toBe(decodeLink(link).room)
    cluster.heal()
    await run(tablet.db.cluster.join(next))
    await w.until(tablet, { merge: undefined, health: 'ok' })
    expect(await w.keysOf(tablet, 'linearizable')).toBe('note,own,photo')
  })

  test('FORK10 a merge from a copy neither deletes nor overwrites in the first room', async () => {
    const { laptop, phone, run, link, ...w } = await household('copy', witness)
    await run(laptop.db.put('gone', 1))
    await run(phone.db.get('gone'))
    await run(phone.db.cluster.leave())
    const own = await run(phone.db.cluster.share({ via, witness }))
    const friend = await w.open('friend')
    await run(friend.db.cluster.join(own))
    await run(Promise.all([friend.db.delete('photo'), friend.db.put('note', 'tea'), friend.db.put('hers', 1)]))
    await run(laptop.db.delete('gone'))
    await run(friend.db.cluster.join(link))
    expect(await run(resultOrCode(friend.db.cluster.join(link, merging)))).toBe('VALIDATION')
    await run(friend.db.cluster.leave())
    // The witness is enough.
    if (witness) laptop.crash()
    const { conflicts } = await run(friend.db.cluster.join(link, merging))
    expect(conflicts).toMatchObject([{ key: ['note'], value: 'tea', code: 'EXISTS' }])
    expect([await w.keysOf(friend), await run(friend.db.get('note'))]).toEqual(['hers,note,photo', 'milk'])
  })
})

/** The phone has a thief's commits from the restored witness, and the laptop has moved. */
async function robbed(seed: string) {
  const w = await household(seed)
  const { laptop, phone, run } = w
  for (const peer of [laptop, phone]) await peer.close()
  const putBack = w.backUp('witness')
  await laptop.open()
  await w.ready(laptop)
  for (let n = 0; n < 20; n++) await run(laptop.db.put('note', 'milk'))
  await laptop.close()
  await w.restart(putBack)
  await phone.open()
  await w.ready(phone)
  await run(Promise.all([phone.db.delete('photo'), phone.db.put('note', 'stolen')]))
  await phone.close()
  await laptop.open()
  await w.until(laptop, { witness: 'lost' })
  const next = await run(laptop.db.cluster.move({ force: true }))
  await phone.open()
  return { ...w, next }
}

test.each(['its call', 'a restart'])('SEAL7 the epochs refuse a switch with reused numbers, after %s', async how => {
  const { laptop, phone, run, cluster, next, ...w } = await robbed('reused')
  if (how === 'its call') expect(await run(resultOrCode(phone.db.cluster.join(next)))).toBe('ROOM_CONFLICT')
  else {
    cluster.isolate('phone')
    void resultOrCode(phone.db.cluster.join(next))
    await cluster.advance(1000)
    await w.reopen(phone)
    cluster.heal()
    await w.wait(() => w.errors.some(({ device, message }) => device === 'phone' && message.includes('may lack')))
  }
  await w.until(phone, { witness: 'moved', room: decodeLink(w.link).room })
  expect([await w.keysOf(laptop), await run(laptop.db.get('note'))]).toEqual(['note,photo', 'milk'])
  await run(phone.db.cluster.join(next, merging))
  expect(await w.keysOf(laptop, 'linearizable')).toBe('note')
})

test('SEAL7 commits that show only after the store was dropped become conflicts', async () => {
  const { laptop, phone, run, next, ...w } = await robbed('late proof')
  await run(laptop.db.cluster.setWitness(false))
  await run(phone.db.cluster.join(next))
  expect([await w.keysOf(phone), await run(phone.db.get('note'))]).toEqual(['note,photo', 'milk'])
  const { value } = await run(phone.db.cluster.conflicts().next())
  expect(value).toMatchObject({ key: ['note'], value: 'stolen', code: 'ROOM_CONFLICT' })
  expect(w.errors.at(-1)).toMatchObject({ device: 'phone', message: expect.stringContaining('conflicts()') })
})

test.each(['mover', 'other device'])('SEAL9 a restored old room is sealed again if the %s recovers', async who => {
  const { laptop, phone, run, cluster, ...w } = await household('resealed')
  const putBack = w.backUp('witness')
  await run(laptop.db.cluster.move())
  await run(phone.db.cluster.join(await run(laptop.db.cluster.move())))
  const link = await run(laptop.db.cluster.share())
  await run(laptop.db.cluster.leave())
  expect(laptop.filesWith(link)).toEqual([])
  await w.reopen(laptop)
  await run(laptop.db.cluster.join(link))
  await cluster.advance(1000)
  const [first, second] = who === 'mover' ? [laptop, phone] : [phone, laptop]
  await run(first.db.put('last', 1))
  await second.close()
  await w.restart(putBack)
  await w.until(first, { witness: 'lost', health: 'no-quorum' })
  await run(first.db.cluster.recover({ confirmDataLoss: true }))
  await w.ready(first)
  await second.open()
  await w.until(second, { witness: 'ok', clusterId: first.db.cluster.status().clusterId })
  await cluster.advance(1000)
  await expect(w.join('thief')).rejects.toMatchObject({ code: 'FORBIDDEN' })
})

describe('SWITCH2 a switch fails, because the witness is put back to before the move', () => {
  /** The phone has not seen the seal. It and the laptop have a commit that the tablet lacks. */
  async function returned(seed: string, oldRoom: 'unused' | 'used') {
    const w = await household(seed)
    const { laptop, phone, run, cluster } = w
    const tablet = await w.join('tablet')
    await cluster.advance(1000)
    await tablet.close()
    const putBack = w.backUp('witness')
    await run(phone.db.put('later', 1))
    await phone.close()
    const next = await run(laptop.db.cluster.move())
    // It would seal the old room again (SEAL9).
    await laptop.close()
    await w.restart(putBack)
    if (oldRoom === 'used') {
      await tablet.open()
      await w.ready(tablet)
      await run(tablet.db.put('other', 1))
    }
    cluster.isolate('phone')
    await phone.open()
    expect(await run(resultOrCode(phone.db.cluster.join(next, { timeoutMs: 2000 })))).toBe('TIMEOUT')
    cluster.heal()
    await w.until(phone, { witness: oldRoom === 'used' ? 'lost' : 'ok' })
    await cluster.advance(15_000)
    await w.reopen(phone)
    await cluster.advance(5000)
    const follow = async (options = {}): Promise<string> => {
      await laptop.open()
      await w.until(laptop, { witness: 'lost' })
      await run(laptop.db.cluster.recover({ confirmDataLoss: true }))
      await w.ready(laptop)
      await run(phone.db.cluster.join(next, options))
      return w.keysOf(phone, 'linearizable')
    }
    return { ...w, follow }
  }

  test('the device returns to its old room, and can switch later', async () => {
    const { phone, ...w } = await returned('restored', 'unused')
    expect(phone.db.cluster.status().room).toBe(decodeLink(w.link).room)
    expect(await w.follow()).toBe('later,note,photo')
  })

  test('WIT11 it is lost if another device has used that room, but keeps its data and can merge', async () => {
    const { phone, ...w } = await returned('forked', 'used')
    expect(phone.db.cluster.status()).toMatchObject({ witness: 'lost', health: 'no-quorum' })
    expect(w.errors).toContainEqual(expect.objectContaining({ device: 'phone', code: 'ROOM_CONFLICT' }))
    expect([await w.keysOf(phone), phone.filesWith(w.link).length > 0]).toEqual(['later,note,photo', true])
    expect(await w.follow(merging)).toBe('later,note,photo')
  })
})

test('a move to an address without an answer seals nothing, unless it is forced', async () => {
  const { laptop, run, cluster, ...w } = await household('mistyped')
  const other = { via: 'wss://signal.exmaple/signal' }
  // All addresses lead to one server here, which refuses new connections.
  w.witness.isAllowed = () => false
  await expect(run(laptop.db.cluster.move(other))).rejects.toThrow('signal.exmaple')
  expect(insideOf(laptop)!.revocation.isSealed).toBe(false)
  await run(laptop.db.put('still', 1))
  w.witness.isAllowed = () => true
  expect(decodeLink(await run(laptop.db.cluster.move(other))).signaling).toEqual([other.via])
})

test('a move without space on the witness seals the room, and names the remedy', async () => {
  const { laptop, phone, run, ...w } = await household('no space')
  await w.restart(undefined, { totalBytesMax: 350_000 })
  await w.ready(laptop)
  expect(await run(laptop.db.cluster.move())).not.toBe(w.link)
  await w.until(phone, { witness: 'moved' })
  expect(w.errors).toContainEqual({
    device: 'laptop',
    code: 'QUOTA',
    message: expect.stringContaining('witness delete'),
  })
})
