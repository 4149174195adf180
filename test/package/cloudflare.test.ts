/** `harmonydb/cloudflare` and its template as a user gets them: from the tarball, with wrangler. */
import { execFileSync, execSync, spawnSync } from 'node:child_process'
import { cpSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import ts from 'typescript'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { temporaryFolder } from '../node/cli-kit.ts'
import { describeOnWorkerd, startCloud } from '../node/cloudflare/workerd.ts'
import { pack, root } from './packing.ts'
import { addWrangler } from './wrangler.ts'

const project = temporaryFolder()
const installed = project.in('node_modules/harmonydb')
const built = (): string => readFileSync(join(installed, 'dist/cloudflare/index.js'), 'utf8')

// Without the package's dependencies, because the worker needs none.
beforeAll(() => {
  mkdirSync(installed, { recursive: true })
  execFileSync('tar', ['-xzf', project.in(pack(project.path).filename), '--strip-components=1', '-C', installed])
  writeFileSync(project.in('package.json'), '{ "type": "module" }')
})
afterAll(() => project.remove())

/** What the compiler says about a worker. */
function problemsOf(name: string, text: string, options: object, more: readonly string[] = []): string {
  writeFileSync(project.in(`${name}.ts`), text)
  const compilerOptions = { strict: true, noEmit: true, target: 'ES2022', module: 'Preserve', types: [], ...options }
  writeFileSync(project.in(`${name}.json`), JSON.stringify({ compilerOptions, files: [`${name}.ts`, ...more] }))
  const tsc = join(root, 'node_modules/typescript/bin/tsc')
  const { stdout, stderr } = spawnSync(process.execPath, [tsc, '-p', project.in(`${name}.json`)], { encoding: 'utf8' })
  return stdout + stderr
}

it('is one file that imports nothing, and uses no global of Node', () => {
  expect(readdirSync(join(installed, 'dist/cloudflare')).sort()).toEqual(['index.d.ts', 'index.js'])
  expect(ts.preProcessFile(built(), true, true).importedFiles).toEqual([])
  expect(built().match(/\b(Buffer|process)\.\w+|\bsetImmediate\(/g)).toBeNull()
})

it('exports the worker and its class, and takes at most 70 KiB after gzip', async () => {
  expect(Object.keys(await import(join(installed, 'dist/cloudflare/index.js'))).sort()).toEqual(['Room', 'default'])
  expect(gzipSync(built()).length / 1024).toBeLessThanOrEqual(70)
})

it("compiles without Cloudflare's types", () => {
  const text = `
    import harmonydb, { type Env, Room, type RoomLimits } from 'harmonydb/cloudflare'
    export const erase = (env: Env): Promise<boolean> => Room.delete(env, 'link')
    export const limits: RoomLimits = { expireAfterDays: 30, totalBytesMax: 'none' }
    // @ts-expect-error only the server in Node has this limit
    limits.connectionsMax
    export default { fetch: (request: Request, env: Env): Promise<Response> => harmonydb.fetch(request, env) }
    // @ts-expect-error the binding is missing
    harmonydb.fetch(new Request('/signal'), {})`
  expect(problemsOf('plain', text, { lib: ['ES2022', 'DOM'] })).toBe('')
})

describeOnWorkerd('the template', () => {
  let wrangler: (command: string) => string

  beforeAll(() => {
    cpSync(join(installed, 'deploy/cloudflare'), project.path, { recursive: true })
    mkdirSync(project.in('public'))
    writeFileSync(project.in('public/index.html'), '<!doctype html>')
    const local = addWrangler(project.path)
    wrangler = command => execSync(`${local(command)} 2>&1`, { cwd: project.path, encoding: 'utf8' })
  })

  it('passes a dry run of `wrangler deploy`, and what that would upload keeps a room', async () => {
    const printed = wrangler('npx wrangler deploy')
    expect(printed).toMatch(/env\.HARMONYDB \(Room\) +Durable Object/)
    expect(printed).toContain('--dry-run: exiting now')
    expect(printed).not.toContain('WARNING')

    const { config } = ts.readConfigFile(project.in('wrangler.jsonc'), ts.sys.readFile)
    expect(config.migrations).toMatchObject([{ new_sqlite_classes: ['Room'] }])
    expect(config.vars.HARMONYDB_LIMITS).toEqual({ expireAfterDays: 30 })
    const cloud = await startCloud({
      source: readFileSync(project.in('built/worker.js'), 'utf8'),
      limits: config.vars.HARMONYDB_LIMITS,
      miniflare: { compatibilityDate: config.compatibility_date },
    })
    const { db, link } = await cloud.share()
    await db.put('seats', 40)
    await db.close()
    expect(await (await cloud.join(link)).get('seats')).toBe(40)
  })

  it('compiles with the globals and bindings that `wrangler types` declares', () => {
    wrangler('npx wrangler types')
    const text = `
      import harmonydb, { Room as Plain } from 'harmonydb/cloudflare'
      export class Room extends Plain {
        constructor(state: DurableObjectState, env: Env) {
          super(state, env)
        }
      }
      export const erase = (env: Env) => Room.delete(env, 'link')
      harmonydb satisfies ExportedHandler<Env>
      export default { fetch: (request, env) => harmonydb.fetch(request, env) } satisfies ExportedHandler<Env>`
    // The declarations import the worker, to give the binding its class.
    const worker = `export { default, Room } from 'harmonydb/cloudflare'`
    writeFileSync(project.in('worker.ts'), worker)
    // They also expect every class to extend one of `cloudflare:workers`, which `Room` does not.
    expect(problemsOf('typed', text, { lib: ['ES2022'], skipLibCheck: true }, ['worker-configuration.d.ts'])).toBe('')
  })
})
