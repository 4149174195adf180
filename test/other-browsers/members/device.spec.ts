/** What a browser keeps of a member without local storage, and under names with a user's id. */

import { readdirSync, readFileSync } from 'node:fs'
import { startPageServer } from '../../browser/page-server.ts'
import { root } from '../../manual/markdown.ts'
import { Site, storedPorts } from '../../released/board-site.ts'
import type { HostBuild } from '../../released/builds.ts'
import { readFixture } from '../../released/fixture.ts'
import type { StoredTabs } from '../../released/make-tabs.ts'
import { userNames } from '../../support/user-names.ts'
import type { Tab } from '../driver/tab.ts'
import { test as base, expect } from '../fixtures.ts'

const pageOf = (tab: Tab) => tab.module<typeof import('./device-page.ts')>('../other-browsers/members/device-page.ts')
const seedIn = (tab: Tab) => tab.run(() => localStorage.getItem('harmonydb/visitor'))

interface Fixtures {
  readonly tab: Tab
  readonly host: { readonly url: string; stop(): Promise<void>; start(): Promise<unknown> }
}

const test = base.extend<Fixtures>({
  async tab({ newTab, serve }, use) {
    const scripts = Object.fromEntries(
      readdirSync(`${root}dist/browser`).map(name => [`/current/${name}`, readFileSync(`${root}dist/browser/${name}`)]),
    )
    await use(await newTab(await serve(startPageServer({ scripts }))))
  },
  async host({ tab: _ }, use, info) {
    const site = new Site(info.outputPath())
    const listener = await site.listen()
    const start = async () => site.host((await import(`${root}dist/node/host.js`)) as HostBuild, 'host', {}, listener)
    const first = await start()
    await first.rooms.create('home')
    await use({ url: listener.url, start, stop: () => first.close() })
    await site.close()
  },
})

for (const how of ['cleared', 'blocked', 'full'] as const) {
  test(`copy and drafts open offline if local storage is ${how} @everywhere`, async ({ tab, host }) => {
    const page = pageOf(tab)
    await page.breakLocalStorage(how)
    await page.enter(host.url)
    await page.run('decideEdits', 'ada')
    await host.stop()
    await page.run('leaveEdits', 'ada')
    await tab.reload()
    await page.breakLocalStorage(how)
    await page.enter(host.url)
    expect(await page.run('waitingDifferences', 'ada')).toEqual([])
    await host.start()
    expect(await page.run('sentDifferences', 'ada')).toEqual([])
  })
}

test("the app's worker and its page have one copy and one outbox @everywhere", async ({ tab, host }) => {
  const page = pageOf(tab)
  expect(await page.inWorker(host.url, 'decideEdits', 'ada')).toBeNull()
  await host.stop()
  await tab.reload()
  await page.enter(host.url)
  await page.run('leaveEdits', 'ada')
  await tab.reload()
  expect(await page.inWorker(host.url, 'waitingDifferences', 'ada')).toEqual([])
})

test('the visitor of 0.3 is kept, also over an error @everywhere', async ({ tab }, info) => {
  const page = pageOf(tab)
  const site = new Site(info.outputPath())
  // The stored member "ada" has waiting drafts, and no host answers at its address.
  const { url } = await site.listen(storedPorts.browser)
  try {
    const { databases, local } = readFixture<StoredTabs>('0.3', 'indexeddb-tabs').profile
    const withBytes = (_: string, value: unknown) => (value instanceof Uint8Array ? { $bytes: [...value] } : value)
    await page.putBack(JSON.stringify(databases, withBytes), local)
    await page.enter(url)
    await tab.reload()
    await page.breakLocalStorage('cleared')
    await page.breakNotes()
    await expect(page.enter(url)).rejects.toThrow('STORAGE_LOST')
    await tab.reload()
    await page.enter(url)
    expect(await page.run('waitingDifferences', 'ada')).toEqual([])
    expect(await seedIn(tab)).toBe(local['harmonydb/visitor'])
  } finally {
    await site.close()
  }
})

test('the databases of an origin are one visitor, and their notes are deleted @everywhere', async ({ tab, host }) => {
  const page = pageOf(tab)
  await page.enterAs('user:a/b', host.url)
  const seed = await seedIn(tab)
  await page.breakLocalStorage('cleared')
  await page.enterAs('user:a', host.url)
  expect(await seedIn(tab)).toBe(seed)
  for (const name of await page.listed()) await page.remove(name)
  expect(await tab.run(() => indexedDB.databases())).toEqual([])
  expect(await tab.run(() => Object.keys(localStorage))).toEqual(['harmonydb/visitor'])
})

test('names with the ids of users are kept apart, listed and deleted @everywhere', async ({ tab }) => {
  const page = pageOf(tab)
  for (const name of userNames) expect(await page.sign(name)).toBeUndefined()
  await tab.reload()
  for (const [at, name] of userNames.entries()) {
    expect(await page.listed()).toEqual(userNames.slice(at))
    expect(await page.sign(name)).toBe(name)
    await page.remove(name)
  }
  expect(await page.listed()).toEqual([])
})
