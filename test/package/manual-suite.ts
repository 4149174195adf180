/**
 * Compiles the examples of a manual against the build in dist/, and runs those for Node or a shell.
 */
import { execFile, execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, realpathSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { promisify } from 'node:util'
import ts from 'typescript'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import {
  asJavaScript,
  type Example,
  examplesIn,
  examplesOf,
  type Manual,
  missing,
  pathOf,
  promised,
  root,
} from '../manual/markdown.ts'
import { environmentIn, installNpx, startServing } from '../manual/serving.ts'
import { secret } from '../support/room-secret.ts'

/** Other commands are for work on this checkout, or need other machines. */
export const usesPackage = ({ text }: Example): boolean => text.includes('npx harmonydb')

const strict: ts.CompilerOptions = {
  strict: true,
  noEmit: true,
  skipLibCheck: true,
  target: ts.ScriptTarget.ES2022,
  module: ts.ModuleKind.NodeNext,
  lib: ['lib.es2023.d.ts', 'lib.esnext.disposable.d.ts', 'lib.dom.d.ts', 'lib.dom.iterable.d.ts'],
  types: ['node', 'vite/client'],
  jsx: ts.JsxEmit.ReactJSX,
}

type IsExcused = (code: string) => boolean

/** Writes the files, and returns the compiler's messages with their places in the manual. */
function problemsOf(
  project: string,
  files: readonly (Example & { path: string })[],
  options: ts.CompilerOptions,
  isExcused: IsExcused,
) {
  for (const { path, text } of files) {
    mkdirSync(dirname(path), { recursive: true })
    writeFileSync(path, text)
  }
  const host = { ...ts.createCompilerHost({}), getCurrentDirectory: () => project }
  const program = ts.createProgram(
    files.map(({ path }) => path),
    options,
    host,
  )
  return ts.getPreEmitDiagnostics(program).flatMap(({ file: source, start = 0, messageText }) => {
    const at = files.findLast(({ path }) => path === source?.fileName)
    if (at !== undefined && isExcused(at.text)) return []
    const line = source?.getLineAndCharacterOfPosition(start).line ?? 0
    return `${at?.place} line ${line + 1}: ${ts.flattenDiagnosticMessageText(messageText, '\n')}`
  })
}

/** A command stands alone. One that serves also uses the files and commands of its page. */
function inputsOf(manual: Manual, { kind, place, text }: Example): string {
  if (kind === 'sh') return text
  const page = place.split(':')[0]!
  return [text, ...examplesIn(page, manual[page]!).flatMap(block => [block.kind, block.text])].join('\n')
}

interface OfRelease {
  /** A manual that is tested, too. A script that it has is not run twice. */
  readonly later?: Manual
  /** Whether an example with this code is allowed to fail. */
  readonly isExcused?: IsExcused
}

export function testManual(manual: Manual, { later = {}, isExcused = () => false }: OfRelease = {}): void {
  const folder = realpathSync(mkdtempSync(join(tmpdir(), 'harmonydb-examples-')))
  const programs = examplesOf(manual, 'ts', 'ts page', 'ts tab', 'ts tabs', 'ts browsers', 'ts guest', 'ts file').map(
    (example, at) => ({
      ...example,
      at,
    }),
  )
  const scripts = examplesOf(manual, 'sh', 'sh serves')
    .filter(usesPackage)
    .map((example, at) => ({ ...example, at }))
  const runLater = new Set(examplesOf(later, 'sh', 'sh serves').map(script => inputsOf(later, script)))
  const due = scripts.filter(script => !isExcused(inputsOf(manual, script)))
  const unseen = due.filter(script => !runLater.has(inputsOf(manual, script)))
  const beside = examplesOf(manual, 'sh beside')

  const file = (at: number, extension: string): string => join(folder, `example-${at}`, `main.${extension}`)
  const components = examplesOf(manual, 'tsx', 'tsx page').map((example, i) => ({
    ...example,
    path: join(folder, `component-${i}.tsx`),
  }))

  beforeAll(() => {
    // A project that has installed the package.
    writeFileSync(join(folder, 'package.json'), JSON.stringify({ private: true, type: 'module' }))
    mkdirSync(join(folder, 'node_modules'))
    symlinkSync(root, join(folder, 'node_modules', 'harmonydb'), 'junction')
    for (const name of ['@types', 'react', 'vite', 'vue', 'zod', 'abstract-level', 'keyv', 'fractional-indexing'])
      symlinkSync(join(root, 'node_modules', name), join(folder, 'node_modules', name), 'junction')
    for (const { at, text } of programs) {
      mkdirSync(join(folder, `example-${at}`))
      writeFileSync(file(at, 'js'), asJavaScript(text))
    }
    installNpx(folder)
  })
  afterAll(() => rmSync(folder, { recursive: true, force: true }))

  describe('examples in TypeScript', () => {
    it('compile under strict', () => {
      const files = [...programs.map(one => ({ ...one, path: file(one.at, 'ts') })), ...components]
      expect(problemsOf(folder, files, strict, isExcused)).toEqual([])
    })

    it('compile as the project at the end of each tutorial', () => {
      const blocks = examplesOf(manual, 'ts tutorial', 'tsx tutorial')
      const pages = blocks.map(({ place }) => place.split(':')[0])
      // A tutorial goes on with the files of the one before.
      const files = [...new Set(pages)].flatMap((page, at) =>
        blocks
          .slice(0, pages.lastIndexOf(page) + 1)
          .map(one => ({ ...one, path: join(folder, `tutorial-${at}`, pathOf(one)) })),
      )
      expect(files).not.toEqual([])
      const bundled = { ...strict, module: ts.ModuleKind.Preserve, allowImportingTsExtensions: true }
      expect(problemsOf(folder, files, bundled, isExcused)).toEqual([])
    })

    it('do in Node what they say', () => {
      const here = programs.filter(({ kind, text }) => (kind === 'ts' || kind === 'ts page') && !isExcused(text))
      expect(here.length).toBeGreaterThan(10)
      const runner = join(root, 'test/manual/run.mjs')
      const out = execFileSync(process.execPath, [runner, ...here.map(({ at }) => file(at, 'js'))], {
        cwd: folder,
        env: { ...process.env, HARMONYDB_HOST_KEY: secret },
        encoding: 'utf8',
        timeout: 120_000,
      })
      const results = JSON.parse(out) as { readonly printed: string[]; readonly error?: string }[]
      const wrong = here.flatMap(({ place, text }, i) => {
        const { printed, error } = results[i] ?? { printed: [], error: 'it did not run' }
        if (error !== undefined) return [`${place}: ${error}`]
        return missing(promised(text), printed).map(
          line => `${place}: not printed: ${line}; but: ${printed.join(' | ')}`,
        )
      })
      expect(wrong).toEqual([])
    })
  })

  describe.skipIf(unseen.length === 0)('examples for a shell', () => {
    const environment = environmentIn(folder)
    const directory = (at: number): string => {
      const path = join(folder, `script-${at}`)
      mkdirSync(path)
      return path
    }

    for (const { at, kind, place, text } of unseen) {
      if (kind === 'sh') {
        it(`${place} succeeds`, () => {
          // One seed shows that the command is valid; `harmonydb simulate` has its own tests.
          const quick = text.replace(/simulate --seeds \d+/g, 'simulate --seeds 1 --duration 1')
          const options = { cwd: directory(at), env: environment, encoding: 'utf8', timeout: 120_000 } as const
          execFileSync('bash', ['-euo', 'pipefail', '-c', quick], { ...options, stdio: ['ignore', 'pipe', 'pipe'] })
        })
      } else {
        it(`${place} serves until it is stopped`, async () => {
          const cwd = directory(at)
          const served = await startServing(manual, { kind, place, text }, folder, cwd)
          try {
            const page = place.replace(/\d+$/, '')
            const isFirst = scripts.find(one => one.kind === kind && one.place.startsWith(page))?.at === at
            for (const script of beside.filter(one => isFirst && one.place.startsWith(page)))
              await promisify(execFile)('bash', ['-euo', 'pipefail', '-c', script.text], { cwd, env: environment })
          } finally {
            expect(await served.stop('SIGINT'), served.said()).toBe(0)
          }
        })
      }
    }
  })

  describe('examples for guests', () => {
    const guests = programs.filter(({ kind }) => kind === 'ts guest')
    for (const page of new Set(guests.map(({ place }) => place.split(':')[0]))) {
      const host = scripts.find(({ kind, place }) => kind === 'sh serves' && place.startsWith(`${page}:`))!
      it.runIf(due.includes(host))(`${page}: read from the host that it starts`, async () => {
        const served = await startServing(manual, host, folder, mkdtempSync(join(folder, 'host-')))
        try {
          const address = /guests +(\S+)/.exec(served.said())?.[1] ?? ''
          for (const { at, text } of guests.filter(({ place }) => place.startsWith(`${page}:`))) {
            const script = join(folder, `example-${at}`, 'guest.js')
            writeFileSync(script, asJavaScript(text.replace(/wss:[^']+/, address)))
            const printed = execFileSync(process.execPath, [script], { encoding: 'utf8', timeout: 60_000 })
            expect(missing(promised(text), printed.split('\n'))).toEqual([])
          }
        } finally {
          await served.stop('SIGKILL')
        }
      })
    }
  })
}
