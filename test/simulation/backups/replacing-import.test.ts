/** IMPORT1 to IMPORT3: an import with `replace` is all or nothing, wherever its caller ends. */
import { expect, test, vi } from 'vitest'
import { z } from 'zod'
import { coreOf, type SimulatedPeer, simulate } from '../../../platform/simulation/cluster.ts'
import type { Database, NoNames, Transaction } from '../../../src/api/types.ts'
import { Replica } from '../../../src/hosting/sync/replica/replica.ts'
import { defineRules } from '../../../src/hosting/sync/rules/typed-rules.ts'
import { collection } from '../../../src/index.ts'
import { encodeKey } from '../../../src/kv/encoding/key.ts'
import { encodeValue } from '../../../src/kv/encoding/value-encode.ts'
import { checkOf } from '../../../src/kv/ports/conflicts.ts'
import { rowsIn } from '../../../src/kv/replacement/replacement.ts'
import { decodeHead, headRow, isHead, partRows } from '../../../src/kv/replacement/rows.ts'
import { strict } from '../../support/open-rules.ts'
import { GuestWorld } from '../guests/guest-world.ts'
import { via, witnessWorld } from '../witnesses/witness-world.ts'

const schema = z.object({ id: z.number(), tag: z.string() })
const collections = { notes: collection({ schema, key: 'id', indexes: { tag: { on: ['tag'] } } }) }
type App = Database<typeof collections>
const app = ({ db }: SimulatedPeer) => db as unknown as App
const replace = { replace: true }
/** With their index, more than one commit takes. */
const many = 5100

async function fill(db: App, tag: string, count: number, spaces: readonly string[] = []): Promise<void> {
  const notes = Array.from({ length: count }, (_, id) => ({ id, tag }))
  while (notes.length > 0) await db.collections.notes.putMany(notes.splice(0, 1000))
  for (const space of [db, ...spaces.map(name => db.space(name))]) await space.put(tag, 1)
}

async function fileOf(write: (db: App) => Promise<unknown>) {
  const cluster = simulate('file')
  const db = await cluster.peer('source', { collections }).open()
  const chunks: Uint8Array[] = []
  const save = async () => {
    await write(db)
    for await (const chunk of db.export()) chunks.push(chunk)
  }
  await cluster.run(save())
  return async function* () {
    yield* chunks
  }
}

const large = await fileOf(db => fill(db, 'new', many))
const withSpaces = await fileOf(db => fill(db, 'new', 2, ['both', 'file']))

async function contents(db: App): Promise<string> {
  const found = [`${await db.collections.notes.count()}`]
  for (const space of [db, ...(await db.spaces())])
    for await (const { key } of space.scan()) found.push(`${'name' in space ? space.name : ''}/${key}`)
  return found.join(' ')
}

const staged = async (peer: SimulatedPeer) =>
  (await rowsIn(coreOf(peer), [{ from: headRow, to: partRows.to }], 1000)).length

/** The importer hangs after the first commit for which `isLast` holds. False: it has ended. */
function importUntil(peer: SimulatedPeer, file: typeof large, isLast: (step: string) => boolean): Promise<boolean> {
  const core = coreOf(peer)
  const [write, commitAcross] = [core.write.bind(core), core.commitAcross.bind(core)]
  return new Promise((resolve, reject) => {
    async function after<T>(writing: Promise<T>, { ops }: Pick<Parameters<typeof write>[0], 'ops'>): Promise<T> {
      const written = await writing
      const op = ops.find(isHead)
      const head = op?.type === 'put' ? decodeHead(op.value) : undefined
      if (!isLast(`${head?.phase} ${head?.phase === 'staging' ? head.parts : head?.next}`)) return written
      Object.assign(core, { write, commitAcross })
      return new Promise(() => resolve(true))
    }
    core.write = request => after(write(request), request)
    core.commitAcross = request => after(commitAcross(request), request.home)
    peer.db.import(file(), replace).then(() => resolve(false), reject)
  })
}

function countsOn(db: App): Set<number> {
  const counts = new Set<number>()
  db.live(['count'], state => state.collections.notes.count()).subscribe(
    now => void (now === undefined || counts.add(now)),
  )
  return counts
}

test('a database with spaces opens whole after a power failure at each commit', async () => {
  const outcomes = new Set<string>()
  for (let commits = 1, isCut = true; isCut; commits++) {
    const cluster = simulate('alone')
    const peer = cluster.peer('laptop', { collections })
    await cluster.run(fill(await peer.open(), 'old', 3, ['both', 'room']))
    let left = commits
    isCut = await cluster.run(importUntil(peer as never, withSpaces, () => --left === 0))
    peer.crash('lost')
    outcomes.add(await cluster.run(contents(await peer.open())))
    expect(await cluster.run(staged(peer as never))).toBe(0)
  }
  expect([...outcomes]).toEqual(['3 /old both/old room/old', '2 /new both/new file/new'])
})

test('the longest value reaches a space', async () => {
  const length = 16 * 2 ** 20 - 16
  const file = await fileOf(db => db.space('s').put('long', new Uint8Array(length)))
  const cluster = simulate('long')
  const db = await cluster.peer('laptop').open()
  await cluster.run(db.import(file(), replace))
  expect((await cluster.run(db.space('s').get<Uint8Array>('long')))!.length).toBe(length)
})

test('other peers finish the spaces of a peer that never returns', async () => {
  const cluster = simulate('peers')
  const [first, second] = (await cluster.peers(3, { collections })) as unknown as [SimulatedPeer, SimulatedPeer]
  await cluster.run(fill(app(first), 'old', 3, ['both', 'room']))
  await cluster.advance(5000)
  expect(await cluster.run(importUntil(first, withSpaces, step => step === 'writing 1'))).toBe(true)
  first.crash()
  await cluster.advance(30_000)
  expect(await cluster.run(contents(app(second)))).toBe('2 /new both/new file/new')
})

test.each([
  ['staging 1', '3 /old', [3]],
  ['dropping 0', `${many} /new`, [3, many]],
  ['writing 1', `${many} /new`, [3, many]],
])('a witnessed device shows only whole data if the importer ends at %s', async (last, expected, shown) => {
  const w = await witnessWorld('witnessed', { collections } as never)
  await w.run(w.laptop.db.delete('note').then(() => fill(app(w.laptop), 'old', 3)))
  const phone = await w.join('phone')
  const counts = countsOn(app(phone))
  expect(await w.run(importUntil(w.laptop, large, step => step === last))).toBe(true)
  w.laptop.crash()
  phone.time.jumpWall(3_600_000)
  await w.cluster.advance(60_000)
  expect([await w.run(contents(app(phone))), [...counts], await w.run(staged(phone))]).toEqual([expected, shown, 0])
})

test('a join resolves with whole data', async () => {
  const w = await witnessWorld('join', { collections } as never)
  await w.run(importUntil(w.laptop, large, step => step === 'writing 1'))
  w.laptop.crash()
  expect(await w.run(contents(app(await w.join('phone'))))).toBe(`${many} /new`)
})

test('a member shows only whole data', async () => {
  const cluster = simulate('member')
  const [home] = (await cluster.peers(1, { collections })) as unknown as [SimulatedPeer]
  await cluster.run(fill(app(home), 'old', 3))
  const guests = new GuestWorld(cluster, 'member')
  await cluster.run(
    guests.serve(home, defineRules({ ...strict, version: 1, access: () => 'member', members: { write: 'allow' } })),
  )
  const phone = cluster.peer('phone')
  await phone.open()
  const { clock } = cluster.world.process('phone').platform
  const db = await cluster.run(
    guests.member(
      { hasReplica: async () => false, async noteReplica() {}, open: host => Replica.open(coreOf(phone), host) },
      clock,
      () => false,
    ),
  )
  const shown = new Set<string>()
  db.live(['keys'], async state => `${await state.get('old')} ${await state.get('new')}`).subscribe(
    now => void (now && shown.add(now)),
  )
  await cluster.advance(1000)
  await cluster.run(importUntil(home, large, step => step === 'writing 0'))
  await cluster.advance(20_000)
  expect([...shown]).toEqual(['1 undefined', 'undefined 1'])
})

test('a draft waits for the whole data', async () => {
  const cluster = simulate('draft')
  const mutators = { copy: async (tx: Transaction) => tx.put('copy', (await tx.get('new')) ?? 0) }
  const peer = cluster.peer('laptop', { mutators })
  const db = (await peer.open()) as Database<NoNames, { copy: undefined }>
  await cluster.run(importUntil(peer as never, large, step => step === 'dropping 0'))
  await cluster.run(db.mutate.copy(undefined).committed)
  expect(await cluster.run(db.get('copy'))).toBe(1)
})

test('an abort, or a file that changes after its check, leaves the data and no staged rows', async () => {
  const cluster = simulate('abort')
  const peer = cluster.peer('laptop', { collections })
  const db = await peer.open()
  await cluster.run(fill(db, 'old', 3))
  const aborter = new AbortController()
  const aborting = db.import(withSpaces(), { ...replace, signal: aborter.signal, onProgress: () => aborter.abort() })
  await expect(cluster.run(aborting)).rejects.toMatchObject({ code: 'ABORTED', maybeCommitted: false })
  async function* cut() {
    let left = 4
    for await (const chunk of withSpaces()) if (left-- > 0) yield chunk
  }
  const readings = [withSpaces(), cut()]
  const changing = db.import({ stream: () => readings.shift()! } as never, replace)
  await expect(cluster.run(changing)).rejects.toMatchObject({ code: 'CORRUPT' })
  expect([await cluster.run(contents(db)), await cluster.run(staged(peer as never))]).toEqual(['3 /old', 0])
})

/** Stops an import of `withSpaces` after this step. The result lets the peers finish it. */
async function stopAt(step: string, peers: readonly SimulatedPeer[], run: <T>(work: Promise<T>) => Promise<T>) {
  const looks = peers.map(peer => vi.spyOn(coreOf(peer).abandonedImport, 'look').mockReturnValue())
  expect(await run(importUntil(peers[0]!, withSpaces, one => one === step))).toBe(true)
  return () => {
    for (const look of looks) look.mockRestore()
    for (const peer of peers) coreOf(peer).abandonedImport.look()
  }
}

const callsOf = (db: App): Record<string, () => Promise<unknown>> => ({
  get: () => db.get('new'),
  local: () => db.get('new', { consistency: 'local' }),
  getMany: () => db.getMany(['old', 'new']),
  scan: async () => (await db.scan({ prefix: 'new' }).toArray()).length,
  count: () => db.collections.notes.count(),
  document: () => db.collections.notes.get(1),
  snapshot: async () => (await db.snapshot()).get('new'),
  transaction: () => db.transaction(tx => tx.get('new')),
  export: async () => (await new Response(db.export({ format: 'jsonl' })).text()).includes('old'),
  space: () => db.space('both').get('new'),
  dropped: () => db.space('room').get('old'),
  spaces: async () => (await db.spaces()).length,
  put: () => db.put('put', 1).then(() => db.get('put')),
  add: async () => (await db.space('file').add('new', 1)).value,
  insert: () => db.collections.notes.put({ id: 1, tag: 'new' }).then(() => true),
  across: () => db.transaction(async tx => [tx, tx.in(db.space('both'))].map(one => one.put('across', 1)).length),
})

const outcomesOf = async (db: App) =>
  Object.fromEntries(
    await Promise.all(
      Object.entries(callsOf(db)).map(async ([name, call]) => [name, await call().catch(({ code }) => code)]),
    ),
  )

test.each(['dropping 0', 'clearing 1', 'writing 1'])('WHOLE1 calls wait at %s, and then fail or go on', async step => {
  const cluster = simulate('calls')
  const peers = (await cluster.peers(3, { collections })) as unknown as SimulatedPeer[]
  const db = app(peers[1]!)
  await cluster.run(fill(db, 'old', 3, ['both', 'room']))
  const earlier = await cluster.run(db.snapshot())
  const goOn = await stopAt(step, peers, work => cluster.run(work))
  await cluster.advance(500)
  const failed = await cluster.run(outcomesOf(db))
  expect(failed).toEqual(Object.fromEntries(Object.keys(failed).map(name => [name, 'TIMEOUT'])))
  expect([db.peek('new'), await cluster.run(earlier.get('old'))]).toEqual([undefined, 1])
  const waiting = outcomesOf(db)
  goOn()
  expect(await cluster.run(waiting)).toEqual({
    ...{ get: 1, local: 1, getMany: [undefined, 1], scan: 1, count: 2, document: { id: 1, tag: 'new' }, snapshot: 1 },
    ...{
      transaction: 1,
      export: false,
      space: 1,
      dropped: undefined,
      spaces: 2,
      put: 1,
      add: 2,
      insert: true,
      across: 2,
    },
  })
})

test.each(['write', 'writeNamed'])('WHOLE2 a %s from a peer that lacks the mark waits, too', async way => {
  const cluster = simulate('behind')
  const peers = (await cluster.peers(3, { collections })) as unknown as SimulatedPeer[]
  const core = coreOf(peers[1]!)
  await cluster.run(fill(app(peers[0]!), 'old', 3, ['both']))
  const name = { session: await cluster.run(core.openSession(10_000)), serial: 1, floor: 0, isRepeated: false }
  const goOn = await stopAt('writing 0', peers, work => cluster.run(work))
  await cluster.advance(500)
  // As if the commit with the mark was still on its way to this peer.
  vi.spyOn(core.readable, 'holdsBack').mockReturnValueOnce(false)
  const key = encodeKey('new')
  const ops = [{ type: 'put', key, value: encodeValue(7) }] as const
  const ifAbsent = { ops, checks: [checkOf(key, null, 'version')], idempotencyKey: undefined, timeoutMs: 20_000 }
  const answer = (way === 'write' ? core.write(ifAbsent) : core.writeNamed(ifAbsent, name)).catch(({ code }) => code)
  await cluster.advance(1000)
  goOn()
  expect(await cluster.run(answer)).toEqual(way === 'write' ? 'CONFLICT' : { unexecuted: 'busy' })
})

test('WHOLE3 a device opens offline amid an import, and a repeated import ends it', async () => {
  const w = await witnessWorld('offline', { collections } as never)
  await w.run(importUntil(w.laptop, large, step => step === 'writing 0'))
  w.witness.crash()
  w.laptop.crash()
  const db = (await w.laptop.open()) as unknown as App
  for (const read of [() => db.get('note', { consistency: 'local' }), () => db.collections.notes.live().ready])
    await expect(w.run<unknown>(read())).rejects.toMatchObject({ code: 'TIMEOUT' })
  vi.spyOn(coreOf(w.laptop).abandonedImport, 'look').mockReturnValue()
  await w.restart()
  await w.ready(w.laptop)
  await w.run(db.import((await fileOf(one => fill(one, 'last', 2)))(), replace))
  expect(await w.run(contents(db))).toBe('2 /last')
})

test('WHOLE1 half of the data are not merged into another room', async () => {
  const w = await witnessWorld('half', { collections } as never)
  const other = await w.open('other')
  await w.run(other.db.put('own', 1))
  const link = await w.run(other.db.cluster.share({ via }))
  await w.run(importUntil(w.laptop, large, step => step === 'writing 0'))
  w.witness.crash()
  w.laptop.crash('kept')
  const { cluster } = await w.laptop.open()
  await w.run(cluster.leave())
  await w.restart()
  await expect(w.run(cluster.join(link, { onConflict: 'merge' }))).rejects.toThrow('only a part of these data')
})

test('an import without `replace` that is cut off leaves nothing, and holds nothing back', async () => {
  const cluster = simulate('plain')
  const db = await cluster.peer('laptop').open()
  async function* cut() {
    let left = 2
    for await (const chunk of withSpaces()) if (left-- > 0) yield chunk
  }
  await expect(cluster.run(db.import(cut()))).rejects.toMatchObject({ code: 'CORRUPT' })
  await cluster.run(db.transaction(async tx => tx.put('copy', [await tx.get('new')])))
  expect(await cluster.run(db.get('copy'))).toEqual([undefined])
})

test('a guest reads and shows only whole data', async () => {
  const cluster = simulate('guest')
  const [home] = (await cluster.peers(1, { collections })) as unknown as [SimulatedPeer]
  await cluster.run(fill(app(home), 'old', 3))
  const guests = new GuestWorld(cluster, 'guest')
  await cluster.run(guests.serve(home, defineRules({ ...strict, version: 1, read: () => [[]] })))
  const { db } = await cluster.run(guests.guest())
  const shown = new Set<string>()
  db.live(['keys'], async state => `${await state.get('old')} ${await state.get('new')}`).subscribe(
    now => void (now && shown.add(now)),
  )
  await cluster.advance(1000)
  const goOn = await stopAt('writing 0', [home], work => cluster.run(work))
  await expect(cluster.run(db.get('old'))).rejects.toMatchObject({ code: 'TIMEOUT' })
  goOn()
  await cluster.advance(20_000)
  expect([...shown]).toEqual(['1 undefined', 'undefined 1'])
})

test('a small import writes equal rows, too, so that a merge takes them for edits', async () => {
  const w = await witnessWorld('equal')
  const { db } = w.laptop
  const before = await w.run(db.getEntry('note'))
  await w.run(db.import(db.export(), replace))
  expect((await w.run(db.getEntry('note')))!.version).not.toBe(before!.version)
})
