/** `deleteDatabase` and `listDatabases` in browsers. */
import { startPageServer } from '../../browser/page-server.ts'
import { secret } from '../../support/room-secret.ts'
import { expect, test } from '../fixtures.ts'
import { openingPage, sharedPage } from '../pages.ts'

const deleted = [expect.stringMatching(/"notes" was deleted/)]
const ofNotes = (names: readonly string[]) => names.filter(name => /\/notes(\/|$)/.test(name))

test('a deletion ends all tabs, leaves the room, and removes all that was stored @everywhere', async ({
  newTab,
  sources,
}) => {
  const newPage = async () => sharedPage(await newTab(sources))
  const [holder, client, separate, office] = [await newPage(), await newPage(), await newPage(), await newPage()]
  const cluster = { room: 'hall', secret, bootstrap: true }
  const other = await office.start({ name: 'notes 2', cluster })
  await holder.start({ cluster: { ...cluster, bootstrap: false } })
  await holder.draft()
  await client.start()
  await client.put('total', 7)
  for (const page of [holder, client]) await page.followTotal()
  await separate.start({ tabs: 'separate', storage: 'indexeddb' })
  await separate.put('note', 'x'.repeat(10_000))
  await expect.poll(() => office.members()).toHaveLength(2)
  const listed = await client.list()
  expect(listed.map(({ name, slot = 'shared' }) => `${name}: ${slot}`)).toEqual([
    'notes: shared',
    'notes: 1',
    'notes 2: shared',
  ])
  expect(listed.filter(({ bytes }) => bytes < 1000)).toEqual([])

  expect(await client.tryDelete()).toBe('done')
  for (const page of [holder, client, separate]) {
    await expect.poll(() => page.eventsOf('deleted')).toEqual(deleted)
    expect(await page.tryPut()).toMatch(/^CLOSED: /)
    await expect.poll(async () => ofNotes(await page.stored())).toEqual([])
  }
  for (const page of [holder, client]) await expect.poll(() => page.totalsSeen()).toMatchObject({ live: 0 })
  expect(await client.list()).toMatchObject([{ name: 'notes 2' }])
  await expect.poll(() => office.members()).toEqual([other])
  expect(await client.tryDelete()).toBe('done')
  await client.start()
  expect(await client.get('drafted')).toBeUndefined()
})

test('a worker that ends amid a request to IndexedDB does not block the deletion @everywhere', async ({
  newTab,
  sources,
}) => {
  const page = sharedPage(await newTab(sources))
  await page.start()
  await page.close()
  expect(await page.deleteAmidRequest()).toEqual([expect.stringMatching(/^CLOSED: .*was deleted/), 'done'])
  await expect.poll(() => page.workerCount()).toBe(0)
})

test('a deletion that was interrupted is finished by the next opening', async ({ newTab, sources }) => {
  const page = sharedPage(await newTab(sources))
  for (const removals of [0, 1, 2]) {
    await page.start()
    await page.draft()
    expect(await page.get('drafted')).toBe(1)
    const deleter = await newTab(sources)
    await sharedPage(deleter).deleteUpTo(removals)
    await deleter.close()
    expect(await page.list()).toEqual([])
  }
})

test('a tab that was frozen during a deletion does not open the next database @chromium', async ({
  engine,
  newTab,
  sources,
}) => {
  test.skip(engine !== 'chromium', 'no other engine can be told to freeze a tab')
  const tabs = [await newTab(sources), await newTab(sources)] as const
  const page = sharedPage(await newTab(sources))
  for (const tab of tabs) await sharedPage(tab).start()
  // A page that is frozen amid a transaction of IndexedDB cannot close its connection.
  const readsDrafts = async () => JSON.stringify(await navigator.locks.query()).includes('/outbox')
  await expect.poll(() => tabs[0].run(readsDrafts)).toBe(false)
  for (const tab of tabs.toReversed()) await tab.freeze()
  expect(await page.tryDelete()).toBe('done')
  for (const tab of tabs) {
    // The first finds no database, the second another one.
    await tab.resume()
    await expect.poll(() => sharedPage(tab).eventsOf('deleted')).toEqual(deleted)
    expect(await sharedPage(tab).tryPut()).toMatch(/^CLOSED: /)
    if (tab === tabs[0]) expect(ofNotes(await page.stored())).toEqual([])
    await page.start()
  }
})

test('the calls of one page take effect in their order @everywhere', async ({ newTab, sources }) => {
  const page = sharedPage(await newTab(sources))
  await page.start()
  await page.put('note', 'old')
  expect(await page.callAtOnce(['delete', 'open'])).toEqual(['done', 'done'])
  expect(await page.get('note')).toBeUndefined()
  expect(await page.tryPut()).toBe('done')
  expect(await page.callAtOnce(['list', 'delete', 'list'])).toEqual(['1 listed', 'done', '0 listed'])

  const other = sharedPage(await newTab(sources))
  expect(await other.list()).toEqual([])
  const ended = expect.stringMatching(/^done|^CLOSED: .*was deleted/)
  expect(await other.callAtOnce(['open', 'delete'])).toEqual([ended, 'done'])
  await expect.poll(() => other.eventsOf('deleted')).toEqual(deleted)
  expect(await other.list()).toEqual([])
})

test('`openDatabase` loads what a deletion needs, so that it works offline @everywhere', async ({ newTab, serve }) => {
  const site = await startPageServer()
  const tab = await newTab(await serve(Promise.resolve(site)))
  const page = sharedPage(tab)
  await page.start()
  const hasScript = () => performance.getEntriesByType('resource').some(({ name }) => name.includes('stored-databases'))
  await expect.poll(() => tab.run(hasScript)).toBe(true)
  await page.list()
  await site.stop()
  expect(await page.tryDelete()).toBe('done')
})

test('a tab that is frozen while it stores a draft keeps all from being deleted @chromium', async ({
  engine,
  newTab,
  sources,
}) => {
  test.skip(engine !== 'chromium', 'no other engine can be told to freeze a tab')
  const [page, tab] = [sharedPage(await newTab(sources)), await newTab(sources)]
  await page.start()
  await page.put('note', 'old')
  await sharedPage(tab).start()
  await sharedPage(tab).draftWhenFrozen()
  await tab.freeze()
  await page.draft()
  await expect.poll(() => page.get('drafted')).toBe(2)
  expect(await page.tryDelete()).toMatch(/^LOCKED: .*frozen.*nothing was deleted/)
  expect(await page.list()).toMatchObject([{ name: 'notes' }])
  await page.start()
  expect(await page.get('note')).toBe('old')
  await tab.resume()
  expect(await page.tryDelete()).toBe('done')
  expect(await page.list()).toEqual([])
})

test('drafts that a frozen page blocks do not make the listing fail @limits', async ({ newTab, sources }) => {
  const tab = await newTab(sources)
  const page = sharedPage(tab)
  await page.start()
  await page.close()
  await openingPage(tab).block('harmonydb/notes/0/outbox')
  expect(await page.list()).toMatchObject([{ name: 'notes' }])
})

test('a tab that keeps the lock of its slot keeps its database from being deleted @limits', async ({
  newTab,
  sources,
}) => {
  const page = sharedPage(await newTab(sources))
  await page.start()
  await page.put('note', 'old')
  await page.close()
  // As a tab of 0.2 does, which hears no notice of a deletion.
  const old = await newTab(sources)
  await old.run(
    () => new Promise<void>(held => void navigator.locks.request('harmonydb/notes/0', () => new Promise(() => held()))),
  )
  expect(await page.tryDelete()).toMatch(/^LOCKED: .*older version.*nothing was deleted/)
  await old.close()
  await page.start()
  expect(await page.get('note')).toBe('old')
})

test('each tab is warned when the only voter is deleted', async ({ newTab, sources }) => {
  const officeTab = await newTab(sources)
  const office = await sharedPage(officeTab)
  const [holder, client] = [await sharedPage(await newTab(sources)), await sharedPage(await newTab(sources))]
  const cluster = { room: 'hall', secret, bootstrap: true }
  await holder.start({ cluster })
  await client.start()
  await office.start({ name: 'notes 2', cluster: { ...cluster, bootstrap: false } })
  await expect.poll(() => client.members()).toHaveLength(2)
  await officeTab.close()
  await expect.poll(() => client.connectedMembers(), { timeout: 30_000 }).toBe(0)
  expect(await client.tryDelete()).toBe('done')
  for (const page of [holder, client])
    await expect.poll(() => page.eventsOf('quorumLost')).toEqual([expect.stringContaining('only voter')])
})
