/** What both compilers say about the programs in `rules/`, with the built declarations. */
import { spawnSync } from 'node:child_process'
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'

const root = join(import.meta.dirname, '../..')
const programs = join(import.meta.dirname, 'rules')
const ordinary = {
  target: 'ES2023',
  module: 'ESNext',
  moduleResolution: 'Bundler',
  strict: true,
  skipLibCheck: true,
  types: [],
  allowImportingTsExtensions: true,
  noEmit: true,
}

function errorsOf(compiler: string, files: readonly string[], options: object): string[] {
  const cwd = mkdtempSync(join(tmpdir(), 'harmonydb-rule-types-'))
  onTestFinished(() => rmSync(cwd, { recursive: true }))
  cpSync(programs, cwd, { recursive: true })
  mkdirSync(join(cwd, 'node_modules'))
  symlinkSync(root, join(cwd, 'node_modules/harmonydb'), 'junction')
  symlinkSync(join(root, 'node_modules/zod'), join(cwd, 'node_modules/zod'), 'junction')
  writeFileSync(join(cwd, 'tsconfig.json'), JSON.stringify({ files, compilerOptions: { ...ordinary, ...options } }))
  const tsc = join(root, 'node_modules', compiler, 'bin/tsc')
  const { stdout, stderr } = spawnSync(process.execPath, [tsc, '--pretty', 'false'], { cwd, encoding: 'utf8' })
  return (stdout + stderr).split(/\n(?! )/).filter(Boolean)
}

it.each([
  ['typescript', {}],
  [
    'typescript-native',
    { exactOptionalPropertyTypes: true, noUncheckedIndexedAccess: true, customConditions: ['node'] },
  ],
])('%s names each mistake in the rules, and nothing else', (compiler, options) => {
  const files = ['strict.ts', 'typed.ts']
  const expected = files.flatMap(file =>
    readFileSync(join(programs, file), 'utf8')
      .split('\n')
      .flatMap((line, at) => {
        const message = /^ *\/\/ (.*)/.exec(line)?.[1]
        return message === undefined ? [] : [[`${file}(${at + 2}`, expect.stringContaining(message)]]
      }),
  )
  const errors = errorsOf(compiler, [...files, 'correct.ts'], options)
  expect(errors.map(error => [error.split(',')[0], error])).toEqual(expected)
})

it('the declarations of rules can be emitted', () => {
  expect(errorsOf('typescript', ['correct.ts', 'strict-exports.ts'], { declaration: true })).toEqual([])
})
