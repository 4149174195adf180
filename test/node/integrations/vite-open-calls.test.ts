/** Which options of `open` the Vite plugin reads from an app's source, and where it knows none. */
import { mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { build, type Plugin } from 'vite'
import { expect, onTestFinished, test } from 'vitest'
import { openCallsOf } from '../../../integrations/vite/open-calls.ts'
import { browserFile } from '../../../integrations/vite/package-files.ts'

const using = (code: string): string =>
  `import { collection, openDatabase as own, openDatabase } from 'harmonydb'\n${code}`
const unknown = [undefined]

const modules: Readonly<Record<string, readonly [code: string, options: readonly (string[] | undefined)[]]>> = {
  name: [using("openDatabase('a'); own(`b`)"), [[], []]],
  typed: [
    using("export const db = () => openDatabase<never>({ name: 'a', 'offline': true } as const)"),
    [['name', 'offline']],
  ],
  cluster: [
    using("openDatabase({ cluster: { host: '/db' } }); own({ cluster })"),
    [['cluster.host'], ['cluster.unknown']],
  ],
  unused: [using('collection({ own: window.openDatabase })'), []],
  variable: [using('openDatabase(options)'), unknown],
  spread: [using("openDatabase({ name: 'a', ...options })"), unknown],
  computed: [using('openDatabase({ [option]: false })'), unknown],
  passed: [using('window.app = { openDatabase }'), unknown],
  exported: [using('export { own as start }'), unknown],
  namespace: ["import * as harmony from 'harmonydb'; harmony.openDatabase('a')", unknown],
  barrel: ["export * from 'harmonydb'", unknown],
  dynamic: ["import('harmonydb').then(({ openDatabase }) => openDatabase('a'))", unknown],
}

test('only a literal in the call is known', async () => {
  const root = realpathSync(mkdtempSync(join(tmpdir(), 'open-calls-')))
  onTestFinished(() => rmSync(root, { recursive: true }))
  const found = Object.fromEntries(Object.keys(modules).map(name => [name, [] as unknown[]]))
  const reader: Plugin = {
    name: 'reader',
    async buildEnd() {
      for (const { module, options } of await openCallsOf(this)) found[basename(module, '.ts')]!.push(options)
    },
  }
  for (const [name, [code]] of Object.entries(modules)) writeFileSync(join(root, `${name}.ts`), code)
  const input = Object.keys(modules).map(name => join(root, `${name}.ts`))
  await build({
    ...{ root, configFile: false, logLevel: 'silent', plugins: [reader] },
    resolve: { alias: { harmonydb: browserFile('index.js') } },
    build: { write: false, minify: false, rollupOptions: { input } },
  })
  expect(found).toEqual(Object.fromEntries(Object.entries(modules).map(([name, [, options]]) => [name, options])))
})
