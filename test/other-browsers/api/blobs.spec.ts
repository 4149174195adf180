/** Each engine has its own Blob and File. */
import { expect, test } from '../fixtures.ts'

test('Blobs and Files come back as they were, also from a stored draft @everywhere', async ({ newTab, sources }) => {
  const tab = await newTab(sources)
  const page = tab.module<typeof import('./blobs-page.ts')>('../other-browsers/api/blobs-page.ts')
  expect(await page.store()).toBe(1)
  await tab.reload()
  expect(await page.load()).toMatchObject([
    { isFile: true, name: 'é.png', type: 'image/png', size: 1_000_003, lastModified: 1_700_000_000_000, end: 'end' },
    { isFile: true, name: 'b', type: '', size: 4, lastModified: 1000, end: 'ate' },
    { isFile: false, type: 'text/plain', size: 5, end: 'ame' },
  ])
})
