/** A staged import reserves space in each engine's storage, and gives the rest back. */
import { contentsOf, type Shape } from '../../support/tagged-rows.ts'
import { expect, test } from '../fixtures.ts'

const file: Shape = { rows: 100, valueBytes: 10_000, spaces: ['a', 'b'] }

test('IMPORT5 a file with spaces replaces the data, and leaves no reserve', async ({ engine, launch, sources }) => {
  const tab = await (await launch(engine)).tab(sources)
  const page = tab.module<typeof import('../../browser/storage/import-space-page.ts')>('./storage/import-space-page.ts')
  await page.open({ ...file, rows: 5 })
  await page.makeFile(file)
  expect(await page.restore(true)).toBe('new')
  // The parts and the data take up to 3.1 MB each, and their reserve 6.6 MB.
  expect(await page.pageFileBytes()).toBeLessThan(6_400_000)
  expect(await page.use()).toEqual({ contents: contentsOf('new', file), pauses: 0 })
})
