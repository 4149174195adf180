/** Steps run in the tab that declares them, whichever tab holds the database. */
import { expect, test } from '@playwright/test'
import { serveTabs, tab } from '../open-tabs.ts'
import { callsTo } from '../page-calls.ts'

const call = callsTo<typeof import('./migration-tabs-page.ts')>('./collections/migration-tabs-page.ts')
serveTabs()

test('K24 two newer tabs migrate the document of an older holder once', async ({ context }) => {
  await call(await tab(context), 'storeInFirst')
  const newer = [await tab(context), await tab(context)]
  const found = await Promise.all(newer.map(page => call(page, 'findInSecond')))
  expect(found).toEqual(newer.map(() => [{ id: 'a', name: 'Lamp', price: 1250 }]))
})
