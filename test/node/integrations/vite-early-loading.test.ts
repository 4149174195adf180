/** Which builds of Vite name the scripts of their database in the HTML. */
import { mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, posix } from 'node:path'
import { build, type InlineConfig, mergeConfig, type RenderBuiltAssetUrl, type Rollup } from 'vite'
import { expect, onTestFinished, test } from 'vitest'
import { harmonydb } from '../../../integrations/vite/entry.ts'
import { browserFile, workerIn } from '../../../integrations/vite/package-files.ts'

const script = (src: string, more = ''): string => `<script ${more}type="module" src="${src}"></script>`
const foreign = 'https://cdn.example/lib/'

/** Vite drops the own script of a page that only imports. */
const pages: Readonly<Record<string, string>> = {
  'index.html': script('/main.js'),
  'sub/index.html': script('/main.js'),
  'own.html': `<head>${script(`${foreign}own.js`)}</head>${script('/own.js')}`,
  'late.html': script('/late.js', 'async '),
}

/** Returns the HTML of each page. */
async function built(config: InlineConfig): Promise<(page: string) => string> {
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
  const usual: InlineConfig = {
    ...{ root, base: './', configFile: false, logLevel: 'silent', plugins: [harmonydb()] },
    resolve: { alias: { harmonydb: browserFile('index.js') } },
    build: { write: false, minify: false, rollupOptions: { input, output } },
  }
  const result = (await build(mergeConfig(usual, config))) as Rollup.RollupOutput
  return page => `${(result.output.find(({ fileName }) => fileName === page) as Rollup.OutputAsset).source}`
}

test('each page starts the worker from its own address, under the file names of the app', async () => {
  const htmlOf = await built({})
  for (const name of Object.keys(pages)) {
    const source = htmlOf(name)
    const base = name.includes('/') ? '../' : './'
    expect
      .soft(source, name)
      .toContain(`src="${base}js/early-start.js" data-worker="${base}js/store.js" data-rooms="${base}js/rooms.js"`)
    expect.soft(source, name).toContain(`href="${base}assets/open-`)
  }
})

/** The addresses of the starter, of the worker, and of the part `open`. */
const namedIn = (html: string) =>
  [/src="([^"]*early-start[^"]*)"/, /data-worker="([^"]*)"/, /href="([^"]*\/)open-[a-z\d]{8}/].map(
    one => one.exec(html)?.[1],
  )

const runtime = { runtime: 'globalThis.address' }

test.each<[string, RenderBuiltAssetUrl, (string | undefined)[]]>([
  [
    'a place for each file',
    file => (/(store|rooms)\.js/.test(file) ? undefined : `https://${file.split('/')[0]}.example/${file}`),
    ['https://js.example/js/early-start.js', '/app/js/store.js', 'https://assets.example/assets/'],
  ],
  [
    'a place for each host',
    (file, { hostType, hostId }) => `/${hostType === 'html' ? hostId : hostType}/${file}`,
    ['/sub/index.html/js/early-start.js', '/js/js/store.js', '/sub/index.html/assets/'],
  ],
  ['relative addresses', () => ({ relative: true }), ['/app/js/early-start.js', '/app/js/store.js', '/app/assets/']],
  [
    'relative addresses in scripts only',
    (file, { hostType }) => (hostType === 'js' ? { relative: true } : foreign + file),
    [`${foreign}js/early-start.js`, `${foreign}js/store.js`, `${foreign}assets/`],
  ],
  [
    'computed addresses in scripts',
    (_, { hostType }) => (hostType === 'js' ? runtime : undefined),
    [undefined, undefined, '/app/assets/'],
  ],
  [
    'computed addresses for files that Vite names in no page',
    file => (/open-[a-z\d]{8}|early-start/.test(file) ? runtime : undefined),
    [undefined, undefined, undefined],
  ],
])('a page follows a renderBuiltUrl with %s', async (_, renderBuiltUrl, named) => {
  const htmlOf = await built({ base: '/app/', experimental: { renderBuiltUrl } })
  expect(namedIn(htmlOf('sub/index.html'))).toEqual(named)
})

test('resolveDependencies decides for each page on the scripts and the worker', async () => {
  const unwanted: Record<string, RegExp> = { 'index.html': /rooms\.js/, 'own.html': /open-/, 'late.html': /./ }
  const resolveDependencies = (_: string, files: string[], { hostId }: { hostId: string }) => [
    ...files.filter(file => !unwanted[hostId]?.test(file)),
    `${foreign}added.js`,
  ]
  const htmlOf = await built({ base: '/', build: { modulePreload: { resolveDependencies } } })
  expect(Object.keys(pages).map(page => namedIn(htmlOf(page)))).toEqual([
    [undefined, undefined, '/assets/'],
    ['/js/early-start.js', '/js/store.js', '/assets/'],
    ['/js/early-start.js', '/js/store.js', undefined],
    [undefined, undefined, undefined],
  ])
  for (const page of Object.keys(pages)) expect(htmlOf(page).split(`"${foreign}added.js"`), page).toHaveLength(2)
})

test.each<InlineConfig>([
  { build: { modulePreload: false } },
  { environments: { client: { build: { modulePreload: false } } } },
])('a page loads nothing early with %j', async config => {
  expect((await built(config))('own.html')).not.toMatch(/modulepreload"|early-start/)
})

test.each(['node_modules', '../node_modules', 'D:/store'])('Windows finds the worker in %s', folder => {
  const name = `${folder}/harmonydb/worker.js`
  const path = folder.includes(':') ? name : posix.join('C:/code/app', name)
  const asset = { type: 'asset', fileName: 'worker.js', originalFileNames: [name] }
  expect(workerIn({ asset } as never, 'C:/code/app', path)).toBe('worker.js')
})
