/**
 * The packed package as its users get it: installed from the tarball into an empty project, in
 * Node, by the compiler, and in a Vite app in a real Chromium. Run `npm run build` first.
 */
import { execFileSync, spawnSync } from 'node:child_process'
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type Browser, chromium } from 'playwright-core'
import { publint } from 'publint'
import { build, preview } from 'vite'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { chromiumAdvice, findChromium } from '../browser/find-chromium.mjs'
import { foreignImports } from './built-files.ts'
import {
  hostProgram,
  locksProgram,
  nodeProgram,
  pages,
  simulatedProgram,
  typedAppProgram,
  typedHostProgram,
  typedLocksProgram,
  typedOperatorsProgram,
  typedProgram,
  typedQueriesProgram,
  withoutNativePackages,
} from './consumer.ts'
import { install as installIn, type Packed, pack, root } from './packing.ts'

const folder = realpathSync(mkdtempSync(join(tmpdir(), 'harmonydb-package-')))
const project = join(folder, 'project')
const installed = join(project, 'node_modules', 'harmonydb')

let packed: Packed
const install = (at: string, ...options: readonly string[]): void =>
  installIn(at, join(folder, packed.filename), ...options)

beforeAll(() => {
  packed = pack(folder)
  install(project)
})
afterAll(() => rmSync(folder, { recursive: true, force: true }))

describe('the tarball', () => {
  it('holds what is needed and nothing else', () => {
    const paths = packed.files.map(({ path }) => path)
    for (const path of [
      'LICENSE',
      'README.md',
      'CHANGELOG.md',
      'SECURITY.md',
      'dist/node/cli.js',
      'dist/browser/worker.d.ts',
      'deploy/Dockerfile',
      'deploy/cloudflare/worker.js',
      'deploy/cloudflare/wrangler.jsonc',
    ])
      expect(paths).toContain(path)
    const others = paths.filter(
      path =>
        !/^(dist\/(node|browser|simulation|level|locks|cloudflare|bindings|devtools)\/[\w.-]+|deploy\/(cloudflare\/)?[\w.-]+|docs\/[\w/-]+\.(md|txt|png)|examples\/(\w+\/((src|server)\/)?)?\w[\w.-]+|[A-Z]+(\.md)?|package\.json)$/.test(
          path,
        ),
    )
    expect(others).toEqual([])
  })

  it('takes at most 4.3 MB packed, and 13.5 MB unpacked', () => {
    expect(packed.size).toBeLessThanOrEqual(4.3e6)
    expect(packed.unpackedSize).toBeLessThanOrEqual(13.5e6)
  })

  it('refers to no source map, which bundlers would miss', () => {
    const built = packed.files.map(({ path }) => path).filter(path => path.startsWith('dist/'))
    expect(built.filter(path => readFileSync(join(installed, path), 'utf8').includes('sourceMappingURL'))).toEqual([])
  })

  it('has the pages that its README names', () => {
    const readme = readFileSync(join(installed, 'README.md'), 'utf8')
    const links = [...readme.matchAll(/\]\(([\w./-]+)[)#]/g)].map(match => match[1] ?? '')
    // The source is in the repository only. The tidy rules check the links to it.
    const pages = links.filter(link => !link.startsWith('src/'))
    expect(pages.length).toBeGreaterThan(10)
    expect(pages.filter(page => !existsSync(join(installed, page)))).toEqual([])
  })

  it('names no path of the machine that built it', () => {
    for (const { path } of packed.files) expect(readFileSync(join(installed, path), 'utf8')).not.toContain(root)
  })

  it('satisfies publint', async () => {
    const { messages } = await publint({ pkgDir: installed, level: 'suggestion', strict: true, pack: false })
    expect(messages).toEqual([])
  })

  it('exports to browsers what it exports to Node, servers aside, and declares exactly that', async () => {
    const names = async (entry: string): Promise<string[]> => {
      const exported = Object.keys((await import(join(installed, `dist/${entry}.js`))) as object).sort()
      const declarations = readFileSync(join(installed, `dist/${entry}.d.ts`), 'utf8')
      const [, list = ''] = /^export \{ ([^}]*) \};?$/m.exec(declarations) ?? []
      const passedOn = list.split(', ').filter(name => !name.startsWith('type '))
      const own = Array.from(declarations.matchAll(/^export declare (?:const|function) (\w+)/gm), match => match[1])
      const declared = new Set([...passedOn.map(name => name.replace(/^\S+ as /, '')), ...own])
      expect([...declared].sort()).toEqual(exported)
      return exported
    }
    const onlyInNode = ['startSignalingServer']
    expect((await names('node/index')).filter(name => !onlyInNode.includes(name))).toEqual(await names('browser/index'))
    expect(await names('node/local')).toEqual(await names('browser/local'))
  })

  // The bundler then also renames some uses of the key, and they mean the other type.
  it('declares no renamed type that is also the key of a mapped type', () => {
    const text = readFileSync(join(installed, 'dist/node/types.d.ts'), 'utf8')
    const keys = [...text.matchAll(/\[(\w+) in /g)].map(match => match[1])
    expect(keys.filter(key => text.includes(`${key}$1`))).toEqual([])
  })

  it('loads nothing of collections in Node for an app that has none (`sizes.test.ts` is about browsers)', () => {
    const loaded = new Set(['index.js'])
    for (const name of loaded) {
      const text = readFileSync(join(installed, 'dist/node', name), 'utf8')
      // Not `import()`, which loads a module only where it is called.
      for (const [, found = ''] of text.matchAll(/^(?:import|export)\b[^'"]*?["']\.\/([\w-]+\.js)["']/gm))
        loaded.add(found)
      expect(text, name).not.toContain('IndexBuilder')
    }
    const all = readdirSync(join(installed, 'dist/node')).filter(name => name.endsWith('.js'))
    const layer = all.filter(name => readFileSync(join(installed, 'dist/node', name), 'utf8').includes('IndexBuilder'))
    expect(layer).toHaveLength(1)
    expect(loaded.size).toBeGreaterThan(1)
  })

  it('has the code of locks only in their own entry, and in a part that only the command loads', () => {
    const scripts = packed.files.map(({ path }) => path).filter(path => /^dist\/.*\.js$/.test(path))
    const ofLocks = /takeoverMs|["']harmonydb\/locks["']|locks\/index\.js/
    const having = (text: RegExp) => scripts.filter(path => text.test(readFileSync(join(installed, path), 'utf8')))
    // The app of the lifetime simulation takes locks.
    expect(having(ofLocks)).toEqual(['dist/locks/index.js', expect.stringMatching(/^dist\/node\/lifetime-command-/)])
    expect(having(/lifetime-command-\w+\.js/)).toEqual(['dist/node/cli.js'])
  })

  it('brings its own packages into the browser: nothing is left to import', () => {
    expect(foreignImports()).toEqual([])
  })
})

describe('in Node', () => {
  const run = (at: string, program: string) => {
    writeFileSync(join(at, 'program.mjs'), program)
    const { status, stdout, stderr } = spawnSync(process.execPath, ['program.mjs'], {
      cwd: at,
      encoding: 'utf8',
      timeout: 60_000,
    })
    if (status !== 0) throw new Error(`status ${status}: ${stderr}`)
    return JSON.parse(stdout) as unknown
  }

  it('opens, writes, reads, closes, and finds it again', () => {
    expect(run(project, nodeProgram)).toEqual({
      count: 3,
      at: 0,
      tag: true,
      keys: [
        ['stock', 'desk'],
        ['stock', 'lamp'],
      ],
      desk: '1',
    })
    expect(existsSync(join(project, 'shop.harmony'))).toBe(true)
  })

  it('hosts rooms', () => {
    expect(run(project, hostProgram)).toEqual({ keys: [['born'], ['seat', 1]], isFull: true })
  })

  it('takes a lock, and releases it when the database closes', () => {
    expect(run(project, locksProgram)).toEqual({ names: ['locksOf'], ticks: 1, ended: 'CLOSED', left: 0 })
  })

  it('simulates a cluster', () => {
    expect(run(project, simulatedProgram)).toEqual({ refused: 'NO_QUORUM', value: 2, again: true })
  })

  it('has the command harmonydb', () => {
    const command = join(project, 'node_modules', '.bin', 'harmonydb')
    const { version } = JSON.parse(readFileSync(join(installed, 'package.json'), 'utf8')) as { version: string }
    expect(execFileSync(command, ['--version'], { encoding: 'utf8' }).trim()).toBe(version)
    expect(
      execFileSync(command, ['get', '["stock","desk"]', '--name', 'shop'], { cwd: project, encoding: 'utf8' }),
    ).toBe('{"$bigint":"1"}\n')
  })

  it('without its native packages it works in memory or with flock, and names what the rest needs', () => {
    const bare = join(folder, 'bare')
    install(bare, '--omit=optional')
    expect(existsSync(join(bare, 'node_modules', 'node-datachannel'))).toBe(false)
    expect(run(bare, withoutNativePackages)).toEqual({
      value: 1,
      joining: ['VALIDATION', expect.stringContaining('npm install node-datachannel')],
      opening: ['VALIDATION', expect.stringContaining('npm install fs-native-extensions')],
    })
  })
})

describe('for the compiler', () => {
  const options = { strict: true, noEmit: true, target: 'ES2022', types: [], skipLibCheck: false }
  const resolutions: Readonly<Record<string, object>> = {
    NodeNext: { module: 'NodeNext', moduleResolution: 'NodeNext', lib: ['ES2022', 'ESNext.Disposable'] },
    Bundler: { module: 'ESNext', moduleResolution: 'Bundler', lib: ['ES2022', 'DOM', 'DOM.Iterable'] },
    'Bundler, as a browser': {
      module: 'ESNext',
      moduleResolution: 'Bundler',
      lib: ['ES2022'],
      customConditions: ['browser'],
    },
  }
  for (const [name, resolution] of Object.entries(resolutions)) {
    it(`its declarations are whole and exact: ${name}`, () => {
      const at = join(project, `types-${name.replace(/\W/g, '')}`)
      mkdirSync(at)
      writeFileSync(join(at, 'main.ts'), typedProgram)
      writeFileSync(join(at, 'locks.ts'), typedLocksProgram)
      writeFileSync(join(at, 'worker.ts'), `import 'harmonydb/worker'\n`)
      const config = { compilerOptions: { ...options, ...resolution }, include: ['*.ts'] }
      writeFileSync(join(at, 'tsconfig.json'), JSON.stringify(config))
      const tsc = join(root, 'node_modules/typescript/bin/tsc')
      const { stdout } = spawnSync(process.execPath, [tsc, '-p', at], { encoding: 'utf8', timeout: 120_000 })
      expect(stdout).toBe('')
    })
  }

  it('those of a host fit those of the main entry, and of Node', () => {
    const at = join(project, 'types-host')
    mkdirSync(at)
    writeFileSync(join(at, 'main.mts'), typedHostProgram)
    writeFileSync(join(at, 'app.mts'), typedAppProgram)
    writeFileSync(join(at, 'queries.mts'), typedQueriesProgram)
    writeFileSync(join(at, 'operators.mts'), typedOperatorsProgram)
    const paths = { zod: [join(root, 'node_modules/zod/index.d.ts')] }
    const node = { types: ['node'], typeRoots: [join(root, 'node_modules/@types')], paths }
    writeFileSync(
      join(at, 'tsconfig.json'),
      JSON.stringify({ compilerOptions: { ...options, ...resolutions['NodeNext'], ...node } }),
    )
    const tsc = join(root, 'node_modules/typescript-native/bin/tsc')
    expect(spawnSync(process.execPath, [tsc, '-p', at], { encoding: 'utf8', timeout: 120_000 })).toMatchObject({
      stdout: '',
      status: 0,
    })
  })
})

describe('in a Vite app', () => {
  let browser: Browser

  beforeAll(async () => {
    const executablePath = findChromium()
    if (executablePath === undefined) throw new Error(chromiumAdvice)
    browser = await chromium.launch({ executablePath })
  })
  afterAll(() => browser?.close())

  for (const [name, { html, main }] of Object.entries(pages)) {
    it(`it is durable in a real browser: ${name}`, async () => {
      const at = join(project, `vite-${name.replace(/\W/g, '')}`)
      mkdirSync(at)
      writeFileSync(join(at, 'index.html'), html)
      writeFileSync(join(at, 'main.js'), main)
      const shared = { root: at, configFile: false, logLevel: 'error', worker: { format: 'es' } } as const
      await build({ ...shared, build: { outDir: 'dist' } })
      const server = await preview({ ...shared, preview: { host: '127.0.0.1', port: 0 } })
      const context = await browser.newContext()
      try {
        const tab = await context.newPage()
        const problems: string[] = []
        tab.on('pageerror', error => problems.push(String(error)))
        tab.on('console', message => message.type() === 'error' && problems.push(message.text()))
        const visit = async (): Promise<unknown> => {
          await tab.goto(server.resolvedUrls?.local[0] ?? '')
          await tab.waitForFunction(() => document.title !== 'consumer', undefined, { timeout: 30_000 })
          const title = await tab.title()
          return title.startsWith('{') ? JSON.parse(title) : title
        }
        // Only workers can use the origin private file system.
        const storage = name.startsWith('no worker') ? 'indexeddb' : 'opfs'
        expect(await visit()).toEqual({ before: null, after: 1, refused: true, storage })
        expect(await visit()).toEqual({ before: 1, after: 2, refused: true, storage })
        expect(problems).toEqual([])
      } finally {
        await context.close()
        await server.close()
      }
    })
  }
})
