/** Drafts of an app that is opened without its room, in a real Chromium. */
import { expect, type Page, test } from '@playwright/test'
import { serveTabs, tab } from '../open-tabs.ts'
import { callsTo } from '../page-calls.ts'

serveTabs()
const call = callsTo<typeof import('./drafts-page.ts')>('./drafts/drafts-page.ts')
const tasks = callsTo<typeof import('./draft-ids-page.ts')>('./drafts/draft-ids-page.ts')
const notes = callsTo<typeof import('./draft-authors-page.ts')>('./drafts/draft-authors-page.ts')

const kept = (seat: number, by: string) => [{ seat, by }, 'kept', null]
const refused = [{ seat: 2, by: 'a' }, 'refused', 'taken by ada']

test('tabs share an outbox, which survives a reload and is sent once the room is there', async ({ context }) => {
  const [a, b] = [await tab(context), await tab(context)] as [Page, Page]
  expect(await call(a, 'start')).toBe('NO_QUORUM')
  for (const seat of [1, 2]) await call(a, 'bookSeat', seat, 'a')
  expect(await call(b, 'start')).toBe('NO_QUORUM')
  await call(b, 'bookSeat', 3, 'b')
  const all = [kept(1, 'a'), kept(2, 'a'), kept(3, 'b')]
  for (const page of [a, b]) await expect.poll(() => call(page, 'drafts')).toEqual(all)

  const booked = [
    [1, 'a'],
    [2, 'a'],
    [3, 'b'],
  ]
  for (const page of [a, b]) expect(await call(page, 'onScreen')).toEqual(booked)
  expect(await call(a, 'seats')).toEqual([])

  await a.reload()
  await call(a, 'start')
  expect(await call(a, 'drafts')).toEqual(all)

  const office = await tab(context)
  await call(office, 'found', 2)
  for (const page of [a, b]) await expect.poll(() => call(page, 'drafts')).toEqual([refused])
  const sold = [
    [1, 'a'],
    [2, 'ada'],
    [3, 'b'],
  ]
  for (const page of [a, b]) {
    expect(await call(page, 'seats')).toEqual(sold)
    expect(await call(page, 'onScreen')).toEqual(sold)
  }

  await b.reload()
  await call(b, 'start')
  expect(await call(b, 'drafts')).toEqual([refused])
  expect(await call(b, 'codes')).toEqual(['REFUSED'])
  await call(b, 'dismissAll')
  await expect.poll(() => call(a, 'drafts')).toEqual([])
})

test('a draft is refused after the user has cleared the data of the site, and not taken for an earlier one', async ({
  context,
}) => {
  const page = await tab(context)
  await call(page, 'start')
  expect(await call(page, 'tryToBook', 1)).toBe('kept')
  await call(page, 'clearDrafts')
  for (const seat of [2, 3]) expect(await call(page, 'tryToBook', seat)).toBe('STORAGE_LOST')
  await page.reload()
  await call(page, 'start')
  expect(await call(page, 'tryToBook', 4)).toBe('kept')
})

test('all tabs show the id that a draft has drawn, and hear of a draft made just before close', async ({ context }) => {
  const [a, b] = [await tab(context), await tab(context)] as [Page, Page]
  for (const page of [a, b]) await tasks(page, 'start', false)
  await tasks(a, 'add')
  await expect.poll(() => tasks(b, 'onScreen')).toHaveLength(1)
  const [{ id }] = (await tasks(b, 'onScreen')) as [{ id: string }]
  await expect.poll(() => tasks(a, 'onScreen')).toEqual([{ id, done: false }])

  await tasks(a, 'tickAndClose', id)
  await expect.poll(() => tasks(b, 'onScreen')).toEqual([{ id, done: true }])
  await tasks(b, 'close')
  await a.reload()
  await tasks(a, 'start', true)
  await expect.poll(() => tasks(a, 'stored')).toEqual([{ id, done: true }])
})

test('the holder of the outbox lock answers pings', async ({ context }) => {
  expect(await call(await tab(context), 'pingHolder')).toEqual([true, false])
})

test('D32 the holder of the outbox lock hears of a withdrawal', async ({ context }) => {
  expect(await call(await tab(context), 'interruptHolder', 7)).toBe(7)
})

test('D25 the lock of an opening ends with its release, its outbox, or its tab', async ({ context }) => {
  const [a, b] = [await tab(context), await tab(context)] as [Page, Page]
  for (const end of ['none', 'release', 'close'] as const) await call(a, 'addUnconfirmed', end)
  await call(b, 'awaitOpenings')
  await expect.poll(() => call(b, 'releasedDrafts')).toEqual(['close', 'release'])
  await a.close()
  await expect.poll(() => call(b, 'releasedDrafts')).toEqual(['close', 'none', 'release'])
})

test('OUT9 an outbox renumbers its last drafts, and tells its other users', async ({ context }) => {
  expect(await call(await tab(context), 'renumbered')).toEqual([
    ['b51', 'c52'],
    ['c52', 'b51'],
    ['a1', 'b51', 'c52', 'd53'],
  ])
})

test('an outbox stores and posts the bytes of a draft, and nothing else of their buffer', async ({ context }) => {
  expect(await call(await tab(context), 'buffersOfViews')).toEqual({
    stored: Array(6).fill(3),
    heard: Array(6).fill(3),
  })
})

test('D29, D31: a tab of the old app loses no field of the new one, also after that is closed', async ({ context }) => {
  const tagged = (...ids: number[]) => ids.map(id => ({ id, tag: `tag ${id}` }))
  const [old, first] = [await tab(context), await tab(context)] as [Page, Page]
  await notes(old, 'start', 'old')
  await notes(first, 'start', 'new')
  for (const id of [1, 2, 3]) await notes(first, 'save', id, 'committed')
  expect(await notes(first, 'stored')).toEqual(tagged(1, 2, 3))

  await notes(first, 'stopSending')
  for (const id of [4, 5]) await notes(first, 'save', id, 'kept')
  await expect.poll(() => notes(old, 'pending')).toEqual(tagged(4, 5))
  const runs = (await notes(old, 'runs')) as number
  await first.close()
  // More runs than drafts show that the old tab has tried, and has given up.
  await expect.poll(() => notes(old, 'runs')).toBeGreaterThan(runs + 2)
  expect(await notes(old, 'pending')).toEqual(tagged(4, 5))
  expect(await notes(old, 'stored')).toHaveLength(3)

  const second = await tab(context)
  await notes(second, 'start', 'new')
  await expect.poll(() => notes(second, 'stored')).toEqual(tagged(1, 2, 3, 4, 5))
  await expect.poll(() => notes(old, 'pending')).toEqual([])
})

test('a tab that slept learns that its draft was withdrawn, although a later one is committed', async ({ context }) => {
  const [other, sleeper] = [await tab(context), await tab(context)] as [Page, Page]
  await call(sleeper, 'missChanges')
  for (const page of [other, sleeper]) await call(page, 'start', 'shared')
  for (const seat of [1, 3]) await call(sleeper, 'bookSeat', seat, 'a')
  await expect.poll(() => call(other, 'drafts')).toHaveLength(2)
  await sleeper.evaluate(() => document.dispatchEvent(new Event('freeze')))

  await call(other, 'withdrawFirst')
  await call(await tab(context), 'found', 2)
  await expect.poll(() => call(other, 'drafts')).toEqual([])
  expect(await call(sleeper, 'drafts')).toEqual([kept(1, 'a'), kept(3, 'a')])
  expect(await call(sleeper, 'outcomesOnResume')).toEqual(['ABORTED', 'committed'])
})
