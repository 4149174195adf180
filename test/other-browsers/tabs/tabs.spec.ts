/** Tabs of one browser: their slots, their room, and their drafts. */
import type { Tab } from '../driver/tab.ts'
import { expect, test } from '../fixtures.ts'
import { draftsPage, openPage } from '../pages.ts'

test('tabs share a room, and a closed tab keeps its vote and its data', async ({ newTab, sources }) => {
  const tabs = [await newTab(sources), await newTab(sources)] as const
  const [a, b] = [openPage(tabs[0]), openPage(tabs[1])]
  const [first, second] = [await a.start({ name: 'shop' }), await b.start({ name: 'shop' })]
  expect(second).not.toBe(first)
  for (const page of [a, b]) await page.join('shop', false)
  const sold = await Promise.all([a.putNew('seat', 'a'), b.putNew('seat', 'b')])
  expect([...sold].sort()).toEqual([false, true])

  await tabs[0].close()
  await expect.poll(() => b.adopted()).toEqual([first])
  // The replica is listed before it leads again.
  await expect.poll(async () => (await b.status()).health).toBe('ok')
  await b.put('lamp', 3)

  const again = openPage(await newTab(sources))
  expect(await again.start({ name: 'shop' })).toBe(first)
  await again.join('shop', false)
  expect([await again.get('seat'), await again.get('lamp')]).toEqual([sold[0] ? 'a' : 'b', 3])
})

test('tabs that open for the first time at once count as one browser @everywhere', async ({ newTab, sources }) => {
  const tabs = [await newTab(sources), await newTab(sources), await newTab(sources)]
  // Local storage shows what another tab has written only after a while.
  const isolate = (): void => {
    const own = new Map<string, string>()
    const storage = { getItem: (key: string) => own.get(key) ?? null, setItem: own.set.bind(own) }
    Object.defineProperty(window, 'localStorage', { value: storage })
  }
  for (const tab of tabs) await tab.run(isolate)
  const open = async (tab: Tab) => {
    await openPage(tab).start({ name: 'shop', storage: 'memory' })
    return tab.run(() => localStorage.getItem('harmonydb/profile'))
  }
  const ids = await Promise.all(tabs.map(open))
  expect(ids[0]).toEqual(expect.any(String))
  expect(ids).toEqual([ids[0], ids[0], ids[0]])
})

test('tabs share an outbox, which survives a reload and is sent once the room is there', async ({
  newTab,
  sources,
}) => {
  const tab = await newTab(sources)
  const [a, b] = [draftsPage(tab), draftsPage(await newTab(sources))]
  for (const page of [a, b]) expect(await page.start()).toBe('NO_QUORUM')
  await a.bookSeat(1, 'a')
  await b.bookSeat(2, 'b')
  const kept = [
    [{ seat: 1, by: 'a' }, 'kept', null],
    [{ seat: 2, by: 'b' }, 'kept', null],
  ]
  for (const page of [a, b]) await expect.poll(() => page.drafts()).toEqual(kept)
  await tab.reload()
  await a.start()
  expect(await a.drafts()).toEqual(kept)

  await b.found(2)
  const refused = [[{ seat: 2, by: 'b' }, 'refused', 'taken by ada']]
  const sold = [
    [1, 'a'],
    [2, 'ada'],
  ]
  for (const page of [a, b]) {
    await expect.poll(() => page.drafts()).toEqual(refused)
    await expect.poll(() => page.onScreen()).toEqual(sold)
  }
})

test('OUT1 serials begin above their bound, which replaces no draft @everywhere', async ({ newTab, sources }) => {
  const high = 2 ** 47
  const serials = [1, high + 1, high + 2, high + 3]
  expect(await draftsPage(await newTab(sources)).serialsAfter([0, high, high + 1, 5])).toEqual([serials, serials])
})
