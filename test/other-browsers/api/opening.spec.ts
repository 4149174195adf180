/** `openDatabase` settles: with a database, or with an error that names the cause. */
import { startPageServer } from '../../browser/page-server.ts'
import { secret } from '../../support/room-secret.ts'
import { expect, test } from '../fixtures.ts'
import { openingPage } from '../pages.ts'
import type { Setup } from './opening-page.ts'

const opened = /^opened /

for (const [what, setup] of [
  ['in the worker', { name: 'notes' }],
  ['encrypted and on the page', { name: 'notes', onPage: true, isEncrypted: true }],
] as const) {
  test(`a page that is left amid drafts leaves its database to the next one: ${what} @webkit`, async ({
    newTab,
    sources,
  }) => {
    const tab = await newTab(sources)
    const page = openingPage(tab)
    const { self } = await page.keepDrafting(setup)
    await tab.goto(`${sources}?next`)
    expect(await page.keepDrafting(setup)).toEqual({ self, lost: 0 })
    await tab.back()
    expect(await page.keepDrafting(setup)).toEqual({ self, lost: 0 })
  })
}

test('a worker that is terminated leaves the list of slots usable @webkit', async ({ newTab, sources }) => {
  const page = openingPage(await newTab(sources))
  for (let n = 0; n < 100; n++) expect(await page.interruptListWriter(n % 20)).toBe('written')
})

test('an isolated page opens, with or without SharedArrayBuffer @webkit', async ({ newTab, serve }) => {
  const tab = await newTab(await serve(startPageServer({ isolated: true })))
  expect(await tab.run(() => crossOriginIsolated)).toBe(true)
  const page = openingPage(tab)
  expect(await page.outcomeOf({ name: 'shop' })).toMatch(opened)
  expect(await page.outcomeOf({ name: 'shop', patch: 'delete self.SharedArrayBuffer' })).toMatch(opened)
})

test('a page opens whose policy lets workers load no scripts from blob:', async ({ newTab, serve }) => {
  const tab = await newTab(await serve(startPageServer({ policy: "script-src 'self'; worker-src blob:" })))
  expect(await openingPage(tab).outcomeOf({ name: 'shop' })).toMatch(opened)
})

test('a worker that fails says why', async ({ newTab, sources }) => {
  const page = openingPage(await newTab(sources))
  const unclonable = `const post = postMessage
    self.postMessage = (data, ...rest) => post(data.value?.ok ? { ...data, extra() {} } : data, ...rest)`
  for (const [patch, outcome] of [
    ["Object.defineProperty(self, 'indexedDB', { get() { throw new Error('switched off') } })", /switched off/],
    [
      "LockManager.prototype.query = () => new Promise(() => setTimeout(() => { throw new Error('on fire') }))",
      /on fire/,
    ],
    [unclonable, /DataCloneError/],
  ] as const) {
    const found = await page.outcomeOf({ name: 'shop', patch })
    expect(found).toMatch(outcome)
    expect(found).toMatch(/^VALIDATION: /)
  }
  expect(await page.outcomeOf({ name: 'shop' })).toMatch(opened)
})

const never = 'new Promise(() => {})'
/** No timer of the worker fires after its first call, which is the join. */
const stoppingInJoin = `let isStopped = false
addEventListener('message', ({ data }) => { isStopped ||= 'calls' in data })
for (const name of ['setTimeout', 'setInterval']) {
  const set = self[name].bind(self)
  self[name] = (run, ms) => set(() => isStopped || run(), ms)
}`
/**
 * Each of the first five answers takes five seconds. Together that is longer than any one may take.
 */
const slow = `let left = 5
for (const [{ prototype }, name] of [[LockManager, 'query'], [IDBFactory, 'databases'], [StorageManager, 'getDirectory']]) {
  const ask = prototype[name]
  prototype[name] = async function () {
    if (left-- > 0) await new Promise(resolve => setTimeout(resolve, 5000))
    return ask.call(this)
  }
}`

// They wait for the real time limits, and so they all wait at once.
test('an open that stalls names what it waits for, and a slow one is waited for @limits', async ({
  newTab,
  sources,
}) => {
  const page = openingPage(await newTab(sources))
  await page.holdRoom('hall', ['stopped', 'patient'])
  const cluster = { room: 'hall', secret, timeoutMs: 24_000 }
  const stalls: readonly (readonly [Setup, RegExp])[] = [
    [{ name: 'locks', patch: `LockManager.prototype.request = () => ${never}` }, /^TIMEOUT: .*Web Locks/],
    [{ name: 'list', patch: `IDBFactory.prototype.databases = () => ${never}` }, /^TIMEOUT: .*IndexedDB/],
    [{ name: 'files', patch: `StorageManager.prototype.getDirectory = () => ${never}` }, /^TIMEOUT: .*file system/],
    [
      {
        name: 'bug',
        patch: `LockManager.prototype.query = () => new Promise(() => { Promise.reject(new Error('oops')) })`,
      },
      /^TIMEOUT: .*oops/,
    ],
    [
      { name: 'stopped', cluster: { ...cluster, timeoutMs: 600_000 }, patch: stoppingInJoin },
      /^TIMEOUT: .*has stopped/,
    ],
    [{ name: 'patient', cluster }, /^TIMEOUT: the room was not joined/],
    [{ name: 'slow', patch: slow }, opened],
  ]
  const outcomes = await Promise.all(stalls.map(([setup]) => page.outcomeOf(setup)))
  expect(outcomes).toEqual(stalls.map(([, outcome]) => expect.stringMatching(outcome)))
})

test('an open that another page blocks says so, and the next one finds the data @limits', async ({
  newTab,
  sources,
}) => {
  const page = openingPage(await newTab(sources))
  const setups = [
    { name: 'worker', storage: 'indexeddb' },
    { name: 'page', onPage: true },
    { name: 'drafts', onPage: true },
  ] as const
  const openAll = () => Promise.all(setups.map(setup => page.outcomeOf(setup)))
  const peers = await openAll()
  expect(peers).toEqual(setups.map(() => expect.stringMatching(opened)))
  for (const name of ['worker/0', 'page/0', 'drafts/0/outbox']) await page.block(`harmonydb/${name}`)
  const blocked = /^TIMEOUT: .*IndexedDB.*another tab/
  expect(await openAll()).toEqual(setups.map(() => expect.stringMatching(blocked)))
  await page.unblock()
  expect(await openAll()).toEqual(peers)
})
