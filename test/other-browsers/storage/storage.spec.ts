/** What a tab has stored outlasts a reload, its worker, and the browser. */
import type { Lived } from '../../browser/storage/crash-page.ts'
import { expect, test } from '../fixtures.ts'
import { crashPage, openPage } from '../pages.ts'

const bestStorage = { chromium: 'opfs', firefox: 'opfs', webkit: 'indexeddb' } as const

test('a reloaded tab is the same peer, with its data', async ({ engine, newTab, sources }) => {
  const tab = await newTab(sources)
  const page = openPage(tab)
  const self = await page.start({ name: 'shop' })
  expect(await page.kind()).toBe(bestStorage[engine])
  await page.put('lamp', 3)
  await tab.reload()
  expect(await page.start({ name: 'shop' })).toBe(self)
  expect(await page.get('lamp')).toBe(3)
})

test('after its worker is killed, calls fail with CLOSED, and the database opens again', async ({
  newTab,
  sources,
}) => {
  const page = openPage(await newTab(sources))
  const self = await page.start({ name: 'shop' }, 'own')
  await page.put('lamp', 3)
  expect((await page.killWorker()).later).toEqual(['CLOSED', 'CLOSED'])
  expect(await page.start({ name: 'shop' })).toBe(self)
  expect(await page.get('lamp', -1)).toBe(3)
})

test('a browser that is killed while it writes loses no acknowledged write', async ({
  engine,
  newTab,
  sharedBrowser,
  sources,
}) => {
  const script = { storage: bestStorage[engine], seed: 3, count: 80, killAfter: undefined }
  const doomed = await newTab(sources)
  // The writers stop at the 40th acknowledgment, while later writes are on their way to the disk.
  await doomed.run(() => {
    globalThis.progress = lived => {
      Object.assign(globalThis, { lived })
      return lived.acknowledged < 40 ? Promise.resolve() : new Promise(() => {})
    }
  })
  crashPage(doomed)
    .live({ ...script, acknowledged: 0, submitted: 0 })
    .catch(() => {})
  const lived = () => doomed.run(() => (globalThis as { lived?: Lived }).lived)
  await expect.poll(async () => (await lived())?.acknowledged ?? 0).toBeGreaterThanOrEqual(40)
  const { acknowledged, submitted } = (await lived())!
  await sharedBrowser.kill()

  const last = await crashPage(await newTab(sources)).live({ ...script, acknowledged, submitted })
  expect(last.found).toBeGreaterThanOrEqual(acknowledged)
  expect(last.acknowledged).toBe(script.count)
})

test('a browser that refuses synchronous handles is left without probe files @webkit', async ({ newTab, sources }) => {
  const tab = await newTab(sources)
  // As earlier builds have left it.
  await tab.run(async () => {
    await (await navigator.storage.getDirectory()).getFileHandle('harmonydb-probe-1-2', { create: true })
  })
  const page = openPage(tab)
  const patch = "FileSystemFileHandle.prototype.createSyncAccessHandle = async () => { throw new Error('refused') }"
  await page.start({ name: 'shop' }, { patch })
  expect([await page.kind(), await page.filesAt()]).toEqual(['indexeddb', []])
})
