/** IMPORT1 to IMPORT3: an import with `replace` is all or nothing, wherever its caller ends. */
import { expect, test } from 'vitest'
import { z } from 'zod'
import { coreOf, type SimulatedPeer, simulate } from '../../platform/simulation/cluster.ts'
import type { Database, NoNames, Transaction } from '../../src/api/types.ts'
import { rowsIn } from '../../src/core-ports/replacement/replacement.ts'
import { decodeHead, headRow, isHead, partRows } from '../../src/core-ports/replacement/rows.ts'
import { collection } from '../../src/index.ts'
import { Replica } from '../../src/sync/replica/replica.ts'
import { defineRules } from '../../src/sync/rules/typed-rules.ts'
import { GuestWorld } from './guest-world.ts'
import { witnessWorld } from './witness-world.ts'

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
  await cluster.run(guests.serve(home, defineRules({ version: 1, access: () => 'member' })))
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
