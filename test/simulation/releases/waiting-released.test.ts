/** Calls with `timeoutMs: Infinity` in a room whose other voters, and its leader, run 0.9. */
import { beforeAll, expect, test } from 'vitest'
import type { App } from '../../released/app.ts'
import { resultOrError } from '../../support/outcomes.ts'
import { type Build, MixedRoom, releasedBuild, thisBuild } from './mixed-builds.ts'

const forever = { timeoutMs: Infinity } as const

let released: Build
beforeAll(async () => {
  released = await releasedBuild('0.9')
})

const payments: Record<string, (db: App) => Promise<unknown>> = {
  'an addition': async db => (await db.add('pot', -7, forever)).value,
  'a transaction': db =>
    db.transaction(async tx => {
      const left = (await tx.get<number>('pot'))! - 7
      tx.put('pot', left)
      return left
    }, forever),
  'a transaction across spaces': db =>
    db.transaction(async tx => {
      const left = (await tx.get<number>('pot'))! - 7
      tx.put('pot', left)
      tx.in(db.space('shop')).add('till', 7)
      return left
    }, forever),
}

test.each(Object.keys(payments))('%s pays once, also if the answers of the leader are lost', async kind => {
  const room = new MixedRoom(1)
  const { cluster } = room
  const [first, second, newer] = await room.start([released, released, thisBuild])
  await room.until('all vote', () => newer.db.cluster.members().filter(({ role }) => role === 'voter').length === 3)
  await cluster.run(newer.db.space('shop').add('till', 1))
  await cluster.run(newer.db.add('pot', 100))
  let left = 100
  let lostAnswers = 0
  for (let afterMs = 0; lostAnswers === 0; afterMs += 4) {
    expect(afterMs, 'some moment loses the answer to a commit').toBeLessThan(100)
    await cluster.advance(5000)
    expect(newer.status.role).toBe('follower')
    let hasEnded = false
    const call = resultOrError(payments[kind]!(newer.db)).finally(() => {
      hasEnded = true
    })
    await cluster.advance(afterMs)
    for (const { name } of [first, second]) cluster.world.network.cut(name, newer.name)
    await cluster.advance(15_000)
    left -= 7
    if (!hasEnded && (await cluster.run(first.db.get('pot'))) === left) lostAnswers++
    cluster.heal()
    expect([await cluster.run(call), await cluster.run(first.db.get('pot'))], `${afterMs} ms`).toEqual([left, left])
  }
})
