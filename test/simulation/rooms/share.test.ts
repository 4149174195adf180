/** Rooms by link: the INVITE rules of `kv/peer/room/`. */

import { expect, test, vi } from 'vitest'
import { coreOf } from '../../../platform/simulation/cluster.ts'
import { type PeerOptions, type SimulatedPeer, simulate } from '../../../platform/simulation/entry.ts'
import type { DatabaseEvent, Mutator } from '../../../src/api/types.ts'
import { ByteWriter } from '../../../src/base/byte-codec.ts'
import { crc32c } from '../../../src/base/checksum.ts'
import { HarmonyError } from '../../../src/base/errors.ts'
import { randomBytes } from '../../../src/base/random.ts'
import { joinOnOpen } from '../../../src/kv/database/cluster/joins.ts'
import { decodeLink } from '../../../src/kv/encoding/link.ts'
import { LinkFile } from '../../../src/kv/peer/room/link-file.ts'

const via = 'wss://app.example/signal'

async function shared(seed: string, options: PeerOptions = {}) {
  const cluster = simulate(seed)
  const [laptop, phone] = ['laptop', 'phone'].map(name => cluster.peer(name, options)) as [SimulatedPeer, SimulatedPeer]
  await laptop.open()
  await phone.open()
  await cluster.run(laptop.db.put('note', 'milk'))
  const link = await cluster.run(laptop.db.cluster.share({ via }))
  return { cluster, laptop, phone, link }
}

test('INVITE1 a link brings the data, and is the same from each call, device and start', async () => {
  const { cluster, laptop, phone, link } = await shared('same')
  await cluster.run(phone.db.cluster.join(`https://app.example/#${link}`))
  expect(await cluster.run(phone.db.get('note'))).toBe('milk')
  for (const peer of [laptop, phone]) {
    expect(await cluster.run(peer.db.cluster.share({ via: 'wss://other.example' }))).toBe(link)
    peer.crash()
    await peer.open()
    expect(await cluster.run(peer.db.cluster.share())).toBe(link)
  }
  await cluster.run(phone.db.put('note', 'tea'))
  expect(await cluster.run(laptop.db.get('note'))).toBe('tea')
  expect(await phone.db.cluster.invite()).toEqual(expect.any(String))
})

test('INVITE1 calls at the same time found one room, and without via none', async () => {
  const cluster = simulate('at once')
  const db = await cluster.peer('laptop').open()
  await expect(cluster.run(db.cluster.share())).rejects.toMatchObject({ code: 'VALIDATION' })
  const links = await cluster.run(Promise.all([1, 2, 3].map(() => db.cluster.share({ via }))))
  expect(new Set(links).size).toBe(1)
  expect(db.cluster.status().room).toBe(decodeLink(links[0]!).room)
})

test('INVITE1 a room that was joined by its secret has a link too, and its secret is still not stored', async () => {
  const cluster = simulate('by hand')
  const [first] = (await cluster.peers(1)) as [SimulatedPeer]
  const link = await cluster.run(first.db.cluster.share({ via }))
  const db = await cluster.peer('phone').open()
  await cluster.run(db.cluster.join(link))
  expect(db.cluster.members()).toHaveLength(2)
  expect([...first.filesWith(link), ...first.filesWith(decodeLink(link).secret)]).toEqual([])
})

test('INVITE2 a join that finds nobody founds nothing, and forgets its link', async () => {
  const { cluster, laptop, phone, link } = await shared('nobody')
  laptop.crash()
  await expect(cluster.run(phone.db.cluster.join(link))).rejects.toMatchObject({ code: 'TIMEOUT' })
  phone.crash()
  await phone.open()
  expect(phone.db.cluster.status()).toMatchObject({ health: 'solo', room: undefined })
})

test('INVITE2 a server with data is refused like any device, and then merges', async () => {
  const { cluster, laptop, phone: server, link } = await shared('server')
  await cluster.run(server.db.put('own', 'tea'))
  const joining = server.db.cluster.join(link, { role: 'server' })
  await expect(cluster.run(joining)).rejects.toMatchObject({ code: 'ROOM_CONFLICT' })
  expect(server.db.cluster.status()).toMatchObject({ health: 'solo', room: undefined })
  expect(server.filesWith(link)).toEqual([])
  await cluster.run(server.db.cluster.join(link, { role: 'server', onConflict: 'merge' }))
  expect(await cluster.run(Promise.all([server.db.get('note'), laptop.db.get('own')]))).toEqual(['milk', 'tea'])
})

test('INVITE2 INVITE3 after a crash the join goes on, and waits for a member however long', async () => {
  const { cluster, laptop, phone, link } = await shared('goes on')
  laptop.crash()
  void phone.db.cluster.join(link)
  await cluster.advance(500)
  phone.crash()
  await phone.open()
  await cluster.advance(70_000)
  await expect(cluster.run(phone.db.put('note', 'mine'))).rejects.toMatchObject({ code: 'NO_QUORUM' })
  await laptop.open()
  await cluster.run(phone.db.cluster.join(link))
  expect(await cluster.run(phone.db.get('note'))).toBe('milk')
})

test('INVITE3 the device that has shared works without a network, also if it has no data yet', async () => {
  const cluster = simulate('offline')
  const laptop = cluster.peer('laptop')
  const link = await cluster.run((await laptop.open()).cluster.share({ via }))
  laptop.crash()
  cluster.isolate('laptop')
  await cluster.run((await laptop.open()).put('note', 'milk'), 1000)
  cluster.heal()
  const db = await cluster.peer('phone').open()
  await cluster.run(db.cluster.join(link))
  expect(await cluster.run(db.get('note'))).toBe('milk')
})

test.each(['leaves', 'is removed'])('INVITE3 a device that %s forgets the link, and can join again', async how => {
  const { cluster, laptop, phone, link } = await shared(how)
  await cluster.run(phone.db.cluster.join(link))
  expect(phone.filesWith(link)).toEqual(['link'])
  const { self } = phone.db.cluster.status()
  await cluster.run(how === 'leaves' ? phone.db.cluster.leave() : laptop.db.cluster.remove(self))
  await cluster.advance(6000)
  expect(phone.filesWith(link)).toEqual([])
  await expect(cluster.run(phone.db.cluster.share())).rejects.toThrow(/share needs via/)
  await phone.close()
  expect((await phone.open()).cluster.status().room).toBeUndefined()
  await cluster.run(phone.db.cluster.join(link))
  expect(laptop.db.cluster.members()).toHaveLength(2)
})

test('INVITE4 a member joins by its link again without a network, and by no other', async () => {
  const { cluster, phone, link } = await shared('again')
  await cluster.run(Promise.all([phone.db.cluster.join(link), phone.db.cluster.join(link)]))
  phone.crash()
  cluster.isolate('phone')
  await phone.open()
  await cluster.run(phone.db.cluster.join(link), 100)
  const other = await cluster.run((await cluster.peer('other').open()).cluster.share({ via }))
  await expect(cluster.run(phone.db.cluster.join(other))).rejects.toMatchObject({ code: 'VALIDATION' })
  expect(await cluster.run(phone.db.cluster.share())).toBe(link)
})

test('of two devices, the one that has shared writes alone; it passes that on when it is closed', async () => {
  const { cluster, laptop, phone, link } = await shared('votes')
  await cluster.run(phone.db.cluster.join(link))
  phone.crash()
  await cluster.run(laptop.db.put('note', 'tea'))
  await cluster.run((await phone.open()).get('note'))
  laptop.crash()
  await cluster.advance(5000)
  await expect(cluster.run(phone.db.put('note', 'rum'))).rejects.toMatchObject({ code: 'NO_QUORUM' })
  expect(await cluster.run(phone.db.get('note', { consistency: 'local' }))).toBe('tea')
  await laptop.open()
  await cluster.advance(5000)
  await laptop.close()
  await cluster.run(phone.db.put('note', 'rum'))
})

test('with a key, no file and no backup shows the link or the secret', async () => {
  const encryptionKey = await crypto.subtle.importKey('raw', new Uint8Array(32), 'HKDF', false, ['deriveBits'])
  const { cluster, laptop, phone, link } = await shared('encrypted', { encryptionKey })
  await cluster.run(phone.db.cluster.join(link))
  phone.crash()
  expect(await cluster.run((await phone.open()).cluster.share())).toBe(link)
  const backup = await cluster.run(async () => {
    let text = ''
    for await (const bytes of laptop.db.export()) text += new TextDecoder().decode(bytes)
    return text
  })
  expect(backup).toContain('milk')
  for (const text of [link, decodeLink(link).secret]) {
    expect([...laptop.filesWith(text), ...phone.filesWith(text)]).toEqual([])
    expect(backup).not.toContain(text)
  }
})

test('INVITE4 a member that joins again with a short limit stays in its room', async () => {
  const { cluster, phone, link } = await shared('short limit')
  await cluster.run(phone.db.cluster.join(link))
  phone.crash()
  await phone.open()
  await cluster.run(phone.db.cluster.join(link, { onConflict: 'merge', timeoutMs: 500 }))
  expect(phone.db.cluster.status().room).toBe(decodeLink(link).room)
})

test.each(['the same link', 'the link of a move'])(
  'INVITE6 a new device that seeks its room commits nothing alone when it joins by %s',
  async which => {
    const { cluster, laptop, link } = await shared('seeking')
    const book: Mutator<string> = async (tx, name) => {
      if ((await tx.get('seat')) !== undefined) throw new Error('the seat is taken')
      tx.put('seat', name)
    }
    const tablet = cluster.peer('tablet', { mutators: { book } })
    const db = await tablet.open()
    cluster.isolate('tablet')
    await cluster.run(joinOnOpen(coreOf(tablet), link))
    const before = db.mutate.book('bob').committed.catch(String)
    await cluster.run(laptop.db.put('seat', 'ada'))
    const next = which === 'the same link' ? link : await cluster.run(laptop.db.cluster.move())
    const joined = db.cluster.join(next)
    await cluster.advance(3000)
    const during = db.mutate.book('cy').committed.catch(String)
    await cluster.advance(8000)
    expect(await cluster.run(db.get('seat', { consistency: 'local' }))).toBeUndefined()

    cluster.heal()
    await cluster.run(joined)
    for (const outcome of [before, during]) expect(await cluster.run(outcome)).toMatch('the seat is taken')
    expect(await cluster.run(db.get('seat'))).toBe('ada')
    expect(await cluster.run(db.cluster.share())).toBe(next)
  },
)

test('a diagnosis warns of signalling that is down while the room works', async () => {
  const { cluster, laptop } = await shared('outage')
  cluster.world.network.signaling.setDown(true)
  await cluster.advance(5000)
  const { ok, checks } = await cluster.run(laptop.db.cluster.diagnose())
  expect(ok).toBe(true)
  expect(checks).toContainEqual(
    expect.objectContaining({ result: 'warning', message: expect.stringContaining('signalling is down') }),
  )
})

test('the data of a room with other members start no second room before a leave', async () => {
  const cluster = simulate('second room')
  const [, peer] = (await cluster.peers(2)) as [SimulatedPeer, SimulatedPeer]
  await cluster.run(peer.db.put('note', 'milk'))
  await cluster.advance(2000)
  peer.crash('kept')
  const db = await peer.open()
  await expect(cluster.run(db.cluster.share({ via }))).rejects.toThrow('cannot start another one')
  await cluster.run(db.cluster.leave())
  const link = await cluster.run(db.cluster.share({ via }))
  expect([db.cluster.status().room, await cluster.run(db.get('note'))]).toEqual([decodeLink(link).room, 'milk'])
})

test('a share whose link cannot be stored leaves its room, and can be repeated', async () => {
  const cluster = simulate('no link')
  const laptop = cluster.peer('laptop')
  const db = await laptop.open()
  await cluster.run(db.put('note', 'milk'))
  const error = new HarmonyError('QUOTA', 'the disk is full')
  vi.spyOn(cluster.world.process('laptop').directory, 'openLog').mockImplementationOnce((_, done) =>
    done({ ok: false, error }),
  )
  await expect(cluster.run(db.cluster.share({ via }))).rejects.toMatchObject({ code: 'QUOTA' })
  expect(db.cluster.status().room).toBeUndefined()
  const link = await cluster.run(db.cluster.share({ via }))
  laptop.crash()
  await laptop.open()
  expect([await cluster.run(laptop.db.cluster.share()), await cluster.run(laptop.db.get('note'))]).toEqual([
    link,
    'milk',
  ])
})

test('a remembered option that this version lacks is reported, and the data open', async () => {
  const events: DatabaseEvent[] = []
  const { cluster, laptop, link } = await shared('newer option', { onEvent: event => events.push(event) })
  const remembered = { link, future: true }
  await cluster.run(new LinkFile(cluster.world.process('laptop').directory).save({ remembered }))
  laptop.crash()
  const db = await laptop.open()
  expect(await cluster.run(db.get('note'))).toBe('milk')
  expect(events.filter(({ type }) => type === 'error')).toMatchObject([
    { error: { message: expect.stringContaining('future') } },
  ])
})

test('a link file of a newer format fails the opening, and is kept', async () => {
  const cluster = simulate('newer format')
  const laptop = cluster.peer('laptop')
  await laptop.open()
  const head = new ByteWriter().u8(2).text('future').finish()
  await cluster.run(
    new Promise(resolve =>
      cluster.world.process('laptop').directory.openLog('link', opened => {
        if (!opened.ok) throw opened.error
        opened.value.append(new ByteWriter().u32(head.length).u32(crc32c(head)).raw(head).finish())
        opened.value.sync(resolve)
      }),
    ),
  )
  laptop.crash()
  await expect(laptop.open()).rejects.toMatchObject({ code: 'VERSION_MISMATCH' })
  expect(laptop.filesWith('future')).toEqual(['link'])
})

test('a leave aborts a join that goes on after a restart', async () => {
  const { cluster, laptop, phone, link } = await shared('left amid')
  await cluster.run(laptop.db.put('photo', randomBytes(cluster.world.random('photo'), 200_000)))
  cluster.shape('phone', { bytesPerMs: 30 })
  phone.db.cluster.join(link).catch(() => {})
  await cluster.advance(3000)
  phone.crash('kept')
  const db = await phone.open()
  await cluster.advance(2000)
  const joining = db.cluster.join(link).catch(error => error)
  await cluster.advance(500)
  await cluster.run(db.cluster.leave())
  expect(await cluster.run(joining)).toMatchObject({ code: 'ABORTED' })
  expect([db.cluster.status().room, phone.filesWith(link)]).toEqual([undefined, []])
})
