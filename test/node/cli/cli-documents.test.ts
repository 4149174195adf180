/** Documents on the command line: `--collection`, and the server of `inspect`. */

import { readFileSync, writeFileSync } from 'node:fs'
import http from 'node:http'
import { text } from 'node:stream/consumers'
import { afterEach, beforeEach, describe, expect, onTestFinished, test } from 'vitest'
import { z } from 'zod'
import {
  collection,
  convertDocument,
  defineRules,
  generateSecret,
  type KeySpace,
  openDatabase,
} from '../../../platform/node/entry.ts'
import { createHost } from '../../../platform/node/hosting/entry.ts'
import { type Catalog, collectionIn } from '../../../src/app/collections/format/catalog.ts'
import { runCommandLine } from '../../../tools/cli/run.ts'
import { catalogOf, withCollections } from '../../../tools/cli/stored-collections.ts'
import { keyIn } from '../../../tools/cli/target.ts'
import { emptyMigrations } from '../../support/migrations.ts'
import { bundle, linesOf, run, runHere, startServe, type TemporaryFolder, temporaryFolder } from '../cli-kit.ts'

const notes = collection({
  schema: z.object({ id: z.union([z.string(), z.number()]), slug: z.string(), at: z.date().optional() }),
  key: 'id',
  indexes: { bySlug: { on: ['slug'], unique: true }, text: { words: ['slug'] } },
  totals: { all: { by: [] } },
})
const collections = { notes }
const rulesText = (version = 1) => `
const validate = value => (typeof value.slug === 'string' ? { value } : { issues: [{ message: 'needs text', path: ['slug'] }] })
const schema = { '~standard': { version: 1, vendor: 'test', validate } }
export default { version: 1, strict: true, access: 'guest', collections: { notes: { schema, key: 'id', migrations: ${JSON.stringify(emptyMigrations(version))} } } }`

let folder: TemporaryFolder
let dir: string
let rules: string

const openApp = () => openDatabase({ name: 'app', storage: { dir }, collections })
const harmonydb = (...args: readonly string[]) => runHere([...args, '--dir', dir])
const ofNotes = (...args: readonly string[]) => harmonydb(...args, '--collection', 'notes')
const refusal = (status: number, words: string) => ({ status, out: '', err: expect.stringContaining(words) })

beforeEach(async () => {
  folder = temporaryFolder()
  dir = folder.in('db')
  rules = folder.in('rules.mjs')
  writeFileSync(rules, rulesText())
  await using db = await openApp()
  await db.collections.notes.insert({ id: 'a', slug: 'first', at: new Date(0) })
  await db.collections.notes.insert({ id: 7, slug: 'number' })
  await db.collections.notes.insert({ id: '8', slug: 'digit' })
})
afterEach(() => folder.remove())

describe('--collection', () => {
  test('get and scan read documents without the code of the app', async () => {
    expect((await ofNotes('get', 'a')).out).toBe(
      '{"id":"a","slug":"first","at":{"$date":"1970-01-01T00:00:00.000Z"}}\n',
    )
    expect(JSON.parse((await ofNotes('get', '7', '--json')).out)).toEqual({
      id: 7,
      document: { id: 7, slug: 'number' },
    })
    expect((await ofNotes('get', '8')).out).toContain('digit')
    expect(await ofNotes('get', '"7"')).toMatchObject(refusal(3, 'no such document'))
    expect(await harmonydb('get', 'a', '--collection', 'note')).toMatchObject(refusal(3, 'there are: notes'))
    expect(await harmonydb('scan', '--where', '{}')).toMatchObject(refusal(2, '--where needs --collection'))
    expect((await ofNotes('scan', '--keys-only', '--reverse', '--limit', '2')).out).toBe('7\n"a"\n')
    expect((await ofNotes('scan', '--keys-only', '--where', '{"slug":{"gt":"g"}}')).out).toBe('7\n')
    expect((await ofNotes('scan', '--prefix', '8')).out).toBe('"8"\t{"id":"8","slug":"digit"}\n')
  })

  test('scan takes the queries of find, continues at a cursor, and explains', async () => {
    const scan = (...args: string[]) => ofNotes('scan', '--keys-only', ...args)
    const first = await scan('--order-by', '{"slug":"desc"}', '--limit', '1')
    const rest = await scan('--query', '{"orderBy":{"slug":"desc"}}', '--after', /--after (\S+)/.exec(first.err)![1]!)
    expect([first.out, rest.out, rest.err]).toEqual(['7\n', '"a"\n"8"\n', ''])
    expect((await scan('--query', '{"orderBy":{"slug":"desc"},"alphabetical":true}')).out).toBe('7\n"a"\n"8"\n')
    const either = await scan('--where', '{"or":[{"slug":"first"},{"id":7}]}', '--order-by', 'at', '--offset', '1')
    expect(either).toMatchObject({ out: '"a"\n', err: '' })
    expect((await scan('--where', '{"or":[{"at":"1970-01-01"}]}')).err).toContain('at has dates')
    expect((await scan('--where', '{"slug":"first"}', '--explain')).out).toContain('"index":"slug"')
    expect((await scan('--order-by', 'at', '--explain')).out).toBe('{"index":null,"sorts":true}\n')
    expect(await scan('--query', '[]')).toMatchObject(refusal(2, 'a JSON object'))
    expect(await scan('--after', 'damaged')).toMatchObject({ out: '', err: expect.stringContaining('cursor') })
    expect(await harmonydb('scan', '--explain')).toMatchObject(refusal(2, '--explain needs --collection'))
  })

  test('scan goes over several pages, also in a space', async () => {
    {
      await using db = await openApp()
      await db.space('s').transaction(async tx => {
        for (let id = 0; id < 450; id++) await tx.collections.notes.insert({ id, slug: `s${id}` })
      })
    }
    const ids = linesOf((await ofNotes('scan', '--space', 's', '--keys-only', '--start', '5', '--limit', '420')).out)
    expect(ids).toEqual(Array.from({ length: 420 }, (_, i) => String(i + 5)))
  })

  test('put and delete keep the indexes right, and say whether a schema has checked', async () => {
    expect(await ofNotes('put', '{"id":"b","slug":"first"}')).toMatchObject({ err: expect.stringContaining('UNIQUE') })
    expect(await ofNotes('put', 'a', '{"slug":"moved"}')).toMatchObject({
      status: 0,
      err: expect.stringContaining('no schema has checked'),
    })
    expect((await ofNotes('put', '{"id":"b","slug":"first"}', '--rules', rules)).err).toBe('')
    expect((await ofNotes('put', '{"id":"c"}', '--rules', rules)).err).toContain('slug: needs text')
    expect((await ofNotes('put', 'b', '{"slug":"x"}', '--if-absent')).err).toContain('EXISTS')
    expect(await ofNotes('put', 'b', '{"id":"c"}')).toMatchObject(refusal(2, 'has the id "c", not b'))
    expect((await ofNotes('delete', '8')).status).toBe(0)
    await using db = await openApp()
    const found = await db.collections.notes.find({ index: 'bySlug' })
    expect(found.map(({ id, slug }) => `${slug} ${id}`)).toEqual(['first b', 'moved a', 'number 7'])
  })

  test('put and delete keep totals and their bounds', async () => {
    const schema = z.object({ id: z.string(), sku: z.string(), count: z.number() })
    const lines = collection({ schema, key: 'id', totals: { stock: { by: ['sku'], sum: 'count', min: 0 } } })
    const open = () => openDatabase({ name: 'app', storage: { dir }, collections: { lines } })
    {
      await using db = await open()
      await db.collections.lines.insert({ id: 'in', sku: 'lamp', count: 5 })
    }
    const ofLines = (...args: readonly string[]) => harmonydb(...args, '--collection', 'lines')
    expect((await ofLines('put', 'out', '{"sku":"lamp","count":-6}')).err).toContain('BOUND')
    expect((await ofLines('put', 'out', '{"sku":"lamp","count":-2}')).status).toBe(0)
    expect((await ofLines('delete', 'in')).err).toContain('BOUND')
    await using db = await open()
    expect(await db.collections.lines.total('stock', ['lamp'])).toBe(3)
  })

  test('other indexes and totals in the rules change neither the catalog nor the level', async () => {
    const schema = z.object({ id: z.string(), sku: z.string() })
    const plain = { lines: collection({ schema, key: 'id', indexes: { bySku: ['sku'] } }) }
    const bounded = { lines: collection({ schema, key: 'id', totals: { all: { by: [], max: 2 } } }) }
    const more = `indexes: { bySku: ['sku'], text: { words: ['sku'] } }, totals: { all: { by: [], max: 9 } }, key:`
    writeFileSync(rules, rulesText().replace('notes', 'lines').replace('key:', more))
    for (const [name, collections] of Object.entries({ plain, bounded })) {
      const at = folder.in(name)
      {
        await using db = await openDatabase({ name, storage: { dir: at }, collections: collections as typeof plain })
        await db.collections.lines.insert({ id: 'a', sku: 'lamp' })
      }
      const stored = async () => linesOf((await runHere(['backup', '--format', 'jsonl', '--dir', at])).out)
      const before = await stored()
      const { call, stop } = await inspect('--dir', at, '--rules', rules)
      const orders = name === 'plain' ? ['{"index":"bySku"}'] : []
      expect((await call('countDocuments', { collection: 'lines', query: orders[0] ?? '' })).value).toBe(1)
      // Background work has begun by now, and this write comes behind it.
      await call('putKey', { key: 'k', text: '1' })
      await call('deleteKey', { key: 'k' })
      const definitions = (lines: readonly string[]) => lines.filter(line => line.includes('"lines"'))
      expect(definitions(await stored())).toEqual(definitions(before))
      expect((await call('collections')).value).toMatchObject([{ name: 'lines', isChecked: true, orders }])
      await stop()
    }
  })

  test('no command migrates documents, or skips their migration', async () => {
    const newer = folder.in('newer.mjs')
    writeFileSync(newer, rulesText(2))
    expect((await ofNotes('scan', '--rules', newer)).err).toContain('give the rules that the app runs')
    const stuck = { ...notes, migrations: { 2: [convertDocument(() => Promise.reject(new Error('not yet')))] } }
    {
      await using db = await openDatabase({ name: 'app', storage: { dir }, collections: { notes: stuck } })
      await db.collections.notes.insert({ id: 'new', slug: 'new' }).catch(() => {})
      await db.collections.notes.delete(7)
    }
    expect((await ofNotes('get', 'a')).err).toContain('only the code of the app can do that')
    const { out } = await harmonydb('backup', '--format', 'jsonl')
    expect(JSON.parse(linesOf(out).find(line => line.includes('"first"'))!).version).toBeUndefined()
  })

  test('the shell has the collection, and all others', async () => {
    const stdin = `await collection.count()\n(await db.collections.notes.find({ index: 'slug' }))[0].id\n`
    const ended = await run((await bundle()).cli, ['shell', '--dir', dir, '--collection', 'notes'], { stdin })
    expect(ended).toEqual({ status: 0, out: "3\n'8'\n", err: '' })
  })

  test('the shell writes by query, with operators', async () => {
    const stdin = `await collection.updateMany({ orderBy: 'slug', limit: 1 }, { n: increment(2) })\n(await collection.get('8')).n\n`
    const ended = await run((await bundle()).cli, ['shell', '--dir', dir, '--collection', 'notes'], { stdin })
    expect(ended).toEqual({ status: 0, out: '{ count: 1 }\n2\n', err: '' })
  })

  test('without rules, the shell has the references and totals, and names --rules for the rest', async () => {
    {
      await using db = await openTill(5)
      await db.collections.products.insert({ id: 'p', name: 'Honey', sku: 'h1' })
      await db.collections.sales.insert({ id: 's', product: 'p', cents: 4 })
    }
    const lines = {
      'await db.collections.sales.count()': /^1$/m,
      "await db.collections.sales.total('takings', ['p'])": /^4$/m,
      '(await db.collections.sales.find({ include: { product: true } }))[0].product.name': /^'Honey'$/m,
      "(await db.collections.products.find({ index: 'words of name and sku', match: 'hon' }))[0].sku": /^'h1'$/m,
      "await db.collections.products.find({ index: 'text' })": /no index "text".*words of name and sku.*--rules/,
      "await db.collections.sales.total('other')": /no total "other"; it has "takings".*--rules/,
      'await db.collections.sales.find({ include: { cents: true } })': /"cents".*it has product.*--rules/,
      'await db.collections.refunds.count()': /no collection "refunds".*sales.*--rules/,
      'db.collections': /^Collections: .*products/m,
    }
    const stdin = Object.keys(lines).join('\n')
    const { out } = await run((await bundle()).cli, ['shell', '--dir', dir], { stdin })
    for (const expected of Object.values(lines)) expect(out).toMatch(expected)
  })

  test('a command that has seen former bounds of a total neither keeps nor restores them', async () => {
    const sell = (db: { collections: object }, id: string) =>
      (db as Awaited<ReturnType<typeof openTill>>).collections.sales.insert({ id, product: 'p', cents: 4 })
    const stored = async (db: KeySpace) => collectionIn(await catalogOf(db, {}), 'sales')?.totals?.[0]?.max
    let former: Catalog
    {
      await using db = await openTill(5)
      await db.collections.products.insert({ id: 'p', name: 'Honey', sku: 'h1' })
      await sell(db, 'a')
      former = await catalogOf(db, {})
    }
    await using db = await openTill(12)
    await sell(db, 'b')
    await expect.poll(() => stored(db), { timeout: 30_000 }).toBe(12)
    const command = withCollections(db, former, {}).db
    await sell(command, 'c')
    await expect(sell(command, 'd')).rejects.toMatchObject({ code: 'BOUND' })
    expect(await stored(db)).toBe(12)
  })

  test('scan and inspect warn of a value whose type the documents do not have there', async () => {
    const scan = (where: object) => ofNotes('scan', '--keys-only', '--where', JSON.stringify(where))
    expect(await scan({ at: { lt: '2999-01-01' } })).toMatchObject({
      status: 0,
      out: '',
      err: expect.stringContaining('at has dates, but "2999-01-01" is text; write {"$date": "2999-01-01"}'),
    })
    expect(await scan({ at: { lt: { $date: '2999-01-01' } } })).toMatchObject({ out: '"a"\n', err: '' })
    expect((await scan({ slug: { not: { anyOf: ['first', 8] } } })).err).toContain('slug has text, but 8 is a number')
    // Dates compare as numbers, and the ids have both types.
    for (const where of [{ at: { gt: 5 } }, { at: null }, { id: 9 }, { id: { not: 7 } }, { other: 'x' }])
      expect((await scan(where)).err).toBe('')
    {
      const byTime = { ...notes, indexes: { byTime: ['slug', 'at'] } }
      await using db = await openDatabase({ name: 'app', storage: { dir }, collections: { timed: byTime } })
      await db.collections.timed.insert({ id: 'a', slug: 'first', at: new Date(0) })
    }
    const { call } = await inspect('--dir', dir)
    const page = async (range: object) => {
      const query = JSON.stringify({ index: 'slug,at', eq: [{ anyOf: ['first'] }], ...range })
      const { rows, warning } = (await call('documents', { collection: 'timed', query, rows: 5 })).value
      return [rows.length, warning]
    }
    expect(await page({ gte: '2999-01-01' })).toEqual([1, expect.stringContaining('at has dates')])
    expect(await page({ lt: '2999-01-01' })).toEqual([0, expect.stringContaining('at has dates')])
    expect(await page({ eq: [true] })).toEqual([0, expect.stringContaining('slug has text')])
    expect(await page({ lt: { $date: '2999-01-01' } })).toEqual([1, undefined])
  })
})

function openTill(max: number) {
  const products = collection({
    schema: z.object({ id: z.string(), name: z.string(), sku: z.string() }),
    key: 'id',
    indexes: { text: { words: ['name', 'sku'] } },
  })
  const sales = collection({
    schema: z.object({ id: z.string(), product: z.string(), cents: z.number() }),
    key: 'id',
    references: { product: 'products' },
    totals: { takings: { by: ['product'], sum: 'cents', max } },
  })
  return openDatabase({ name: 'app', storage: { dir }, collections: { products, sales } })
}

async function inspect(...args: readonly string[]) {
  const [stopped, printed] = [deferred(), deferred()]
  const output = { line: async (line: string) => printed.resolve(line), raw: async () => {}, note: () => {} }
  const ended = runCommandLine(['inspect', ...args], { output, version: '1', untilStopped: () => stopped.promise })
  const stop = (): Promise<number> => {
    stopped.resolve('SIGINT')
    return ended
  }
  onTestFinished(async () => void (await stop()))
  const url = new URL(await Promise.race([printed.promise, ended.then(status => `ended with ${status}`)]))
  const authorization = `Bearer ${url.hash.replace('#token=', '')}`
  const send = (path: string, headers: http.OutgoingHttpHeaders, body?: string) =>
    new Promise<http.IncomingMessage>((resolve, reject) => {
      const options = { method: body === undefined ? 'GET' : 'POST', headers, agent: false }
      http.request(new URL(path, url), options, resolve).on('error', reject).end(body)
    })
  const call = async (name: string, asked: object = {}) =>
    JSON.parse(await text(await send(`/call/${name}`, { authorization }, JSON.stringify({ space: '', ...asked }))))
  return { url, authorization, send, call, stop }
}

function deferred() {
  let resolve: (value: string) => void = () => {}
  return { promise: new Promise<string>(settle => (resolve = settle)), resolve: (value: string) => resolve(value) }
}

describe('inspect', () => {
  test('INS1 INS2 INS3 INS4 only its own page on loopback gets data, and only with the token', async () => {
    const { url, authorization, send } = await inspect('--dir', dir)
    expect([url.hostname, url.search]).toEqual(['127.0.0.1', ''])
    const status = async (headers: http.OutgoingHttpHeaders) =>
      (await send('/call/overview', headers, '{}')).resume().statusCode
    expect(await status({ authorization, origin: url.origin })).toBe(200)
    expect(await status({ authorization, host: 'localhost:9', origin: 'http://localhost:9' })).toBe(200)
    expect(await status({})).toBe(401)
    expect(await status({ authorization: `${authorization}0` })).toBe(401)
    for (const origin of ['http://other.example', 'null', 'http://127.0.0.1:1'])
      expect(await status({ authorization, origin })).toBe(403)
    for (const host of [`other.example:${url.port}`, 'localhost.other.example'])
      expect(await status({ authorization, host, origin: `http://${host}` })).toBe(403)
    const page = await send('/', {})
    expect(page.headers).toMatchObject({ 'referrer-policy': 'no-referrer' })
    expect(page.headers['content-security-policy']).toMatch(/default-src 'none'.*frame-ancestors 'none'/)
    expect([page.headers['set-cookie'], await text(page)]).not.toContainEqual(
      expect.stringContaining(url.hash.slice(7)),
    )
  })

  test('it edits a directory, lets other commands in meanwhile, and gives the directory back', async () => {
    const { call, stop, authorization } = await inspect('--dir', dir)
    expect((await call('collections')).value).toMatchObject([{ name: 'notes', isChecked: false }])
    const at = { collection: 'notes' }
    const { value: opened } = await call('openDocument', { ...at, id: '"a"' })
    const save = (slug: string) => call('saveDocument', { ...at, opened, text: opened.text.replace('first', slug) })
    expect((await save('digit')).problem).toMatchObject({ code: 'UNIQUE', issues: [{ path: ['slug'] }] })
    await save('edited')
    expect((await ofNotes('get', 'a')).out).toContain('edited')
    await call('saveDocument', { ...at, text: '{"id":"b","slug":"An Édition"}' })
    const search = { ...at, query: '{"index":"words of slug","match":"edi"}', rows: 1 }
    const { value: first } = await call('documents', search)
    const { value: second } = await call('documents', { ...search, after: first.next })
    expect([first, second]).toMatchObject([{ rows: [{ id: '"a"' }] }, { rows: [{ id: '"b"' }] }])
    expect(readFileSync(`${dir}/.serve.json`, 'utf8')).not.toContain(authorization.slice(7))
    const { value: dated } = await call('saveDocument', { ...at, text: '{"id":"c","slug":"c","at":{"$date":1}}' })
    const { value: plain } = await call('saveDocument', { ...at, opened: dated, text: '{"id":"c","slug":"c"}' })
    expect(JSON.parse(plain.text)).toEqual({ id: 'c', slug: 'c' })
    await call('deleteDocument', { ...at, id: '"c"' })
    expect((await call('constructor')).problem).toMatchObject({ code: 'VALIDATION' })
    expect(await stop()).toBe(0)
    await using db = await openApp()
    const found = await db.collections.notes.find({ index: 'bySlug', eq: ['edited'] })
    expect(found).toEqual([{ id: 'a', slug: 'edited', at: new Date(0) }])
    expect(await db.collections.notes.total('all', [])).toBe(4)
  })

  test('it lists the rooms of a host, checks edits with the rules, and outlasts a restart', async () => {
    const options = {
      dir: folder.in('rooms'),
      key: generateSecret(),
      rules: defineRules({ version: 1, strict: true, access: 'guest', collections }),
    }
    let host = await createHost(options)
    onTestFinished(() => host.close())
    for (const name of ['hall', 'yard']) await host.rooms.create(name)
    expect(await runHere(['inspect', '--dir', options.dir, '--room', 'attic'])).toMatchObject(refusal(3, 'attic'))
    const { call } = await inspect('--dir', options.dir, '--rules', rules)
    expect((await call('rooms', { prefix: 'y' })).value.rooms).toMatchObject([{ name: 'yard' }])
    const save = (document: string) => call('saveDocument?room=yard', { collection: 'notes', text: document })
    expect((await save('{"id":1}')).problem).toMatchObject({ code: 'VALIDATION', issues: [{ path: ['slug'] }] })
    await save('{"id":1,"slug":"one"}')
    expect(await host.use('yard', db => db.collections.notes.count({ index: 'bySlug', eq: ['one'] }))).toBe(1)
    await host.close()
    expect((await call('overview?room=yard')).problem).toBeDefined()
    host = await createHost(options)
    const count = async () => (await call('countDocuments?room=yard', { collection: 'notes', query: '' })).value
    await expect.poll(count, { timeout: 30_000 }).toBe(1)
  })

  test('it goes through a running serve, and never takes its directory', async () => {
    const serve = await startServe((await bundle()).cli, ['--dir', dir])
    onTestFinished(async () => void (await serve.stop()))
    const { call } = await inspect('--dir', dir)
    const { value } = await call('documents', { collection: 'notes', query: '{"where":{"slug":"digit"}}', rows: 5 })
    expect(value).toEqual({
      columns: ['id', 'slug'],
      plan: { index: 'slug', sorts: false },
      rows: [{ id: '"8"', cells: ['"8"', '"digit"'] }],
    })
    await expect.poll(async () => (await call('presence')).value, { timeout: 30_000 }).toEqual({ rows: [], total: 0 })
    await serve.stop()
    const problem = async () => (await call('overview')).problem?.message
    await expect.poll(problem, { timeout: 30_000 }).toContain('has ended')
    await (await openApp()).close()
  })

  test('it opens an encrypted store with its key, and with no other', async () => {
    const [at, keyFile, wrong] = [folder.in('secret'), folder.in('key'), folder.in('wrong')]
    writeFileSync(keyFile, 'k'.repeat(32))
    writeFileSync(wrong, 'w'.repeat(32))
    {
      const key = await keyIn(keyFile)
      await using db = await openDatabase({
        name: 'app',
        storage: { dir: at },
        collections,
        ...(key && { encryptionKey: key }),
      })
      await db.collections.notes.insert({ id: 'a', slug: 'Hidden words' })
    }
    for (const key of [[], ['--key-file', wrong]])
      expect(await runHere(['inspect', '--dir', at, ...key])).toMatchObject({
        out: '',
        err: expect.stringMatching(/key/i),
      })
    const { call } = await inspect('--dir', at, '--key-file', keyFile)
    await call('saveDocument', { collection: 'notes', text: '{"id":"b","slug":"hides"}' })
    const query = '{"index":"words of slug","match":"hid"}'
    expect((await call('countDocuments', { collection: 'notes', query })).value).toBe(2)
    expect((await runHere(['get', 'b', '--collection', 'notes', '--dir', at, '--key-file', keyFile])).out).toContain(
      'hides',
    )
  })

  test('a place without a database is refused at once', async () => {
    expect(await runHere(['inspect', '--dir', folder.in('none')])).toMatchObject(refusal(2, 'no database in'))
  })
})
