/** Indexes with words and fold in each engine, and the loading of their tables. */
import { expect, test } from '../fixtures.ts'

test('a page without the indexes loads the tables when it writes, and keeps them up', async ({
  engine,
  launch,
  sources,
}) => {
  const tab = await (await launch(engine)).tab(sources)
  const page = tab.module<typeof import('./words-page.ts')>('../other-browsers/collections/words-page.ts')
  const exported = await page.create()
  await tab.reload()
  expect(await page.writeWithoutIndexes()).toEqual([false, true])
  await tab.reload()
  expect(await page.writeWithoutIndexes(exported)).toEqual([false, true])
  expect([await page.missed('words'), await page.missed('imported')]).toEqual([[], []])
})
