/**
 * Voting tabs of one browser are killed, in a real Chromium and without any peer elsewhere. The
 * remaining tab runs their replicas and gives them back. `src/engine/cluster/adoption/adoption.ts`
 * has the rules ADOPT1 to ADOPT8, and `test/simulation/tabs/adoption.test.ts` tests them in virtual
 * time.
 */
import { type BrowserContext, expect, type Page, test } from '@playwright/test'
import type { ClusterStatus, DatabaseEvent, Member } from '../../../src/api/types.ts'
import { call, pageUrl, serveTabs, tab } from '../open-tabs.ts'
import { callsTo } from '../page-calls.ts'

serveTabs()

/** Five tabs that start at once need long on a busy machine. */
const whenBusy = { timeout: 120_000 }

/** Crashes the tab's renderer, so that it can transfer nothing. */
async function kill(context: BrowserContext, page: Page): Promise<void> {
  const crashed = new Promise<void>(resolve => page.once('crash', () => resolve()))
  const tools = await context.newCDPSession(page)
  // The crashed page never answers this call.
  tools.send('Page.crash').catch(() => {})
  await crashed
  await page.close()
}

interface Peer {
  readonly page: Page
  readonly id: string
}

async function member(context: BrowserContext, storage: 'auto' | 'indexeddb'): Promise<Peer> {
  const page = await tab(context)
  const id = (await call(page, 'start', { name: 'shop', storage })) as string
  await call(page, 'join', 'room', false)
  return { page, id }
}

const status = (page: Page) => call(page, 'status') as Promise<ClusterStatus>
const adopted = (page: Page) => call(page, 'adopted') as Promise<string[]>
const told = (page: Page) => call(page, 'told') as Promise<DatabaseEvent[]>
const voters = async (page: Page) =>
  ((await call(page, 'members')) as Member[]).flatMap(({ id, role }) => (role === 'voter' ? [id] : [])).sort()
/** Opened all at once. */
const members = (context: BrowserContext, count: number, storage: 'auto' | 'indexeddb' = 'auto') =>
  Promise.all(Array.from({ length: count }, () => member(context, storage)))
const health = (page: Page, is: string) => expect.poll(async () => (await status(page)).health, whenBusy).toBe(is)

for (const storage of ['auto', 'indexeddb'] as const) {
  test(`pitfall 31: ${storage}: two of three voters are killed at once; the third adopts them, continues to write, and gives them back`, async ({
    context,
  }) => {
    const [a, b, c] = (await members(context, 3, storage)) as [Peer, Peer, Peer]
    const ids = [a.id, b.id, c.id].sort()
    await expect.poll(() => voters(c.page)).toEqual(ids)
    for (const [i, { page }] of [a, b, c].entries()) await call(page, 'put', `before ${i}`, i)
    await Promise.all([kill(context, a.page), kill(context, b.page)])
    await health(c.page, 'no-quorum')
    await health(c.page, 'ok')
    await call(c.page, 'put', 'alone', 1)
    for (let i = 0; i < 3; i++) expect(await call(c.page, 'get', `before ${i}`)).toBe(i)
    await expect.poll(() => adopted(c.page), whenBusy).toEqual([a.id, b.id].sort())
    expect((await told(c.page)).filter(({ type }) => type === 'adopted')).toHaveLength(2)

    // A new tab, which remembers no slots, finds the stored ones.
    const again = await member(context, storage)
    expect([a.id, b.id]).toContain(again.id)
    expect(await call(again.page, 'get', 'alone')).toBe(1)
    await call(again.page, 'put', 'back', 2)
    expect(await adopted(c.page)).toEqual([a.id, b.id].filter(id => id !== again.id))
    // A reloaded tab gets its own slot back.
    await again.page.reload()
    expect(await call(again.page, 'start', { name: 'shop', storage })).toBe(again.id)
    await call(again.page, 'join', 'room', false)
    expect(await call(again.page, 'get', 'back')).toBe(2)
    const third = await member(context, storage)
    expect([a.id, b.id].filter(id => id !== again.id)).toEqual([third.id])
    expect(await adopted(c.page)).toEqual([])
    await expect.poll(() => voters(c.page)).toEqual(ids)
    expect((await told(c.page)).filter(({ type }) => type === 'returned')).toHaveLength(2)
  })
}

test('ADOPT5: two tabs opened at once each get one adopted slot, without waiting for each other', async ({ page }) => {
  await page.goto(pageUrl())
  const { slots, waitsInVain } = (await callsTo<typeof import('../api/conformance-page.ts')>(
    './api/conformance-page.ts',
  )(page, 'claimTwoAtOnce')) as { slots: number[]; waitsInVain: number }
  expect(slots).toEqual([0, 1])
  expect(waitsInVain).toBe(0)
})

test('pitfall 31: five tabs are killed one by one, then all, and no acknowledged write is lost', async ({
  context,
}) => {
  test.setTimeout(600_000)
  const peers = await members(context, 5)
  await expect.poll(async () => (await voters(peers[0]!.page)).length, whenBusy).toBe(5)
  let written = 0
  while (peers.length > 1) {
    const [victim] = peers.splice(written % peers.length, 1)
    const left = peers[written % peers.length]!
    await call(left.page, 'put', `key ${written}`, written)
    written++
    await kill(context, victim!.page)
    await expect
      .poll(async () => {
        await call(left.page, 'put', 'probe', written).catch(() => {})
        return call(left.page, 'get', 'probe').catch(() => undefined)
      }, whenBusy)
      .toBe(written)
  }
  const [last] = peers as [Peer]
  for (let n = 0; n < written; n++) expect(await call(last.page, 'get', `key ${n}`)).toBe(n)
  await kill(context, last.page)
  const reopened = await member(context, 'auto')
  for (let n = 0; n < written; n++) expect(await call(reopened.page, 'get', `key ${n}`)).toBe(n)
  await call(reopened.page, 'put', 'after', 1)
  expect(await call(reopened.page, 'get', 'after')).toBe(1)
})

test('ADOPT10: a new tab has the data of the old one, which is closed before they meet', async ({ context }) => {
  const old = await member(context, 'auto')
  await call(old.page, 'put', 'lamp', 3)
  const next = await tab(context)
  await call(next, 'start', { name: 'shop', storage: 'auto' })
  const closing = old.page.close()
  await call(next, 'join', 'room', false)
  await closing
  expect(await call(next, 'get', 'lamp')).toBe(3)
  await call(next, 'put', 'lamp', 4)
})

test('ROOM13: a new tab waits for a frozen one, and then has its data', async ({ context }) => {
  const old = await member(context, 'auto')
  await call(old.page, 'put', 'lamp', 3)
  const next = await tab(context)
  await call(next, 'start', { name: 'shop', storage: 'auto' })
  // A worker that sleeps keeps its locks and answers nothing, as that of a frozen tab.
  const sleeping = old.page.workers()[0]!.evaluate(ms => {
    const { buffer } = new WebAssembly.Memory({ initial: 1, maximum: 1, shared: true })
    Atomics.wait(new Int32Array(buffer), 0, 0, ms)
  }, 15_000)
  await call(next, 'join', 'room', false)
  expect((await told(next)).filter(({ type }) => type === 'error')).toHaveLength(1)
  await sleeping
  expect(await call(next, 'get', 'lamp')).toBe(3)
})

test('ADOPT2: a tab is not adopted while it reloads', async ({ context }) => {
  const [a, b, c] = (await members(context, 3)) as [Peer, Peer, Peer]
  for (let i = 0; i < 3; i++) {
    await a.page.reload()
    expect(await call(a.page, 'start', { name: 'shop', storage: 'auto' })).toBe(a.id)
    await call(a.page, 'join', 'room', false)
  }
  for (const { page } of [b, c]) {
    expect((await told(page)).filter(({ type }) => type === 'adopted' || type === 'returned')).toEqual([])
  }
})

test('adopt: false leaves the replicas of closed tabs alone', async ({ context }) => {
  const pages = await Promise.all([tab(context), tab(context), tab(context)])
  for (const page of pages) await call(page, 'start', { name: 'shop', storage: 'auto', adopt: false })
  await Promise.all(pages.map(page => call(page, 'join', 'room', false)))
  const [a, b, c] = pages as [Page, Page, Page]
  await expect.poll(async () => (await voters(c)).length).toBe(3)
  await Promise.all([kill(context, a), kill(context, b)])
  await health(c, 'no-quorum')
  await new Promise(resolve => setTimeout(resolve, 6000))
  expect((await status(c)).health).toBe('no-quorum')
  expect(await adopted(c)).toEqual([])
})

test('ADOPT8: a stolen lock stops the database', async ({ context }) => {
  const page = await tab(context)
  await call(page, 'start', { name: 'shop', storage: 'auto' })
  await call(page, 'put', 'lamp', 3)
  const outcomes = (await call(page, 'stealLock', 'harmonydb/shop/0')) as string[]
  expect(outcomes.slice(-2)).toEqual(['STORAGE_LOST', 'STORAGE_LOST'])
  expect((await told(page)).filter(({ type }) => type === 'error')).toHaveLength(1)
  await call(page, 'close')
})
