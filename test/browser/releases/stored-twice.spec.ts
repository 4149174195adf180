/** Profiles in which 0.3 has left a store in OPFS and another in IndexedDB. */

import { type BrowserContext, expect, type Page, test } from '@playwright/test'
import type { StoredProfile } from '../../released/browser-stores.ts'
import { readFixture } from '../../released/fixture.ts'
import { serveTabs, tab } from '../open-tabs.ts'
import { callsTo } from '../page-calls.ts'

const call = callsTo<typeof import('../tabs/slots-page.ts')>('./tabs/slots-page.ts')

serveTabs()

/**
 * 0.3 has opened the database in each of these ways, and has written the way as the note. In an
 * outage, OPFS failed.
 */
async function putBack(context: BrowserContext, ...ways: ('indexeddb' | 'opfs' | 'outage')[]): Promise<Page> {
  const page = await tab(context)
  await call(page, 'putBackProfile', readFixture<Record<string, StoredProfile>>('0.3', 'two-stores')[ways.join(' ')])
  return page
}

test('the writes of an outage get a slot of their own', async ({ context }) => {
  const page = await putBack(context, 'opfs', 'outage')
  await call(page, 'start', 'shared')
  expect(await call(page, 'get', 'note')).toBe('opfs')
  await expect.poll(() => call(page, 'otherData')).toEqual([1])
  await call(page, 'start', 'separate')
  expect(await call(page, 'get', 'note')).toBe('outage')
})

test('the source of a move is deleted', async ({ context }) => {
  const page = await putBack(context, 'indexeddb', 'opfs')
  await call(page, 'start', 'shared')
  expect([await call(page, 'get', 'note'), await call(page, 'listedSlots')]).toEqual(['opfs', [0]])
  expect(await page.evaluate(() => indexedDB.databases())).not.toContainEqual({ name: 'harmonydb/shop/0', version: 1 })
})

test('both stores stay if the source of a move was written during an outage', async ({ context }) => {
  const page = await putBack(context, 'indexeddb', 'opfs', 'outage', 'outage')
  await call(page, 'start', 'shared')
  expect([await call(page, 'get', 'note'), await call(page, 'listedSlots')]).toEqual(['outage', [0, 256]])
})
