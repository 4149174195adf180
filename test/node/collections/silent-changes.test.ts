/** The warnings for steps and operators that change a value silently, on devices and on hosts. */

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { type } from 'arktype'
import * as v from 'valibot'
import { beforeEach, describe, expect, it, vi } from 'vitest'
import { z } from 'zod'
import {
  addField,
  arrayRemove,
  arrayUnion,
  convertField,
  editText,
  increment,
  keepMutators,
  patch,
  renameField,
} from '../../../src/index.ts'
import { Site } from '../../released/board-site.ts'
import { current } from '../any-build.ts'

type Row = Record<string, unknown>
interface Rows<Result> {
  put(row: Row): Result
  update(id: string, change: Row): Result
}
interface App {
  readonly collections: { readonly rows: Rows<Promise<unknown>> & { find(): Promise<Row[]> } }
  readonly draft: { readonly rows: Rows<{ readonly committed: Promise<unknown> }> }
  close(): Promise<void>
}

const id = z.string()
const loose = z.looseObject({ id })
const collectionsOf = (schema: object, migrations = {}) => ({ rows: { schema, key: 'id', migrations } })

let site: Site
let warnings: string[]
beforeEach(() => {
  site = new Site(mkdtempSync(join(tmpdir(), 'harmonydb-warnings-')))
  warnings = []
  const spy = vi.spyOn(console, 'warn').mockImplementation(text => void (/"rows"/.test(text) && warnings.push(text)))
  return async () => {
    await site.close()
    spy.mockRestore()
    rmSync(site.folder, { recursive: true })
  }
})

async function open(schema: object, migrations = {}, more = {}): Promise<App> {
  const options = {
    name: 'app',
    storage: { dir: site.folder },
    collections: collectionsOf(schema, migrations),
    ...more,
  }
  return (await current.openDatabase(options as never)) as unknown as App
}

function expectWarnings(...parts: string[]): void {
  expect(warnings).toEqual(parts.map(part => expect.stringContaining(part)))
  expect(warnings.join()).not.toContain('secret')
}

describe('a migration', () => {
  const same = (path: string) => convertField(path, value => value)
  const map = z.record(id, z.object({ n: z.int().optional() }))
  const stamped = z.object({ at: z.date() }).transform(() => ({ at: new Date() }))
  const expiring = z.object({ at: z.date() }).transform(() => ({ at: new Date(Date.now() + 60_000) }))
  const rename = renameField('old', 'x')
  it.each<[string, z.ZodType, Row, object, string[]]>([
    [
      'clears values',
      map,
      { x: { secret: { n: 1 } } },
      { 2: [convertField('x.*.n', () => {})] },
      ["convertField('x.*.n') in version 2"],
    ],
    ['converts to null', z.null(), { x: 1 }, { 2: [convertField('x', () => null)] }, []],
    [
      'converts before the rename',
      map,
      { old: {} },
      { 2: [same('x.*.n'), rename] },
      ["before renameField('old', 'x')"],
    ],
    ['has made up for that', map, { old: {} }, { 2: [same('x'), rename], 3: [same('x')] }, []],
    ['reuses a name', z.int(), { old: 1, x: 2 }, { 2: [same('x'), renameField('x', 'y'), rename] }, []],
    ['lacks a star', map, { x: {} }, { 2: [same('x.n')] }, ["write 'x.*.n'"]],
    ['has made up for the star', map, { x: {} }, { 2: [same('x.n')], 3: [same('x.*.n')] }, []],
    ['means one entry', map, { x: {} }, { 2: [same('x.main'), same('x.n.n')] }, []],
    ['keeps times', z.record(id, stamped), { x: { secret: { at: new Date(0) } } }, { 2: [] }, []],
    ['replaces times', z.record(id, expiring), { x: { secret: { at: new Date(0) } } }, { 2: [] }, ['time in "x.*.at"']],
    ['parses times', z.coerce.date(), { x: '2024-01-01T00:00:00Z' }, { 2: [] }, []],
    ['adds times', z.number().default(Date.now), {}, { 2: [] }, []],
  ])('that %s', async (_, x, stored, migrations, parts) => {
    const first = await open(loose)
    for (const id of ['secret 1', 'secret 2']) await first.collections.rows.put({ id, ...stored })
    await first.close()
    const db = await open(z.object({ id, x, y: z.int().optional() }), migrations)
    await db.collections.rows.find().finally(() => db.close())
    expectWarnings(...parts)
  })

  it.each<[string, () => unknown, unknown, boolean]>([
    ['keeps a Date', () => new Date(), new Date(1.5e12), true],
    ['keeps ISO text', () => new Date().toISOString(), '2020-02-02T00:00:00.000Z', true],
    ['keeps text in seconds', () => `${new Date().toISOString().slice(0, 19)}Z`, '2020-02-02T00:00:00Z', true],
    ['keeps milliseconds', Date.now, 1.5e12, true],
    ['keeps seconds', () => Math.round(Date.now() / 1000), 1.5e9, true],
    ['replaces seconds by milliseconds', Date.now, 1.5e9, false],
    ['replaces a number by a Date', () => new Date(), 1.5e12, false],
    ['computes a derived date', () => 1.6e12, 1.5e12, false],
  ])('whose schema sets a time %s', async (_, timeOf, stored, isKept) => {
    const first = await open(loose)
    await first.collections.rows.put({ id: 'a', x: stored })
    await first.close()
    const stamping = z.object({ id, x: z.any(), y: z.int().optional() }).transform(row => ({ ...row, x: timeOf() }))
    const db = await open(stamping, { 2: [] })
    const hasStoredTime = async () => isDeepStrictEqual((await db.collections.rows.find())[0]!.x, stored)
    expect(await hasStoredTime()).toBe(isKept)
    await db.collections.rows.update('a', { y: 1 })
    expect(await hasStoredTime()).toBe(false)
    await db.close()
  })

  it('that adds a field needs no keepMutators', async () => {
    await (await open(loose, { 2: [addField('x', 1)] }, { mutators: { wait() {} } })).close()
    expectWarnings()
  })
})

describe('an operator in a new entry', () => {
  const mapOf = (n: z.ZodType) => z.object({ id, x: z.record(id, z.object({ n })) })
  const [list, pair] = [z.array(z.int()), z.object({ a: z.int(), b: z.int().optional() })]
  it.each<[string, object, unknown, string[]]>([
    ['a number', mapOf(z.int().default(5)), increment(1), ['increment() has found no "x.*.n"']],
    [
      'valibot',
      v.object({ id: v.string(), x: v.record(v.string(), v.object({ n: v.optional(v.number(), 5) })) }),
      increment(1),
      ['"x.*.n"'],
    ],
    ['ArkType', type({ id: 'string', x: { '[string]': { n: 'number = 5' } } }), increment(1), ['"x.*.n"']],
    ['a wrapped default', mapOf(z.int().prefault(5).nullable().pipe(z.int())), increment(1), ['"x.*.n"']],
    ['a fallback', mapOf(z.int().catch(5)), increment(1), []],
    ['zero', mapOf(z.int().default(0)), increment(1), []],
    ['no default', mapOf(z.int()), increment(1), []],
    ['a list', mapOf(list.default([5])), arrayUnion(1), ['arrayUnion()']],
    ['an empty list', mapOf(list.default([])), arrayUnion(1), []],
    ['a list that it would empty', mapOf(list.default([5])), arrayRemove(5), []],
    ['the text that it edits', mapOf(id.default('a')), editText('a', 'b'), []],
    ['an outer default', mapOf(pair.default({ a: 5 })), patch({ a: increment(1) }), ['"x.*.n.a"']],
    ['an object', mapOf(pair.default({ a: 5, b: 5 })), patch({ a: 1 }), ['patch()']],
  ])('with %s', async (_, schema, n, parts) => {
    const db = await open(schema, {}, { storage: 'memory' })
    await db.collections.rows.put({ id: 'a', x: {} })
    for (const key of ['secret 1', 'secret 2'])
      await db.collections.rows.update('a', { x: patch({ [key]: patch({ n }) }) })
    await db.close()
    expectWarnings(...parts)
  })
})

it('a host warns once for all its rooms and users, and reports no error', async () => {
  const rulesOf = (version: number, collections: object) => ({
    rules: {
      version,
      strict: true,
      collections,
      authenticate: (sub: string) => ({ sub, expiresMs: Date.now() + 3_600_000 }),
      access: () => 'guest',
      read: () => ({ rows: true }),
      write: { rows: { collection: 'rows', allow: () => true } },
    } as never,
  })
  const rooms = ['home', 'office']
  const rowsOf = (db: unknown) => (db as App).collections.rows
  const first = await site.host(current, 'host', rulesOf(1, collectionsOf(loose)))
  for (const room of rooms) {
    await first.rooms.create(room)
    await first.use(room, db => rowsOf(db).put({ id: 'a', x: {}, y: 'secret' }))
  }
  await first.close()
  const schema = z.object({ id, x: z.record(id, z.object({ n: z.int().default(5) })), y: id.optional() })
  const collections = collectionsOf(schema, { 2: [convertField('y', () => {}), keepMutators()] })
  const listener = await site.listen()
  const host = await site.host(current, 'host', rulesOf(2, collections), listener)
  for (const room of rooms) await host.use(room, db => rowsOf(db).find())
  const guest = await site.user<App>(current, 'ada', listener, { collections })
  await guest.draft.rows.update('a', { x: patch({ secret: patch({ n: increment(1) }) }) }).committed
  warnings = warnings.filter(text => text.startsWith('harmonydb host'))
  expectWarnings("convertField('y')", '"x.*.n"')
  expect(site.errors).toEqual([])
})
