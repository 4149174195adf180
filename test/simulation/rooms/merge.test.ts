/** `onConflict: 'merge'`: the STAGE rules of `kv/peer/merge/staging.ts`. */

import { expect, test } from 'vitest'
import { z } from 'zod'
import { coreOf } from '../../../platform/simulation/cluster.ts'
import { type SimulatedCluster, simulate } from '../../../platform/simulation/entry.ts'
import type { Lifecycle } from '../../../src/engine/cluster/lifecycle/driver.ts'
import { collection, type Database, type MergeConflict, type Transaction } from '../../../src/index.ts'
import { encodeKey } from '../../../src/kv/encoding/key.ts'
import { settled } from '../../../src/kv/peer/writes/writes.ts'
import { deploy } from '../../support/next-release.ts'
import { isDeep, seedsOf } from '../../support/seeds.ts'
import { advanceUntil } from '../../support/virtual-time.ts'

const via = 'wss://app.example/signal'
const merging = { onConflict: 'merge' } as const

const notes = collection({
  schema: z.object({ id: z.string(), title: z.string(), parent: z.string().optional() }),
  key: 'id',
  indexes: { byTitle: { on: ['title'], unique: true } },
  references: { parent: 'notes' },
})
const app = {
  collections: { notes },
  mutators: {
    async count(tx: Transaction) {
      tx.put('count', ((await tx.get<number>('count')) ?? 0) + 1)
    },
  },
}

const range = (length: number): number[] => Array.from({ length }, (_, n) => n)
const puts = (prefix: string, length: number) =>
  range(length).map(n => ({ type: 'put' as const, key: [prefix, n], value: n }))
const shortly = ({ space, key, id, code }: MergeConflict): string => `${space ?? ''} ${key ?? id} ${code}`.trim()

const phaseTypeOf = (peer: object): string =>
  (coreOf(peer) as unknown as { lifecycle: Lifecycle }).lifecycle.current.phase.type

async function conflictsOf(db: Pick<Database, 'cluster'>): Promise<MergeConflict[]> {
  const all: MergeConflict[] = []
  for await (const conflict of db.cluster.conflicts()) all.push(conflict)
  return all
}

/** A merge may wait a minute for the room to remove a former id of its device. */
const until = (cluster: SimulatedCluster, holds: () => boolean) => advanceUntil(cluster, holds, 120_000)

async function devices(seed: string | number, encryptionKey?: CryptoKey, isByName = false) {
  const cluster = simulate(seed)
  const laptop = cluster.peer('laptop', app)
  const phone = cluster.peer('phone', { ...app, ...(encryptionKey && { encryptionKey }) })
  await laptop.open()
  await phone.open()
  await cluster.run(laptop.db.put('laptop', 1))
  if (isByName) await laptop.join()
  const link = await cluster.run(laptop.db.cluster.share({ via }))
  return { cluster, laptop, phone, link }
}

test('what the room lacks is added in all spaces; what differs or is refused stays until it is dismissed', async () => {
  const { cluster, laptop, phone, link } = await devices('notes')
  await cluster.run(async () => {
    for (const [name, { db }] of Object.entries({ laptop, phone })) {
      await db.put('same', name === 'phone' ? { a: 1, b: 2 } : { b: 2, a: 1 })
      await db.put('differs', name)
      for (const space of [db, db.space('work')]) {
        await space.collections.notes.insert({ id: name, title: name })
        await space.collections.notes.insert({ id: 'both', title: `by ${name}` })
      }
      await db.collections.notes.insert({ id: `${name} twin`, title: 'twin' })
      await db.space(name).put('key', name)
    }
    await phone.db.collections.notes.insert({ id: 'child', title: 'child', parent: 'phone twin' })
  })
  await expect(cluster.run(phone.db.cluster.join(link))).rejects.toThrow(/onConflict: 'merge'/)
  const { conflicts, hasMore } = await cluster.run(phone.db.cluster.join(link, merging))
  const expected = ['both EXISTS', 'child ABSENT', 'differs EXISTS', 'phone twin UNIQUE', 'work both EXISTS']
  expect([conflicts.map(shortly).sort(), hasMore]).toEqual([expected, false])
  expect(conflicts).toContainEqual(expect.objectContaining({ key: ['differs'], value: 'phone' }))
  expect(conflicts).toContainEqual(
    expect.objectContaining({ collection: 'notes', value: { id: 'phone twin', title: 'twin' } }),
  )
  await cluster.run(async () => {
    const { db } = laptop
    const titles = async (space: Pick<typeof db, 'collections'>) =>
      (await space.collections.notes.find({ index: 'byTitle' })).map(({ title }) => title)
    expect(await titles(db)).toEqual(['by laptop', 'laptop', 'phone', 'twin'])
    expect(await titles(db.space('work'))).toEqual(['by laptop', 'laptop', 'phone'])
    expect([await db.get('differs'), await db.space('phone').get('key')]).toEqual(['laptop', 'phone'])
    expect(await conflictsOf(db)).toEqual([])
    await conflicts.find(({ id }) => id === 'child')!.dismiss()
  })
  phone.crash()
  const kept = await cluster.run(conflictsOf(await phone.open()))
  expect(kept.map(shortly).sort()).toEqual(expected.filter(one => one !== 'child ABSENT'))
  await cluster.run(Promise.all(kept.map(conflict => conflict.dismiss())))
  expect(await cluster.run(conflictsOf(phone.db))).toEqual([])
  expect(phone.filesWith('phone twin').filter(name => name.startsWith('merge'))).toEqual([])
})

test('documents are added after those to which they refer, also by code that does not declare them', async () => {
  const cluster = simulate('undeclared')
  const laptop = await cluster.peer('laptop', app).open()
  const options: Partial<typeof app> = { collections: app.collections }
  const phone = cluster.peer('phone', options as typeof app)
  const db = await phone.open()
  await cluster.run(async () => {
    await laptop.put('laptop', 1)
    for (const n of [4, 3, 2, 1])
      await db.collections.notes.insert({ id: `${n}`, title: `${n}`, ...(n < 4 && { parent: `${n + 1}` }) })
  })
  const link = await cluster.run(laptop.cluster.share({ via }))
  await phone.close()
  deploy(phone, undefined)
  expect((await phone.open()).collections).toEqual({})
  expect((await cluster.run(phone.db.cluster.join(link, merging))).conflicts).toEqual([])
  expect(await cluster.run(laptop.collections.notes.count({ index: 'byTitle' }))).toBe(4)
  await expect(cluster.run(laptop.collections.notes.delete('4'))).rejects.toMatchObject({ code: 'REFERENCED' })
})

test('documents with more words than a transaction has keys are added, and fold finds a twin', async () => {
  const texts = collection({
    schema: z.object({ id: z.number(), title: z.string(), body: z.string() }),
    key: 'id',
    indexes: { text: { words: ['body'] }, byTitle: { on: ['title'], unique: true, fold: true } },
  })
  const cluster = simulate('words')
  const laptop = await cluster.peer('laptop', { collections: { texts } }).open()
  const phone = await cluster.peer('phone', { collections: { texts } }).open()
  const body = range(700).join(' ')
  await cluster.run(async () => {
    await laptop.collections.texts.insert({ id: -1, title: 'TEXT 7', body: '' })
    for (const id of range(32)) await phone.collections.texts.insert({ id, title: `text ${id}`, body })
  })
  const link = await cluster.run(laptop.cluster.share({ via }))
  expect((await cluster.run(phone.cluster.join(link, merging))).conflicts.map(shortly)).toEqual(['7 UNIQUE'])
  expect(await cluster.run(laptop.collections.texts.count({ index: 'text', match: '699 12' }))).toBe(31)
})

test('a join returns a bounded number of conflicts, and the list has all', async () => {
  const { cluster, laptop, phone, link } = await devices('many')
  await cluster.run(phone.db.batch(puts('k', 1100)))
  await cluster.run(laptop.db.batch(puts('k', 1100).map(op => ({ ...op, value: 'other' }))))
  const { conflicts, hasMore } = await cluster.run(phone.db.cluster.join(link, merging))
  expect([conflicts.length, hasMore]).toEqual([1000, true])
  expect((await cluster.run(conflictsOf(phone.db))).map(({ value }) => value)).toEqual(range(1100))
})

test('STAGE1 no write is lost that is acknowledged while the device joins', async () => {
  const { cluster, laptop, phone, link } = await devices('writing')
  await cluster.run(phone.db.batch(puts('k', 500)))
  phone.slowSyncMs = 10
  let isJoined = false
  const write = async (space: Pick<Database, 'put'>): Promise<number[]> => {
    const acknowledged: number[] = []
    for (let n = 0; !isJoined; n++)
      await space.put(['during', n], n).then(
        () => acknowledged.push(n),
        () => {},
      )
    return acknowledged
  }
  const writing = Promise.all([write(phone.db), write(phone.db.space('work'))])
  await cluster.run(phone.db.cluster.join(link, merging))
  isJoined = true
  const written = await cluster.run(writing)
  for (const [i, space] of [laptop.db, laptop.db.space('work')].entries()) {
    const found = await cluster.run(space.scan({ prefix: 'during' }).toArray())
    expect(written[i]!.length).toBeGreaterThan(3)
    expect(found.map(({ value }) => value)).toEqual(expect.arrayContaining(written[i]!))
  }
})

test('STAGE1 a full disk or a prepared transaction ends the join, and the device keeps its data', async () => {
  const { cluster, phone, link } = await devices('refused')
  const { db } = phone
  const { clusterId } = db.cluster.status()
  const { id } = await cluster.run(async () => {
    const tx = await db.begin()
    tx.put('mine', 1)
    return tx.prepare()
  })
  await expect(cluster.run(db.cluster.join(link, merging))).rejects.toThrow(/is prepared/)
  await cluster.run(db.prepared.commit(id))
  const joining = db.cluster.join(link, merging)
  joining.catch(() => {})
  await until(cluster, () => phone.filesWith(link).length > 0)
  phone.diskFull = true
  await expect(cluster.run(joining)).rejects.toMatchObject({ code: 'QUOTA' })
  phone.diskFull = false
  await cluster.advance(10_000)
  expect([db.cluster.status().clusterId, await cluster.run(db.get('mine'))]).toEqual([clusterId, 1])
  await cluster.run(db.cluster.join(link, merging))
  expect(await cluster.run(db.getMany(['mine', 'laptop']))).toEqual([1, 1])
})

test('STAGE5 STAGE6 a join that ends after the data were dropped brings them back, for the next merge', async () => {
  const { cluster, laptop, phone, link } = await devices('back')
  const { db } = phone
  await cluster.run(db.batch(puts('k', 600)))
  const { clusterId } = db.cluster.status()
  db.cluster.join(link, merging).catch(() => {})
  await until(cluster, () => coreOf(phone).timeline() !== clusterId)
  cluster.isolate('phone')
  await cluster.run(db.cluster.leave())
  // The calls of the app wait until the merge ends or stalls, so these go to the peer itself.
  const { clients } = coreOf(phone).peer
  const stored = (n: number) =>
    clients.peek({ consistency: 'local' }, view => view.find(encodeKey(['k', n])) ?? null)?.value
  await until(cluster, () => Boolean(stored(0)))
  const ops = [{ type: 'delete', key: encodeKey(['k', 0]) } as const]
  await cluster.run(settled(clients, { ops, checks: [], ranges: [], idempotencyKey: undefined }, 1000))
  expect(db.cluster.status()).toMatchObject({ health: 'solo', merge: 'adding' })
  cluster.heal()
  phone.slowSyncMs = 1000
  const joining = db.cluster.join(link, merging)
  await until(cluster, () => phaseTypeOf(phone) === 'saving')
  expect(stored(599)).toBeNull()
  phone.slowSyncMs = 0
  expect((await cluster.run(joining)).conflicts).toEqual([])
  const found = await cluster.run(laptop.db.scan({ prefix: 'k' }).toArray())
  expect(found.map(({ value }) => value)).toEqual(range(600).slice(1))
})

test('a draft whose effect comes along does not run again, and a later one sees the merged data', async () => {
  const { cluster, laptop, phone, link } = await devices('drafts')
  // These are added before the count.
  await cluster.run(phone.db.batch(puts('a', 500)))
  // The draft is committed, but its sender never hears of that.
  const core = coreOf(phone)
  const write = core.write.bind(core)
  await cluster.run(
    new Promise<void>(committed => {
      core.write = request => write(request).then(() => new Promise(() => committed()))
      void phone.db.mutate.count()
    }),
  )
  phone.crash()
  const { mutators } = app
  Object.assign(phone, { options: { collections: app.collections } })
  await phone.open()
  const { clusterId } = phone.db.cluster.status()
  void phone.db.cluster.join(link, merging)
  await until(cluster, () => phone.db.cluster.status().clusterId !== clusterId)
  phone.crash('kept')
  Object.assign(phone, { options: { mutators } })
  await phone.open()
  await cluster.run(phone.db.drafts.ready)
  expect(phone.db.drafts.current).toHaveLength(1)
  await cluster.run(phone.db.mutate.count().committed)
  await until(cluster, () => phone.db.cluster.status().merge === undefined)
  expect(await cluster.run(laptop.db.get('count'))).toBe(2)
  expect(await cluster.run(conflictsOf(phone.db))).toEqual([])
})

test('a second room of the same name is healed, once its members have left it', async () => {
  const cluster = simulate('second room')
  const [first, second, third] = ['first', 'second', 'third'].map(name => cluster.peer(name))
  const all = [first!, second!, third!]
  cluster.partition(['first'], ['second', 'third'])
  for (const peer of all) {
    await peer.open()
    await peer.join({ bootstrap: peer !== third })
    await cluster.run(peer.db.put(peer.name, 1))
  }
  for (const peer of [third!, second!]) await cluster.run(peer.db.cluster.leave())
  cluster.heal()
  for (const peer of [second!, third!]) await peer.join(merging)
  for (const { db } of all) {
    expect(await cluster.run(db.getMany(['first', 'second', 'third']))).toEqual([1, 1, 1])
    expect([db.cluster.members().length, await cluster.run(conflictsOf(db))]).toEqual([3, []])
  }
})

test('STAGE2 STAGE3 STAGE4 100 kills during merges lose nothing, and double nothing', async () => {
  const key = await crypto.subtle.importKey('raw', new Uint8Array(32), 'HKDF', false, ['deriveBits'])
  const killedWhile = { saving: 0, waiting: 0, adding: 0 }
  let deletions = 0
  const total = (): number => killedWhile.saving + killedWhile.waiting + killedWhile.adding
  for (const seed of seedsOf(20, 200)) {
    if (!isDeep && total() >= 100) break
    const isByName = seed % 3 === 0
    const { cluster, laptop, phone, link } = await devices(seed, seed % 2 === 0 ? key : undefined, isByName)
    const join = (): void =>
      void (isByName ? phone.enter(merging) : phone.db.cluster.join(link, merging)).catch(() => {})
    const random = cluster.world.random('kills')
    await cluster.run(async () => {
      await phone.db.batch(puts('k', 1200))
      await phone.db.space('work').batch(puts('k', 250))
      await phone.db.transaction(async tx => {
        for (const n of range(120)) await tx.collections.notes.insert({ id: `${n}`, title: `note ${n}` })
      })
      await laptop.db.batch(range(12).map(n => ({ type: 'put', key: ['k', n * 100 + 50], value: 'other' })))
      await laptop.db.collections.notes.insert({ id: 'twin', title: 'note 7' })
    })
    const watch = laptop.db.watch({ prefix: 'k' })
    const added: unknown[] = []
    const watching = (async () => {
      for await (const { events } of watch)
        for (const event of events) if (event.type === 'put') added.push(event.value)
    })()
    const deleted = new Set<number>()
    const phaseOf = (): keyof typeof killedWhile | undefined =>
      phaseTypeOf(phone) === 'saving' ? 'saving' : phone.db.cluster.status().merge
    join()
    for (let kills = 0; kills < 40; kills++) {
      const awaited = kills < 4 ? /saving|waiting|adding/ : kills < 8 ? /waiting|adding/ : /adding/
      await until(cluster, () => awaited.test(`${phaseOf()}`) || (kills > 8 && phaseOf() === undefined))
      await cluster.advance(random.below(phaseOf() === 'waiting' ? 20 : 60))
      const phase = phaseOf()
      if (phase === undefined) break
      killedWhile[phase]++
      phone.crash(random.below(2) === 0 ? 'lost' : 'kept')
      const last = added.at(-1) as number | undefined
      if (last !== undefined) await cluster.run(laptop.db.delete(['k', last]).then(() => deleted.add(last)))
      await phone.open()
      // With a link, the application may ask again, but need not.
      if (isByName || random.chance(0.5)) join()
    }
    // A phone that has not found the room in time takes its data back, and merges them later.
    await until(cluster, () => phaseTypeOf(phone) === 'member' && phaseOf() === undefined)
    const own = range(1200).filter(n => n % 100 !== 50)
    await cluster.run(async () => {
      const values = async (space: Pick<Database, 'scan'>) =>
        (await space.scan({ prefix: 'k' }).toArray()).map(({ value }) => value).filter(value => value !== 'other')
      expect(await values(laptop.db)).toEqual(own.filter(n => !deleted.has(n)))
      expect(await values(laptop.db.space('work'))).toEqual(range(250))
      expect(await laptop.db.collections.notes.count({ index: 'byTitle' })).toBe(120)
      expect((await conflictsOf(phone.db)).map(shortly)).toEqual([
        ...range(12).map(n => `k,${n * 100 + 50} EXISTS`),
        '7 UNIQUE',
      ])
      await watch.return?.()
      await watching
    })
    expect(added).toEqual(own)
    deletions += deleted.size
  }
  if (process.env.SEED !== undefined) return
  expect(total()).toBeGreaterThanOrEqual(100)
  for (const count of [...Object.values(killedWhile), deletions]) expect(count).toBeGreaterThan(0)
})
