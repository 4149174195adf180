/** A development server runs the module that opens the database again. */
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { createServer } from 'vite'
import { expect, onTestFinished, test } from 'vitest'
import { root } from '../../manual/markdown.ts'
import { temporaryFolder } from '../cli-kit.ts'

test('LOCKED shows lines that work after each reload', async () => {
  const folder = temporaryFolder()
  onTestFinished(folder.remove)
  mkdirSync(folder.in('node_modules'))
  symlinkSync(root, folder.in('node_modules/harmonydb'), 'junction')
  const vite = await createServer({
    root: folder.path,
    configFile: false,
    logLevel: 'silent',
    ssr: { external: ['harmonydb'] },
    server: { middlewareMode: true, ws: false, watch: null },
  })
  onTestFinished(() => vite.close())
  const options = JSON.stringify({ name: 'app', storage: { dir: folder.in('data') } })
  function load(lines: string) {
    writeFileSync(folder.in('db.js'), `import { openDatabase } from 'harmonydb'\nconst options = ${options}\n${lines}`)
    vite.moduleGraph.invalidateAll()
    return vite.ssrLoadModule('/db.js')
  }

  const plain = 'export const db = await openDatabase(options)'
  const first = await load(plain)
  const { code, message } = await load(plain).catch(error => error)
  await first.db.close()
  expect(code).toBe('LOCKED')
  expect(message).toMatch(/testing\.md#test-components-with-vitest.*frameworks\.md#a-local-first-page-in-nextjs/)

  const shown = message.match(/^ {2}.*/gm).join('\n')
  onTestFinished(() => void Reflect.deleteProperty(globalThis, 'harmony'))
  await using db = (await load(shown)).db
  await db.put('visits', 1)
  expect((await load(`${shown}\nexport const visits = await db.get('visits')`)).visits).toBe(1)
})
