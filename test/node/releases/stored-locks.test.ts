/**
 * The tickets that a killed release has left in its locks are honoured, and tokens go on rising.
 */
import { describe, expect } from 'vitest'
import { locksOf } from '../../../integrations/locks/entry.ts'
import { until } from '../../released/board-content.ts'
import type { Site } from '../../released/board-site.ts'
import { putFiles, readFixture, releasesWith } from '../../released/fixture.ts'
import { roomIn, type StoredTickets, signsOf, ticketsOf } from '../../released/make-tickets.ts'
import { current } from '../any-build.ts'
import { test } from '../site-kit.ts'

describe.each(releasesWith('tickets'))('the locks of release %s', release => {
  const { files, tokens, tickets } = readFixture<StoredTickets>(release, 'tickets')

  async function restarted(site: Site) {
    putFiles(site.folder, files)
    const enter = await roomIn(site)
    return [await enter(current, 'ada'), await enter(current, 'bob'), await enter(current, 'cyd')] as const
  }

  test('each member has all tickets, and what was written under them', async ({ site }) => {
    for (const db of await restarted(site))
      for (const name of ['brief', 'lasting'] as const) {
        expect(await ticketsOf(db, name)).toEqual(tickets[name])
        expect(tickets[name].map(({ version }) => version === tokens[name])).toEqual([true, false, false])
        expect(await db.get(['written under', name])).toBe(tokens[name])
      }
  })

  test('a request waits behind tickets that have not lapsed, until it steals the lock', async ({ site }) => {
    const [ada, bob] = await restarted(site)
    const answers: unknown[] = []
    const waiting = locksOf(ada).request('lasting', { ifAvailable: true }, lock => void answers.push(lock))
    await until('the tickets are probed', async () => (await signsOf(ada, 'lasting')).includes('asked'))
    expect([answers, (await ticketsOf(ada, 'lasting')).slice(0, 3)]).toEqual([[], tickets.lasting])
    const token = await locksOf(bob).request('lasting', { steal: true }, lock => lock.token)
    expect(token > tokens.lasting).toBe(true)
    await ada.close()
    await waiting.catch(() => {})
  })

  test('a request replaces the dead holder and waiters, and gets a greater token', async ({ site }) => {
    const [ada, bob] = await restarted(site)
    await locksOf(bob).request('brief', async lock => {
      expect(tickets.brief.filter(({ version }) => version >= lock.token)).toEqual([])
      expect(await ticketsOf(ada, 'brief')).toMatchObject([{ version: lock.token }])
      await lock.transaction(tx => tx.put(['written under', 'brief'], lock.token))
      expect(await ada.get(['written under', 'brief'])).toBe(lock.token)
    })
    expect([await ticketsOf(ada, 'brief'), await signsOf(ada, 'brief')]).toEqual([[], []])
  })
})
