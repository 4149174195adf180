/** Which builds of Vite name the scripts of their database in the HTML. */
import { mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, posix } from 'node:path'
import { build, type Rollup } from 'vite'
import { expect, onTestFinished, test } from 'vitest'
import { harmonydb } from '../../integrations/vite/entry.ts'
import { browserFile, workerIn } from '../../integrations/vite/package-files.ts'

const script = (src: string, more = ''): string => `<script ${more}type="module" src="${src}"></script>`
const foreign = 'https://cdn.example/lib/'

/** Vite drops the own script of a page that only imports. */
const pages: Readonly<Record<string, string>> = {
  'index.html': script('/main.js'),
  'sub/index.html': script('/main.js'),
  'own.html': `<head>${script(`${foreign}own.js`)}</head>${script('/own.js')}`,
  'late.html': script('/late.js', 'async '),
}

test('each page starts the worker from its own address, under the file names of the app', async () => {
  const root = realpathSync(mkdtempSync(join(tmpdir(), 'early-loading-')))
  onTestFinished(() => rmSync(root, { recursive: true }))
  mkdirSync(join(root, 'sub'))
  for (const [name, html] of Object.entries(pages)) writeFileSync(join(root, name), html)
  for (const name of ['main', 'own', 'late'])
    writeFileSync(join(root, `${name}.js`), `import { openDatabase } from 'harmonydb'; openDatabase('${name}')`)
  const output: Rollup.OutputOptions = {
    entryFileNames: '[name].js',
    assetFileNames: ({ originalFileNames }) => `${originalFileNames[0]!.endsWith('.js') ? 'js' : 'all'}/[name].[ext]`,
  }
  const input = Object.keys(pages).map(name => join(root, name))
  const built = (await build({
    ...{ root, base: './', configFile: false, logLevel: 'silent', plugins: [harmonydb()] },
    resolve: { alias: { harmonydb: browserFile('index.js') } },
    build: { write: false, minify: false, rollupOptions: { input, output } },
  })) as Rollup.RollupOutput
  for (const name of Object.keys(pages)) {
    const { source } = built.output.find(({ fileName }) => fileName === name) as Rollup.OutputAsset
    const base = name.includes('/') ? '../' : './'
    expect.soft(source, name).toContain(`src="${base}js/early-start.js" data-worker="${base}js/worker.js"`)
    expect.soft(source, name).toContain(`href="${base}assets/open-`)
  }
})

test.each(['node_modules', '../node_modules', 'D:/store'])('Windows finds the worker in %s', folder => {
  const name = `${folder}/harmonydb/worker.js`
  const path = folder.includes(':') ? name : posix.join('C:/code/app', name)
  const asset = { type: 'asset', fileName: 'worker.js', originalFileNames: [name] }
  expect(workerIn({ asset } as never, 'C:/code/app', path)).toBe('worker.js')
})
