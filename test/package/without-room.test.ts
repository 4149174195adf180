/** Which code a database without a room runs. V8 counts the calls in the built scripts. */
import { execFileSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import type { Profiler } from 'node:inspector'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { expect, it, onTestFinished } from 'vitest'
import { root } from './packing.ts'

/** What has run before each call of `note` in the program, which gets the script's address. */
function coverageOf(script: string, program: string): Profiler.ScriptCoverage[][] {
  const whole = `
    import assert from 'node:assert'
    import fs from 'node:fs'
    import { Session } from 'node:inspector/promises'
    const session = new Session()
    session.connect()
    await session.post('Profiler.enable')
    await session.post('Profiler.startPreciseCoverage', { callCount: true })
    const notes = []
    const note = async () => notes.push((await session.post('Profiler.takePreciseCoverage')).result)
    const script = new URL(process.argv[1])
    ${program}
    process.stdout.write(JSON.stringify(notes), () => process.exit())
  `
  const given = ['--input-type=module', '-e', whole, pathToFileURL(join(root, script)).href]
  return JSON.parse(execFileSync(process.execPath, given, { encoding: 'utf8', maxBuffer: 2 ** 26 }))
}

const calledIn = ({ functions }: Profiler.ScriptCoverage) => functions.filter(({ ranges }) => ranges[0]!.count > 0)

/** In Node's build, a comment above each module names its source file. */
function modulesIn(script: Profiler.ScriptCoverage): string[] {
  if (!script.url.includes('/dist/node/')) return [script.url]
  const heads = [...readFileSync(new URL(script.url), 'utf8').matchAll(/^\/\/ (\S+\.ts)$/gm)]
  return calledIn(script).flatMap(({ ranges }) => heads.findLast(one => one.index < ranges[0]!.startOffset)?.[1] ?? [])
}

it('opening, writing and reading run no code of links, signalling, their ciphers or compression', () => {
  const dir = mkdtempSync(join(tmpdir(), 'harmonydb-'))
  onTestFinished(() => rmSync(dir, { recursive: true }))
  const [, used] = coverageOf(
    'dist/node/index.js',
    `const { openDatabase } = await import(script)
    const options = { name: 'app', storage: { dir: ${JSON.stringify(dir)} } }
    // A new store derives its id from a key pair, once.
    await (await openDatabase(options)).close()
    await note()
    const db = await openDatabase(options)
    await db.put('a', 'a'.repeat(10_000))
    await db.get('a')
    await note()`,
  )
  const modules = [...new Set(used!.flatMap(modulesIn))]
  expect(modules).toContain('src/engine/storage/btree.ts')
  const ofNetwork =
    /^src\/(engine\/(mesh|witness)|hosting|base\/compression)\/|^platform\/.*network\/|node_modules\/(fflate|@noble|ws|node-datachannel)\//
  const writesHex = (module: string) => module.endsWith('@noble/hashes/utils.js')
  expect(modules.filter(module => ofNetwork.test(module) && !writesHex(module))).toEqual([])
})

it('the worker sets up compression and key exchange at their first use', () => {
  const steps = coverageOf(
    'dist/browser/worker.js',
    `globalThis.self = new EventTarget()
    // A browser has no OpenSSL.
    delete process.getBuiltinModule
    const text = fs.readFileSync(script, 'utf8')
    const exposed = text.slice(0, text.lastIndexOf('})()')) + ';return { lazyDeflate, LazyInflate, x25519 } })()'
    const inner = (await import('node:vm')).runInThisContext(exposed)
    await note()
    const bytes = new Uint8Array(5000).fill(7)
    const parts = []
    new inner.LazyInflate(part => parts.push(part)).push(inner.lazyDeflate(bytes), true)
    assert.deepStrictEqual(parts, [bytes])
    assert(inner.x25519(bytes.slice(0, 32), bytes.slice(0, 32)))
    await note()`,
  )
  const [loaded, used] = steps.map(scripts => scripts.flatMap(calledIn).map(one => one.functionName))
  // The first one builds fflate's Huffman tables.
  for (const name of ['hMap', 'montgomery']) {
    expect(loaded).not.toContain(name)
    expect(used).toContain(name)
  }
})
