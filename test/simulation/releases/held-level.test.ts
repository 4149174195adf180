/** What an app with words, totals or Blobs meets while its room cannot have level 2, and after. */
import { beforeAll, describe, expect, it } from 'vitest'
import { z } from 'zod'
import type { CollectionDefinitions, Database, DatabaseEvent } from '../../../src/api/types.ts'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { collection } from '../../../src/app/collections/define.ts'
import { collectionLayer } from '../../../src/app/collections/layer.ts'
import { createLivePage } from '../../../src/app/live/live-page.ts'
import { CellWorld } from '../../../tools/runs/hosts/cell.ts'
import { room as roomOptions } from '../../released/app.ts'
import { strict } from '../../support/open-rules.ts'
import { codeOf } from '../../support/outcomes.ts'
import { toLatest, world } from '../hosts/saved-host.ts'
import { type Device, MixedRoom, thisBuild } from './mixed-builds.ts'

const schema = z.object({ id: z.number(), event: z.string(), text: z.string() })
const plain = collection({ schema, key: 'id' })
const counted = collection({ schema, key: 'id', totals: { taken: { by: ['event'], max: 2 } } })
const searched = collection({ schema, key: 'id', indexes: { text: { words: ['text'] } } })
const seat = (id: number, text = `seat ${id}`) => ({ id, event: 'gig', text })
const needsLevel = { code: 'VERSION_MISMATCH', message: expect.stringContaining('needs level 2') }

describe('while a voter has levelMax: 1', () => {
  beforeAll(async () => {
    await collectionLayer({ searched }).load?.()
  })

  function appOn<C extends CollectionDefinitions>({ core }: Device, collections: C) {
    const events: DatabaseEvent[] = []
    const onEvent = (event: DatabaseEvent): void => void events.push(event)
    const layers = { collections: collectionLayer(collections, onEvent), live: createLivePage, merges: { onEvent } }
    return { db: createDatabase<C>(core, undefined, layers), events }
  }

  async function started() {
    const room = new MixedRoom(1)
    const [newer] = await room.start([thisBuild, thisBuild])
    const [older] = await room.start([thisBuild], { levelMax: 1 })
    await room.until('all vote', () => newer.db.cluster.members().filter(({ role }) => role === 'voter').length === 3)
    await room.cluster.run(newer.db.put('title', 'Hall'))
    const update = async (): Promise<void> => {
      await older.close()
      await older.start(thisBuild, {})
    }
    return { room, cluster: room.cluster, newer, update }
  }

  it('a total is summed, and only writes towards its bound are refused', async () => {
    const { cluster, newer, update } = await started()
    for (const id of [1, 2]) await cluster.run(appOn(newer, { seats: plain }).db.collections.seats.insert(seat(id)))
    const { db, events } = appOn(newer, { seats: counted })
    const { seats } = db.collections
    await cluster.run(async () => {
      await expect(seats.insert(seat(3))).rejects.toMatchObject(needsLevel)
      await expect(db.transaction(tx => tx.collections.seats.insert(seat(3)))).rejects.toMatchObject(needsLevel)
      await seats.delete(2)
      expect([await seats.total('taken', ['gig']), await seats.liveTotal('taken', ['gig']).ready]).toEqual([1, 1])
    })
    expect([newer.status.level, events]).toMatchObject([1, [{ type: 'error', error: needsLevel }]])
    await update()
    await cluster.advance(5000)
    const inserts = async () => [await codeOf(seats.insert(seat(3))), await codeOf(seats.insert(seat(4)))]
    expect(await cluster.run(inserts)).toEqual(['done', 'BOUND'])
  })

  it('a search works without its index, and other indexes are built', async () => {
    const { cluster, newer } = await started()
    const before = appOn(newer, { seats: plain, desks: plain }).db.collections
    for (const list of [before.seats, before.desks]) await cluster.run(list.insert(seat(1, 'Café')))
    const desks = collection({ schema, key: 'id', indexes: { text: { on: ['text'], unique: true } } })
    const { db, events } = appOn(newer, { seats: searched, desks })
    await cluster.run(db.collections.seats.insert(seat(2)))
    expect(await cluster.run(db.collections.seats.find({ index: 'text', match: 'caf' }))).toMatchObject([{ id: 1 }])
    await cluster.advance(2000)
    expect(await cluster.run(codeOf(db.collections.desks.insert(seat(2, 'Café'))))).toBe('UNIQUE')
    expect([newer.status.level, events]).toMatchObject([1, [{ type: 'error', error: needsLevel }]])
  })

  it.each(['words', 'Blobs'])('a merge of %s says why it waits, and ends after the update', async kind => {
    const { room, cluster, newer, update } = await started()
    const phone = await room.device({ role: 'learner' }).open(thisBuild)
    const { db } = appOn(phone, { seats: searched })
    const write = (id: number) =>
      kind === 'words' ? db.collections.seats.insert(seat(id)) : db.put(['photo', id], new Blob(['a']))
    for (const id of [1, 2, 3]) await cluster.run<unknown>(write(id))
    const joining = db.cluster.join({ ...roomOptions, role: 'learner', onConflict: 'merge' })
    await expect(cluster.run(joining)).rejects.toMatchObject(needsLevel)
    expect([newer.status.level, phone.status.merge]).toEqual([1, 'adding'])
    await update()
    await room.until('the merge ends', () => phone.status.merge === undefined)
    const { seats } = appOn(newer, { seats: plain }).db.collections
    const merged = kind === 'words' ? seats.find() : newer.db.scan({ prefix: 'photo' }).toArray()
    expect([(await cluster.run<unknown[]>(merged)).length, newer.status.level]).toEqual([3, 2])
  })

  it('a draft with a Blob waits, and is sent after the update', async () => {
    const { cluster, newer, update } = await started()
    const draft = newer.db.mutate.note({ list: 'photos', text: new Blob(['a']) as never })
    await cluster.run(draft.kept)
    await cluster.advance(3000)
    expect([draft.state, newer.status.level]).toEqual([expect.stringMatching(/kept|sending/), 1])
    await update()
    await cluster.run(draft.committed)
    expect(newer.status.level).toBe(2)
  })

  it('without a quorum, local reads answer, and a write towards a bound fails within its time', async () => {
    const { room, cluster, newer } = await started()
    await cluster.run(appOn(newer, { seats: plain }).db.collections.seats.insert(seat(1)))
    for (const device of room.devices.slice(1)) device.crash()
    const { seats } = appOn(newer, { seats: counted }).db.collections
    expect(await cluster.run(seats.total('taken', ['gig'], { consistency: 'local' }))).toBe(1)
    const beganMs = cluster.nowMs
    const refusal = await cluster.run(seats.insert(seat(2), { timeoutMs: 300 }).catch(error => error))
    expect(refusal).toMatchObject({ code: expect.stringMatching(/TIMEOUT|NO_QUORUM/), maybeCommitted: false })
    expect(cluster.nowMs - beganMs).toBeLessThan(400)
  })
})

describe('a hosted room', () => {
  const levelOf = async (db: Database) => db.cluster.status().level
  const seatsIn = (db: Database) => (db as unknown as Database<{ seats: typeof counted }>).collections.seats

  it.each([
    ['neither', 1, plain, 'text'],
    ['a total', 2, counted, 'text'],
    ['a Blob', 2, plain, new Blob(['a'])],
  ])('with %s has level %i after a restore', async (_, level, seats, value) => {
    const w = await world({ rules: { ...strict, version: 1, collections: { seats } } })
    await w.use(db => Promise.all([db.put('k', value), seatsIn(db).insert(seat(1))]))
    await w.cluster.advance(3000)
    await w.restore(undefined, 'copy')
    expect(await w.use(levelOf, 'copy')).toBe(level)
    w.loseDisks()
    await w.start(toLatest)
    expect(await w.use(levelOf)).toBe(level)
  })

  it('keeps its level and its bounds in a cell, also at a host that was refilled', async () => {
    const rules = { ...strict, version: 1, collections: { seats: counted } }
    const cell = await new CellWorld(1, { sleepAfterMs: 2000, rules }).start()
    const { cluster, machines } = cell
    await cluster.run(machines[0].host.rooms.create('hall'))
    const book = (at: number, id: number) => machines[at]!.host.use('hall', db => codeOf(seatsIn(db).insert(seat(id))))
    expect((await cluster.run(Promise.all([0, 1, 2].map(at => book(at, at))))).sort()).toEqual([
      'BOUND',
      'done',
      'done',
    ])
    await cell.untilAsleep()
    machines[2].crash()
    machines[2].wipe()
    await cell.start()
    machines[0].crash()
    const found = async (db: Database) => [await seatsIn(db).total('taken', ['gig']), await levelOf(db)]
    expect([await cell.use(machines[2], 'hall', found), await cluster.run(book(2, 9))]).toEqual([[2, 2], 'BOUND'])
  })
})
