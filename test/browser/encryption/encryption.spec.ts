/** Databases with an `encryptionKey` in a real Chromium. */
import { expect, type Page, test } from '@playwright/test'
import { serveTabs, tab } from '../open-tabs.ts'
import { callsTo } from '../page-calls.ts'

serveTabs()
const call = callsTo<typeof import('./encryption-page.ts')>('./encryption/encryption-page.ts')

const word = 'Zwetschgenkuchen'

const placesOf = async (page: Page) =>
  (await call(page, 'placesOf', word)) as Awaited<ReturnType<typeof import('./encryption-page.ts').placesOf>>

for (const storage of ['opfs', 'indexeddb'] as const) {
  test(`nothing that is stored in ${storage} can be read, and only the key opens it`, async ({ context }) => {
    const page = await tab(context)
    expect(await call(page, 'write', 1, word, storage)).toBeUndefined()
    const { searched, found } = await placesOf(page)
    expect(searched).toBeGreaterThan(3)
    expect(found).toEqual([])
    expect(await call(page, 'failure', 0, storage)).toBe('UNAUTHORIZED')
    expect(await call(page, 'failure', 2, storage)).toBe('UNAUTHORIZED')
    expect(await call(page, 'write', 1, word, storage)).toBe(word)
    // Moves the files as they are, and runs on the page.
    if (storage === 'indexeddb') expect(await call(page, 'write', 1, word, storage, true)).toBe(word)
    else expect(await call(page, 'write', 1, word, 'indexeddb')).toBe(word)
  })
}

test('the search finds what is stored without a key, which then cannot be opened with one', async ({ context }) => {
  const page = await tab(context)
  for (const storage of ['opfs', 'indexeddb'] as const) {
    await call(page, 'write', 0, word, storage)
    expect((await placesOf(page)).found).not.toEqual([])
    expect(await call(page, 'failure', 1, storage)).toBe('VALIDATION')
  }
})
