/** A device of the last release and one of this build take turns at one lock. */
import { describe, expect } from 'vitest'
import * as locks from '../../../integrations/locks/entry.ts'
import { until } from '../../released/board-content.ts'
import type { Site } from '../../released/board-site.ts'
import { locksBuildOf } from '../../released/builds.ts'
import { lastRelease } from '../../released/fixture.ts'
import { roomIn, signsOf } from '../../released/make-tickets.ts'
import { load, thisBuild } from '../any-build.ts'
import { test } from '../site-kit.ts'

describe.each([
  [lastRelease, thisBuild],
  [thisBuild, lastRelease],
])('a holder of %s, and a waiter of %s', (ofHolder, ofWaiter) => {
  /**
   * Resolves when the holder has answered a probe of the waiter, which is the room's only voter.
   */
  async function queued(site: Site) {
    const enter = await roomIn(site)
    async function device(build: string, name: string) {
      const db = await enter(await load(build), name)
      return { db, locks: (build === thisBuild ? locks : await locksBuildOf(build)).locksOf(db) }
    }
    const [waiter, holder] = [await device(ofWaiter, 'ada'), await device(ofHolder, 'bob')]
    const tokens: string[] = []
    let release = (): void => {}
    const holding = holder.locks.request('clock', { takeoverMs: 6000 }, async lock => {
      tokens.push(lock.token)
      await new Promise<void>(resolve => (release = resolve))
      await lock.transaction(tx => tx.add('ticks', 1))
    })
    await until('the lock is held', () => tokens.length === 1)
    const waiting = waiter.locks.request('clock', lock => {
      tokens.push(lock.token)
      return lock.transaction(tx => tx.get('ticks'))
    })
    await until('the holder has answered', async () => (await signsOf(waiter.db, 'clock')).includes('here'))
    expect(tokens).toHaveLength(1)
    return { holder: holder.db, waiter: waiter.db, holding, waiting, tokens, release }
  }

  test('the waiter gets the lock after its release, with a greater token', async ({ site }) => {
    const { holding, waiting, tokens, release } = await queued(site)
    release()
    expect(await Promise.all([holding, waiting])).toEqual([undefined, 1])
    expect(tokens[1]! > tokens[0]!).toBe(true)
  })

  test('the waiter replaces a holder that is cut off, whose transaction then fails', async ({ site }) => {
    const { holder, waiter, holding, waiting, tokens, release } = await queued(site)
    const lost = expect(holding).rejects.toMatchObject({ code: 'ABORTED' })
    holder.cluster.partition(true)
    await waiting
    holder.cluster.partition(false)
    release()
    await lost
    expect([await waiter.get('ticks'), tokens[1]! > tokens[0]!]).toEqual([undefined, true])
  })
})
