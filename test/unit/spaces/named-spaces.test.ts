/** Spaces that a program names without writing there. */
import { expect, it } from 'vitest'
import type { KeySpace } from '../../../src/api/types.ts'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { spaceRefOf } from '../../../src/kv/database/space-ref.ts'
import { encodeKey } from '../../../src/kv/encoding/key.ts'
import { inState, readDefaults } from '../../../src/kv/options/options.ts'
import { openLoneCore } from '../../support/lone-core.ts'
import { sleep } from '../../support/waiting.ts'

it('a space that is still used reads the states that transactions across spaces take', async () => {
  const core = await openLoneCore()
  const db = createDatabase(core)
  const room = db.space('room')
  await room.put('title', 'Standup')
  for (let i = 0; i < 1100; i++) core.space(encodeKey(i))
  const states = await core.moment([encodeKey('room')], 10_000)
  const found = states.find(({ space }) => space !== undefined)!
  const entries = await spaceRefOf(room).core.getMany([encodeKey('title')], inState(readDefaults, found.state.name))
  expect(entries.count).toBe(1)
  await db.close()
})

it('a transaction that only reads a space does not create it', async () => {
  const db = createDatabase(await openLoneCore())
  await db.space('home').put('k', 1)
  const read = async (home: KeySpace): Promise<void> => {
    await home.transaction(async tx => {
      const absent = await tx.in(db.space('absent')).get('k')
      const rest = await tx.in(db.space('absent')).scan().toArray()
      tx.put('found', [absent, rest.length])
    })
  }
  for (const home of [db, db.space('home')]) {
    await read(home)
    expect(await home.get('found')).toEqual([undefined, 0])
  }
  expect((await db.spaces()).map(({ name }) => name)).toEqual([['home']])

  // What it has read must still be so.
  let runs = 0
  await db.transaction(async tx => {
    const found = await tx.in(db.space('absent')).get('k')
    if (++runs === 1) await db.space('absent').put('k', 2)
    tx.put('found', found ?? null)
  })
  expect([runs, await db.get('found')]).toEqual([2, 2])
  await db.close()
})

it('a prepared transaction that only reads a space does not create it', async () => {
  const db = createDatabase(await openLoneCore())
  await db.space('home').put('k', 1)
  const names = async () => (await db.spaces()).map(({ name }) => name)
  for (const home of [db, db.space('home')]) {
    const tx = await home.begin()
    tx.put('found', (await tx.in(db.space('absent')).get('k')) ?? 'nothing')
    await tx.prepare({ id: 'order' })
    expect(await names()).toEqual([['home']])

    // What it has read stays so until the decision.
    const writing = db.space('absent').put('k', 2)
    await expect(writing).rejects.toMatchObject({ code: 'CONFLICT', retryable: true })
    await expect(writing).rejects.toThrow('"order"')
    await db.space('other').put('k', 1)
    await db.space('other').drop()
    await home.prepared.commit('order')
    expect(await home.get('found')).toBe('nothing')
    await db.space('absent').put('k', 2)
    await db.space('absent').drop()
  }
  await db.close()
})

it('a decision about a transaction that a space never had does not create the space', async () => {
  const db = createDatabase(await openLoneCore())
  for (const way of ['commit', 'rollback'] as const)
    await expect(db.space('absent').prepared[way]('order')).rejects.toMatchObject({ code: 'VALIDATION' })
  expect((await db.spaces()).map(({ name }) => name)).toEqual([])
  await db.close()
})

it('a transaction that waits for a lock goes on in the space that follows a dropped one', async () => {
  const db = createDatabase(await openLoneCore())
  const room = db.space('room')
  await room.put('n', 1)
  const holder = await room.begin()
  await holder.get('n', { forUpdate: true })
  const adding = room.transaction(async tx => tx.put('n', ((await tx.get<number>('n', { forUpdate: true })) ?? 0) + 10))
  await sleep(10)
  await room.drop()
  await adding
  expect(await room.get('n')).toBe(10)
  await holder.rollback()
  await db.close()
})

it('a transaction does not create a space again that was dropped after it had read there', async () => {
  const db = createDatabase(await openLoneCore())
  const room = db.space('room')
  for (const way of ['commit', 'prepare'] as const) {
    await room.put('k', 1)
    const tx = await db.begin()
    tx.put('found', await tx.in(room).get('k'))
    await room.drop()
    await expect(tx[way]()).rejects.toMatchObject({ code: 'CONFLICT' })
    expect((await db.spaces()).map(({ name }) => name)).toEqual([])
  }
  await db.close()
})
