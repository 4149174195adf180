/** What a guest sees while its reads fail, and after the cause has gone. */
import { afterEach, expect, it } from 'vitest'
import { z } from 'zod'
import { collection } from '../../../platform/node/entry.ts'
import type { Database, Live } from '../../../src/api/types.ts'
import { strict } from '../../support/open-rules.ts'
import { until } from '../../support/waiting.ts'
import { startHost, type TestHost } from './guest-kit.ts'

let host: TestHost
afterEach(() => host.close())

const collections = { notes: collection({ schema: z.object({ id: z.string() }), key: 'id' }) }
const codeOf = ({ error }: Live<unknown>): unknown => (error as { code?: string } | undefined)?.code

/** A guest with one live result of each kind. It may read while the key `closed` is absent. */
async function reader() {
  host = await startHost({
    ...strict,
    version: 1,
    collections,
    read: async (_who, state) => ((await state.get('closed')) ? [] : [['news'], { notes: true }]),
    guests: { limits: { ruleMs: 60_000 } },
  })
  await (host.db as unknown as Database<typeof collections>).collections.notes.insert({ id: 'a' })
  await host.db.put('news', 'old')
  const guest = await host.guest(undefined, collections)
  const { notes } = guest.collections
  const lives: Live<unknown>[] = [notes.live(), notes.liveCount(), guest.live(['news'], state => state.get('news'))]
  const heard: unknown[] = []
  for (const [i, live] of lives.entries())
    live.subscribe(value => {
      heard[i] = value
    })
  await Promise.all(lives.map(({ ready }) => ready))
  return { guest, lives, heard }
}

async function expectClosed(lives: readonly Live<unknown>[], code: string): Promise<void> {
  await until(() => lives.every(live => codeOf(live) === code), `all have failed with ${code}`, 15_000)
  for (const live of lives) {
    expect(live.current).toBeUndefined()
    await expect(live.ready).rejects.toMatchObject({ code })
  }
}

it('live results lose their values with the right, and get them back with it', async () => {
  const { lives, heard } = await reader()
  await host.db.put('closed', true)
  await expectClosed(lives, 'FORBIDDEN')
  expect(heard).toEqual([undefined, undefined, undefined])

  await host.db.delete('closed')
  await until(() => lives.every(({ error }) => error === undefined), 'all are read again')
  expect(heard).toEqual([[{ id: 'a' }], 1, 'old'])
  expect(await Promise.all(lives.map(({ ready }) => ready))).toEqual(heard)
})

it('live results lose their values when the guest is blocked', async () => {
  const { guest, lives, heard } = await reader()
  await host.db.cluster.revoke(guest.cluster.status().guest!.id)
  await expectClosed(lives, 'UNAUTHORIZED')
  expect(heard).toEqual([undefined, undefined, undefined])
})

it('a rule that throws closes everything until it works again, without a commit', async () => {
  let runs = 0
  const read = () => {
    if (++runs <= 2) throw new Error('outage')
    return [['news']]
  }
  host = await startHost({ ...strict, version: 1, read })
  await host.db.put('news', 'old')
  const guest = await host.guest()
  const news = guest.live(['news'], state => state.get('news'))
  news.subscribe(() => {})
  await expect(news.ready).rejects.toMatchObject({ code: 'TIMEOUT', retryable: true })
  await until(() => news.current === 'old', 'the rule has run again', 15_000)
  expect(runs).toBe(3)
  expect(host.reports).toMatchObject([{ cause: { message: 'outage' } }])
})

it('while a rule is too slow, reads fail with a retryable error, and watches wait', async () => {
  let isSlow = false
  host = await startHost({
    ...strict,
    version: 1,
    read: async (_who, state) => {
      await state.get('right')
      if (isSlow) await new Promise(() => {})
      return [['news']]
    },
    guests: { limits: { ruleMs: 200 } },
  })
  const guest = await host.guest()
  const news = guest.live(['news'], state => state.get('news'))
  const errors = new Set<unknown>()
  news.subscribe(() => void errors.add(codeOf(news)))
  await news.ready

  isSlow = true
  await host.db.put('right', 1)
  await expect(guest.get('news')).rejects.toMatchObject({ code: 'TIMEOUT', retryable: true })
  await expect(guest.scan({ prefix: 'news' }).toArray()).rejects.toMatchObject({ code: 'TIMEOUT', retryable: true })
  await host.db.put('news', 'new')
  isSlow = false
  await until(() => news.current === 'new', 'the rule has decided')
  expect(errors).not.toContain('FORBIDDEN')
})
