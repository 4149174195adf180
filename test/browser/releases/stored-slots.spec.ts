/** Profiles in which several tabs of 0.2 have each had a slot of their own. */
import { type BrowserContext, expect, test } from '@playwright/test'
import type { StoredProfile } from '../../released/browser-stores.ts'
import { readFixture } from '../../released/fixture.ts'
import { serveTabs, tab } from '../open-tabs.ts'
import { callsTo } from '../page-calls.ts'

serveTabs()

const call = callsTo<typeof import('../tabs/slots-page.ts')>('./tabs/slots-page.ts')

/** `ids`: of the peers, by their slots. */
async function putBack(context: BrowserContext, name: string) {
  const { profile, ids } = readFixture<Record<string, { profile: StoredProfile; ids: string[] }>>('0.2', 'slots')[name]!
  const page = await tab(context)
  await call(page, 'putBackProfile', profile)
  return { page, ids }
}

// Two tabs were in one room. The first has closed on "monday", and the second on "tuesday".
test('TAB3: a shared tab has the newest data without its room', async ({ context }) => {
  const { page, ids } = await putBack(context, 'days')
  expect([await call(page, 'start', 'shared'), await call(page, 'getLocally', 'day')]).toEqual([ids[1], 'tuesday'])
})

// Each voter has written one key. A fourth tab was in no room. All were killed.
for (const storage of ['opfs', 'indexeddb']) {
  test(`ADOPT12, ${storage}: three voting tabs become one slot, and other data stay`, async ({ context }) => {
    const { page, ids } = await putBack(context, storage)
    const main = ids.indexOf((await call(page, 'start', 'shared', storage)) as string)
    await call(page, 'join')
    await expect.poll(() => call(page, 'stores')).toEqual({ slots: [main, 3], entries: [main, 3] })
    for (let n = 0; n < 3; n++) expect(await call(page, 'get', `key ${n}`)).toBe(n)
    await call(page, 'put', 'alone', 1)
    expect(await Promise.all([call(page, 'roles'), call(page, 'otherData')])).toEqual([['voter'], [3]])
    const separate = await tab(context)
    expect([await call(separate, 'start', 'separate', storage), await call(separate, 'get', 'own')]).toEqual([
      ids[3],
      1,
    ])
  })
}
