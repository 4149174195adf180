/** Tabs that share one database: holders that end or freeze, keys, rooms, and other builds. */

import { startPageServer } from '../../browser/page-server.ts'
import { serveReleasedTab } from '../../released/browser-build.ts'
import { lastRelease } from '../../released/fixture.ts'
import { secret } from '../../support/room-secret.ts'
import type { Tab } from '../driver/tab.ts'
import { expect, test } from '../fixtures.ts'
import { sharedPage } from '../pages.ts'

type Page = ReturnType<typeof sharedPage>

/** Resolves when each caller has committed once more. */
async function goesOn(page: Page): Promise<void> {
  const before = (await page.progress()).acknowledged
  await expect
    .poll(async () => {
      const { acknowledged, errors } = await page.progress()
      return [...errors, ...acknowledged.flatMap((count, caller) => (count > before[caller]! ? [] : [caller]))]
    })
    .toEqual([])
}

/** Stops the callers. Each transaction has taken effect once. */
async function expectExact(page: Page, label: string): Promise<number[]> {
  const { acknowledged, errors } = await page.stopCallers()
  expect(errors).toEqual([])
  expect(await page.counters(label)).toEqual(acknowledged)
  return acknowledged
}

async function expectTotalsSeen(page: Page): Promise<void> {
  const total = (await page.get('total')) as number
  const watched = Array.from({ length: total }, (_, i) => i + 1)
  await expect.poll(() => page.totalsSeen()).toEqual({ watched, live: total })
}

test('nothing is lost or doubled when holders close, die and reload, or the browser does @everywhere', async ({
  engine,
  launch,
  sources,
}) => {
  const browser = await launch(engine)
  const tabs = [await browser.tab(sources), await browser.tab(sources), await browser.tab(sources)] as const
  const [first, second, third] = [sharedPage(tabs[0]), sharedPage(tabs[1]), sharedPage(tabs[2])]
  const self = await first.start()
  await first.put('note', 'milk')
  expect([await second.start(), await third.start()]).toEqual([self, self])
  expect(await third.get('note')).toBe('milk')
  await third.followTotal()
  await first.startCallers('first')
  await third.startCallers('third')
  await goesOn(first)
  const ofFirst = (await first.progress()).acknowledged

  await tabs[0].close()
  await goesOn(third)
  for (let kills = 0; kills < 2; kills++) {
    await expect.poll(async () => (await second.killWorker()) + (await third.killWorker())).toBeGreaterThan(0)
    // The first answers may be older than the kill.
    await goesOn(third)
    await goesOn(third)
  }
  await tabs[1].reload()
  await goesOn(third)
  const ofThird = await expectExact(third, 'third')
  await expectTotalsSeen(third)
  const kept = await third.counters('first')
  expect(kept.filter((count, caller) => count < ofFirst[caller]!)).toEqual([])
  expect(await third.get('total')).toBe(kept[0]! + ofThird[0]!)
  expect(await third.eventsOf('opened')).toHaveLength(1)

  await browser.kill()
  const again = sharedPage(await browser.tab(sources))
  expect(await again.start()).toBe(self)
  expect([await again.counters('first'), await again.counters('third')]).toEqual([kept, ofThird])
})

test('five tabs store the data once, and only the holder loads a worker @everywhere', async ({ newTab, sources }) => {
  const tabs: Tab[] = []
  for (let i = 0; i < 5; i++) tabs.push(await newTab(sources))
  const pages = tabs.map(sharedPage)
  await pages[0]!.start()
  await Promise.all(pages.slice(1).map(page => page.start()))
  for (const page of pages) await page.draft()
  expect(await Promise.all(pages.map(page => page.get('drafted')))).toEqual([5, 5, 5, 5, 5])
  expect(await Promise.all(pages.map(page => page.workerCount()))).toEqual([1, 0, 0, 0, 0])
  const loadsWorker = () => performance.getEntriesByType('resource').some(({ name }) => name.includes('inlined-'))
  expect(await Promise.all(tabs.map(tab => tab.run(loadsWorker)))).toEqual([true, false, false, false, false])
  expect((await pages[4]!.stored()).filter(name => /\/\d+$/.test(name))).toEqual(['harmonydb/notes/0'])
  expect(await pages[4]!.list()).toEqual([{ name: 'notes', bytes: expect.any(Number) }])
})

test('a client takes over after the site has gone @everywhere', async ({ launch, engine }) => {
  const site = await startPageServer({ isolated: true, isCached: false })
  const browser = await launch(engine)
  const tabs = [await browser.tab(site.url), await browser.tab(site.url), await browser.tab(site.url)] as const
  for (const tab of tabs) await sharedPage(tab).start()
  await site.stop()
  for (const at of [0, 1] as const) {
    await sharedPage(tabs[at]).put('note', at)
    await tabs[at].close()
    expect(await sharedPage(tabs[2]).get('note')).toBe(at)
  }
})

test('a takeover whose worker sends an unreadable message is tried again @everywhere', async ({ newTab, sources }) => {
  const first = await newTab(sources)
  const [holder, client] = [sharedPage(first), sharedPage(await newTab(sources))]
  await holder.start()
  await client.start()
  await client.put('note', 1)
  await client.garbleNextWorker()
  await first.close()
  expect(await client.get('note')).toBe(1)
  expect(await client.eventsOf('deleted')).toEqual([])
  expect(await client.eventsOf('error')).toEqual([expect.stringMatching(/^CLOSED: .*could not be read/)])
})

test('a database in memory is not shared', async ({ newTab, sources }) => {
  const page = sharedPage(await newTab(sources))
  expect(await page.start({ storage: 'memory' })).not.toBe(await page.start({ storage: 'memory' }))
  expect(await page.list()).toEqual([])
})

test('only the holder peeks, on its page or beside a worker of the application', async ({ newTab, sources }) => {
  const [first, second] = [sharedPage(await newTab(sources)), sharedPage(await newTab(sources))]
  await first.start({ worker: false })
  await second.start({ worker: 'own' })
  await second.put('note', 1)
  expect([await first.canPeek('note'), await second.canPeek('note')]).toEqual([true, false])
  const refused = expect.stringMatching(/^VALIDATION: .*tabs: 'separate'/)
  for (const page of [first, second]) expect(await page.needingSeparate(secret)).toEqual([refused, refused])
  await first.close()
  expect(await second.get('note')).toBe(1)
  expect(await second.workerCount()).toBe(1)
})

test('a tab without the key gets no answer, and hears nothing', async ({ newTab, sources }) => {
  const [holder, other] = [sharedPage(await newTab(sources)), sharedPage(await newTab(sources))]
  await holder.start({ key: 1 })
  await holder.start({ name: 'plain' })
  await other.eavesdrop()
  expect(await other.tryStart()).toMatch(/^UNAUTHORIZED: .*is encrypted:/)
  expect(await other.tryStart({ key: 2 })).toMatch(/^UNAUTHORIZED: .*another key/)
  expect(await other.tryStart({ name: 'plain', key: 1 })).toMatch(/^VALIDATION: .*without encryption/)
  await holder.start({ key: 1 })
  await holder.put('pin', 'a secret')
  await holder.draft()
  expect([await holder.get('pin'), await holder.get('drafted')]).toEqual(['a secret', 1])
  const heard = async () => (await other.overheard()).join()
  await expect.poll(heard).toContain('knock')
  expect(await heard()).not.toMatch(/a call|a secret/)
})

test('tabs are one member of a room, also under the next holder, and leave together', async ({ newTab, sources }) => {
  const tabs = [await newTab(sources), await newTab(sources), await newTab(sources)] as const
  const [first, second, office] = [sharedPage(tabs[0]), sharedPage(tabs[1]), sharedPage(tabs[2])]
  const cluster = { room: 'hall', secret }
  const self = await first.start({ cluster })
  await second.start()
  expect(await second.tryJoin('hall', secret)).toBe('done')
  expect(await second.tryJoin('attic', secret)).toMatch(/^VALIDATION: /)
  const other = await office.start({ name: 'office', cluster })
  await expect.poll(async () => (await office.members()).sort()).toEqual([self, other].sort())

  await second.startCallers('second')
  await goesOn(second)
  await tabs[0].close()
  await goesOn(second)
  const acknowledged = await expectExact(second, 'second')
  // The next holder serves its tabs before it is linked to the office, which may refuse calls.
  await expect.poll(() => office.tryPut()).toBe('done')
  expect(await office.counters('second')).toEqual(acknowledged)
  expect(await second.status()).toMatchObject({ self, room: 'hall' })

  const third = sharedPage(await newTab(sources))
  await third.start({ cluster })
  await second.leave()
  await second.close()
  await expect.poll(() => third.workerCount()).toBe(1)
  await expect.poll(() => office.members()).toEqual([other])
  expect(await third.tryJoin('attic', secret, 1000)).not.toMatch(/already|^VALIDATION/)
})

for (const worker of [undefined, false] as const) {
  test(`a frozen holder stops no tab, and comes back as a client: worker ${worker ?? 'auto'} @chromium`, async ({
    engine,
    newTab,
    sources,
  }) => {
    test.skip(engine !== 'chromium', 'no other engine can be told to freeze a tab')
    const tabs = [await newTab(sources), await newTab(sources), await newTab(sources)] as const
    const [holder, next, last] = [sharedPage(tabs[0]), sharedPage(tabs[1]), sharedPage(tabs[2])]
    await holder.start({ worker })
    await holder.followTotal()
    await holder.holdDraft()
    for (const page of [next, last]) await page.start({ worker })
    await holder.startCallers('holder')
    await last.startCallers('last')
    await goesOn(holder)

    await tabs[1].freeze()
    await tabs[0].freeze()
    await goesOn(last)
    await last.draft()
    expect(await last.get('drafted')).toBe(2)

    for (const tab of tabs.slice(0, 2)) await tab.resume()
    await holder.releaseDraft()
    await expectExact(last, 'last')
    await goesOn(holder)
    await expectExact(holder, 'holder')
    await expectTotalsSeen(holder)
    await expect.poll(() => holder.draftCount()).toBe(0)
    expect(await next.get('drafted')).toBe(2)
  })

  test(`a holder in the back/forward cache stops no tab, and goes on: worker ${worker ?? 'auto'} @webkit`, async ({
    engine,
    newTab,
    sources,
  }) => {
    test.skip(engine !== 'webkit', 'the drivers of other engines keep pages out of that cache')
    const tab = await newTab(sources)
    const [holder, other] = [sharedPage(tab), sharedPage(await newTab(sources))]
    await holder.start({ worker })
    await holder.holdDraft()
    await other.start({ worker })
    await holder.startCallers('holder')
    await goesOn(holder)
    await tab.goto(`${sources}?next`)
    await other.draft()
    expect(await other.get('drafted')).toBe(2)
    await tab.back()
    // Without the cache, this would be a new document, whose callers have not started.
    await holder.releaseDraft()
    await goesOn(holder)
    await expectExact(holder, 'holder')
    await expect.poll(() => holder.draftCount()).toBe(0)
    expect(await holder.get('drafted')).toBe(2)
  })
}

test('a tab goes on after other code has removed the frame of its locks @chromium', async ({ newTab, sources }) => {
  const tab = await newTab(sources)
  const [holder, other] = [sharedPage(tab), sharedPage(await newTab(sources))]
  await holder.start()
  await holder.draft()
  expect(await tab.run(() => window.length)).toBe(0)
  await tab.run(() => document.documentElement.replaceChildren())
  await holder.draft()
  await other.start()
  await other.draft()
  expect(await holder.get('drafted')).toBe(3)
  await expect.poll(() => Promise.all([holder.workerCount(), other.workerCount()])).toEqual([1, 0])
})

for (const [lock, worker] of [
  ['harmonydb/notes/holder', undefined],
  ['harmonydb/notes/0/outbox', undefined],
  ['harmonydb/notes/0', false],
] as const) {
  test(`a tab that is granted ${lock} while it freezes stops no tab @chromium`, async ({ engine, newTab, sources }) => {
    test.skip(engine !== 'chromium', 'no other engine can be told to freeze a tab')
    const tab = await newTab(sources)
    const [frozen, other] = [sharedPage(tab), sharedPage(await newTab(sources))]
    await frozen.grantWhenFrozen(lock)
    await frozen.startLater({ worker })
    // Only a tab with a draft asks for the turn to send.
    const drafts = lock.endsWith('outbox') ? 1 : 0
    if (drafts > 0) await frozen.started().then(() => frozen.keepDraft())
    await expect.poll(() => other.waitersFor(lock)).toBe(1)
    await tab.freeze()
    await other.start()
    await other.keepDraft()
    await expect.poll(() => other.get('drafted')).toBe(drafts + 1)
    await tab.resume()
    await frozen.started()
    await frozen.draft()
    expect(await other.get('drafted')).toBe(drafts + 2)
  })
}

test('in Safari the visible tab holds, and hidden ones do if they are alone @webkit', async ({
  engine,
  newTab,
  sources,
}) => {
  test.skip(engine !== 'webkit', 'other engines let hidden tabs hold')
  const pages = [sharedPage(await newTab(sources)), sharedPage(await newTab(sources))] as const
  const [first, second] = pages
  const holders = () => Promise.all(pages.map(page => page.workerCount()))
  for (const page of pages) await page.pretend('visible')
  for (const page of pages) await page.start()
  await first.startCallers('first')
  await first.pretend('hidden')
  await expect.poll(holders).toEqual([0, 1])
  await second.pretend('hidden')
  await goesOn(first)
  expect(await holders()).toEqual([0, 1])
  await second.close()
  await goesOn(first)
  await expectExact(first, 'first')
})

test('calls say that the holder is silent, and drafts are kept meanwhile', async ({ newTab, sources }) => {
  const [holder, client] = [sharedPage(await newTab(sources)), sharedPage(await newTab(sources))]
  await holder.start()
  await client.start()
  await client.put('note', 1)
  await client.loseMessages()
  expect(await client.tryPut(1500)).toMatch(/^TIMEOUT: .*does not answer/)
  await client.keepDraft()
  await holder.close()
  await expect.poll(() => client.get('drafted')).toBe(1)
})

test('a holder whose storage is lost opens it again for all tabs', async ({ newTab, sources }) => {
  const tab = await newTab(sources)
  const [holder, client] = [sharedPage(tab), sharedPage(await newTab(sources))]
  await holder.start()
  await client.start()
  await client.put('note', 1)
  await tab.run(() => navigator.locks.request('harmonydb/notes/0', { steal: true }, () => {}))
  // Only a new peer takes the lock again.
  const isHeld = async () => (await navigator.locks.query()).held?.some(({ name }) => name === 'harmonydb/notes/0')
  await expect.poll(() => tab.run(isHeld)).toBe(true)
  for (const page of [holder, client]) await expect.poll(() => page.tryPut()).toBe('done')
  expect(await client.get('note')).toBe(1)
})

test('SHARE4 the release after next gets the slot', async ({ newTab, sources }) => {
  const pages = [sharedPage(await newTab(sources)), sharedPage(await newTab(sources))] as const
  for (const page of pages) await page.start()
  await pages[1].seekAsNewerBuild()
  for (const page of pages) {
    await expect.poll(() => page.eventsOf('error')).toEqual([expect.stringMatching(/^VERSION_MISMATCH: .*reload/)])
    await expect.poll(() => page.eventsOf('peerOutdated')).toHaveLength(1)
    expect(await page.tryPut()).toMatch(/^VERSION_MISMATCH: /)
    await expect.poll(() => page.workerCount()).toBe(0)
  }
})

test('tabs wait beside a separate tab of the last release, and then have its data @everywhere', async ({
  newTab,
  serve,
}) => {
  const site = await serve(serveReleasedTab(lastRelease))
  const old = await newTab(site)
  const self = await old.run(async address => {
    const db = await (await import(address)).openDatabase({ name: 'notes', tabs: 'separate' })
    await db.put('note', 'old')
    return db.cluster.status().self
  }, '/released/index.js')
  const pages = [sharedPage(await newTab(site)), sharedPage(await newTab(site))] as const
  for (const page of pages) {
    await page.startLater()
    await expect.poll(() => page.eventsOf('blocked')).toEqual([expect.stringMatching(/Close or reload that tab/)])
  }
  await old.close()
  for (const page of pages) expect([await page.started(), await page.get('note')]).toEqual([self, 'old'])
})
