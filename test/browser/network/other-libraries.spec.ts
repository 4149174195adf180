/**
 * Live results in React 18, Svelte 5 and Solid, which are installed outside the checkout, and only
 * with DEEP=1.
 */

import { expect, test } from '@playwright/test'
import { bundleWith, react18 } from '../../support/installed-packages.ts'
import { startPageServer } from '../page-server.ts'

const packages = [...react18, 'svelte@5.66.0', 'solid-js@2.0.7']
const program = `
import { derived, get } from 'svelte/store'
import { createMemo, createRoot, flush, from } from 'solid-js'
import { version } from 'react'
import { db, inReact, listenersOf, sumOf } from './test/browser/integrations/bindings-page.ts'

async function inStores() {
  const sum = sumOf('stores')
  await sum.ready
  const seen = []
  const stop = derived(sum, value => value * 2).subscribe(value => seen.push(value))
  const signal = createRoot(dispose => ({ value: createMemo(() => from(sum.subscribe)), dispose }))
  const during = listenersOf(sum)
  await db.put(['stores', 1], 4)
  // Solid gets each value through a promise, and applies changes in batches.
  await new Promise(resolve => setTimeout(resolve))
  flush()
  const shown = [get(sum), signal.value()]
  stop()
  signal.dispose()
  return { seen, shown, during, after: listenersOf(sum) }
}
globalThis.results = (async () => ({ version, react: await inReact(false), stores: await inStores() }))()
`

test('React 18, Svelte and Solid show live results, and leave no listener behind', async ({ page }) => {
  test.skip(process.env.DEEP !== '1')
  test.setTimeout(300_000)
  const content = await bundleWith(packages, program)
  const server = await startPageServer()
  try {
    await page.goto(server.url)
    await page.addScriptTag({ type: 'module', content })
    await page.waitForFunction(() => 'results' in globalThis)
    expect(await page.evaluate(() => (globalThis as unknown as { results: Promise<unknown> }).results)).toEqual({
      version: '18.3.1',
      react: { onServer: expect.stringContaining('<i> none</i><u> solo 1</u>'), during: 1, after: 0 },
      stores: { seen: [0, 8], shown: [4, 4], during: 2, after: 0 },
    })
  } finally {
    await server.stop()
  }
})
