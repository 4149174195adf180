/**
 * With `--deep`: the package in Bun and Deno. Each shares its files, its lock and
 * a room with the Node that runs the tests.
 */

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { build, type Plugin } from 'esbuild'
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, onTestFinished, test } from 'vitest'
import { openDatabase } from '../../../platform/node/entry.ts'
import { asJavaScript, promised, readExamples } from '../../manual/markdown.ts'
import { room } from '../../released/app.ts'
import { differences } from '../../released/content.ts'
import { isDeep } from '../../support/seeds.ts'
import { eventOf, initRoom, run, type TemporaryFolder, temporaryFolder } from '../cli-kit.ts'
import { findRuntime, runtimes } from './find-runtime.ts'

const root = join(import.meta.dirname, '../../..')

const inReadme = (kind: string) => readExamples(kind).find(({ place }) => place.startsWith('README.md'))!.text
/** Those of Level and Keyv need packages that the project lacks. */
const samples = readExamples('ts').filter(
  ({ place, text }) => /^(README|docs\/keys\/node)\.md/.test(place) && !/from '(harmonydb\/level|keyv)'/.test(text),
)

let project: TemporaryFolder
let cli: string
let child: string
let rules: string
let folder: TemporaryFolder

describe.runIf(isDeep)('other runtimes', () => {
  // Deno resolves the imports of a package only where it is installed as one.
  beforeAll(async () => {
    project = temporaryFolder()
    const installed = project.in('node_modules/harmonydb')
    for (const path of ['dist/node', 'package.json'])
      cpSync(join(root, path), join(installed, path), { recursive: true })
    symlinkSync(join(root, 'node_modules'), join(installed, 'node_modules'), 'junction')
    symlinkSync(join(root, 'node_modules/zod'), project.in('node_modules/zod'), 'junction')
    writeFileSync(project.in('package.json'), '{ "dependencies": { "harmonydb": "*", "zod": "*" } }')
    cli = join(installed, 'dist/node/cli.js')
    child = project.in('child-runtime.mjs')
    rules = project.in('rules.mjs')
    const asPackage: Plugin = {
      name: 'as-package',
      setup: ({ onResolve }) =>
        onResolve({ filter: /node\/entry\.ts$/ }, () => ({ path: 'harmonydb', external: true })),
    }
    await build({
      absWorkingDir: root,
      entryPoints: { 'child-runtime': 'test/node/package/child-runtime.ts', app: 'test/released/app.ts' },
      bundle: true,
      platform: 'node',
      format: 'esm',
      outdir: project.path,
      outExtension: { '.js': '.mjs' },
      plugins: [asPackage],
    })
    writeFileSync(rules, "export { rules as default } from './app.mjs'")
  })

  afterAll(() => project.remove())

  beforeEach(() => {
    folder = temporaryFolder()
  })

  afterEach(() => folder.remove())

  describe.each(Object.entries(runtimes))('%s', (name, runtime) => {
    let program: string | undefined

    beforeAll(() => {
      const found = findRuntime(runtime)
      if ('path' in found) program = found.path
      else process.stderr.write(`The tests in ${name} are skipped: ${found.missing}\n`)
    }, 600_000)

    beforeEach(({ skip }) => skip(program === undefined, `set ${runtime.variable} to its program`))

    function start(script: string, ...args: string[]) {
      const env = {
        ...process.env,
        HARMONYDB_SECRET: room.secret,
        DENO_NO_UPDATE_CHECK: '1',
        DO_NOT_TRACK: '1',
        NO_COLOR: '1',
        FORCE_COLOR: undefined,
      }
      const started = spawn(program!, [...runtime.args, script, ...args], {
        cwd: folder.path,
        env,
        stdio: ['ignore', 'pipe', 'pipe'],
      })
      onTestFinished(() => void started.kill('SIGKILL'))
      let err = ''
      started.stderr.setEncoding('utf8').on('data', text => (err += text))
      const ended = once(started, 'close')
      const lines = createInterface({ input: started.stdout })[Symbol.asyncIterator]()
      const line = async (): Promise<string> => {
        const { done, value } = await lines.next()
        if (done) throw new Error(`the process ended with ${await ended}: ${err}`)
        return value
      }
      const stop = (signal: NodeJS.Signals) => {
        started.kill(signal)
        return ended
      }
      return { line, ended, stop }
    }

    async function resultOf(script: string, ...args: string[]): Promise<unknown> {
      const { line, ended } = start(script, ...args)
      const result = JSON.parse(await line())
      expect(await ended).toEqual([0, null])
      return result
    }

    async function expectPrinted(text: string, lines: readonly string[]): Promise<void> {
      writeFileSync(project.in('sample.mjs'), asJavaScript(text))
      const { line, ended } = start(project.in('sample.mjs'))
      // Bun prints an object on several lines, with a comma after each.
      const bare = (printed: string): string => printed.replace(/[\s,]/g, '')
      const expected = bare(lines.join(''))
      let printed = ''
      while (printed.length < expected.length) printed += bare(await line())
      expect(printed).toBe(expected)
      expect(await ended).toEqual([0, null])
    }

    test.each(samples)('$place prints what it says, and ends', ({ text }) => expectPrinted(text, promised(text)))

    test("the README's seat is sold once, in the room of its serve", async () => {
      const args = /npx harmonydb (.*)/.exec(inReadme('sh serves'))![1]!.split(' ')
      const host = start(cli, ...args, '--json', '--port', '0')
      const { signal } = JSON.parse(await host.line())
      while (eventOf(await host.line(), 'joined') === undefined);
      const text = inReadme('ts tabs').replace(/secret: '\w+'/, `secret: '${room.secret}', signaling: '${signal}'`)
      for (const seat of ['yours', 'taken'])
        await expectPrinted(`${text.replace("'shop'", `'${seat}'`)}\nawait db.close()`, [`the seat is ${seat}`])
      expect(await host.stop('SIGTERM')).toEqual([0, null])
    })

    test('refuses an inner write, and notices a removed directory', async () => {
      expect(await resultOf(child, 'mistakes', folder.in('data'))).toEqual(['VALIDATION', 0, 'STORAGE_LOST'])
    })

    test('writes survive a kill, and the lock holds against Node in both directions', async () => {
      const dir = folder.in('data')
      const holder = start(child, 'hold', dir)
      expect(await holder.line()).toBe('"written"')
      await expect(openDatabase({ name: 'db', storage: { dir } })).rejects.toMatchObject({ code: 'LOCKED' })
      expect(await resultOf(child, 'reopen', dir)).toBe('LOCKED')
      await holder.stop('SIGKILL')
      const db = await openDatabase({ name: 'db', storage: { dir } })
      expect(await differences(db)).toEqual([])
      expect(await resultOf(child, 'reopen', dir)).toBe('LOCKED')
      await db.close()
      expect(await resultOf(child, 'reopen', dir)).toEqual({ found: [], second: 'LOCKED' })
    })

    test('documents, spaces, past versions, drafts, encryption and backups work', async () => {
      expect(await resultOf(child, 'documents', folder.path)).toEqual([])
    })

    test('runs serve, a member, a guest and commands, in a room with Node', async () => {
      const dir = folder.in('host')
      await initRoom(dir, room.room)
      const host = start(cli, 'serve', '--json', '--port', '0', '--dir', dir, '--room', room.room, '--rules', rules)
      const { signal, guest } = JSON.parse(await host.line())
      while (eventOf(await host.line(), 'joined') === undefined);
      await using db = await openDatabase({ name: 'db', storage: 'memory' })
      await db.cluster.join({ ...room, signaling: signal })
      expect(await resultOf(child, 'member', folder.in('member'), signal)).toBe(3)
      expect(await resultOf(child, 'guest', guest)).toEqual(['written', 'called'])
      expect(await db.get(['notes', 'member'])).toEqual(['written', 'called'])
      expect(await resultOf(cli, 'get', '["notes","member"]', '--dir', dir)).toEqual(['written', 'called'])
      const inNode = await run(cli, ['get', '["notes","member"]', '--dir', dir])
      expect(inNode).toMatchObject({ status: 0, out: '["written","called"]\n' })
      await db.close()
      expect(await host.stop('SIGTERM')).toEqual([0, null])
    })
  })
})
