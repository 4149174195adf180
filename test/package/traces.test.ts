/** Stack traces of the built files name functions and classes, without source maps. */
import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { chromium } from 'playwright-core'
import { preview } from 'vite'
import { expect, it, onTestFinished } from 'vitest'
import { chromiumAdvice, findChromium } from '../browser/find-chromium.mjs'
import { root } from './packing.ts'

/** The caller's thread refuses the key. Only the store can tell that it keeps no history. */
const failures = (entry: string, options = ''): string => `(async () => {
  const { openDatabase } = await import('${entry}')
  const db = await openDatabase({ name: 'traces', ${options} })
  const stackOf = call => call.then(() => 'no error', error => error.stack)
  const { version } = await db.put('a', 1)
  await db.put('a', 2)
  const key = await stackOf(db.get({}))
  const past = await stackOf(db.at(version))
  await db.close()
  return { key, past }
})()`

interface Stacks {
  readonly key: string
  readonly past: string
}

function expectNames({ key, past }: Stacks): void {
  expect(key).toMatch(/at encodePart .*at CoreDatabase\.get /s)
  expect(past).toMatch(/at pastOf .*at new ViewAt /s)
}

it('in Node', () => {
  const program = `console.log(JSON.stringify(await ${failures('harmonydb', `storage: 'memory'`)}))`
  const out = execFileSync(process.execPath, ['--input-type=module', '-e', program], { cwd: root, encoding: 'utf8' })
  expectNames(JSON.parse(out))
})

it.each([
  ['the inlined worker', '/index.js', ''],
  ['the inlined store', '/local.js', ''],
  ['harmonydb/worker', '/index.js', `worker: () => new Worker('/worker.js', { type: 'module' })`],
])('in a page, and in %s', async (_, entry, options) => {
  const executablePath = findChromium()
  if (executablePath === undefined) throw new Error(chromiumAdvice)
  const build = { outDir: join(root, 'dist/browser') }
  const server = await preview({ configFile: false, build, preview: { host: '127.0.0.1', port: 0 } })
  onTestFinished(() => server.close())
  const browser = await chromium.launch({ executablePath })
  onTestFinished(() => browser.close())
  const page = await browser.newPage()
  await page.goto(`${server.resolvedUrls?.local[0]}index.js`)
  const stacks = await page.evaluate<Stacks>(failures(entry, options))
  expectNames(stacks)
  expect(stacks.past).toContain('/worker.js:')
})
