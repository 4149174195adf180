/**
 * The types of the last release stay as they are, unless the changelog declares a break.
 * `type-changes.ts` says what may be added, and what a declaration excuses.
 */
import { readFileSync } from 'node:fs'
import ts from 'typescript'
import { describe, expect, it } from 'vitest'
import { declaredBreaks } from '../../scripts/release/breaks.ts'
import { type Files, lastRelease, putFiles, readFixture } from '../released/fixture.ts'
import { root } from './tree.ts'
import { typeChanges } from './type-changes.ts'

const entries = {
  node: 'platform/node/entry.ts',
  browser: 'platform/browser/page/entry.ts',
  host: 'platform/node/hosting/entry.ts',
  simulation: 'platform/simulation/entry.ts',
  level: 'integrations/level/entry.ts',
  locks: 'integrations/locks/entry.ts',
  cloudflare: 'platform/cloudflare/entry.ts',
  devtools: 'integrations/devtools/entry.ts',
  vite: 'integrations/vite/entry.ts',
  react: 'integrations/bindings/react.ts',
  vue: 'integrations/bindings/vue.ts',
}

const growing = ['ErrorCode', 'DatabaseEvent', 'TraceEvent']

const host = { ...ts.sys, onUnRecoverableConfigFileDiagnostic() {} }
const { options } = ts.getParsedCommandLineOfConfigFile(`${root}test/tsconfig.json`, {}, host)!

it('the types of the last release have only the changes that the changelog names', () => {
  // Git ignores these files. They find the types of their dependencies in the checkout.
  const folder = `${root}test/released/${lastRelease}`
  putFiles(folder, readFixture<Files>(lastRelease, 'types'))
  const pairs = Object.entries(entries).map(([name, path]): [string, string] => [`${folder}/${name}.d.ts`, root + path])
  const { names } = declaredBreaks(readFileSync(`${root}CHANGELOG.md`, 'utf8'))
  const changes = typeChanges(ts.createProgram(pairs.flat(), options), pairs, growing, names)
  // One change shows in each export that leads to it. The shortest path is the nearest.
  expect(changes.sort((a, b) => a.length - b.length).slice(0, 10)).toEqual([])
})

describe('a planted change', () => {
  /** `«old»new»` marks it. The changelog names `named` and `Named`. */
  const samples: [text: string, change?: string][] = [
    [`type A = 'a' | 'b'«» | 'c'»`, 'A has gained "c"'],
    [`type A = 'a' | 'b'« | 'c'»»`, 'A has lost or changed "c"'],
    ['interface A { b(): Promise<{ c: 1«» | 2» }[]> }', 'A.b().c has gained 2'],
    ['interface A { b(c: 1« | 2»»): void }', 'A.b(c) has lost or changed 2'],
    ['interface A { on?(hear: (c: 1«» | 2») => void): void }', 'A.on(hear)(c) has gained 2'],
    ['interface A { a: 1; «b?: 1»» }', 'A.b is gone'],
    ['type A<K extends keyof { a: 1; «b?: 1»» }> = K[]', 'A<K>.b is gone'],
    ['interface A { a: 1; «»b(): void» }', 'A.b is new, and not optional'],
    ['interface A { b«?»»: 1 }', 'A.b has become required'],
    ['interface A { «»readonly» b: 1 }', 'A.b has become readonly'],
    ['interface A { b: «any»unknown» }', 'A.b was any, and is unknown'],
    ['type A = «»readonly» [a: 1]', 'A was [a: 1], and is readonly [a: 1]'],
    ['type A = Record<string, 1«» | 2»>', 'A[] has gained 2'],
    ['type A<T> = { [K in keyof T]?: T[K] extends string ? T[K]«» | 1» : A<T[K]> }', 'A has gained 1'],
    ['type A<T«» extends string»> = T[]', 'A<T> was unknown, and is string'],
    ['declare function a<T>(b: T«», c: 1»): T', 'a takes another number of arguments'],
    ['declare function a<«const»» T>(b: T): T', 'a takes other type arguments'],
    ['type A<«T, U»U, T»> = [T, U]', 'A takes other type arguments'],
    ['interface A { b«(c: 1):»: (c: 1) =>» void }', 'A.b is declared in another form'],
    ['declare class A { «»private» constructor() }', 'A is declared in another form'],
    ['declare class A { «»protected» b: 1 }', 'A.b is gone'],
    ['declare const «a»b»: 1', 'a is no longer exported'],
    [`type ErrorCode = 'A' | 'B'« | 'C'»»`, 'ErrorCode has lost or changed "C"'],
    [`type ErrorCode = 'A' | 'B'«» | 'C'»; export interface A { code?: ErrorCode }`],
    [`type DatabaseEvent = { type: 1 } | { type: 2 }«» | { type: 3 }»; export type A = DatabaseEvent['type']`],
    ['interface A<T> { a(b: 1«», c?: 1»): A<T[]>; «»d?: 1» } «»export type B = 1»'],
    ['declare class A { private a; «»b(): void» }'],
    ['«interface A { a: 1; b: 2 }»type A = { b: 2 } & Pick<{ a: 1; c: 3 }, "a">»'],
    ['const a = 1; «export declare const named: 1»»'],
    ['interface A { «named?: 1;»» b: 1 }'],
    ['interface A { b: 1; «»named: 1» }'],
    ['interface A { named(): 1; «named(b: 1): 2»» }'],
    [`interface A { b: 'a' | 'b'« | 'named'»» }`],
    [`type A = { type: 'a' } | { type: 'b' }« | { type: 'named' }»»`],
    ['type Named = 1 | 2« | 3»»; export interface A { b: Named }'],
    ['interface A { «named?: 1; b?: 1»» }', 'A.b is gone'],
    ['declare function named(a: { b: 1; «c?: 1»» }): void', 'named(a).c is gone'],
    [`type A = 'a' | 'b'« | 'named' | 'c'»»`, 'A has lost or changed "c"'],
  ]
  const pairOf = (at: number): [string, string] => [`/then-${at}.ts`, `/now-${at}.ts`]
  const files = new Map(
    samples.flatMap(([text], at) =>
      pairOf(at).map((path, side) => [path, `export ${text.replace(/«(.*?)»(.*?)»/g, `$${side + 1}`)}`]),
    ),
  )
  const small = { ...options, types: [], lib: ['lib.es5.d.ts'] }
  const reader = ts.createCompilerHost(small)
  reader.readFile = path => files.get(path) ?? ts.sys.readFile(path)
  const program = ts.createProgram([...files.keys()], small, reader)

  for (const [at, [text, change]] of samples.entries())
    it(`${change === undefined ? 'is no break' : 'is found'}: ${text}`, () => {
      const changes = typeChanges(program, [pairOf(at)], growing, name => /^named$/i.test(name))
      expect(changes).toEqual(change === undefined ? [] : [change])
    })
})

describe('the breaks of a changelog', () => {
  const { names, areIn } = declaredBreaks(`## 1.1.0 (unreleased)
### Before you upgrade
- \`open()\` and \`consistency:
  'session'\` are gone. **Upgrade:** call \`openDatabase\`.
- \`stepless\` is gone.
### New
- \`added\`. **Upgrade:** none.
## 1.0 (2030-01-01)
### Before you upgrade
- \`former\` is gone. **Upgrade:** delete it.`)

  it('are named before the step of an open entry', () => {
    const words = ['open', 'session', 'openDatabase', 'stepless', 'added', 'former']
    expect(words.filter(names)).toEqual(['open', 'session'])
  })

  it('excuse only the samples that have their code', () => {
    const excused = [`await open('a')`, `db.get('a', { consistency: 'session' })`]
    const others = [
      `openDatabase('a') // open it`,
      'reopen()',
      'peer.open()',
      `db.get('session', { consistency: 'local' })`,
    ]
    expect([...excused, ...others].filter(areIn)).toEqual(excused)
  })
})
