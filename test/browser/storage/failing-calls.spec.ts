/** No failing call of the browser loses data, shows an empty database, or undoes a deletion. */
import { expect, test } from '@playwright/test'
import { serveTabs, tab } from '../open-tabs.ts'
import type { Sweep, Swept } from './failing-calls-worker.ts'

test.describe.configure({ mode: 'parallel' })
serveTabs()

const sweeps: Record<string, Omit<Sweep, 'fails'>> = {
  'an opening in OPFS': { from: 'opfs', action: 'auto' },
  'an opening in IndexedDB': { from: 'indexeddb', action: 'indexeddb' },
  'a move to OPFS': { from: 'indexeddb', action: 'auto' },
  'a move to IndexedDB': { from: 'opfs', action: 'indexeddb' },
  'a listing': { from: 'opfs', action: 'list' },
  'a deletion': { from: 'opfs', action: 'delete' },
  'an opening after an interrupted deletion': { from: 'opfs', action: 'finish a deletion' },
}

for (const [what, sweep] of Object.entries(sweeps)) {
  for (const fails of ['once', 'onward'] as const) {
    test(`each call of ${what} fails ${fails}`, async ({ context }) => {
      const page = await tab(context)
      const { calls, violations } = await page.evaluate(
        given =>
          new Promise<Swept>(resolve => {
            const worker = new Worker('./storage/failing-calls-worker.ts', { type: 'module' })
            worker.onmessage = ({ data }) => resolve(data)
            worker.onerror = ({ message }) => resolve({ calls: 0, violations: [`uncaught: ${message}`] })
            worker.postMessage(given)
          }),
        { ...sweep, fails },
      )
      expect(violations).toEqual([])
      expect(calls).toBeGreaterThan(10)
    })
  }
}
