/** `openRoom` with real directories and sockets. */

import { existsSync, readdirSync, rmSync } from 'node:fs'
import { afterEach, beforeEach, describe, expect, expectTypeOf, onTestFinished, test } from 'vitest'
import * as z from 'zod'
import {
  collection,
  type Database,
  type DatabaseEvent,
  deleteDatabase,
  listDatabases,
  openDatabase,
  openRoom,
  type RoomOptions,
  startSignalingServer,
  type Transaction,
} from '../../../platform/node/entry.ts'
import { encodeLink } from '../../../src/kv/encoding/link.ts'
import { buildOf } from '../../released/builds.ts'
import { lastRelease } from '../../released/fixture.ts'
import { codeOf } from '../../support/outcomes.ts'
import { patiently } from '../../support/patiently.ts'
import { refusal } from '../../support/refusal.ts'
import { secret } from '../../support/room-secret.ts'
import { type TemporaryFolder, temporaryFolder } from '../cli-kit.ts'

let folder: TemporaryFolder
let via: string

beforeEach(async () => {
  folder = temporaryFolder()
  const server = await startSignalingServer({ port: 0, witness: { dir: folder.in('witness') } })
  via = server.url
  return () => server.close()
})

afterEach(() => folder.remove())

const device = (name: string) => ({ storage: { dir: folder.in(name) } })
const create = (tx: Transaction) => tx.put('seats', 40)
const wait = { timeoutMs: Infinity }
const local = { consistency: 'local' } as const
const sell = (tx: Transaction) => tx.add('seats', -1)

test('LINKED1 the link alone finds the database, and its name deletes it', async () => {
  const collections = { notes: collection({ schema: z.object({ id: z.string() }), key: 'id' }) }
  let creations = 0
  const openAs = (name: string, link: string | null) =>
    openRoom({
      ...device(name),
      link,
      via,
      witness: false,
      collections,
      async create(tx) {
        creations++
        expectTypeOf(await tx.collections.notes.get('rules')).toEqualTypeOf<{ id: string } | undefined>()
        await tx.collections.notes.insert({ id: 'rules' })
      },
    })
  const first = await openAs('ada', null)
  const [link, { self, room }] = [await first.cluster.share(), first.cluster.status()]
  await first.close()
  await using ada = await openAs('ada', `https://app.example/#${link}`)
  expect([ada.name, ada.cluster.status().self, creations]).toEqual([`room-${room}`, self, 1])

  await using other = await openAs('bob', '')
  await other.put('plan', 1)
  await using bob = await openAs('bob', `#${link}`)
  expect(await bob.transaction(tx => tx.collections.notes.get('rules'), wait)).toEqual({ id: 'rules' })
  expect([await bob.get('plan'), await bob.cluster.share()]).toEqual([undefined, link])

  const { storage } = device('bob')
  await deleteDatabase({ name: other.name, storage })
  expect(await listDatabases({ storage })).toMatchObject([{ name: bob.name }])
  expect(readdirSync(storage.dir)).toEqual([`${bob.name}.harmony`])
})

test('deleting a room twice spares a database in the folder around it', async () => {
  const { storage } = device('ada')
  await using settings = await openDatabase({ name: 'settings', storage })
  await settings.put('theme', 'dark')
  const { name } = await openRoom({ storage, via, witness: false, create })
  await deleteDatabase({ name, storage })
  await deleteDatabase({ name, storage })
  expect([await settings.get('theme'), (await listDatabases({ storage })).length]).toEqual(['dark', 1])
})

test('a deletion that is called after openRoom takes effect after it', async () => {
  const first = await openRoom({ ...device('ada'), via, witness: false, create })
  const link = await first.cluster.share()
  await first.close()
  const opening = codeOf(openRoom({ ...device('ada'), link }))
  await deleteDatabase({ name: first.name, ...device('ada') })
  await opening
  expect(readdirSync(folder.in('ada'))).toEqual([])
})

test('a newcomer reads from the status why the witness turns it away', async () => {
  const witness = { dir: folder.in('other'), allow: () => isAllowed }
  let isAllowed = true
  const server = await startSignalingServer({ port: 0, witness })
  onTestFinished(() => server.close())
  const ada = await openRoom({ storage: 'memory', via: server.url, witness: true, create })
  const links = { moved: await ada.cluster.share(), refused: await ada.cluster.move() }
  await ada.close()
  for (const [status, link] of Object.entries(links)) {
    isAllowed = status === 'moved'
    await using bob = await openRoom({ storage: 'memory', link })
    await expect.poll(() => bob.cluster.status().witness, patiently).toBe(status)
  }
})

test('a sale that begins with the recovery of a lost witness waits for it', async () => {
  const witness = { dir: folder.in('other') }
  const lost = await startSignalingServer({ port: 0, witness })
  await using ada = await openRoom({ ...device('ada'), via: lost.url, witness: true, create })
  await lost.close()
  rmSync(witness.dir, { recursive: true })
  const server = await startSignalingServer({ port: Number(new URL(lost.url).port), witness })
  onTestFinished(() => server.close())
  await codeOf(ada.get('seats'))
  await expect.poll(() => ada.cluster.status(), patiently).toMatchObject({ health: 'no-quorum', witness: 'lost' })
  await Promise.all([ada.transaction(sell, wait), ada.cluster.recover({ confirmDataLoss: true })])
  expect(await ada.get('seats')).toBe(39)
})

test('L8 a live result of a newcomer stays pending while the room is out of reach', async () => {
  const first = await openRoom({ ...device('ada'), via, witness: false, create })
  const link = await first.cluster.share()
  await first.close()
  const seatsIn = (db: Database) => {
    const shown: unknown[] = []
    db.live(['seats'], async state => (await state.get('seats')) ?? 'none').subscribe(seats => shown.push(seats))
    return () => shown.filter(seats => seats !== undefined)
  }
  await using bob = await openRoom({ link, storage: 'memory' })
  await using withDrafts = await openRoom({ link, storage: 'memory', offline: true })
  const [ofBob, ofDrafts] = [seatsIn(bob), seatsIn(withDrafts)]
  await expect.poll(() => bob.cluster.status().health, patiently).toBe('no-quorum')
  await using _ada = await openRoom({ ...device('ada'), link })
  await expect.poll(() => [ofBob(), ofDrafts()], patiently).toEqual([[40], [40]])
})

test('a database of openDatabase gets no name, so a program can still tell it from a space', async () => {
  await using db = await openDatabase({ name: 'plain', storage: 'memory' })
  expect('name' in db).toBe(false)
})

describe('LINKED4 after moves', () => {
  test('the newest link finds the databases of the mover and of a follower', async () => {
    const bytes = new Uint8Array(32).fill(7)
    const encryptionKey = await crypto.subtle.importKey('raw', bytes, 'HKDF', false, ['deriveBits'])
    const openAs = (name: string, link?: string) =>
      openRoom({ ...device(name), link, via, witness: false, create, encryptionKey })
    let ada = await openAs('ada')
    let link = await ada.cluster.share()
    let bob = await openAs('bob', link)
    onTestFinished(async () => void (await Promise.all([ada.close(), bob.close()])))
    const names = [ada.name, bob.name]
    // A link lists only four former rooms.
    for (let move = 0; move < 6; move++) {
      await bob.transaction(sell, wait)
      link = await ada.cluster.move()
      await bob.cluster.join(link)
    }
    await bob.close()
    await ada.close()
    ;[ada, bob] = [await openAs('ada', link), await openAs('bob', link)]
    await bob.transaction(sell, wait)
    expect([[ada.name, bob.name], await ada.get('seats')]).toEqual([names, 33])

    await bob.cluster.leave()
    await bob.close()
    bob = await openAs('bob', link)
    expect([bob.name, await bob.transaction(tx => tx.get('seats'), wait)]).toEqual([names[1], 33])
  })

  test('the link of a copy takes no database out of the room that goes on', async () => {
    await using ada = await openRoom({ ...device('ada'), via, witness: false, create })
    await using old = await openRoom({ ...device('bob'), link: await ada.cluster.share() })
    await old.transaction(sell, wait)
    const { room } = old.cluster.status()
    await ada.cluster.leave()
    await ada.cluster.share({ via })
    await using fresh = await openRoom({ ...device('bob'), link: await ada.cluster.move() })
    expect(await fresh.transaction(tx => tx.get('seats'), wait)).toBe(39)
    expect([fresh.name === old.name, old.cluster.status().room]).toEqual([false, room])
  })
})

describe('LINKED6 the link of a move', () => {
  const mutators = { sell }

  test.each([
    ['has seen the seal', true],
    ['was off during two moves', true],
    ['was off during two moves', false],
    ['has left', true],
    ['has never had the data', true],
  ])('opens the database of a device that %s, and sends its draft; witness: %s', async (how, witness) => {
    await using ada = await openRoom({ ...device('ada'), via, witness, create })
    const first = await ada.cluster.share()
    if (how === 'has never had the data') await ada.cluster.move()
    const old = await openRoom({ ...device('bob'), link: first, mutators, onEvent() {} })
    if (how !== 'has never had the data') await old.transaction(tx => tx.get('seats'), wait)
    if (how === 'has seen the seal') {
      await ada.cluster.move()
      await expect.poll(() => old.cluster.status().witness, patiently).toBe('moved')
    }
    if (how === 'has left') await old.cluster.leave()
    await old.mutate.sell().kept
    await old.close()
    if (how !== 'has seen the seal' && how !== 'has never had the data') await ada.cluster.move()
    const link = await (how.includes('two moves') ? ada.cluster.move() : ada.cluster.share())

    const events: DatabaseEvent[] = []
    await using bob = await openRoom({ ...device('bob'), link, mutators, onEvent: event => events.push(event) })
    await bob.put('first call', true)
    await expect.poll(() => ada.transaction(tx => tx.get('seats'), wait), patiently).toBe(39)
    expect([bob.name, await bob.cluster.share()]).toEqual([old.name, link])
    expect(events.filter(({ type }) => type === 'roomMoved' || type === 'error')).toEqual([])
  })

  test('says to close the database of the old link first', async () => {
    await using ada = await openRoom({ ...device('ada'), via, witness: true, create })
    await using old = await openRoom({ ...device('bob'), link: await ada.cluster.share(), onEvent() {} })
    await old.transaction(tx => tx.get('seats'), wait)
    await expect(openRoom({ ...device('bob'), link: await ada.cluster.move() })).rejects.toMatchObject({
      code: 'LOCKED',
      message: `this link opens "${old.name}", from before the move: close that first`,
    })
  })

  test('opens the database of the last release without a network, with its data', async () => {
    const server = await startSignalingServer({ port: 0, witness: { dir: folder.in('other') } })
    const released = (await buildOf(lastRelease)) as unknown as { openRoom: typeof openRoom }
    const ada = await released.openRoom({ ...device('ada'), via: server.url, witness: true, create })
    const old = await released.openRoom({ ...device('bob'), link: await ada.cluster.share() })
    await old.transaction(sell, wait)
    await old.close()
    const link = await ada.cluster.move()
    await ada.close()
    await server.close()
    await using bob = await openRoom({ ...device('bob'), link, onEvent() {} })
    expect([bob.name, await bob.get('seats', local)]).toEqual([old.name, 39])
    expect(`room-${bob.cluster.status().room}`).not.toBe(old.name)
  })

  test('opens a new database, and says so, if the old one has commits that the new room lacks', async () => {
    const old = await openRoom({ ...device('bob'), via, witness: false, create })
    const first = await old.cluster.share()
    let ada = await openRoom({ ...device('ada'), link: first })
    await ada.transaction(tx => tx.get('seats'), wait)
    await ada.close()
    await old.transaction(sell, wait)
    await old.close()
    ada = await openRoom({ ...device('ada'), link: first })
    onTestFinished(() => ada.close())
    const link = await ada.cluster.move({ force: true })

    const errors: unknown[] = []
    await using bob = await openRoom({
      ...device('bob'),
      link,
      onEvent: event => event.type === 'error' && errors.push(event.error),
    })
    expect(await bob.transaction(tx => tx.get('seats'), wait)).toBe(40)
    expect(errors).toMatchObject([refusal('ROOM_CONFLICT', old.name)])
    await using again = await openRoom({ ...device('bob'), link: first })
    expect([again.name, await again.get('seats', local)]).toEqual([old.name, 39])
  })
})

describe('LINKED3 outside its room', () => {
  const code = { mutators: { sell }, jobs: { sell } }

  test('the only member commits no write, draft or job, until its link brings it back', async () => {
    const first = await openRoom({ ...device('ada'), ...code, via, witness: false, create })
    const link = await first.cluster.share()
    const dueMs = Date.now() + 1500
    await first.transaction(tx => tx.schedule('sell', undefined, { atMs: dueMs }))
    await first.cluster.leave()
    await first.mutate.sell().kept
    const writes = [first.put('seats', 0), first.transaction(sell, wait), first.space('s').put('a', 1)]
    expect(await Promise.all(writes.map(codeOf))).toEqual(['NOT_MEMBER', 'NOT_MEMBER', 'NOT_MEMBER'])
    await expect.poll(() => Date.now(), patiently).toBeGreaterThan(dueMs + 300)
    await first.close()

    {
      await using byName = await openDatabase({
        name: first.name,
        storage: { dir: folder.in(`ada/${first.name}.harmony`) },
      })
      expect([byName.cluster.status().health, await codeOf(byName.put('seats', 0))]).toEqual(['left', 'NOT_MEMBER'])
      expect(await byName.get('seats', local)).toBe(40)
    }
    await using again = await openRoom({ ...device('ada'), ...code, link })
    await expect.poll(() => again.get('seats'), patiently).toBe(38)
  })

  test.each(['leave', 'a failed join'])('the draft of a newcomer outlasts %s, and commits in the room', async how => {
    const ada = await openRoom({ ...device('ada'), via, witness: false, create })
    const link = await ada.cluster.share()
    await ada.close()
    const bob = await openRoom({ ...device('bob'), ...code, link })
    await bob.mutate.sell().kept
    if (how === 'leave') await bob.cluster.leave()
    else expect(await codeOf(bob.cluster.join(link, { timeoutMs: 300 }))).toBe('TIMEOUT')
    await expect.poll(() => bob.cluster.status().health).toBe('left')
    expect(await codeOf(bob.put('seats', 0))).toBe('NOT_MEMBER')
    await bob.close()

    await using adaAgain = await openRoom({ ...device('ada'), link })
    await using _bobAgain = await openRoom({ ...device('bob'), ...code, link })
    await expect.poll(() => adaAgain.get('seats'), patiently).toBe(39)
  })

  test('share founds another room, whose link finds the same database', async () => {
    const first = await openRoom({ ...device('ada'), via, witness: false, create })
    await first.cluster.leave()
    const link = await first.cluster.share({ via })
    await first.transaction(sell)
    await first.close()
    await using again = await openRoom({ ...device('ada'), link })
    expect([again.name, await again.get('seats')]).toEqual([first.name, 39])
  })

  test.each(['alone', 'with a friend'])('the link of a room that it was in %s does not open that copy', async how => {
    const ada = await openRoom({ ...device('ada'), via, witness: false, create })
    const link = await ada.cluster.share()
    await using bob = how === 'alone' ? undefined : await openRoom({ link, storage: 'memory' })
    await bob?.transaction(sell, wait)
    await ada.cluster.leave()
    await ada.cluster.share({ via })
    await ada.close()
    await expect(openRoom({ ...device('ada'), link })).rejects.toMatchObject(refusal('ROOM_CONFLICT', ada.name))
  })
})

describe('a new room', () => {
  test('LINKED5 is with its witness when the call resolves, so a friend can come alone', async () => {
    const ada = await openRoom({ ...device('ada'), via, witness: true, create })
    const [link, status] = [await ada.cluster.share(), ada.cluster.status()]
    await ada.close()
    expect(status).toMatchObject({ witness: 'ok', level: 4 })
    await using bob = await openRoom({ link, storage: 'memory' })
    await bob.transaction(sell, wait)
    expect(await bob.get('seats')).toBe(39)
  })

  test.each([
    ['has no witness', () => undefined, refusal('VALIDATION', 'has a witness')],
    ['refuses the device', (dir: string) => ({ dir, allow: () => false }), refusal('FORBIDDEN', 'not allow')],
    ['takes no more rooms', (dir: string) => ({ dir, limits: { newRoomsPerHourMax: 0 } }), { code: 'QUOTA' }],
  ])('leaves nothing behind if the server %s', async (_, witnessIn, error) => {
    const witness = witnessIn(folder.in('other'))
    const server = await startSignalingServer({ port: 0, ...(witness && { witness }) })
    onTestFinished(() => server.close())
    await expect(openRoom({ ...device('ada'), via: server.url, witness: true, create })).rejects.toMatchObject(error)
    expect(readdirSync(folder.in('ada'))).toEqual([])
  })

  test('leaves nothing behind if the server is down, and may be tried again', async () => {
    const server = await startSignalingServer({ port: 0 })
    await server.close()
    await expect(openRoom({ ...device('ada'), via: server.url, witness: true, create })).rejects.toMatchObject({
      ...refusal('TIMEOUT', 'No room was created'),
      retryable: true,
    })
    expect(readdirSync(folder.in('ada'))).toEqual([])
  })

  test('LINKED2 is not founded if create throws', async () => {
    const failure = new Error('no seats')
    await expect(
      openRoom({ ...device('ada'), via, witness: false, create: () => Promise.reject(failure) }),
    ).rejects.toBe(failure)
    expect(readdirSync(folder.in('ada'))).toEqual([])
  })
})

test('a learner by openRoom never gets the vote', async () => {
  await using teacher = await openRoom({ storage: 'memory', via, witness: false, create })
  const link = await teacher.cluster.share()
  await using one = await openRoom({ storage: 'memory', link, role: 'learner' })
  await using two = await openRoom({ storage: 'memory', link, role: 'learner' })
  await Promise.all([one.transaction(sell, wait), two.transaction(sell, wait)])
  // With the default role, a pupil would get the vote from a teacher who closes.
  await teacher.close()
  expect([one, two].map(({ cluster }) => cluster.status().role)).toEqual(['learner', 'learner'])
})

test.each<[string, unknown, string]>([
  ['neither link nor via', {}, 'needs a link, or via'],
  ['a new room without a choice of witness', { via: 'ws://127.0.0.1:1' }, 'needs witness: true or false'],
  ['a name', { name: 'game' }, 'takes no name'],
  ['a misspelt option', { witnes: true }, 'did you mean "witness"?'],
  ['a link that is no text', { link: 7 }, 'link must be the text'],
  ['a fragment that is no link', { link: '#about' }, 'no link of a room'],
  [
    'a path as the room',
    { link: encodeLink({ room: '../x', secret, signaling: ['ws://127.0.0.1:1'] }) },
    'by its name',
  ],
  ['create that is no function', { create: {} }, 'create must be a function'],
  ['witness that is no boolean', { witness: 'yes' }, 'witness must be'],
])('%s is refused before anything is stored', async (_, options, text) => {
  const opening = openRoom({ ...device('ada'), ...(options as RoomOptions) })
  await expect(opening).rejects.toMatchObject(refusal('VALIDATION', text))
  expect(existsSync(folder.in('ada'))).toBe(false)
})

test('a peer of the last release joins such a room, and opens its folder', async () => {
  const released = await buildOf(lastRelease)
  const ada = await openRoom({ ...device('ada'), via, witness: true, create })
  await using bob = await released.openDatabase({ name: 'bob', storage: 'memory' })
  await bob.cluster.join(await ada.cluster.share())
  await ada.close()
  await using old = await released.openDatabase({
    name: ada.name,
    storage: { dir: folder.in(`ada/${ada.name}.harmony`) },
  })
  await expect.poll(() => codeOf(old.put('seats', 1)), patiently).toBe('done')
  await expect.poll(() => bob.get('seats'), patiently).toBe(1)
})
