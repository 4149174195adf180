/**
 * Small applications that import the package, built by the common bundlers without any setting.
 * Frameworks also render pages on a server, so their server build reads the package, too, and must
 * not reach a native file. They are installed outside the checkout, and only with DEEP=1.
 */
import { type ChildProcess, spawn, spawnSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { build as esbuild } from 'esbuild'
import { build as vite } from 'vite'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { type App, next, plain, svelteKit, webpack } from './apps.ts'
import { install, pack, root } from './packing.ts'

const folder = realpathSync(mkdtempSync(join(tmpdir(), 'harmonydb-bundlers-')))
const project = join(folder, 'project')
let tarball: string
const servers: ChildProcess[] = []

beforeAll(() => {
  tarball = join(folder, pack(folder).filename)
  install(project, tarball)
  write(project, plain)
})
afterAll(() => {
  for (const server of servers) server.kill('SIGKILL')
  rmSync(folder, { recursive: true, force: true })
})

function write(at: string, files: App['files']): void {
  for (const [path, content] of Object.entries(files)) {
    mkdirSync(dirname(join(at, path)), { recursive: true })
    writeFileSync(join(at, path), content)
  }
}

function node(at: string, ...args: readonly string[]): string {
  const env = { ...process.env, NODE_ENV: 'production', NEXT_TELEMETRY_DISABLED: '1' }
  const { status, stdout, stderr } = spawnSync(process.execPath, [...args], { cwd: at, encoding: 'utf8', env })
  if (status !== 0) throw new Error(`${args.join(' ')}: status ${status}\n${stdout}\n${stderr}`)
  return stdout
}

describe('on a server', () => {
  for (const [format, extension] of [
    ['esm', 'mjs'],
    ['cjs', 'cjs'],
  ] as const) {
    it(`esbuild, ${format}: one file, which stores durable data`, async () => {
      const outfile = join(project, `server.${extension}`)
      // `ws` and others are CommonJS, which asks for Node's modules at run time.
      const banner =
        format === 'cjs'
          ? ''
          : `import { createRequire } from 'node:module'; const require = createRequire(import.meta.url)`
      await esbuild({
        entryPoints: [join(project, 'server.js')],
        bundle: true,
        platform: 'node',
        format,
        outfile,
        banner: { js: banner },
        logLevel: 'error',
        logOverride: { 'empty-import-meta': 'silent' },
      })
      expect(JSON.parse(node(project, outfile))).toEqual({ value: 1 })
    })
  }

  it('Vite: the server build of a page', async () => {
    await vite({
      root: project,
      configFile: false,
      logLevel: 'error',
      ssr: { noExternal: true },
      build: { ssr: 'page.js', outDir: 'ssr' },
    })
    expect(node(project, '--input-type=module', '-e', `console.log((await import('./ssr/page.js')).render())`)).toBe(
      'rendered\n',
    )
  })
})

it('esbuild, for browsers', async () => {
  const { warnings } = await esbuild({
    entryPoints: [join(project, 'page.js')],
    bundle: true,
    format: 'esm',
    write: false,
    outdir: folder,
  })
  expect(warnings).toEqual([])
})

it('esbuild, for browsers: the simulation shares files with Node, but none that needs Node', async () => {
  const stdin = { contents: `export * from 'harmonydb/simulation'`, resolveDir: project }
  const { warnings } = await esbuild({ stdin, bundle: true, format: 'esm', write: false })
  expect(warnings).toEqual([])
})

it('Vite: the devtools are in a build for development, and nothing of them in one for production', () => {
  write(project, { 'looked.js': `import { mountDevtools } from 'harmonydb/devtools'\nmountDevtools(globalThis.db)` })
  // In a process of its own, because Vite takes the export condition from NODE_ENV.
  const program = `
    const { build } = await import(${JSON.stringify(pathToFileURL(join(root, 'node_modules/vite/dist/node/index.js')))})
    const sizes = []
    for (const mode of ['production', 'development']) {
      process.env.NODE_ENV = mode
      const options = { write: false, rolldownOptions: { input: 'looked.js' } }
      const { output } = await build({ mode, configFile: false, logLevel: 'silent', build: options })
      const code = output.map(file => file.code).join()
      sizes.push([code.includes('harmonydb-devtools'), code.length > 200])
    }
    console.log(JSON.stringify(sizes))`
  expect(JSON.parse(node(project, '--input-type=module', '-e', program))).toEqual([
    [false, false],
    [true, true],
  ])
})

describe.runIf(process.env.DEEP === '1')('frameworks', () => {
  const minutes = { timeout: 1_200_000 }

  it('webpack', minutes, () => {
    const at = prepared('webpack', webpack)
    node(at, 'build.mjs')
  })

  it('SvelteKit', minutes, () => {
    const at = prepared('sveltekit', svelteKit)
    node(at, 'node_modules/vite/bin/vite.js', 'build')
  })

  for (const bundler of ['turbopack', 'webpack']) {
    it(`Next.js with ${bundler}, whose server stores durable data`, minutes, async () => {
      const at = prepared(`next-${bundler}`, next)
      const command = join(at, 'node_modules/next/dist/bin/next')
      node(at, command, 'build', `--${bundler}`)
      const server = spawn(process.execPath, [command, 'start', '--port', '0', '--hostname', '127.0.0.1'], { cwd: at })
      servers.push(server)
      let out = ''
      const url = await new Promise<string>((resolve, reject) => {
        server.stdout.on('data', text => {
          out += text
          const found = /http:\/\/127\.0\.0\.1:\d+/.exec(out)
          if (found !== null) resolve(found[0])
        })
        server.once('close', status => reject(new Error(`next start ended with status ${status}: ${out}`)))
      })
      expect(await (await fetch(`${url}/api/server`)).json()).toEqual({ value: 1 })
    })
  }

  function prepared(name: string, { packages, files }: App): string {
    const at = join(folder, name)
    install(at, tarball, ...packages)
    write(at, files)
    return at
  }
})
