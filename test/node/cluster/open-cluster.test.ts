/**
 * `open` and `join` in Node over native WebRTC: several peers in one process, and the lifetime of a
 * process in a room.
 */

import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest'
import {
  type Database,
  isHarmonyError,
  type JoinOptions,
  openDatabase,
  type Signaling,
  type SignalingServer,
  startSignalingServer,
  type Transaction,
} from '../../../platform/node/entry.ts'
import { secret } from '../../support/room-secret.ts'
import { until } from '../../support/waiting.ts'
import { type Bundle, bundle, runHere, runText, type TemporaryFolder, temporaryFolder } from '../cli-kit.ts'
import { application } from '../network-kit.ts'

let folder: TemporaryFolder
let server: SignalingServer
const opened: Database[] = []

beforeAll(async () => {
  server = await startSignalingServer({ port: 0 })
})
afterAll(() => server.close())
beforeEach(() => {
  folder = temporaryFolder()
})
afterEach(async () => {
  await Promise.all(opened.splice(0).map(db => db.close()))
  folder.remove()
})

const roomOf = (room: string, more: Partial<JoinOptions> = {}): JoinOptions => ({
  room,
  secret,
  signaling: server.url,
  ...more,
})

async function openIn(name: string, cluster?: JoinOptions): Promise<Database> {
  const storage = { dir: folder.in(name) }
  const db = await openDatabase(cluster === undefined ? { name, storage } : { name, storage, cluster })
  opened.push(db)
  return db
}

const creator = (name: string, room: JoinOptions): Promise<Database> => openIn(name, { ...room, bootstrap: true })

/** Resolves as a member. With `cluster`, the database would open before it has joined. */
async function newcomer(name: string, room: JoinOptions): Promise<Database> {
  const db = await openIn(name)
  await db.cluster.join(room)
  return db
}

const voters = (db: Database): number => db.cluster.members().filter(({ role }) => role === 'voter').length
const healthOf = (db: Database): string => db.cluster.status().health

describe('joining a room', () => {
  const mutators = { put: (tx: Transaction, key: string) => void tx.put(key, 1) }

  test('a join in the background that gives up its room warns once, without a listener', async () => {
    const warn = vi.spyOn(console, 'warn').mockImplementation(() => {})
    onTestFinished(() => warn.mockRestore())
    const [shop, own] = [await openIn('shop'), await openIn('own')]
    await Promise.all([shop.put('theirs', 1), own.put('mine', 1)])
    const cluster = await shop.cluster.share({ via: server.url })
    await own.close()
    const db = await openDatabase({ name: 'own', storage: { dir: folder.in('own') }, cluster })
    opened.push(db)
    await expect.poll(() => db.cluster.status().room, { timeout: 20_000 }).toBeUndefined()
    expect(warn.mock.calls).toEqual([[expect.stringMatching(/has not joined its room: .*holds another database/)]])
  })

  test('drafts go to the right room after a mistyped one, and after a join of another one than was opened', async () => {
    const shop = await openIn('shop', roomOf('shop', { bootstrap: true }))
    await shop.put('theirs', 1)
    for (const name of ['mistyped', 'joined']) {
      const options = { name, storage: { dir: folder.in(name) }, mutators }
      const first = await openDatabase({ ...options, cluster: roomOf(name, { bootstrap: name === 'joined' }) })
      if (name === 'joined') {
        await first.cluster.leave()
        await first.cluster.join(roomOf('shop', { bootstrap: false, onConflict: 'discard-local' }))
      }
      await first.mutate.put(name).kept
      await first.close()
      opened.push((await openDatabase({ ...options, cluster: roomOf('shop') })) as Database)
      await expect.poll(() => shop.get(name)).toBe(1)
    }
  })

  test('a database that is opened with another room refuses the drafts of the first, and sends its new ones', async () => {
    const other = await openIn('other', roomOf('second', { bootstrap: true }))
    await other.put('theirs', 1)
    const options = { name: 'me', storage: { dir: folder.in('me') }, mutators }
    const first = await openDatabase({ ...options, cluster: roomOf('first', { bootstrap: true }) })
    await first.put('own', 1)
    await first.cluster.leave()
    await first.mutate.put('early').kept
    await first.close()
    const second = await openDatabase({ ...options, cluster: roomOf('second', { onConflict: 'discard-local' }) })
    opened.push(second as Database)
    await second.mutate.put('late').committed
    expect(second.drafts.current).toMatchObject([{ args: 'early', code: 'ABSENT' }])
    expect(await other.getMany(['early', 'late'])).toEqual([undefined, 1])
  })

  test("members read each other's writes, also while a third leaves", async () => {
    const a = await creator('a', roomOf('r1'))
    const b = await newcomer('b', roomOf('r1'))
    const c = await newcomer('c', roomOf('r1'))
    for (const db of [a, b, c]) {
      await until(() => db.cluster.members().length === 3, 'three members')
      expect(db.cluster.status()).toMatchObject({ health: 'ok', room: 'r1' })
      expect(new Set(db.cluster.members().map(member => member.kind))).toEqual(new Set(['node']))
    }
    const { version } = await b.put(['x'], 1)
    expect(await c.getEntry(['x'])).toEqual({ key: ['x'], value: 1, version })
    await expect(c.put(['x'], 2, { ifVersion: null })).rejects.toMatchObject({ code: 'CONFLICT' })
    await b.cluster.leave()
    await until(() => a.cluster.members().length === 2, 'two members')
    await c.put(['x'], 3)
    expect(await a.get(['x'])).toBe(3)
    expect(await b.get(['x'], { consistency: 'local' })).toBe(1)
    await expect(b.put(['x'], 4)).rejects.toMatchObject({ code: 'NOT_MEMBER' })
  })

  test('three members share spaces, also after one of them has reopened', async () => {
    const join = roomOf('spaces')
    const [a, b, c] = [await creator('a', join), await newcomer('b', join), await newcomer('c', join)]
    await a.space('room').put('seats', 2)
    expect(await c.space('room').get('seats')).toBe(2)
    const watch = c.space('room').watch({ prefix: 'seats' })
    const first = watch.next()
    await b.space('room').transaction(async tx => tx.put('seats', ((await tx.get<number>('seats')) ?? 0) - 1))
    expect((await first).value?.events[0]).toMatchObject({ type: 'put', value: 1 })
    await watch.return?.()
    expect(await a.space('room').get('seats')).toBe(1)
    expect(await a.get('seats')).toBeUndefined()
    await b.close()
    const again = await openIn('b', join)
    expect(await again.space('room').get('seats')).toBe(1)
    await again.space('room').drop()
    expect(await c.space('room').get('seats')).toBeUndefined()
    expect(await a.spaces()).toEqual([])
  })

  test('a member that reopens is the same member, and receives the writes it missed', async () => {
    const a = await creator('a', roomOf('r2'))
    const b = await newcomer('b', roomOf('r2'))
    await b.put('before', 1)
    const { self } = b.cluster.status()
    await b.close()
    await a.put('meanwhile', 2)
    const again = await openIn('b', roomOf('r2'))
    expect(again.cluster.status().self).toBe(self)
    expect(await again.getMany(['before', 'meanwhile'])).toEqual([1, 2])
  })

  test('a wrong secret: an open that may create the room rejects, and releases the directory', async () => {
    await creator('a', roomOf('r3'))
    const stranger = creator('b', roomOf('r3', { secret: 'another secret altogether' }))
    await expect(stranger).rejects.toSatisfy(error => isHarmonyError(error, 'UNAUTHORIZED'))
    const b = await openIn('b')
    expect(healthOf(b)).toBe('solo')
  })

  test("peers meet through the application's own signaling", async () => {
    const places = new Map<string, (from: string, message: unknown) => void>()
    let messages = 0
    const own: Signaling = {
      connect: async (room, self, on) => {
        expect(room).toBe('r4')
        places.set(self, on)
        return {
          send(to, message) {
            messages++
            const carried = JSON.parse(JSON.stringify(message)) as unknown
            for (const [id, deliver] of places) {
              if (id !== self && (to === '*' || to === id)) queueMicrotask(() => deliver(self, carried))
            }
          },
          close: () => void places.delete(self),
        }
      },
    }
    const a = await creator('a', roomOf('r4', { signaling: own }))
    const b = await newcomer('b', roomOf('r4', { signaling: own }))
    await a.put('x', 1)
    expect(await b.get('x')).toBe(1)
    expect(messages).toBeGreaterThan(0)
  })

  test('peers meet through an adopted connection without signalling, adopted before or after joining', async () => {
    const silent: Signaling = { connect: async () => ({ send() {}, close() {} }) }
    const [pcA, pcB, connected] = application()
    const a = await openIn('a', roomOf('r6', { signaling: silent, bootstrap: true }))
    const b = await openIn('b')
    await until(connected, "the application's own channel")
    const [idA, idB] = [a, b].map(db => db.cluster.status().self) as [string, string]
    await expect(b.cluster.adopt(idA, { close: 1 })).rejects.toMatchObject({ code: 'VALIDATION' })
    await expect(b.cluster.adopt(idB, pcB)).rejects.toMatchObject({ code: 'VALIDATION' })
    await b.cluster.adopt(idA, pcB)
    await expect(b.cluster.adopt(idA, pcB)).rejects.toMatchObject({ code: 'VALIDATION' })
    const joining = b.cluster.join(roomOf('r6', { signaling: [], bootstrap: false }))
    await a.cluster.adopt(idB, pcA)
    await joining
    await a.put('x', 1)
    expect(await b.get('x')).toBe(1)
    await until(() => a.cluster.members().length === 2, 'two members')

    await expect(a.cluster.adopt('nobody', pcA)).rejects.toMatchObject({ code: 'VALIDATION' })
    await expect(a.cluster.adopt(idA, pcA)).rejects.toMatchObject({ code: 'VALIDATION' })
    await expect(a.cluster.adopt(idB, { close: 1 })).rejects.toMatchObject({ code: 'VALIDATION' })
    pcA.close()
    pcB.close()
  })

  test('drafts of earlier starts wait for a room that this device has not met yet', async () => {
    const start = () =>
      openDatabase({
        name: 'hall',
        storage: { dir: folder.in('hall') },
        cluster: roomOf('r7', { signaling: [], tcp: false }),
        mutators: { book: (tx: Transaction, seat: number) => tx.put(seat, 'ada') },
      })
    let db = await start()
    await db.mutate.book(12).kept
    for (let starts = 0; starts < 3; starts++) {
      await db.close()
      db = await start()
      await expect(db.put('plain', 1)).rejects.toMatchObject({ code: 'NO_QUORUM' })
      expect(db.drafts.current).toMatchObject([{ args: 12 }])
    }
    await db.close()
  })

  test('a join founds no room and can be cancelled; bootstrap: true needs no peer and no signalling', async () => {
    const a = await openIn('a')
    const looking = a.cluster.join(roomOf('r5'))
    const outcome = looking.then(
      () => 'joined',
      error => error.code,
    )
    const b = await openIn('b')
    const { signaling: _, ...alone } = roomOf('r5', { bootstrap: true })
    await b.cluster.join(alone)
    expect(b.cluster.status()).toMatchObject({ health: 'ok', room: 'r5' })
    await b.put('x', 1)
    // Longer than a creator looks for members.
    const first = await Promise.race([outcome, new Promise(resolve => setTimeout(resolve, 1_500, 'looking'))])
    expect(first).toBe('looking')
    await a.cluster.leave()
    expect(await outcome).toBe('ABORTED')
    await a.put('x', 1)
    expect(healthOf(a)).toBe('solo')
  })
})

describe('a process', () => {
  let built: Bundle

  beforeAll(async () => {
    built = await bundle()
  })

  test('in a room keeps running until it leaves', async () => {
    const script = `
        const { openDatabase } = await import(${JSON.stringify(built.index)})
        const room = { room: 'r6', secret: ${JSON.stringify(secret)}, bootstrap: true }
        const db = await openDatabase({ name: 'x', storage: 'memory', cluster: room })
        setTimeout(() => { console.log('still up'); db.cluster.leave().then(() => console.log('left')) }, 1000).unref()`
    expect(await runText(script)).toEqual({ status: 0, out: 'still up\nleft\n', err: '' })
  })
})

describe('a majority that is lost for good', () => {
  test('`recover` and `harmonydb recover` make a new cluster of a survivor, which others join', async () => {
    const a = await creator('a', roomOf('lost'))
    const [b, c] = await Promise.all(['b', 'c'].map(name => newcomer(name, roomOf('lost'))))
    await a.put('x', 1)
    for (const db of [a, b!, c!]) await until(() => voters(db) === 3, 'three voters')
    await expect(a.cluster.recover({ confirmDataLoss: true })).rejects.toMatchObject({ code: 'VALIDATION' })
    const { self, clusterId } = c!.cluster.status()
    // Closed at once, like killed processes, and their data is deleted.
    c!.cluster.partition(true)
    await Promise.all([b!.close(), a.close()])
    await until(() => healthOf(c!) === 'no-quorum', 'no quorum')
    await c!.cluster.recover({ confirmDataLoss: true })
    await until(() => c!.cluster.status().leader !== undefined, 'a leader')
    const after = c!.cluster.status()
    expect(after).toMatchObject({ health: 'ok', room: 'lost', role: 'leader' })
    expect(after.self).not.toBe(self)
    expect(after.clusterId).not.toBe(clusterId)
    await c!.put('y', 2)
    const d = await newcomer('d', roomOf('lost'))
    expect(await d.getMany(['x', 'y'])).toEqual([1, 2])
    await d.close()
    await c!.close()
    // The other survivor, a, uses the command line.
    const dir = folder.in('a')
    const plan = await runHere(['recover', dir])
    expect(plan).toMatchObject({ status: 2, out: '' })
    expect(plan.err).toContain(clusterId)
    const done = await runHere(['recover', dir, '--yes', '--json'])
    expect(done.status).toBe(0)
    expect(JSON.parse(done.out)).toMatchObject({ dir, before: { cluster: clusterId }, lostSpaces: [] })
    expect(await runHere(['recover', dir, '--yes'])).toMatchObject({ status: 2, out: '' })
    expect(await runHere(['get', 'x', '--dir', dir])).toMatchObject({ status: 0, out: '1\n' })
    expect(await runHere(['verify', dir])).toMatchObject({ status: 0 })
  })
})
