/**
 * Faults of the origin private file system, in a real Chromium that behaves like the browser that
 * has the fault: reads that fail silently, data that the user clears, a used-up quota, busy files.
 */
import { type BrowserContext, expect, type Page, test } from '@playwright/test'
import { call, pageUrl, serveTabs, tab } from '../open-tabs.ts'

serveTabs()

const store = { name: 'faults', storage: 'opfs' } as const

async function reloaded(page: Page): Promise<Page> {
  await page.reload()
  return page
}

/** As Firefox reports a failed read: by 0. Only the n-th read fails. */
const failingRead = (n: number): string => `{
  const { read } = FileSystemSyncAccessHandle.prototype
  let left = ${n}
  FileSystemSyncAccessHandle.prototype.read = function (...given) {
    return left-- === 0 ? 0 : read.apply(this, given)
  }
}`

test('a read that fails with 0 bytes loses nothing, whichever read it is', async ({ context }) => {
  test.setTimeout(180_000)
  const page = await tab(context)
  await call(page, 'start', store)
  await call(page, 'fill', 200)
  await call(page, 'put', 'last', 'kept')
  const outcomes: string[] = []
  // Opening reads that often. Each read takes two visits of the page.
  for (let n = 0; n < 12; n += process.env.DEEP === '1' ? 1 : 2) {
    await reloaded(page)
    outcomes.push((await call(page, 'startFailing', store, { patch: failingRead(n) })) as string)
    await reloaded(page)
    await call(page, 'start', store)
    expect(await call(page, 'get', 'last'), `after read ${n}: ${outcomes.at(-1)}`).toBe('kept')
  }
  // The advice of CORRUPT, to delete the storage, would be wrong.
  expect(outcomes.filter(outcome => !/^(opened|STORAGE_LOST)/.test(outcome))).toEqual([])
  expect(outcomes.some(outcome => outcome.startsWith('STORAGE_LOST'))).toBe(true)
})

test('a store that is there is opened with two looks at its directory, and no file is tried', async ({ context }) => {
  const page = await tab(context)
  await call(page, 'start', store)
  await call(page, 'put', 'kept', 1)
  await call(page, 'close')
  const sparing = `{
    const { keys, getFileHandle } = FileSystemDirectoryHandle.prototype
    let looks = 0
    FileSystemDirectoryHandle.prototype.keys = function () {
      if (++looks > 2) throw new Error('a third look')
      return keys.call(this)
    }
    FileSystemDirectoryHandle.prototype.getFileHandle = function (name, ...given) {
      if (name.includes('probe')) throw new Error('a file is tried')
      return getFileHandle.call(this, name, ...given)
    }
  }`
  await call(await reloaded(page), 'start', store, { patch: sparing })
  expect(await call(page, 'get', 'kept')).toBe(1)
})

async function clearSiteData(context: BrowserContext, page: Page): Promise<void> {
  const tools = await context.newCDPSession(page)
  await tools.send('Storage.clearDataForOrigin', { origin: new URL(pageUrl()).origin, storageTypes: 'all' })
}

for (const storage of ['opfs', 'indexeddb'] as const) {
  test(`after the user has cleared the site's data, no write is acknowledged: ${storage}`, async ({ context }) => {
    const page = await tab(context)
    await call(page, 'start', { ...store, storage })
    await call(page, 'put', 'before', 1)
    await clearSiteData(context, page)
    // For this long after a write, the files are trusted to exist.
    await page.waitForTimeout(100)
    expect(await call(page, 'putFailing', 'after', 1)).toMatch(/^(STORAGE_LOST|COMMIT_UNKNOWN)/)
    await expect.poll(() => call(page, 'errorCodes')).toContain('STORAGE_LOST')
    await reloaded(page)
    await call(page, 'start', { ...store, storage })
    expect(await call(page, 'get', 'before')).toBeUndefined()
    await call(page, 'put', 'new', 1)
  })
}

test("after the site's data was deleted, tabs that were open can open their databases again", async ({ context }) => {
  const [page, other] = [await tab(context), await tab(context)]
  for (const one of [page, other]) {
    await call(one, 'start', store)
    await call(one, 'put', 'before', 1)
  }
  await clearSiteData(context, page)
  // For this long after a write, the files are trusted to exist.
  await page.waitForTimeout(100)
  for (const one of [page, other]) {
    expect(await call(one, 'putFailing', 'after', 1)).toMatch(/^(STORAGE_LOST|COMMIT_UNKNOWN)/)
    await call(one, 'start', store, 'own')
  }
  // A page that took its new worker for dead would do so by now.
  await page.waitForTimeout(300)
  for (const one of [page, other]) {
    expect(await call(one, 'get', 'before', -1)).toBeUndefined()
    await call(one, 'put', 'new', 1, -1)
  }
  expect(await call(page, 'becomeSender')).toBe(true)
  expect(await call(await reloaded(other), 'becomeSender')).toBe(false)
  const { later } = (await call(page, 'killWorker', -1)) as { later: string[] }
  expect(later).toEqual(['CLOSED', 'CLOSED'])
})

test('a database can be opened and read when the quota is used up', async ({ context }) => {
  const page = await tab(context)
  const tools = await context.newCDPSession(page)
  const { origin } = new URL(pageUrl())
  // Chromium notices a reduced quota only after half a minute, so it is small from the start.
  await tools.send('Storage.overrideQuotaForOrigin', { origin, quotaSize: 6_000_000 })
  await call(page, 'start', { name: 'faults' })
  await call(page, 'put', 'kept', 1)
  expect(await call(page, 'putUntilFailing')).toBe('QUOTA')
  await call(page, 'fillOrigin')
  await reloaded(page)
  await call(page, 'start', { name: 'faults' })
  expect(await call(page, 'getLocally', 'kept')).toBe(1)
})

test('a file that is still busy is waited for, also as Safari reports it', async ({ context }) => {
  const page = await tab(context)
  const busy = `{
    const { createSyncAccessHandle } = FileSystemFileHandle.prototype
    let refusals = 0
    FileSystemFileHandle.prototype.createSyncAccessHandle = function (...given) {
      if (refusals++ % 3 === 2) return createSyncAccessHandle.apply(this, given)
      return Promise.reject(new DOMException('Some AccessHandle is active', 'InvalidStateError'))
    }
    const { removeEntry } = FileSystemDirectoryHandle.prototype
    let kept = 0
    FileSystemDirectoryHandle.prototype.removeEntry = function (...given) {
      if (kept++ % 2 === 1) return removeEntry.apply(this, given)
      return Promise.reject(new DOMException('An AccessHandle is active', 'NoModificationAllowedError'))
    }
  }`
  await call(page, 'start', store, { patch: busy })
  expect(await call(page, 'kind')).toBe('opfs')
  await call(page, 'put', 'a', 1)
  expect(await call(page, 'get', 'a')).toBe(1)
})

test('a database that has failed is opened again with its data, also if it was not closed', async ({ context }) => {
  const page = await tab(context)
  const failing = `{
    const { flush } = FileSystemSyncAccessHandle.prototype
    let isBroken = false
    new BroadcastChannel('break').onmessage = () => { isBroken = true }
    FileSystemSyncAccessHandle.prototype.flush = function () {
      if (isBroken) throw new DOMException('the disk does not answer', 'UnknownError')
      flush.call(this)
    }
  }`
  const self = await call(page, 'start', store, { patch: failing })
  await call(page, 'put', 'kept', 1)
  await page.evaluate(() => new BroadcastChannel('break').postMessage(''))
  await expect.poll(() => call(page, 'putFailing', 'lost', 1)).toMatch(/^(STORAGE_LOST|COMMIT_UNKNOWN)/)
  expect(await call(page, 'start', store)).toBe(self)
  expect(await call(page, 'get', 'kept', -1)).toBe(1)
})

test('a log gets its spare, although that could not be created at first', async ({ context }) => {
  const page = await tab(context)
  const refusing = `{
    const { getFileHandle } = FileSystemDirectoryHandle.prototype
    let isRefused = false
    FileSystemDirectoryHandle.prototype.getFileHandle = function (name, ...given) {
      if (isRefused || !name.endsWith('.00000001.log')) return getFileHandle.call(this, name, ...given)
      isRefused = true
      return Promise.reject(new DOMException('the disk is full', 'QuotaExceededError'))
    }
  }`
  await call(page, 'start', store, { patch: refusing })
  await call(page, 'putAtOnce', 160)
  await call(page, 'putMuch', 2)
  const files = (await call(page, 'filesAt', 'harmonydb', store.name, '0')) as string[]
  expect(files.filter(name => name.endsWith('.00000001.log'))).toHaveLength(1)
})

test('a paused database waits for the quota that its error names, and then stays up', async ({ context }) => {
  const page = await tab(context)
  const tools = await context.newCDPSession(page)
  const { origin } = new URL(pageUrl())
  const mib = 1024 * 1024
  const allow = (quotaSize: number) => tools.send('Storage.overrideQuotaForOrigin', { origin, quotaSize })
  const probes = `{
    const { truncate } = FileSystemSyncAccessHandle.prototype
    FileSystemSyncAccessHandle.prototype.truncate = function (size) {
      if (size > this.getSize()) new BroadcastChannel('probes').postMessage('')
      truncate.call(this, size)
    }
  }`
  const nextProbe = () =>
    page.evaluate(() => new Promise<void>(done => (new BroadcastChannel('probes').onmessage = () => done())))
  const told = async () => (await call(page, 'told')) as { type: string; message: string }[]
  const changes = async () => (await told()).map(({ type }) => type).filter(type => /paused|repaired/.test(type))
  await allow(31 * mib)
  await call(page, 'start', store, { patch: probes })
  expect(await call(page, 'putUntilFailing')).toBe('QUOTA')
  await nextProbe()
  const pause = (await told()).findLast(({ type }) => type === 'paused')!
  const { usage } = await tools.send('Storage.getUsageAndQuota', { origin })
  const before = await changes()
  await allow(usage + Number(/Free (\d+) MiB/.exec(pause.message)![1]) * mib)
  await expect.poll(() => call(page, 'putFailing', 'note', 1)).toBe('done')
  await call(page, 'putMuch', 5)
  await call(page, 'compact')
  expect(await changes()).toEqual([...before, 'repaired'])
})
