/** What `--rules` loads, and which changes it notices. */
import { createHash } from 'node:crypto'
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { dirname } from 'node:path'
import { afterAll, describe, expect, test } from 'vitest'
import { importRules, loadRules } from '../../../tools/cli/rules-file.ts'
import { temporaryFolder } from '../cli-kit.ts'

type Files = Readonly<Record<string, string>>

const strict = "strict: true, access: 'guest'"
const folder = temporaryFolder()
let apps = 0
afterAll(() => folder.remove())

const load = (files: Files) => loadRules(written(files))

/** Writes an app into a new folder, and returns the path of its first file. */
function written(files: Files): string {
  const app = `app-${apps++}`
  for (const [name, text] of Object.entries({ 'package.json': '{ "type": "module" }', ...files })) {
    mkdirSync(dirname(folder.in(`${app}/${name}`)), { recursive: true })
    writeFileSync(folder.in(`${app}/${name}`), text)
  }
  if ('linked/index.js' in files) symlinkSync('../linked', folder.in(`${app}/node_modules/linked`))
  return folder.in(`${app}/${Object.keys(files)[0]}`)
}

const inJavaScript: Files = {
  'rules.js': `import { a } from './a.js'; import 'installed'; import 'linked'; import 'node:os'
    // import './unused.js'
    export default { ${strict}, version: a + (await import('./late.mjs')).late }`,
  'a.js': `export * from './deep/b.js'; import './old.cjs'`,
  'deep/b.js': `import '../a.js'; export const a = 1`,
  'old.cjs': `require('./data.json')`,
  'data.json': '{}',
  'late.mjs': 'export const late = 2',
  'linked/index.js': '',
  'unused.js': '',
  'node_modules/installed/index.js': '',
}

const inTypeScript: Files = {
  'rules.ts': `import { Level } from './level.js'; import two from './two'; import { four } from '@/four.ts'
    import type { A } from './types.ts'; import { B } from './more-types.ts'; import eight from 'installed'
    const version: A & B = Level.First + two + four + eight
    export default { ${strict}, version } satisfies object`,
  'level.ts': 'export enum Level { First = 1 }',
  'two/index.ts': 'export default 2 as number',
  'src/four.ts': 'export const four: number = await Promise.resolve(4)',
  'types.ts': 'export type A = number',
  'more-types.ts': 'export type B = number',
  'node_modules/installed/index.js': 'module.exports = 8',
  'tsconfig.json': '{ "compilerOptions": { "paths": { "@/*": ["./src/*"] } } }',
}

describe.each([
  ['JavaScript', inJavaScript, 3, ['a.js', 'deep/b.js', 'old.cjs', 'data.json', 'late.mjs', 'linked/index.js']],
  ['TypeScript', inTypeScript, 15, ['level.ts', 'two/index.ts', 'src/four.ts']],
])('rules in %s', (_, files, version, imported) => {
  const [entry = '', ...others] = Object.keys(files)

  test('are loaded for a host', async () => {
    expect(await importRules(written(files))).toMatchObject({ version })
  })

  test('are loaded, with the hash of their own file', async () => {
    const rulesHash = createHash('sha256').update(files[entry]!).digest('hex')
    expect(await load(files)).toMatchObject({ rules: { version }, rulesHash })
  })

  test("change with the app's modules that they run, and with nothing else", async () => {
    const { importsHash } = await load(files)
    const noticed: string[] = []
    for (const name of others)
      if ((await load({ ...files, [name]: `${files[name]}\n` })).importsHash !== importsHash) noticed.push(name)
    expect(noticed).toEqual(imported)
  })
})

test('rules in JavaScript may import TypeScript', async () => {
  const files = {
    'rules.mjs': `import { v } from './v.ts'; export default { ${strict}, version: v }`,
    'v.ts': 'export const v: 5 = 5',
  }
  expect(await load(files)).toMatchObject({ rules: { version: 5 } })
})

test.each([
  ['export default { version: 1 as }', /rules\.ts:1/],
  [`import './gone.ts'`, /gone\.ts/],
  ['export const version: number = 1', /default export/],
  ['export default { version: 1 }', /rules\.ts: rules need strict: true.*raise version:\n- visitors/],
])('the fault in %s is named', async (text, message) => {
  for (const loader of [loadRules, importRules])
    await expect(loader(written({ 'rules.ts': text }))).rejects.toMatchObject({
      code: 'VALIDATION',
      message: expect.stringMatching(message),
    })
})

test('a host loads JavaScript that imports TypeScript, and names a file that it cannot load', async () => {
  const files = { 'rules.js': `import { one } from './one.ts'; export default { ${strict}, version: one }` }
  expect(await importRules(written({ ...files, 'one.ts': 'export const one: number = 1' }))).toEqual({
    strict: true,
    access: 'guest',
    version: 1,
  })
  await expect(importRules(written(files))).rejects.toThrow(/cannot load the rules from .*rules\.js/)
})
