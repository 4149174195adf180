/** Where a browser's database is stored, and how it moves between OPFS and IndexedDB. */
import { expect, type Page, test } from '@playwright/test'
import { call, serveTabs, tab } from '../open-tabs.ts'

test.describe.configure({ mode: 'parallel' })
serveTabs()

const auto = { name: 'shop', storage: 'auto' }
const opfs = { name: 'shop', storage: 'opfs' }
const indexedDb = { name: 'shop', storage: 'indexeddb' }
const moves = (page: Page): Promise<unknown> => call(page, 'moves')

test('the default is OPFS, and a reloaded tab finds its data there', async ({ context }) => {
  const page = await tab(context)
  const self = await call(page, 'start', auto)
  expect(await call(page, 'kind')).toBe('opfs')
  await call(page, 'fill', 300)
  await call(page, 'close')
  for (const options of [auto, opfs, auto]) {
    await page.reload()
    expect(await call(page, 'start', options)).toBe(self)
    expect(await call(page, 'checkpoints')).toBeGreaterThan(0)
    expect(await call(page, 'filled')).toBe(300)
    await call(page, 'close')
  }
  expect(await call(page, 'databaseNames')).toEqual(['harmonydb/shop/list', 'harmonydb/shop/opfs-0'])
})

test('a database moves between OPFS and IndexedDB complete, as the same peer', async ({ context }) => {
  const page = await tab(context)
  const self = await call(page, 'start', indexedDb)
  expect(await call(page, 'kind')).toBe('indexeddb')
  await call(page, 'fill', 500)
  await call(page, 'close', -1)
  const steps = [
    { options: auto, kind: 'opfs' },
    { options: auto, kind: 'opfs' },
    { options: indexedDb, kind: 'indexeddb' },
    { options: indexedDb, kind: 'indexeddb' },
    { options: opfs, kind: 'opfs' },
  ]
  for (const [i, { options, kind }] of steps.entries()) {
    expect(await call(page, 'start', options)).toBe(self)
    expect(await call(page, 'kind', -1)).toBe(kind)
    expect(await call(page, 'filled')).toBe(500)
    // Makes sure that the moved log has lost its front.
    expect(await call(page, 'logBegins', -1)).toBeGreaterThan(1)
    expect(await call(page, 'get', 'step', -1)).toBe(i === 0 ? undefined : i - 1)
    await call(page, 'put', 'step', i, -1)
    await call(page, 'close', -1)
  }
  expect(await moves(page)).toEqual(['indexeddb to opfs', 'opfs to indexeddb', 'indexeddb to opfs'])
  // The first opening after the new names have become old empties the previous place.
  await call(page, 'makeOld', 'harmonydb', 'shop', '0', 'young')
  await call(page, 'start', auto)
  expect(await call(page, 'databaseNames')).toContain('harmonydb/shop/0')
  await expect.poll(() => call(page, 'filesAt', 'harmonydb', 'shop', '0')).not.toContain('young')
  await call(page, 'close', -1)
  await call(page, 'start', auto)
  expect(await call(page, 'databaseNames')).toEqual(['harmonydb/shop/list', 'harmonydb/shop/opfs-0'])
})

for (const [from, to] of [
  [indexedDb, auto],
  [opfs, indexedDb],
]) {
  test(`a tab that dies while it moves a database from ${from?.storage} loses nothing`, async ({ context }) => {
    const page = await tab(context)
    const self = await call(page, 'start', from)
    await call(page, 'fill', 2000)
    await call(page, 'close', -1)
    // Starting takes about 100 ms, and copying about 100 more.
    for (const afterMs of [50, 120, 200, 260, 320, 380, 450]) {
      await call(page, 'startAndKill', to, afterMs)
      await page.reload()
      expect(await call(page, 'start', afterMs % 100 === 0 ? to : from)).toBe(self)
      expect(await call(page, 'filled')).toBe(2000)
      await call(page, 'close', -1)
    }
  })
}

/** @param isFull Source of a condition on the next `bytes` and the number of those `written`. */
const fullWhen = (isFull: string): { patch: string } => ({
  patch: `{
    const { write } = FileSystemSyncAccessHandle.prototype
    let written = 0
    FileSystemSyncAccessHandle.prototype.write = function (bytes, ...at) {
      if (${isFull}) return 0
      written += bytes.length
      return write.call(this, bytes, ...at)
    }
  }`,
})

for (const [when, isFull] of [
  ['while the database is copied', 'written > 10_000'],
  ['when the copy is complete', "new TextDecoder().decode(bytes).startsWith('HarmonyDB storage')"],
] as const) {
  test(`no copy remains, and no write is lost, if the quota is used up ${when}`, async ({ context }) => {
    const page = await tab(context)
    await call(page, 'start', indexedDb)
    await call(page, 'fill', 300)
    await call(page, 'close', -1)
    await call(page, 'start', auto, fullWhen(isFull))
    expect(await call(page, 'kind', -1)).toBe('indexeddb')
    expect(await call(page, 'errorCodes')).toEqual(['QUOTA'])
    expect(await call(page, 'filesAt', 'harmonydb', 'shop')).toEqual([])
    await call(page, 'put', 'after', 1, -1)
    await call(page, 'close', -1)
    await call(page, 'start', auto)
    expect([await call(page, 'kind', -1), await call(page, 'get', 'after', -1)]).toEqual(['opfs', 1])
  })
}

test('a copy that can neither be finished nor removed does not keep the database closed', async ({ context }) => {
  const page = await tab(context)
  await call(page, 'start', indexedDb)
  await call(page, 'fill', 300)
  await call(page, 'close', -1)
  const { patch } = fullWhen('written > 3')
  const kept = `FileSystemDirectoryHandle.prototype.removeEntry = async () => { throw new DOMException('', 'UnknownError') }`
  await call(page, 'start', auto, { patch: `${patch}\n${kept}` })
  expect([await call(page, 'kind', -1), await call(page, 'errorCodes')]).toEqual(['indexeddb', ['QUOTA']])
  await call(page, 'put', 'after', 1, -1)
  await call(page, 'close', -1)
  await call(page, 'start', auto)
  expect([await call(page, 'kind', -1), await call(page, 'get', 'after', -1)]).toEqual(['opfs', 1])
})

test('pitfall 22: acknowledged writes survive a worker that is killed while it writes', async ({ context }) => {
  const page = await tab(context)
  for (const afterMs of [100, 400, 900]) {
    await call(page, 'start', auto, 'own')
    const acknowledged = (await call(page, 'putUntilKilled', afterMs)) as number
    expect(acknowledged).toBeGreaterThan(0)
    await call(page, 'start', auto)
    expect(await call(page, 'kind', -1)).toBe('opfs')
    expect(await call(page, 'filled')).toBeGreaterThanOrEqual(acknowledged)
    await call(page, 'close', -1)
  }
})

test('without synchronous access new data goes to IndexedDB, and a database in OPFS gives a clear error', async ({
  context,
}) => {
  const page = await tab(context)
  await call(page, 'start', auto, 'older')
  expect(await call(page, 'kind')).toBe('indexeddb')
  await call(page, 'close')
  expect(await call(page, 'startFailing', opfs, 'older')).toMatch(/^VALIDATION: .*dedicated worker/)
  expect(await call(page, 'startFailing', opfs, 'page')).toMatch(/^VALIDATION: .*dedicated worker/)
  await call(page, 'start', opfs)
  await call(page, 'close', -1)
  expect(await call(page, 'startFailing', auto, 'page')).toMatch(/^VALIDATION: this database is stored in/)
  expect(await call(page, 'locksHeld')).toEqual([])
})

const refusing = (error: string): { patch: string } => ({
  patch: `StorageManager.prototype.getDirectory = async () => { throw new DOMException('refused', '${error}') }`,
})

const deleteIndexedDb = (page: Page, name: string) =>
  page.evaluate(
    name => new Promise<void>(done => indexedDB.deleteDatabase(name).addEventListener('success', () => done())),
    name,
  )

test('a private window of Firefox or Safari keeps its data in IndexedDB', async ({ context }) => {
  const page = await tab(context)
  const self = await call(page, 'start', auto, refusing('SecurityError'))
  await call(page, 'close')
  expect(await call(page, 'start', auto, refusing('UnknownError'))).toBe(self)
  expect([await call(page, 'kind', -1), await call(page, 'errorCodes')]).toEqual(['indexeddb', []])
})

test('the stores of earlier releases survive an outage of OPFS, and so do writes during it', async ({ context }) => {
  const page = await tab(context)
  await call(page, 'start', auto)
  await call(page, 'put', 'note', 'before')
  await call(page, 'close')
  // 0.3 has made no pointer, and 0.2 no list.
  await deleteIndexedDb(page, 'harmonydb/shop/opfs-0')
  expect(await call(page, 'startFailing', auto, refusing('UnknownError'))).toMatch(/^STORAGE_LOST/)
  await deleteIndexedDb(page, 'harmonydb/shop/list')
  await call(page, 'start', auto, refusing('UnknownError'))
  await call(page, 'put', 'note', 'during', -1)
  await call(page, 'close', -1)
  for (const note of ['before', 'during']) {
    await call(page, 'start', auto)
    expect(await call(page, 'get', 'note', -1)).toBe(note)
  }
})
