/**
 * `harmonydb/local` from the tarball, with the integrations beside it: under each bundler in a real
 * Chromium, in Node, and for the compiler. webpack is installed only with DEEP=1.
 */
import { execFileSync, spawnSync } from 'node:child_process'
import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { build as esbuild } from 'esbuild'
import { chromium } from 'playwright-core'
import { build, createServer, type InlineConfig, preview } from 'vite'
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest'
import type * as plugin from '../../integrations/vite/entry.ts'
import { chromiumAdvice, findChromium } from '../browser/find-chromium.mjs'
import { webpack } from './apps.ts'
import { levelProgram, pageApp, typedApp } from './local-apps.ts'
import { install, pack, root } from './packing.ts'

const isDeep = process.env.DEEP === '1'
const folder = realpathSync(mkdtempSync(join(tmpdir(), 'harmonydb-local-')))
const project = join(folder, 'project')
const pageWith = (script: string): string =>
  `<link rel="icon" href="data:,"><body><script type="module" src="${script}"></script></body>`

beforeAll(() => {
  install(project, join(folder, pack(folder).filename), ...(isDeep ? webpack.packages : []))
  // Above the project, where npm leaves them alone.
  mkdirSync(join(folder, 'node_modules'))
  for (const name of ['@types', 'abstract-level', 'react', 'react-dom', 'vite', 'vue', 'zod'])
    symlinkSync(join(root, 'node_modules', name), join(folder, 'node_modules', name), 'junction')
  writeFileSync(join(project, 'page.js'), pageApp)
  writeFileSync(join(project, 'index.html'), pageWith('/page.js'))
})
afterAll(() => rmSync(folder, { recursive: true, force: true }))

async function withPlugin(): Promise<InlineConfig> {
  const address = pathToFileURL(join(project, 'node_modules/harmonydb/dist/node/vite.js')).href
  const { harmonydb }: typeof plugin = await import(address)
  return { root: project, configFile: false, logLevel: 'error', plugins: [harmonydb()] }
}

/** Only `rooms.js` has the first, and only the main entry's page has the second. */
const ofRooms = /harmonydbRooms=|RTCPeerConnection/

async function expectRuns(url: string | undefined, { hasDevtools = true } = {}): Promise<void> {
  const executablePath = findChromium()
  if (executablePath === undefined) throw new Error(chromiumAdvice)
  const browser = await chromium.launch({ executablePath })
  onTestFinished(() => browser.close())
  const page = await browser.newPage()
  const [problems, loaded] = [[] as string[], [] as Promise<string | false>[]]
  page.on('pageerror', error => problems.push(String(error)))
  page.on('console', message => message.type() === 'error' && problems.push(message.text()))
  page.on('response', response => loaded.push(response.text().then(text => ofRooms.test(text) && response.url())))
  await page.goto(`${url}`)
  expect(await page.evaluate('seen')).toEqual({ react: 'solo', vue: 'first', ticks: 1, storage: 'opfs' })
  if (hasDevtools) {
    await page.getByRole('cell', { name: 'first' }).first().waitFor()
    for (const tab of await page.getByRole('tab').all()) await tab.click()
  }
  expect((await Promise.all(loaded)).filter(Boolean)).toEqual([])
  expect(problems).toEqual([])
}

/** Also for the files that the page has not loaded. */
async function expectBuilt(outDir: string, options?: { readonly hasDevtools: boolean }): Promise<void> {
  const files = readdirSync(join(project, outDir), { recursive: true, encoding: 'utf8' })
  const scripts = files.filter(name => name.endsWith('.js'))
  expect(scripts.filter(name => ofRooms.test(readFileSync(join(project, outDir, name), 'utf8')))).toEqual([])
  const address = { host: '127.0.0.1', port: 0 }
  const server = await preview({ root: project, configFile: false, build: { outDir }, preview: address })
  onTestFinished(() => server.close())
  await expectRuns(server.resolvedUrls?.local[0], options)
}

it.each([true, false])('esbuild, with splitting %s', async splitting => {
  const outdir = `esbuild-${splitting}`
  await esbuild({ absWorkingDir: project, entryPoints: ['page.js'], bundle: true, format: 'esm', splitting, outdir })
  writeFileSync(join(project, outdir, 'index.html'), pageWith('/page.js'))
  await expectBuilt(outdir)
})

it.runIf(isDeep)('webpack', { timeout: 1_200_000 }, async () => {
  writeFileSync(join(project, 'build.mjs'), webpack.files['build.mjs']!)
  execFileSync(process.execPath, ['build.mjs'], { cwd: project })
  writeFileSync(join(project, 'dist/index.html'), pageWith('/main.js').replace(' type="module"', ''))
  await expectBuilt('dist', { hasDevtools: false })
})

it('a build of Vite with the plugin', async () => {
  await build({ ...(await withPlugin()), build: { outDir: 'vite' } })
  await expectBuilt('vite', { hasDevtools: process.env.NODE_ENV !== 'production' })
})

it("Vite's dev server", async () => {
  const server = await createServer({ ...(await withPlugin()), server: { host: '127.0.0.1', port: 0 } })
  onTestFinished(() => server.close())
  await expectRuns((await server.listen()).resolvedUrls?.local[0])
})

it('harmonydb/level in Node', () => {
  const given = ['--input-type=module', '-e', levelProgram]
  expect(JSON.parse(execFileSync(process.execPath, given, { cwd: project, encoding: 'utf8' }))).toEqual([
    ['theme', 'dark'],
  ])
})

it.each([
  ['NodeNext', 'NodeNext'],
  ['Preserve', 'Bundler'],
])('the types of both entries and of the integrations fit each other: %s', (module, moduleResolution) => {
  const emitted = { declaration: true, emitDeclarationOnly: true, outDir: 'types' }
  const compilerOptions = { strict: true, target: 'ES2024', types: ['node'], module, moduleResolution, ...emitted }
  writeFileSync(join(project, 'app.mts'), typedApp)
  writeFileSync(join(project, 'tsconfig.json'), JSON.stringify({ compilerOptions, files: ['app.mts'] }))
  const tsc = join(root, 'node_modules/typescript-native/bin/tsc')
  expect(spawnSync(process.execPath, [tsc, '-p', project], { encoding: 'utf8' })).toMatchObject({
    stdout: '',
    status: 0,
  })
})
