/** What the built package does for an app whose versions have steps. */
import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { expect, it, onTestFinished } from 'vitest'
import { root } from './packing.ts'

const prelude = `
  import { readFileSync } from 'node:fs'
  import { Session } from 'node:inspector'
  const [folder, dir] = process.argv.slice(1)
  const { generateSecret, openDatabase, renameField, keepMutators } = await import(folder + '/index.js')
  const { createHost, testHost } = await import(folder + '/host.js')
  const schema = { '~standard': { version: 1, vendor: 'none', validate: value => ({ value }) } }
  const rowsWith = (migrations, migrate) => ({ rows: { schema, key: 'id', migrations, migrate } })
  const mutators = { save: (tx, row) => tx.collections.rows.put(row) }
  const key = generateSecret()
  const calls = { save: { args: schema, run: mutators.save } }
  const rulesOf = collections => ({ version: 1, strict: true, access: 'guest', collections, calls })
  const startHost = collections => createHost({ dir, key, rules: rulesOf(collections) })
  function hasLegacy() {
    const [session, urls] = [new Session(), []]
    session.connect()
    session.on('Debugger.scriptParsed', ({ params }) => urls.push(params.url))
    session.post('Debugger.enable')
    session.disconnect()
    const scripts = urls.filter(url => url.startsWith(folder)).map(url => readFileSync(new URL(url), 'utf8'))
    return scripts.some(text => text.includes('// src/app/collections/legacy/'))
  }
`

function outputOf(program: string): unknown {
  const dir = mkdtempSync(join(tmpdir(), 'harmonydb-'))
  onTestFinished(() => rmSync(dir, { recursive: true, force: true }))
  const folder = pathToFileURL(join(root, 'dist/node')).href
  const args = ['--input-type=module', '-e', prelude + program, folder, dir]
  return JSON.parse(execFileSync(process.execPath, args, { encoding: 'utf8' }))
}

const uses = {
  'a database': `
    const db = await openDatabase({ name: 'app', storage: 'memory', collections, mutators })
    loaded.push(hasLegacy())
    await db.mutate.save({ id: 1 }).committed
    await db.close()`,
  'a host': `
    const host = await testHost(rulesOf(collections))
    const db = await host.as('app:ada')
    await db.mutate.save({ id: 1 }).committed
    loaded.push(hasLegacy())
    await host.close()`,
}

it.each(Object.entries(uses))('%s loads the code for migrate only if a version has no steps', (_, use) => {
  const program = `
    const loaded = []
    for (const first of [2, 3]) {
      const collections = rowsWith({ [first]: [renameField('title', 'name'), keepMutators()] }, first > 2 ? old => old : undefined)
      ${use}
    }
    console.log(JSON.stringify(loaded))`
  expect(outputOf(program)).toEqual([false, true])
})

it('neither a database nor a host starts without keepMutators', () => {
  const program = `
    const collections = rowsWith({ 2: [renameField('title', 'name')] })
    const starts = [openDatabase({ name: 'app', storage: 'memory', collections, mutators }), startHost(collections)]
    console.log(JSON.stringify(await Promise.all(starts.map(start => start.catch(error => error.message)))))`
  const message = expect.stringContaining("as in keepMutators('save')")
  expect(outputOf(program)).toEqual([message, message])
})
