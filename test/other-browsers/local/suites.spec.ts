/** LOCAL1: `harmonydb/local` passes the conformance suites on each storage, with one tab or two. */
import { isDeep } from '../../support/seeds.ts'
import { expect, test } from '../fixtures.ts'
import type { Setup } from './suites-page.ts'

const alone = { isEncrypted: false, isClient: false } as const

const setups: Record<string, Setup> = {
  OPFS: { ...alone, storage: 'opfs' },
  'encrypted IndexedDB in a second tab': { storage: 'indexeddb', isEncrypted: true, isClient: true },
  // Each setup starts some hundred workers.
  ...(isDeep && {
    IndexedDB: { ...alone, storage: 'indexeddb' },
    memory: { ...alone, storage: 'memory' },
    'memory on the page': { ...alone, storage: 'memory', worker: false },
    'encrypted OPFS': { ...alone, storage: 'opfs', isEncrypted: true },
    'OPFS in a second tab': { ...alone, storage: 'opfs', isClient: true },
  }),
}

for (const [name, setup] of Object.entries(setups))
  for (const part of ['keys', 'app'] as const)
    test(`a store keeps the rules of ${part}: ${name} @everywhere`, async ({ newTab, sources }) => {
      test.slow()
      const tab = await newTab(sources)
      await tab.ignoreWorkers()
      const page = tab.module<typeof import('./suites-page.ts')>('../other-browsers/local/suites-page.ts')
      await page.start(part, setup)
      await expect.poll(() => page.finished(), { timeout: 0 }).toBeDefined()
      const { rules, failures } = (await page.finished())!
      expect(failures).toEqual([])
      expect(rules).toBeGreaterThan(50)
    })
