/**
 * Live queries over documents. After each of many random commits, every result must be what a new
 * query returns, and no listener may see a part of a commit.
 */

import { afterEach, describe, expect, it, vi } from 'vitest'
import { z } from 'zod'
import { createMemoryDirectory } from '../../../platform/memory/directory.ts'
import { nodeRandom } from '../../../platform/node/host.ts'
import type { Live, Mutators, Transaction } from '../../../src/api/types.ts'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { collection } from '../../../src/app/collections/define.ts'
import { collectionLayer } from '../../../src/app/collections/layer.ts'
import { LiveDocuments } from '../../../src/app/collections/live/query.ts'
import { openDrafts } from '../../../src/app/drafts/open-drafts.ts'
import { openFileOutbox } from '../../../src/app/drafts/outbox/file-outbox.ts'
import { createLivePage } from '../../../src/app/live/live-page.ts'
import { HarmonyError } from '../../../src/base/errors.ts'
import { seededRandom } from '../../../src/base/random.ts'
import type { Core, Cursor } from '../../../src/kv/ports/ports.ts'
import { packBatches } from '../../../src/kv/ports/watch-batches.ts'
import { openLoneCore } from '../../support/lone-core.ts'
import { emptyMigrations } from '../../support/migrations.ts'
import { seedsOf } from '../../support/seeds.ts'
import { HandClock } from '../hand-clock.ts'

const items = collection({
  schema: z.object({
    id: z.number(),
    list: z.number(),
    at: z.number().optional(),
    tags: z.array(z.string()).default([]),
    mail: z.string().optional(),
  }),
  key: 'id',
  indexes: {
    byList: ['list', 'at'],
    tags: ['tags', 'at'],
    mail: { on: ['mail'], unique: true },
  },
})

const layers = { collections: collectionLayer({ items }), live: createLivePage }
const open = async () => createDatabase(await openLoneCore(), undefined, layers)

function withChanges(core: Core, changed: Partial<Core>): Core {
  const context = {}
  return new Proxy(core, {
    get(target, name) {
      if (name === 'context') return context
      const value = changed[name as keyof Core] ?? target[name as keyof Core]
      return typeof value === 'function' ? value.bind(target) : value
    },
  })
}

/** Drafts stay undecided, as if another tab was about to send them. */
async function openUnsent<M>(mutators: Mutators<M, { items: typeof items }>, changed: Partial<Core> = {}) {
  const core = withChanges(await openLoneCore(), changed)
  const made = createDatabase<{ items: typeof items }, M>(core, undefined, layers)
  const outbox = await openFileOutbox(createMemoryDirectory(), nodeRandom)
  outbox.exclusively = () => new Promise(() => {})
  await openDrafts(made, { core, outbox, mutators, random: nodeRandom })
  return made
}

/**
 * Calls `before` ahead of each snapshot. If that commits something, the state that is read is newer
 * than what the feed has delivered.
 * @param isDeaf The feed says that there is nothing new at each progress request.
 */
function overtaken(core: Core, before: () => Promise<unknown>, isDeaf: boolean): Core {
  const changed: Partial<Core> = {
    async snapshot(options) {
      await before()
      return core.snapshot(options)
    },
  }
  if (isDeaf) changed.watch = async request => deaf(await core.watch(request))
  return withChanges(core, changed)
}

function deaf(cursor: Cursor): Cursor {
  let late: Promise<Uint8Array> | undefined
  let flush = (): void => {}
  const next = async (): Promise<Uint8Array> => {
    late ??= cursor.next()
    late.catch(() => {})
    let isFlushed = false
    const flushed = new Promise<undefined>(resolve => {
      flush = () => {
        isFlushed = true
        resolve(undefined)
      }
    })
    const batches = await Promise.race([late, flushed])
    if (isFlushed || batches === undefined) return packBatches([])
    late = undefined
    return batches
  }
  return { ...cursor, next, flush: () => flush() }
}

type Items = Awaited<ReturnType<typeof open>>['collections']['items']
type ItemQuery = Parameters<Items['live']>[0]

const queries: readonly ItemQuery[] = [
  undefined,
  { limit: 5 },
  { gte: 10, lt: 20, reverse: true, limit: 3 },
  { index: 'byList', eq: [1] },
  { index: 'byList', eq: [2], gte: 20, lt: 70, limit: 4 },
  { index: 'byList', eq: [0], reverse: true, limit: 6 },
  { index: 'byList', reverse: true },
  { index: 'tags', eq: ['a'], limit: 5 },
  { index: 'tags', startsWith: 'b', reverse: true },
  { index: 'tags', limit: 8 },
  { index: 'mail', startsWith: 'm1', limit: 3 },
  { index: 'mail', eq: [null], limit: 2 },
]

/** How long a result without listeners is kept, and a little more. */
const keptMs = 6000
const timersOf = (clock: HandClock): Core['clock'] => ({
  wall: () => 0,
  now: () => clock.now(),
  after: (ms, run) => clock.after(ms, run),
  soon: queueMicrotask,
})

/** A promise to settle by hand. */
function signal(): { readonly given: Promise<void>; give(): void } {
  let give = (): void => {}
  const given = new Promise<void>(resolve => {
    give = resolve
  })
  return { given, give }
}

let db: Awaited<ReturnType<typeof open>> | undefined
afterEach(() => db?.close())

describe('live queries over documents', () => {
  it('L2 always equal a new query, through random commits', async () => {
    for (const seed of seedsOf(1, 40)) {
      const random = seededRandom(seed)
      db = await open()
      const list = db.collections.items
      const lives = queries.map(query => list.live(query))
      const count = list.liveCount({ index: 'byList', eq: [1] })
      const one = list.liveOne(7)
      const total = db.live(['total'], async ({ collections }) => (await collections.items.find()).length)
      expect(list.live({ limit: 5 })).toBe(lives[1])
      const some = <T>(values: readonly T[]): T => values[random.below(values.length)] as T
      const item = (id: number) => ({
        id,
        list: random.below(3),
        at: random.chance(0.1) ? undefined : random.below(100),
        tags: some([[], ['a'], ['b1', 'b2'], ['a', 'b2', 'c']]),
        mail: random.chance(0.5) ? undefined : `m${id}`,
      })
      let torn = 0
      lives[0]?.subscribe(all => {
        const known = one.current
        if (total.current !== undefined && all?.length !== total.current) torn++
        if (known !== undefined && (all ?? []).some(({ id }) => id === 7) !== (known !== null)) torn++
      })
      await Promise.all([...lives, count, one, total].map((live: Live<unknown>) => live.ready))
      for (let commit = 0; commit < 60; commit++) {
        const id = random.below(40)
        if (random.chance(0.6)) await list.put(item(id))
        else if (random.chance(0.7)) await list.delete(id)
        else {
          await db.transaction(async tx => {
            for (let i = 0; i < 5; i++) await tx.collections.items.put(item(random.below(40)))
          })
        }
        const fresh = await Promise.all(queries.map(query => list.find(query)))
        for (const [i, live] of lives.entries()) {
          expect(live.current, `seed ${seed}, commit ${commit}, query ${JSON.stringify(queries[i])}`).toEqual(fresh[i])
        }
        expect([count.current, one.current, total.current]).toEqual([
          fresh[3]?.length,
          (await list.get(7)) ?? null,
          fresh[0]?.length,
        ])
      }
      expect(torn).toBe(0)
      await db.close()
    }
  })

  it('follow documents that exchange their unique values in one transaction', async () => {
    db = await open()
    const list = db.collections.items
    for (const id of [1, 2, 3]) await list.insert({ id, list: 0, mail: `m${id}` })
    const live = list.live({ index: 'mail' })
    await live.ready
    await db.transaction(async ({ collections: { items } }) => {
      await items.update(1, { mail: undefined })
      await items.update(2, { mail: 'm1' })
      await items.update(1, { mail: 'm2' })
    })
    expect(live.current?.map(({ id, mail }) => [id, mail])).toEqual([
      [2, 'm1'],
      [1, 'm2'],
      [3, 'm3'],
    ])
  })

  it('keep unchanged documents and results the same objects, and refuse what is no live query', async () => {
    db = await open()
    const list = db.collections.items
    await list.insert({ id: 1, list: 1 })
    await list.insert({ id: 2, list: 1 })
    const all = list.live()
    const first = list.live({ limit: 1 })
    const before = await all.ready
    const firstBefore = await first.ready
    await list.update(2, { at: 5 })
    expect(all.current?.[0]).toBe(before[0])
    expect(all.current?.[1]).toMatchObject({ id: 2, at: 5 })
    expect(first.current).toBe(firstBefore)
    const bad = (query: unknown) => () => list.live(query as undefined)
    expect(bad({ filter: () => true })).toThrow('filter')
    expect(bad({ index: 'none' })).toThrow('has no index')
    expect(() => list.liveOne(true as never)).toThrow('id must be')
  })

  it('cannot be changed in place, which would change them for all components', async () => {
    const db = await open()
    const { items: list } = db.collections
    for (const id of [1, 2, 3]) await list.insert({ id, list: 0 })
    const live = list.live()
    const end = live.subscribe(() => {})
    await live.ready
    const reverse = () => (live.current as unknown[]).reverse()
    expect(reverse).toThrow(TypeError)
    await list.insert({ id: 4, list: 0 })
    expect(reverse).toThrow(TypeError)
    await list.delete(1)
    expect(live.current?.map(({ id }) => id)).toEqual([2, 3, 4])
    end()
    await db.close()
  })

  it('are asked only if a commit concerns them', async () => {
    db = await open()
    const list = db.collections.items
    for (let id = 0; id < 100; id++) await list.insert({ id, list: id % 50, at: id })
    const apply = vi.spyOn(LiveDocuments.prototype, 'apply')
    const lists = Array.from({ length: 50 }, (_, i) => list.live({ index: 'byList', eq: [i], limit: 5 }))
    const ones = Array.from({ length: 50 }, (_, id) => list.liveOne(id))
    await Promise.all([...lists, ...ones].map(({ ready }) => ready))
    apply.mockClear()
    await list.update(7, { list: 8 })
    // The document, the list that it has left, and the one that it is in now.
    expect(apply).toHaveBeenCalledTimes(3)
    expect(lists.slice(7, 9).map(({ current }) => current?.map(({ id }) => id))).toEqual([[57], [7, 8, 58]])
    apply.mockRestore()
  })

  it('are there at once where memory can be read, and are not shown twice', async () => {
    db = await open()
    const list = db.collections.items
    expect(list.live().current).toEqual([])
    for (let id = 0; id < 9; id++) await list.insert({ id, list: id % 3, tags: ['a', 'b'] })
    const lives: readonly (readonly [Live<unknown>, unknown])[] = [
      [list.live({ index: 'byList', eq: [1], limit: 2 }), await list.find({ index: 'byList', eq: [1], limit: 2 })],
      [list.live({ index: 'tags', reverse: true }), await list.find({ index: 'tags', reverse: true })],
      [list.liveOne(3), await list.get(3)],
      [list.liveOne(30), null],
      [list.liveCount({ index: 'byList', eq: [2] }), 3],
    ]
    expect(lives.map(([live]) => live.current)).toEqual(lives.map(([, expected]) => expected))
    const seen: unknown[] = []
    for (const [live] of lives) live.subscribe(value => seen.push(value))
    await list.update(4, { at: 1 })
    expect(seen).toHaveLength(lives.length + 2)
    expect(lives[0]?.[0].current).toEqual(await list.find({ index: 'byList', eq: [1], limit: 2 }))
  })

  it('are there later where memory cannot be read at the moment', async () => {
    const peek = (): never => {
      throw new HarmonyError('CORRUPT', 'this peer has stopped, and another one replaces it')
    }
    db = createDatabase(withChanges(await openLoneCore(), { peek }), undefined, layers)
    expect(await db.collections.items.live().ready).toEqual([])
  })

  it('are not dropped before they have a first value, for which somebody may wait', async () => {
    const clock = new HandClock()
    db = createDatabase(withChanges(await openLoneCore(), { clock: timersOf(clock) }), undefined, layers)
    const [begun, slow] = [signal(), signal()]
    const live = db.live(['slow'], async () => {
      begun.give()
      await slow.given
      return 7
    })
    const { ready } = live
    await begun.given
    clock.goTo(keptMs)
    slow.give()
    expect(await ready).toBe(7)
    clock.goTo(2 * keptMs)
    expect(live.current).toBe(7)
  })

  it('leave the others alone if they end while they are being read', async () => {
    const clock = new HandClock()
    const lone = await openLoneCore()
    const [begun, slow] = [signal(), signal()]
    let isSlow = false
    const changed: Partial<Core> = {
      clock: timersOf(clock),
      async scan(request) {
        if (isSlow && request.snapshot !== undefined) {
          begun.give()
          await slow.given
        }
        return lone.scan(request)
      },
    }
    db = createDatabase(withChanges(lone, changed), undefined, layers)
    const list = db.collections.items
    for (let id = 1; id <= 9; id++) await list.insert({ id, list: 1 })
    const all = list.live()
    all.subscribe(() => {})
    const stop = list.live({ limit: 2 }).subscribe(() => {})
    await list.insert({ id: 10, list: 1 })
    stop()
    // The second result runs short, and ends during the read.
    isSlow = true
    const deleted = db.transaction(async ({ collections: { items } }) => {
      for (const id of [1, 2, 3]) await items.delete(id)
    })
    await begun.given
    clock.goTo(keptMs)
    slow.give()
    await deleted
    await list.delete(4)
    expect(all.current?.map(({ id }) => id)).toEqual([5, 6, 7, 8, 9, 10])
  })

  it('L4 take in the commits up to what others read; without that, they contradict each other', async () => {
    for (const isDeaf of [false, true]) {
      const core = await openLoneCore()
      const other = createDatabase(core, undefined, { collections: layers.collections })
      let at = 0
      const commit = () =>
        other.transaction(async tx => {
          at++
          tx.put('at', at)
          await tx.collections.items.put({ id: 1, list: 1, at })
        })
      let isOvertaken = false
      const overtake = async () => {
        if (!isOvertaken) return
        isOvertaken = false
        await commit()
      }
      db = createDatabase(overtaken(core, overtake, isDeaf), undefined, layers)
      const one = db.collections.items.liveOne(1)
      await one.ready
      const number = db.live(['at'], state => state.get<number>('at'))
      await number.ready
      const shown: boolean[] = []
      number.subscribe(value => shown.push(value === one.current?.at))
      for (let i = 0; i < 5; i++) {
        const before = shown.length
        isOvertaken = true
        await commit()
        await expect.poll(() => shown.length).toBeGreaterThan(before)
      }
      expect(shown.includes(false), `deaf: ${isDeaf}`).toBe(isDeaf)
      await db.close()
    }
  })

  it('show what drafts make of documents now, whenever they are read again', async () => {
    const hall = await openUnsent({
      async rename(tx, mail: string) {
        for (const id of [1, 2, 3, 4]) await tx.collections.items.update(id, { mail: `${mail}${id}` })
      },
      // It changes nothing any more once the gate is closed.
      async clear(tx, mail: string) {
        if ((await tx.get('closed')) !== undefined) throw new Error('closed')
        for (const id of [1, 2, 3]) await tx.collections.items.delete(id)
        await tx.collections.items.update(4, { mail })
      },
    })
    db = hall
    const list = hall.collections.items
    for (let id = 1; id <= 12; id++) await list.insert({ id, list: 1, mail: `m${id}` })
    const shown = () => two.current?.map(({ id, mail }) => `${id} ${mail}`)
    hall.mutate.rename('first')
    const two = list.live({ limit: 2 })
    two.subscribe(() => {})
    await two.ready
    expect(shown()).toEqual(['1 first1', '2 first2'])
    // Three documents of four go, so the result runs short.
    hall.mutate.clear('second')
    await expect.poll(shown).toEqual(['4 second', '5 m5'])
    await hall.transaction(async tx => {
      tx.put('closed', true)
      for (const id of [1, 2, 3]) await tx.collections.items.delete(id)
    })
    await expect.poll(shown).toEqual(['4 m4', '5 m5'])
  })

  it('tell the draft of a document whatever the version of its schema is', async () => {
    const schema = z.object({ id: z.number() })
    for (const version of [1, 2]) {
      const core = await openLoneCore()
      const collections = collectionLayer({
        items: collection({ schema, key: 'id', migrations: emptyMigrations(version) }),
      })
      const made = createDatabase<object, { add: number }>(core, undefined, { collections, live: createLivePage })
      const outbox = await openFileOutbox(createMemoryDirectory(), nodeRandom)
      outbox.exclusively = () => new Promise(() => {})
      const add = (tx: { collections: Record<string, { insert(document: object): Promise<unknown> }> }, id: number) =>
        tx.collections.items?.insert({ id })
      await openDrafts(made, { core, outbox, mutators: { add }, random: nodeRandom })
      const live = (made.collections as unknown as { items: { live(): Live<readonly object[]> } }).items.live()
      live.subscribe(() => {})
      made.mutate.add(1)
      await expect.poll(() => live.current).toEqual([{ id: 1 }])
      expect(made.draftOf(live.current?.[0])?.args, `version ${version}`).toBe(1)
      await made.close()
    }
  })

  it('show drafts that together are larger than a transaction can be', async () => {
    const photoBytes = 8 * 1024 * 1024
    const hall = await openUnsent({ add: (tx, id: number) => tx.put(['photo', id], new Uint8Array(photoBytes)) })
    db = hall
    for (let id = 0; id < 4; id++) await hall.mutate.add(id).kept
    const photos = hall.live(['photos'], state => state.scan({ prefix: 'photo' }, { keysOnly: true }).toArray())
    expect(await photos.ready).toHaveLength(4)
  })

  it('show nothing of a draft that uses another space, instead of a part of it', async () => {
    const move = (tx: Transaction, id: number) => {
      tx.delete(id)
      tx.in(hall.space('archive')).put(id, true)
    }
    const hall = await openUnsent({ move, add: (tx, id: number) => tx.put(id, true) })
    db = hall
    await hall.put(1, true)
    const ids = hall.live(['ids'], async state => (await state.scan().toArray()).map(({ key }) => key[0]))
    ids.subscribe(() => {})
    expect(await ids.ready).toEqual([1])
    hall.mutate.move(1)
    hall.mutate.add(2)
    await expect.poll(() => ids.current).toEqual([1, 2])
    expect(hall.drafts.current).toHaveLength(2)
  })

  it('with drafts, read another state at once when one has expired', async () => {
    let failures = 0
    const lost: Partial<Core> = {}
    const hall = await openUnsent({ add: (tx, id: number) => tx.collections.items.insert({ id, list: 1 }) }, lost)
    db = hall
    await hall.collections.items.insert({ id: 1, list: 1 })
    await hall.mutate.add(2).kept
    let expired: string | undefined
    lost.snapshot = async function (this: Core, options) {
      const state = await this.snapshot(options)
      expired ??= state.name
      return state
    }
    lost.getMany = function (this: Core, keys, options) {
      if (expired === undefined || options.snapshot !== expired) return this.getMany(keys, options)
      failures++
      return Promise.reject(new HarmonyError('SNAPSHOT_TOO_OLD', 'this state has expired'))
    }
    expect((await hall.collections.items.live().ready).map(({ id }) => id)).toEqual([1, 2])
    expect(failures).toBeGreaterThan(0)
    expect(failures).toBeLessThan(5)
  })
})
