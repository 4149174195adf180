/** Checks the doc comments in dist/, and runs their examples against that build. */
import { execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, readFileSync, realpathSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import ts from 'typescript'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { commentExamples, problemsOf, publicComments } from '../manual/doc-comments.ts'
import { asJavaScript, missing, promised, readExamples, root } from '../manual/markdown.ts'

const folder = realpathSync(mkdtempSync(join(tmpdir(), 'harmonydb-doc-comments-')))
const entries = [...new Set(readFileSync(join(root, 'package.json'), 'utf8').match(/dist\/[\w/]+\.d\.ts/g))].map(path =>
  join(root, path),
)
const shared = join(root, 'dist/node/types.d.ts')
const repeated = [...entries, shared].flatMap(path => commentExamples(readFileSync(path, 'utf8')))
const examples = [...new Map(repeated.map(one => [one.text, one])).values()].map((one, at) => ({
  ...one,
  dir: join(folder, `example-${at}`),
}))

const setUp = readExamples('ts').find(
  ({ place, text }) => place.startsWith('docs/keys/keys.md') && text.includes('export const db'),
)!.text

/** An example that opens no database gets that of the manual. A refused draft fails it. */
function withDatabase(text: string, from: string): string {
  if (/open(Database|Room)\(/.test(text)) return text
  const end = 'for (const pending of await db.drafts.ready) await pending.committed'
  return `import { db } from '${from}'\n${text}\n${end}\nawait db.close()`
}

const faulty = join(folder, 'faulty.d.ts')
const faultyText = `
  /** Reads a text. */
  export function read(key: string): string
  export function read(key: number): string
  export const write: () => void
  interface Base { close(): void }
  export interface Store extends Base {
    size: number
    /** @throws CLOSED */
    clear?: () => void
    /** Syncs the log, see LOG2. */
    sync(): void
    /** As in store.ts. */
    name: string
  }`

let program: ts.Program
beforeAll(() => {
  writeFileSync(join(folder, 'package.json'), JSON.stringify({ private: true, type: 'module' }))
  mkdirSync(join(folder, 'node_modules'))
  symlinkSync(root, join(folder, 'node_modules/harmonydb'), 'junction')
  for (const name of ['@types', 'react', 'vite', 'vue', 'zod'])
    symlinkSync(join(root, 'node_modules', name), join(folder, 'node_modules', name), 'junction')
  writeFileSync(faulty, faultyText)
  writeFileSync(join(folder, 'db.ts'), setUp)
  for (const { dir, text } of examples) {
    mkdirSync(dir)
    writeFileSync(join(dir, 'main.tsx'), withDatabase(text, '../db.js'))
  }
  program = ts.createProgram([...entries, faulty, ...examples.map(({ dir }) => join(dir, 'main.tsx'))], {
    strict: true,
    target: ts.ScriptTarget.ES2023,
    module: ts.ModuleKind.NodeNext,
    types: ['node'],
    jsx: ts.JsxEmit.ReactJSX,
  })
})
afterAll(() => rmSync(folder, { recursive: true, force: true }))

it('each public call has a comment for users', () => {
  const comments = publicComments(program, entries)
  expect(comments.filter(({ isCall }) => isCall).length).toBeGreaterThan(200)
  expect([...new Set(comments.flatMap(problemsOf))]).toEqual([])
})

it('missing comments, internal names and untested examples are found', () => {
  const names = publicComments(program, [faulty]).flatMap(one => problemsOf(one).map(() => one.name))
  expect(names.sort()).toEqual(['Store.clear', 'Store.close', 'Store.name', 'Store.sync', 'read', 'write'])
  expect(() => commentExamples('/** @example read(1) */\nfunction read()')).toThrow('function read')
})

it('the examples compile under strict', () => {
  const problems = examples.flatMap(({ dir, place }) => {
    const file = program.getSourceFile(join(dir, 'main.tsx'))
    return [...program.getSyntacticDiagnostics(file), ...program.getSemanticDiagnostics(file)].map(
      ({ messageText }) => `${place}: ${ts.flattenDiagnosticMessageText(messageText, '\n')}`,
    )
  })
  expect(problems).toEqual([])
})

it('the examples do in Node what they say', () => {
  const here = examples.filter(({ kind }) => kind === 'ts')
  expect(here.length).toBeGreaterThan(40)
  const database = asJavaScript(setUp)
  for (const { dir, text } of here) {
    writeFileSync(join(dir, 'db.js'), database)
    // Tests stay on this machine.
    const local = text.replace(/via: 'wss:[^']+'/, 'via: []')
    writeFileSync(join(dir, 'main.js'), asJavaScript(withDatabase(local, './db.js')))
  }
  const args = [join(root, 'test/manual/run.mjs'), ...here.map(({ dir }) => join(dir, 'main.js'))]
  const out = execFileSync(process.execPath, args, { encoding: 'utf8', timeout: 240_000 })
  const results = JSON.parse(out) as { readonly printed: string[]; readonly error?: string }[]
  const wrong = here.flatMap(({ place, text }, at) => {
    const { printed, error } = results[at]!
    if (error !== undefined) return [`${place}: ${error}`]
    return missing(promised(text), printed).map(line => `${place}: not printed: ${line}; but: ${printed.join(' | ')}`)
  })
  expect(wrong).toEqual([])
})
