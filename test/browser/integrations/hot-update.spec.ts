/** An application in development, served by Vite from the built package, keeps its data. */
import { symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, type Page, test } from '@playwright/test'
import { createServer } from 'vite'
import { root } from '../../manual/markdown.ts'
import { temporaryFolder } from '../../node/cli-kit.ts'

/** As many applications, it leaves the handle of its former version open. */
const main = (version: number): string => `
import { openDatabase } from 'harmonydb'
import { createElement, StrictMode, useEffect, useState } from 'react'
import { createRoot } from 'react-dom/client'

const db = await openDatabase('notes')
await db.put(['version', ${version}], true)

function Versions() {
  const [text, setText] = useState('')
  useEffect(() => {
    window.effects = (window.effects ?? 0) + 1
    const opening = openDatabase('notes')
    let isCurrent = true
    opening.then(async own => {
      if (!isCurrent) return
      const entries = await own.scan({ prefix: 'version' }).toArray()
      setText(entries.map(({ key }) => key[1]).join())
    })
    return () => {
      isCurrent = false
      opening.then(own => own.close())
    }
  }, [])
  return text
}

const view = createRoot(document.querySelector('main'))
view.render(createElement(StrictMode, null, createElement(Versions)))
import.meta.hot.dispose(() => {
  view.unmount()
  if (${version} === 2) db.close()
})
import.meta.hot.accept()
`

type Write = (name: string, text: string) => void

/** Opens an app with these files from Vite's development server. */
async function develop(page: Page, files: Record<string, string>, run: (write: Write) => Promise<void>): Promise<void> {
  const folder = temporaryFolder()
  const write: Write = (name, text) => writeFileSync(join(folder.path, name), text)
  write('index.html', '<link rel="icon" href="data:,"><main></main><script type="module" src="/main.js"></script>')
  for (const [name, text] of Object.entries(files)) write(name, text)
  symlinkSync(join(root, 'node_modules'), join(folder.path, 'node_modules'), 'junction')
  // Vite sets NODE_ENV for the whole process, unless it is set. After another test's build, this
  // server would serve React for production. The next build must not inherit its value either.
  delete process.env.NODE_ENV
  const vite = await createServer({
    root: folder.path,
    cacheDir: join(folder.path, '.vite'),
    configFile: false,
    logLevel: 'silent',
    resolve: { alias: { harmonydb: join(root, 'dist/browser/index.js') } },
    optimizeDeps: { noDiscovery: true, include: ['react', 'react-dom/client'] },
    server: { host: '127.0.0.1', port: 0, fs: { allow: [folder.path, root] } },
  })
  try {
    const problems: string[] = []
    page.on('pageerror', error => problems.push(String(error)))
    page.on('console', message => message.text().includes('HarmonyDB') && problems.push(message.text()))
    await page.goto((await vite.listen()).resolvedUrls!.local[0]!)
    await run(write)
    expect(problems).toEqual([])
  } finally {
    await vite.close()
    delete process.env.NODE_ENV
    folder.remove()
  }
}

test("hot updates and React's strict mode keep one database", async ({ page }) => {
  await develop(page, { 'main.js': main(1) }, async write => {
    await expect(page.locator('main')).toHaveText('1')
    write('main.js', main(2))
    await expect(page.locator('main')).toHaveText('1,2')
    write('main.js', main(3))
    await expect(page.locator('main')).toHaveText('1,2,3')
    // A reload would have reset this. Strict mode runs each effect twice.
    expect(await page.evaluate('effects')).toBe(6)
    expect(page.workers()).toHaveLength(1)
    await page.reload()
    await expect(page.locator('main')).toHaveText('1,2,3')
  })
})

const mutators = (edition: number): string => `
export const edition = ${edition}
export const mutators = { sign: (tx, n) => tx.put(['signed', n], ${edition}) }
`

/** It never closes a handle, so each former one could run the drafts with its old code. */
const signing = `
import { openDatabase } from 'harmonydb'
import { edition, mutators } from './mutators.js'

const db = await openDatabase({ name: 'signed', mutators })
window.handles = [...(window.handles ?? []), db]
window.sign = async () => {
  for (let n = 0; n < 10; n++) await db.mutate.sign(n).committed
  // The caller mostly wins the outbox lock. Here the oldest handle asks for it first.
  const { name } = (await indexedDB.databases()).find(({ name }) => name.includes('/outbox'))
  const drafts = await navigator.locks.request(name, async () => {
    await handles[0].mutate.sign(10).kept
    const drafts = Array.from({ length: 10 }, (_, n) => db.mutate.sign(10 + n))
    await Promise.all(drafts.map(({ kept }) => kept))
    return drafts
  })
  await Promise.all(drafts.map(({ committed }) => committed))
  return (await db.scan({ prefix: 'signed' }).toArray()).map(({ value }) => value)
}
document.querySelector('main').textContent = edition
import.meta.hot.accept()
`

test('D31: after a hot update of a mutator, every call runs the new code', async ({ page }) => {
  await develop(page, { 'main.js': signing, 'mutators.js': mutators(1) }, async write => {
    for (const edition of [1, 2, 3]) {
      if (edition > 1) write('mutators.js', mutators(edition))
      await expect(page.locator('main')).toHaveText(`${edition}`)
      expect(await page.evaluate('sign()')).toEqual(Array(20).fill(edition))
    }
    // A reload would have reset this.
    expect(await page.evaluate('handles.length')).toBeGreaterThanOrEqual(3)
  })
})
