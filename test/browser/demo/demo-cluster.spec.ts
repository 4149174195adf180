/** The demo's cluster page in a real Chromium, as a visitor uses it. */
import { type BrowserContext, chromium, expect, test } from '@playwright/test'
import { type DemoSite, DemoTab, harmonydb, leaderOf, sameLeader, startNodePeer, startSite } from './demo-kit.ts'

let site: DemoSite
let rooms = 0
/** Of the data set. More cities show the same, and take six times as long. */
const cities = process.env.DEEP === '1' ? '60000' : '10000'
/** Every test has its own room, and therefore its own stores. */
const room = (): string => `${site.url}cluster.html?room=room-${process.pid}-${rooms++}`

test.beforeAll(async () => {
  site = await startSite()
})
test.afterAll(() => site.stop())

async function openTabs(context: BrowserContext, address: string, count: number): Promise<DemoTab[]> {
  const tabs: DemoTab[] = []
  for (let i = 0; i < count; i++) tabs.push(await DemoTab.open(context, address))
  for (const tab of tabs) await tab.settled(count)
  return tabs
}

test('three tabs and a Node peer list four members and one leader, and see all writes at once', async ({ context }) => {
  const address = `${room()}&secret=${encodeURIComponent('a secret for this test only')}`
  const tabs = [await DemoTab.open(context, address)]
  const peer = await startNodePeer(site, address)
  try {
    for (let i = 1; i < 3; i++) tabs.push(await DemoTab.open(context, address))
    for (const tab of tabs) await tab.settled(4)
    await sameLeader(tabs)
    const [a, b, c] = tabs as [DemoTab, DemoTab, DemoTab]
    for (const tab of tabs) {
      await expect(tab.page.locator('[data-testid="member"][data-leader="true"]')).toHaveCount(1)
      await expect(tab.page.locator('[data-testid="member"][data-kind="node"]')).toHaveCount(1)
      expect(await tab.cluster()).toBe(await a.cluster())
    }
    await a.put('["stock", "lamp"]', '3')
    await a.expectResult('done', '3')
    for (const tab of [b, c]) {
      await expect(tab.row('["stock", "lamp"]')).toContainText('3')
      await tab.get('["stock", "lamp"]')
      await tab.expectResult('done', '3')
    }
    await b.put('["stock", "desk"]', '{"left": 12}')
    await b.expectResult('done', '{"left": 12}')
    await expect(a.row('["stock", "desk"]')).toContainText('{"left": 12}')
    const desk = ['["stock", "desk"]', '--dir', peer.dir]
    expect(await harmonydb('get', ...desk)).toContain('"left":12')
    await harmonydb('put', '["from", "node"]', '"the command line"', '--dir', peer.dir)
    for (const tab of tabs) await expect(tab.row('["from", "node"]')).toContainText('the command line')
    await a.screenshot('demo-four-members.png')
    for (const tab of tabs) expect(tab.strangers).toEqual([])
  } finally {
    await peer.stop()
  }
})

test('after one tab crashes the leader, another leads, no write is lost, and it returns as the same peer', async ({
  context,
}) => {
  const tabs = await openTabs(context, room(), 3)
  const leader = await leaderOf(tabs)
  const others = tabs.filter(tab => tab !== leader)
  const dead = await leader.id()
  for (let i = 0; i < 5; i++) {
    await leader.put(`["kept", ${i}]`, String(i))
    await leader.expectResult('done', String(i))
  }
  await others[0]!.click('crash-leader')
  await expect(leader.part('revive')).toBeVisible()
  await expect
    .poll(async () => (await Promise.all(others.map(tab => tab.isLeader()))).filter(Boolean).length, {
      intervals: [20],
    })
    .toBe(1)
  for (const tab of others) {
    await tab.read('linearizable')
    for (let i = 0; i < 5; i++) {
      await tab.get(`["kept", ${i}]`)
      await tab.expectResult('done', String(i))
    }
  }
  await others[0]!.put('after', '"the kill"')
  await others[0]!.expectResult('done', '"the kill"')
  await leader.screenshot('demo-killed.png')

  await leader.click('revive')
  await leader.settled(3)
  expect(await leader.id()).toBe(dead)
  await leader.read('local')
  await leader.get('after')
  await leader.expectResult('done', '"the kill"')
})

test('a tab that is closed and reopened is the same peer with its data', async ({ context }) => {
  const address = room()
  const alone = await DemoTab.open(context, address)
  await expect(alone.part('health')).toHaveAttribute('data-health', /ok|solo/)
  await alone.put('kept', '"over the reopening"')
  await alone.expectResult('done', '"over the reopening"')
  const id = await alone.id()
  await alone.page.close({ runBeforeUnload: true })
  const again = await DemoTab.open(context, address)
  expect(await again.id()).toBe(id)
  await expect(again.row('["kept"]')).toContainText('over the reopening')
})

test('a disconnected tab refuses writes with NO_QUORUM, still reads locally, and catches up', async ({ context }) => {
  const tabs = await openTabs(context, room(), 3)
  const leader = await leaderOf(tabs)
  const cut = tabs.find(tab => tab !== leader)!
  const rest = tabs.filter(tab => tab !== cut)
  await cut.put('before', '1')
  await cut.expectResult('done', '1')

  await cut.click('cut')
  await cut.put('during', '"never"')
  await cut.expectResult('refused', 'NO_QUORUM')
  await cut.read('linearizable')
  await cut.get('before')
  await cut.expectResult('refused', 'NO_QUORUM')
  await cut.read('local')
  await cut.get('before')
  await cut.expectResult('done', '1')
  await expect(cut.part('banner')).toHaveAttribute('data-state', 'cut')
  await cut.screenshot('demo-cut.png')

  await rest[0]!.put('during', '"the others go on"')
  await rest[0]!.expectResult('done', '"the others go on"')
  await expect(cut.row('["during"]')).toHaveCount(0)

  await cut.click('heal')
  await cut.settled(3)
  await expect(cut.row('["during"]')).toContainText('the others go on')
  await cut.read('linearizable')
  await cut.get('during')
  await cut.expectResult('done', '"the others go on"')
})

test('a disconnected leader steps down, and the others elect a new one', async ({ context }) => {
  const tabs = await openTabs(context, room(), 3)
  const leader = await leaderOf(tabs)
  const rest = tabs.filter(tab => tab !== leader)
  await leader.click('cut')
  const next = await leaderOf(rest)
  await expect(leader.part('role')).not.toHaveAttribute('data-role', 'leader')
  await next.put('new', '"leader"')
  await next.expectResult('done', '"leader"')
  await leader.click('cut')
  await leader.settled(3)
  await sameLeader(tabs)
  await expect(leader.row('["new"]')).toContainText('leader')
})

test('after a tab leaves, the others continue, and it keeps its data and can join again', async ({ context }) => {
  const tabs = await openTabs(context, room(), 2)
  const leaving = await leaderOf(tabs)
  const staying = tabs.find(tab => tab !== leaving)!
  await leaving.put('before', '1')
  await leaving.expectResult('done', '1')

  await leaving.click('leave')
  await expect(leaving.part('health')).toHaveAttribute('data-health', 'left')
  await expect(leaving.part('leave')).toBeDisabled()
  await expect(leaving.row('["before"]')).toBeVisible()
  await leaving.put('refused', '1')
  await leaving.expectResult('refused', 'NOT_MEMBER')
  await expect(staying.members()).toHaveCount(1)
  await staying.put('meanwhile', '2')
  await staying.expectResult('done', '2')

  await leaving.click('rejoin')
  await leaving.settled(2)
  await staying.settled(2)
  await expect(leaving.row('["meanwhile"]')).toContainText('2')
  await leaving.put('again', '3')
  await leaving.expectResult('done', '3')
  await expect(staying.row('["again"]')).toContainText('3')
})

test('ten tabs opened at the same moment form one cluster', async ({ context }) => {
  const address = room()
  const tabs = await Promise.all(Array.from({ length: 10 }, () => DemoTab.open(context, address)))
  await Promise.all(tabs.map(tab => tab.settled(10, 240_000)))
  const clusters = new Set(await Promise.all(tabs.map(tab => tab.cluster())))
  expect(clusters.size).toBe(1)
  await sameLeader(tabs)
  expect(new Set(await Promise.all(tabs.map(tab => tab.id()))).size).toBe(10)
  await tabs[3]!.put('ten', '10')
  await tabs[3]!.expectResult('done', '10')
  for (const tab of tabs) await expect(tab.row('["ten"]')).toContainText('10')
  await tabs[0]!.screenshot('demo-ten-tabs.png')
})

test('the data set loads, and every tab can search cities', async ({ context }) => {
  const address = room()
  const [loader, other] = (await openTabs(context, address, 2)) as [DemoTab, DemoTab]
  const peer = await startNodePeer(site, address)
  await loader.part('load-size').selectOption(cities)
  const begunMs = Date.now()
  await loader.click('load')
  await expect(loader.part('load-progress')).toHaveAttribute('data-state', 'loading')
  await expect(loader.part('load-progress')).toHaveAttribute('data-state', 'complete', { timeout: 110_000 })
  // Reported but not asserted, because other programs may be using the machine.
  test.info().annotations.push({ type: 'load', description: `${Date.now() - begunMs} ms` })
  await expect(other.part('load-progress')).toHaveAttribute('data-loaded', cities)
  for (const tab of [loader, other]) {
    await tab.part('city-search').fill('São Paulo')
    await expect(tab.part('city-result').first()).toContainText('Brazil')
    await tab.part('city-search').fill('pari')
    await expect(tab.part('city-result').first()).toContainText('Paris')
  }
  await other.part('filter').fill('["city", "par')
  await expect(other.part('filter')).toHaveAttribute('aria-invalid', 'true')
  await other.part('filter').fill('["city", "par"]')
  await other.click('page-next')
  await expect(other.part('page-number')).toHaveText('Page 2')
  await expect(other.part('data-row').first()).toHaveAttribute('data-key', /^\["city", "par/)
  await other.screenshot('demo-cities.png')
  const found = await harmonydb('get', '["city", "sao paulo", "BR", 3448439]', '--dir', peer.dir)
  await peer.stop()
  expect(found).toContain('São Paulo')
})

test('a paused load continues in another tab without duplicates', async ({ context }) => {
  const [first, second] = (await openTabs(context, room(), 2)) as [DemoTab, DemoTab]
  await first.part('load-size').selectOption('60000')
  await first.click('load')
  await expect
    .poll(async () => Number(await first.part('load-progress').getAttribute('data-loaded')), { intervals: [20] })
    .toBeGreaterThan(0)
  await first.click('load-cancel')
  await expect(first.part('load-cancel')).toBeHidden()
  const loaded = Number(await first.part('load-progress').getAttribute('data-loaded'))
  // Few if possible: this tests continuing, and another test loads everything.
  const [size, keys] = loaded < 10_000 ? ['10000', '10,001 keys'] : ['60000', '60,001 keys']
  await second.part('load-size').selectOption(size)
  await expect(second.part('load')).toHaveText('Continue loading')
  await second.click('load')
  await expect(second.part('load-progress')).toHaveAttribute('data-state', 'complete', { timeout: 180_000 })
  // The cities and the progress record.
  await expect(second.part('key-count')).toContainText(keys)
  await expect(first.part('key-count')).toContainText(keys)
})

test('two browsers on one machine meet through WebSocket signalling', async ({ context, launchOptions }) => {
  const address = room()
  const elsewhere = await chromium.launch(launchOptions)
  try {
    const here = await DemoTab.open(context, address)
    await expect(here.members()).toHaveCount(1)
    const there = await DemoTab.open(await elsewhere.newContext(), address)
    for (const tab of [here, there]) await tab.settled(2)
    await there.put('from', '"another browser"')
    await there.expectResult('done', '"another browser"')
    await expect(here.row('["from"]')).toContainText('another browser')
    expect(await here.cluster()).toBe(await there.cluster())
  } finally {
    await elsewhere.close()
  }
})

test('with no signalling server and no network, tabs of one origin still meet', async ({ context }) => {
  const bare = await startSite(false)
  try {
    const tabs = await openTabs(context, `${bare.url}cluster.html?room=bare-${process.pid}`, 2)
    await tabs[0]!.put('offline', 'true')
    await tabs[0]!.expectResult('done', 'true')
    await expect(tabs[1]!.row('["offline"]')).toContainText('true')
    for (const tab of tabs) expect(tab.strangers).toEqual([])
  } finally {
    await bare.stop()
  }
})

test('the form refuses invalid keys, works from the keyboard, and deletes', async ({ context }) => {
  const tab = await DemoTab.open(context, room())
  await expect(tab.part('put-button')).toBeEnabled()
  await tab.part('put-value').fill('1')
  await tab.part('put-value').press('Enter')
  await tab.expectResult('refused', '')
  await expect(tab.part('put-key')).toBeFocused()
  await tab.page.keyboard.type('[null]')
  await tab.page.keyboard.press('Enter')
  await expect(tab.part('result')).toContainText('strings, numbers and booleans')
  await tab.part('put-key').fill('["<b>", 1]')
  await tab.page.keyboard.press('Enter')
  await tab.expectResult('done', '1')
  const row = tab.row('["<b>", 1]')
  await expect(row).toHaveCount(1)
  // On a phone, too, the value has room.
  await tab.page.setViewportSize({ width: 390, height: 844 })
  // The table draws its rows anew when data arrive, and a row has no size in that moment.
  const width = async () => (await row.locator('.cell-value').boundingBox())?.width ?? 0
  await expect.poll(width).toBeGreaterThan(200)
  await row.getByRole('button', { name: /^Edit/ }).click()
  await expect(tab.part('put-key')).toHaveValue('["<b>", 1]')
  await tab.click('delete-button')
  await expect(row).toHaveCount(0)
  await tab.get('["<b>", 1]')
  await tab.expectResult('absent', 'no such key')
})

test('the navigation stays on one line, within the window', async ({ context }) => {
  const [tab] = await openTabs(context, room(), 1)
  const links = tab!.page.getByRole('navigation', { name: 'Demos' }).getByRole('link')
  for (const width of [1280, 800, 390]) {
    await tab!.page.setViewportSize({ width, height: 800 })
    const first = (await links.first().boundingBox())!
    const last = (await links.last().boundingBox())!
    expect(last.y, `at ${width} pixels`).toBe(first.y)
    expect(last.x + last.width, `at ${width} pixels`).toBeLessThanOrEqual(width)
  }
})

test('without a mouse, the focus stays where rows change, and moves on where a row or button goes', async ({
  context,
}) => {
  const tabs = await openTabs(context, room(), 3)
  const tab = await leaderOf(tabs)
  const other = tabs.find(one => one !== tab)!
  for (const key of ['a', 'c']) {
    await other.put(key, '1')
    await other.expectResult('done', '1')
  }
  const focused = await tab.row('["a"]').getByRole('button', { name: 'Delete ["a"]' }).elementHandle()
  await focused!.focus()
  for (const key of ['a', 'b']) {
    await other.put(key, '2')
    await expect(tab.row(`["${key}"]`)).toContainText('2')
  }
  expect(await focused!.evaluate(button => button === (button.getRootNode() as ShadowRoot).activeElement)).toBe(true)
  await tab.page.bringToFront()
  await tab.page.keyboard.press('Enter')
  // Not the next row's button to delete: another press would hit it.
  await expect(tab.page.getByRole('button', { name: 'Edit ["b"]' })).toBeFocused()

  await tab.page.getByRole('button', { name: 'Make leader' }).first().press('Enter')
  await expect(tab.page.getByRole('list', { name: 'Members' })).toBeFocused()
  await tab.part('cut').press('Space')
  await expect(tab.page.getByRole('switch', { name: 'Cut this tab off', checked: true })).toBeFocused()
  await tab.part('heal').press('Enter')
  await expect(tab.page.getByRole('heading', { name: 'This tab' })).toBeFocused()
  await tab.part('kill').press('Enter')
  await expect(tab.part('revive')).toBeVisible()
  await expect(tab.part('kill')).toBeFocused()
})

test('write skew happens at snapshot isolation only', async ({ context }) => {
  const tab = await DemoTab.open(context, room())
  await expect(tab.part('skew-run')).toBeEnabled()
  await tab.click('skew-run')
  await expect(tab.part('skew-result')).toHaveAttribute('data-state', 'kept')
  await expect(tab.part('skew-result')).toContainText('one was granted')
  await tab.part('isolation').selectOption('snapshot')
  await tab.click('skew-run')
  await expect(tab.part('skew-result')).toHaveAttribute('data-state', 'broken')
  await expect(tab.part('skew-result')).toContainText('-100')
})

test('a deadlock of two tabs is resolved: one is aborted, names the other, and both finish', async ({ context }) => {
  const [a, b] = (await openTabs(context, room(), 2)) as [DemoTab, DemoTab]
  await a.click('lock-lamp-first')
  await expect(a.part('lock-steps')).toContainText('has the lamp')
  // The other tab shows which button to press.
  await expect(b.part('lock-chair-first')).toHaveAttribute('data-called', 'true')
  await b.click('lock-chair-first')
  for (const tab of [a, b]) await expect(tab.part('lock-steps').locator('[data-kind="done"]')).toHaveCount(1)
  const lost = async (tab: DemoTab) => tab.part('lock-steps').locator('[data-kind="lost"]').allTextContents()
  const [ofA, ofB] = [await lost(a), await lost(b)]
  expect([ofA.length, ofB.length].sort()).toEqual([0, 1])
  const [text] = [...ofA, ...ofB]
  for (const tab of [a, b]) expect(text).toContain((await tab.id()).slice(0, 8))
  await b.screenshot('demo-deadlock.png')
})
