/** A staged import reserves space in each engine's storage, which must not get in its way. */
import { contentsOf, type Shape } from '../../support/tagged-rows.ts'
import { expect, test } from '../fixtures.ts'

const file: Shape = { rows: 100, valueBytes: 10_000, spaces: ['a', 'b'] }

test('IMPORT5 a file with spaces replaces the data', async ({ engine, launch, sources }) => {
  const tab = await (await launch(engine)).tab(sources)
  const page = tab.module<typeof import('../../browser/storage/import-space-page.ts')>('./storage/import-space-page.ts')
  await page.open({ ...file, rows: 5 })
  await page.makeFile(file)
  expect(await page.restore(true)).toBe('new')
  expect(await page.use()).toEqual({ contents: contentsOf('new', file), pauses: 0 })
})
