/**
 * Live results in React 18, Svelte 5 and Solid, which are installed outside the checkout, and only
 * with DEEP=1.
 */

import { mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, test } from '@playwright/test'
import { build, type Plugin } from 'esbuild'
import { npm } from '../support/npm.ts'
import { startPageServer } from './page-server.ts'

const packages = ['react@18.3.1', 'react-dom@18.3.1', 'svelte@5.61.1', 'solid-js@1.9.21']
const program = `
import { derived, get } from 'svelte/store'
import { createRoot, from } from 'solid-js'
import { version } from 'react'
import { db, inReact, listenersOf, sumOf } from './test/browser/bindings-page.ts'

async function inStores() {
  const sum = sumOf('stores')
  await sum.ready
  const seen = []
  const stop = derived(sum, value => value * 2).subscribe(value => seen.push(value))
  const signal = createRoot(dispose => ({ value: from(sum), dispose }))
  const during = listenersOf(sum)
  await db.put(['stores', 1], 4)
  const shown = [get(sum), signal.value()]
  stop()
  signal.dispose()
  return { seen, shown, during, after: listenersOf(sum) }
}
globalThis.results = (async () => ({ version, react: await inReact(false), stores: await inStores() }))()
`

/** Takes these packages from another folder than the checkout. */
const installedIn = (folder: string): Plugin => ({
  name: 'installed',
  setup({ onResolve, resolve }) {
    onResolve({ filter: /^(react|react-dom|svelte|solid-js)(\/|$)/ }, ({ path, kind, resolveDir }) =>
      resolveDir.startsWith(folder) ? undefined : resolve(path, { kind, resolveDir: folder }),
    )
  },
})

test('React 18, Svelte and Solid show live results, and leave no listener behind', async ({ page }) => {
  test.skip(process.env.DEEP !== '1')
  test.setTimeout(300_000)
  const folder = realpathSync(mkdtempSync(join(tmpdir(), 'harmonydb-libraries-')))
  const server = await startPageServer()
  try {
    writeFileSync(join(folder, 'package.json'), '{"private":true}')
    npm(['install', '--no-audit', '--no-fund', '--prefer-offline', ...packages], folder)
    const { outputFiles } = await build({
      stdin: { contents: program, resolveDir: fileURLToPath(new URL('../..', import.meta.url)) },
      plugins: [installedIn(folder)],
      bundle: true,
      write: false,
      format: 'esm',
      platform: 'browser',
      target: 'es2022',
      logLevel: 'error',
    })
    await page.goto(server.url)
    await page.addScriptTag({ type: 'module', content: outputFiles[0]?.text ?? '' })
    await page.waitForFunction(() => 'results' in globalThis)
    expect(await page.evaluate(() => (globalThis as unknown as { results: Promise<unknown> }).results)).toEqual({
      version: '18.3.1',
      react: { onServer: expect.stringContaining('<i> none</i><u> solo 1</u>'), during: 1, after: 0 },
      stores: { seen: [0, 8], shown: [4, 4], during: 2, after: 0 },
    })
  } finally {
    await server.stop()
    rmSync(folder, { recursive: true, force: true })
  }
})
