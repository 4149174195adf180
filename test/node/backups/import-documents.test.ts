/** `harmonydb import --collection`: each row is stored as meant, or reported with its line. */
import { writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { afterEach, beforeEach, describe, expect, onTestFinished, test } from 'vitest'
import { z } from 'zod'
import { generateSecret } from '../../../platform/node/entry.ts'
import { createHost } from '../../../platform/node/hosting/entry.ts'
import { dateOf } from '../../../tools/cli/csv/dates.ts'
import { importRules } from '../../../tools/cli/rules-file.ts'
import { strict } from '../../support/open-rules.ts'
import {
  bundle,
  initRoom,
  linesOf,
  run,
  runHere,
  startServe,
  type TemporaryFolder,
  temporaryFolder,
} from '../cli-kit.ts'

let folder: TemporaryFolder
beforeEach(() => {
  folder = temporaryFolder()
})
afterEach(() => folder.remove())

const target = () => ['--collection', 'items', '--dir', folder.in('db')]
const withoutRules = ['--key', 'id', '--typed']

function withRules(fields: string, layout = '', end = ''): [string, string] {
  const zod = JSON.stringify(createRequire(import.meta.url).resolve('zod'))
  const steps = JSON.stringify(import.meta.resolve('../../../src/app/collections/migrations/define.ts'))
  const items = `{ key: 'id', schema: z.object({ ${fields} })${end}, ${layout} }`
  writeFileSync(
    folder.in('rules.mjs'),
    `import { z } from ${zod}\nimport { convertDocument } from ${steps}\nexport default { version: 1, strict: true, access: 'guest', collections: { items: ${items} } }`,
  )
  return ['--rules', folder.in('rules.mjs')]
}

async function imported(content: string | Buffer, ...args: string[]) {
  writeFileSync(folder.in('input'), content)
  const { status, err } = await runHere(['import', folder.in('input'), ...target(), ...args])
  const stored = linesOf((await runHere(['scan', '--json', ...target()])).out)
    .filter(Boolean)
    .map(line => JSON.parse(line).document)
  const reports = Object.fromEntries([...err.matchAll(/^line (\d+): (.*)/gm)].map(([, line, text]) => [line, text]))
  return Object.defineProperty({ status, stored, reports, err }, 'err', { enumerable: false })
}

const has = (text: string) => expect.stringContaining(text)
const day = { $date: '2026-02-01T00:00:00.000Z' }
const table = 'id,name,price\n1,"Café\n€",1.5\n\n2,short\n3,Tea,\n'

test.each<[string, string | Buffer, ...string[]]>([
  ['UTF-8 with a mark', `\ufeff${table}`, '--encoding', 'latin1'],
  ['UTF-16 with tabs', Buffer.from(`\ufeff${table.replaceAll(',', '\t')}`, 'utf16le')],
  ['Windows-1252', Buffer.from(table.replace('€', '\x80'), 'latin1'), '--encoding', 'windows-1252'],
  ['decimal commas', `sep=;\n${table.replaceAll(',', ';').replace('.', ',').replace('\n\n', '\n')}`],
  ['carriage returns', table.replace(/\n(?!€)/g, '\r')],
  ['a padded header', table.replace('id,name,price', ' ID ,name ,price,')],
  ['JSON with carriage returns', '{"id":1,"name":"Café\\n€","price":1.5}\r\r\r\r{"id":2\r{"id":3,"name":"Tea"}\r'],
])('reads %s', async (form, content, ...args) => {
  expect(await imported(content, ...withoutRules, ...args)).toEqual({
    status: 1,
    stored: [
      { id: 1, name: 'Café\n€', price: 1.5 },
      { id: 3, name: 'Tea' },
    ],
    reports: { 5: expect.any(String), ...(form === 'decimal commas' && { 3: has('1,5 in "price" is read as 1.5') }) },
  })
})

test('a number among stored dates gets a note, and a text that becomes a date gets none', async () => {
  await imported(JSON.stringify({ id: 1, paid: day, due: day }), '--key', 'id')
  const { err, stored } = await imported('{"id":2,"paid":1767225600,"due":"2026-02-01"}')
  expect(stored[1]).toEqual({ id: 2, paid: 1767225600, due: day })
  expect(err.match(/"\w+" is stored as \w+/g)).toEqual(['"paid" is stored as number'])
})

test('types come from the schema, and without it from the stored documents', async () => {
  const rules = withRules(`id: z.string(), n: z.number().optional(), big: z.bigint(), ok: z.boolean(), at: z.date(),
    tags: z.array(z.number()), note: z.string()`)
  const header = 'id,N,big,ok,at,tags,note\n'
  const first = { id: '007', n: 7, big: { $bigint: '9007199254740993' }, ok: true, at: day, tags: [1], note: '' }
  expect((await imported(`${header}007,07,9007199254740993,TRUE,2026-02-01,[1],`, ...rules)).stored).toEqual([first])
  const rows = [
    '8,,1,0,1.2.2026,[],5',
    'a,x,1,0,1.2.2026,[],',
    'b,1,1,0,1/2/2026,[],',
    'c,9007199254740993,1,0,1.2.2026,[],',
    'd,"1,200",1,0,1.2.2026,[],',
  ]
  for (const args of [[], rules]) {
    const stored = [first, { id: '8', big: { $bigint: '1' }, ok: false, at: day, tags: [], note: '5' }]
    const reports = { 3: has('number'), 4: has('--dates'), 5: has('lose digits'), 6: has('--decimal') }
    expect(await imported(header + rows.join('\n'), ...args)).toEqual({ status: 1, stored, reports })
    const json = '{"id":"8","big":1,"ok":false,"at":"2026-02-01T00:00:00Z","tags":[],"note":"5"}'
    for (const line of [json, `{"id":"8","document":${json}}`])
      expect(await imported(line, ...args)).toEqual({ status: 0, stored, reports: {} })
  }
})

test('a schema neither coerces a cell to another meaning, nor drops it unnoticed', async () => {
  const rules = withRules(`id: z.coerce.number(), n: z.coerce.number(), ok: z.coerce.boolean(),
    rank: z.number().nullable(), size: z.string().transform(text => text.length)`)
  const text = 'id,n,ok,rank,size,other\n1,2,false,,100,\n2,,true,,a,\n3,4,true,NULL,a,x'
  expect(await imported(text, ...rules)).toEqual({
    status: 1,
    stored: [{ id: 1, n: 2, ok: false, rank: null, size: 3 }],
    reports: { 3: has('n: '), 4: has('other=skip') },
  })
  expect((await imported(text, ...rules, '--type', 'other=skip')).stored).toHaveLength(2)
})

/** The field `v` at the top of JSON, in a list within it, and in a list within a cell of CSV. */
const depths = {
  top: { shape: (v: string) => `v: ${v}`, name: 'v', wrap: (fields: object) => fields },
  nested: {
    shape: (v: string) => `a: z.object({ b: z.array(z.object({ v: ${v} })) })`,
    name: 'a.b.v',
    wrap: (fields: object) => ({ a: { b: [fields, fields] } }),
  },
}
const refused = (cause: string) => ({ cause })

describe.each(['top', 'nested', 'cell'] as const)('a value of JSON: %s', depth => {
  const { shape, name, wrap } = depths[depth === 'top' ? 'top' : 'nested']
  test.each<[string, unknown, object, string?]>([
    ['z.number().optional()', null, {}],
    ['z.number().nullish()', null, { v: null }],
    ['z.number().default(7)', null, { v: 7 }],
    ['z.number()', null, refused('null')],
    ['z.coerce.date().optional()', null, {}],
    ['z.coerce.number().default(7)', null, { v: 7 }],
    ['z.coerce.boolean().optional()', null, {}],
    ['z.coerce.number().nullable()', null, { v: null }],
    ['z.coerce.number()', null, refused('missing value')],
    ['z.coerce.string()', null, refused('missing value')],
    ['z.array(z.coerce.number())', [1, null], refused('missing value')],
    ['z.number().nullable().transform(n => n ?? 0)', null, { v: 0 }],
    ['z.coerce.number().optional()', '', {}],
    ['z.string().optional()', '', { v: '' }],
    ['z.coerce.boolean()', 'false', { v: false }],
    ['z.coerce.number()', '2.125', { v: 2.125 }],
    ['z.coerce.number()', '9007199254740993', refused('lose digits')],
    ['z.coerce.date()', '01/02/2026', refused('--dates')],
    ['z.coerce.date()', Date.parse(day.$date), { v: day }],
    ['z.coerce.date()', -86_400_000 * 365, { v: { $date: '1969-01-01T00:00:00.000Z' } }],
    ['z.coerce.date()', Date.parse(day.$date) / 1000, refused('milliseconds')],
    ['z.coerce.date()', Date.parse(day.$date) * 1000, refused('milliseconds')],
    ['z.coerce.date()', 20260201, refused('milliseconds')],
    ['z.coerce.date().nullish()', false, refused('is no date')],
    ['z.union([z.number(), z.string()]).pipe(z.coerce.date())', 1767225600, refused('milliseconds')],
    ['z.number().transform(seconds => new Date(1000 * seconds))', Date.parse(day.$date) / 1000, { v: day }],
    ['z.array(z.date())', ['1 Feb 2026'], { v: [day] }],
    ['z.bigint()', 5, { v: { $bigint: '5' } }],
    ['z.number()', '12.50', { v: 12.5 }],
    ['z.union([z.number(), z.string()])', '5', { v: '5' }],
    ["z.preprocess(v => (v === 'one' ? 1 : v), z.number())", 'one', { v: 1 }],
    ['z.object({})', { extra: 1 }, { v: {} }],
    ['z.object({ x: z.any() }).transform(({ x }) => ({ y: x }))', { x: 1 }, { v: { y: 1 } }],
    ['z.any()', { x: [null, '', '2026-02-01'] }, { v: { x: [null, '', '2026-02-01'] } }],
    ['z.any()', '12.50', { v: 12.5 }, 'number'],
    ['z.any()', ['1', '2'], { v: [1, 2] }, 'number'],
    ['z.any()', 'abc', refused('is no number'), 'number'],
    ['z.any()', ['[1]', 'null', ''], { v: ['[1]', 'null', ''] }, 'json'],
    ['z.coerce.string()', { x: 1 }, refused('is no string')],
    ['z.any().transform(v => JSON.stringify(v))', [1], { v: '[1]' }],
    ['z.any()', 1067, { v: '1067' }, 'string'],
    ['z.any().optional()', 1, {}, 'skip'],
    ['z.date().nullable().catch(null)', '2026-02-01', { v: day }],
    ['z.number().optional().catch(5)', null, {}],
    ['z.number().max(9).catch(0)', 10, refused('fallback')],
    ['z.array(z.date()).catch([])', ['2026-02-01'], refused('fallback')],
    ['z.array(z.date()).catch([])', ['2026-02-01'], { v: [day] }, 'date'],
    ['z.object({ x: z.number(), y: z.number().default(2) }).catch({ x: 1, y: 2 })', { x: 1 }, { v: { x: 1, y: 2 } }],
    ['z.string().nullable()', '\\N', { v: '\\N' }],
    ['z.coerce.date().transform(d => d.toISOString()).optional()', null, {}],
    ['z.array(z.any()).transform(list => list.filter(Boolean))', [1, null], { v: [1] }],
    ['z.array(z.coerce.boolean()).transform(String)', ['no', 'yes'], { v: 'false,true' }],
    ['z.array(z.any()).transform(list => list.length)', [1, null, '5'], { v: 3 }],
    ['z.union([z.array(z.string()), z.string().transform(s => [s])]).transform(String)', ['a'], { v: 'a' }],
    ['z.union([z.number(), z.string()]).nullable().transform(v => Number(v ?? 0))', null, { v: 0 }],
    ["z.string().transform(text => new Date(text + '-01'))", '2026-02', { v: day }],
  ])('%s with %j', async (schema, v, expected, type) => {
    const row: { id: string; a?: object } = { id: 'a', ...wrap({ v }) }
    const text = depth === 'cell' ? `id,a\na,"${JSON.stringify(row.a).replaceAll('"', '""')}"` : JSON.stringify(row)
    const flags = type === undefined ? [] : ['--type', `${name}=${type}`]
    const { stored, err } = await imported(text, ...withRules(`id: z.string(), ${shape(schema)}`), ...flags)
    if ('cause' in expected) expect([stored, err]).toEqual([[], has(`${expected.cause}`)])
    else expect(stored, err).toEqual([{ id: 'a', ...wrap(expected) }])
  })
})

/** Each hides the type or the name of `v`. The last has other fields that differ in each run. */
const disguises = [
  ['.transform(v => [v])', '', 'v'],
  ['', '.transform(({ v, ...rest }) => ({ ...rest, w: [v] }))', 'w'],
  ['', '.transform(({ id, v }) => ({ id, w: [v], r: Math.random(), at: process.hrtime.bigint() }))', 'w'],
] as const

test.each<[string, unknown[], ...string[]]>([
  ['z.coerce.date().optional()', [null, '', '01/02/2026', '1.2.2026', '2026-02-01 10:00', '5', day.$date]],
  ['z.coerce.date()', [null, '01/02/2026', 20260201, Date.parse(day.$date)], '--dates', 'dmy'],
  ['z.coerce.number().default(7)', [null, '', '0', '2.125', '0x10', 'yes', '9007199254740993', ['5']]],
  ['z.coerce.number()', [null, '', '2.125', '1,5'], '--decimal', 'comma'],
  ['z.coerce.bigint()', [null, '', '9007199254740993']],
  ['z.coerce.boolean().default(true)', [null, 'false', 'no', 'true', true, 0, 1, 'maybe']],
  ['z.coerce.string()', [null, '', '2.125', '007', 'true', 5], '--decimal', 'comma'],
  ['z.number().max(9).catch(-1)', ['5', 10, null]],
  ['z.array(z.coerce.date())', [[null], ['1.2.2026'], [...Array(40).fill(day.$date), '01/02/2026']]],
])('a transform does not change how %s reads %j', async (schema, values, ...flags) => {
  const cell = (v: unknown) => (Array.isArray(v) ? JSON.stringify(v) : String(v ?? '')).replaceAll('"', '""')
  const json = values.map((v, id) => JSON.stringify({ id, v })).join('\n')
  for (const text of [json, `id,v\n${values.map((v, id) => `${id},"${cell(v)}"`).join('\n')}`]) {
    const outcome = async (own: string, end: string, name?: string) => {
      folder.remove()
      folder = temporaryFolder()
      const { stored } = await imported(text, ...withRules(`id: z.number(), v: ${schema}${own}`, '', end), ...flags)
      return stored.map(row => [row.id, name === undefined ? row.v : row[name]?.[0]])
    }
    const plain = await outcome('', '')
    expect(plain).not.toEqual([])
    const boxed = (part: string) => part.replaceAll('[v]', 'v === undefined ? [] : [v]')
    for (const [own, end, name] of disguises) expect(await outcome(boxed(own), boxed(end), name), text).toEqual(plain)
  }
})

test('a schema that converts cells gets them as the import reads them', async () => {
  const rules = withRules(`id: z.string(), n: z.preprocess(v => parseFloat(v), z.number()),
    at: z.coerce.date().transform(d => d.toISOString())`)
  const { stored } = await imported(`id;n;at\na;1,5;${Date.parse(day.$date)}`, ...rules)
  expect(stored).toEqual([{ id: 'a', n: 1.5, at: day.$date }])
})

test.each([
  ['.default(draw)', ''],
  ['.default(draw)', '.transform(({ side, ...rest }) => ({ ...rest, team: side }))'],
  ['.optional()', '.transform(({ paid, due, id }) => ({ id, paid, due, side: draw() }))'],
])('a field that is drawn from two values changes no other: %s%s', async (own, end) => {
  const drawing = (code: string) => code.replace(/draw/, "(() => (Math.random() < 0.5 ? 'a' : 'b'))")
  const fields = `id: z.number(), paid: z.coerce.boolean(), due: z.coerce.date().optional(), side: z.string()${own}`
  const rows = Array.from({ length: 80 }, (_, id) => ({ id, paid: 'false', ...(id < 40 ? { due: null } : { x: 1 }) }))
  const { stored } = await imported(JSON.stringify(rows), ...withRules(drawing(fields), '', drawing(end)))
  expect(stored.map(({ id, paid, due }) => [id, paid, due])).toEqual(
    rows.slice(0, 40).map(({ id }) => [id, false, undefined]),
  )
})

test('a field that only fills another one is no unknown field', async () => {
  const end = '.transform(({ id, on, state }) => ({ id, on: on ?? state === "on" }))'
  const rules = withRules('id: z.string(), on: z.boolean().optional(), state: z.any()', '', end)
  expect((await imported('id,state\na,on', ...rules)).stored).toEqual([{ id: 'a', on: true }])
})

test.each<[string, string, unknown, string?]>([
  ['z.string().pipe(z.coerce.date())', '01/02/2026', day],
  ['z.string().pipe(z.coerce.date()).catch(new Date(5))', '01/02/2026', day],
  ['z.string().transform(s => new Date(s).toISOString())', '01/02/2026', day.$date],
  ['z.string().pipe(z.coerce.number())', '1.200', 1200],
  ['z.string().transform(s => parseFloat(s))', '1,5', 1.5],
  ['z.preprocess(v => parseFloat(v), z.number())', '1,5', 1.5],
  ['z.string().length(5).pipe(z.coerce.number())', '1.200', 1.2, 'as 1.2'],
  ['z.string().transform(s => s.slice(0, 10))', '2026-02-01 10:00', '2026-02-01'],
  ['z.string().transform(s => s === "yes")', '5', false],
  ["z.string().toLowerCase().pipe(z.enum(['en', 'de'])).catch('en')", 'EN', 'en', 'fallback'],
  ["z.string().toLowerCase().pipe(z.enum(['en', 'de'])).catch('en').optional()", 'EN', 'en', 'fallback'],
  ["z.enum(['English', 'German']).transform(s => s[0]).catch('E')", 'English', 'E', 'fallback'],
  ["z.string().toLowerCase().pipe(z.enum(['en', 'de'])).catch('en')", 'FR', undefined],
  ['z.coerce.boolean().catch(true)', 'false', false],
])('%s reads the text %s', async (schema, v, expected, note) => {
  const rules = [...withRules(`id: z.string(), v: ${schema}`), '--dates', 'dmy', '--decimal', 'comma']
  for (const text of [`id;v\na;${v}\nb;${v}`, ['a', 'b'].map(id => JSON.stringify({ id, v })).join('\n')]) {
    const { stored, reports } = await imported(text, ...rules)
    expect(stored.map(row => row.v)).toEqual(expected === undefined ? [] : [expected, expected])
    if (expected !== undefined) expect(Object.values(reports)).toEqual(note === undefined ? [] : [has(note)])
  }
})

test('the fallback of a whole document replaces no row', async () => {
  const rules = withRules('id: z.string(), n: z.number()', '', '.catch(() => ({ id: crypto.randomUUID(), n: 0 }))')
  const expected = { status: 1, stored: [{ id: 'a', n: 5 }], reports: { 3: has('fallback') } }
  expect(await imported('\n{"id":"a","n":5}\n{"id":"b"}', ...rules)).toEqual(expected)
  expect(await imported('id,n\na,5\nb,', ...rules, '--type', 'n=number')).toEqual(expected)
})

test.each(['null', 'undefined', '[]', '{}', '0', 'false', 'true', "''", 'new Date(0)'])(
  'the fallback %s changes no valid cell',
  async fallback => {
    const columns = [
      ['z.number()', '36', '0'],
      ['z.bigint()', '36', '9007199254740993'],
      ['z.boolean()', 'yes', 'false'],
      ['z.date()', '2026-02-01', '1970-01-01'],
      ['z.string().trim()', '" a "', '0'],
      ['z.string().nullable()', '36', '\\N'],
      ['z.union([z.number(), z.boolean()])', '1', 'true'],
      ['z.array(z.number())', '[1]', '[]'],
      ['z.object({ x: z.number().optional() })', '"{""x"":1}"', '{}'],
    ]
    const rows = [1, 2].map(id => [id, ...columns.map(column => column[id])])
    const text = [['id', ...columns.map((_, at) => `v${at}`)], ...rows].join('\n')
    const outcome = async (end: string) => {
      folder.remove()
      folder = temporaryFolder()
      return imported(text, ...withRules(`id: z.number(), ${columns.map(([type], at) => `v${at}: ${type}${end}`)}`))
    }
    const plain = await outcome('')
    expect(plain.stored).toHaveLength(2)
    expect(await outcome(`.catch(${fallback})`)).toEqual(plain)
  },
)

describe.each(['\\N', 'NULL', 'null'])('the null mark %s', mark => {
  test.each<[string | undefined, object | undefined, ...string[]]>([
    ['z.string().nullable()', { v: null }],
    ['z.string().optional()', {}],
    ['z.any()', { v: null }],
    ['z.string()', undefined],
    ['z.coerce.string()', undefined],
    [undefined, { v: null }],
    [undefined, { v: null }, '--typed'],
    ['z.string()', { v: mark }, '--type', 'v=string'],
  ])('is never text without a note: %s %j %s', async (schema, missing, ...flags) => {
    const rules = schema === undefined ? ['--key', 'id'] : withRules(`id: z.string(), v: ${schema}`)
    const { stored, reports } = await imported(`id\tv\na\t${mark}\nb\tx\n`, ...rules, ...flags)
    const expected = mark === '\\N' ? missing : { v: mark }
    expect(stored.slice(0, -1)).toEqual(expected === undefined ? [] : [{ id: 'a', ...expected }])
    if (expected === undefined) expect(reports).toEqual({ 2: has('v=string') })
    else expect(reports).toEqual(stored[0].v === mark ? { 2: has('stored as text') } : {})
  })
})

test.each(['z.string()', 'z.coerce.string()'])('a number of JSON keeps its digits in %s', async type => {
  const numbers = ['1.10', '1.1', '1.0', '1', '12E3', '-0', '0.12345678901234567890', '9007199254740993']
  const rules = withRules(`id: z.string(), a: z.object({ n: z.number(), s: z.string(), v: z.array(${type}) })`)
  const a = `{"n":1.10,"s":"\\"2.0","v":[${numbers}]}`
  const row = `{"id":"x","a":${a}}`
  for (const text of [row, `{"id":"x","document":${row}}`, `id,a\nx,"${a.replaceAll('"', '""')}"`])
    expect(await imported(text, ...rules)).toEqual({
      status: 0,
      stored: [{ id: 'x', a: { n: 1.1, s: '"2.0', v: numbers } }],
      reports: {},
    })
})

test('without a schema, JSON keeps its types, except for the dates of stored documents', async () => {
  await imported(JSON.stringify({ id: 1, n: 1, a: [{ at: day }] }), '--key', 'id')
  const { stored, err } = await imported('{"id":1,"n":"5","a":[{"at":"2026-02-01"}],"b":null}', '--type', 'x=date')
  expect(stored).toEqual([{ id: 1, n: '5', a: [{ at: day }], b: null }])
  expect(err).toMatch(/--type "n=number" would convert.*--type "x=date" had no effect/s)
})

test('--typed keeps article numbers, and a last row of sums gets a note', async () => {
  const text = 'id,part,n\na,12E3,1e3\nb,77,0.5\nTotal,,1000.5\n'
  const { stored, reports, err } = await imported(text, ...withoutRules)
  expect(stored.slice(1)).toEqual([
    { id: 'a', part: '12E3', n: 1000 },
    { id: 'b', part: '77', n: 0.5 },
  ])
  expect([reports, err]).toEqual([{ 4: has('"Total"') }, has('part=number')])
  await runHere(['import', folder.in('input'), '--format', 'csv', '--dir', folder.in('keys'), ...withoutRules])
  expect((await runHere(['get', 'a', '--dir', folder.in('keys')])).out).toContain('"part":"12E3","n":1000')
})

test('an id that a spreadsheet has rounded is reported', async () => {
  const expected = { status: 1, stored: [{ id: 'a' }], reports: { 2: has('rounded') } }
  expect(await imported('id\n1.23457E+12\na', '--key', 'id')).toEqual(expected)
})

test('--typed gives a whole column one type', async () => {
  expect(await imported('id,zip,n\n1,01067,1\n2,10115,\n3,1,n/a\n1,2,3\n,1,1', ...withoutRules)).toEqual({
    status: 1,
    stored: [
      { id: 1, zip: '01067', n: 1 },
      { id: 2, zip: '10115' },
    ],
    reports: { 4: has('is no number'), 5: has('same id'), 6: has('missing or empty') },
  })
})

test('--type finds a header in another case, and prices that stay text get a note', async () => {
  const { stored } = await imported('ID,Born,price\n1,2026-02-01,$5', ...withoutRules, '--type', 'born=date')
  expect(stored).toEqual([{ id: 1, Born: day, price: '$5' }])
  const { err } = await runHere(['import', folder.in('input'), ...target(), ...withoutRules])
  expect(err).toContain('"price" is stored as text')
})

test('an empty cell among numbers is also left out of the value of a key', async () => {
  writeFileSync(folder.in('a.csv'), 'id,n,text\na,1,x\nb,,\n')
  await runHere(['import', folder.in('a.csv'), ...withoutRules, '--dir', folder.in('db')])
  expect((await runHere(['get', 'b', '--dir', folder.in('db')])).out).toBe('{"id":"b","text":""}\n')
})

test('every refused row is reported, and the rest of its batch is stored', async () => {
  const rules = withRules('id: z.number(), n: z.number()', "indexes: { n: { on: ['n'], unique: true } }")
  const rows = Array.from({ length: 60 }, (_, id) => `${id},${id < 25 ? 'x' : id === 40 ? 30 : id}`)
  const { status, stored, reports } = await imported(`id,n\n${rows.join('\n')}`, ...rules)
  expect([status, stored.length, Object.keys(reports).length, reports[42]]).toEqual([1, 34, 26, has('UNIQUE')])
  expect(await imported('id,n\n30,0\n1,1', '--if-absent')).toEqual({
    status: 1,
    stored: [{ id: 1, n: 1 }, ...stored],
    reports: { 2: has('EXISTS') },
  })
})

test('a header without the id stores nothing', async () => {
  const { status, stored, err } = await imported('x,y,z\n1,2,3\n4,5,6', ...withoutRules)
  expect([status, stored, err]).toEqual([1, [], has('line 1: there is no column "id"')])
})

test.each([
  ['2026-02-01 10:00:00.5+05:30', {}, '2026-02-01T04:30:00.500Z'],
  ['2/1/2026 12:05 AM', { dates: 'mdy', zone: 'utc' }, '2026-02-01T00:05'],
  ['13/02/2026', {}, '2026-02-13'],
  ['4 Mar 1990', { dates: 'mdy' }, '1990-03-04'],
  ['March 4th, 1990', {}, '1990-03-04'],
  ['04-SEP-1990', {}, '1990-09-04'],
  ['Sun, 04 Mar 1990 10:00:00 GMT', {}, '1990-03-04T10:00'],
  ['Sun Mar 04 1990 10:00:00 GMT+0100 (CET)', {}, '1990-03-04T09:00'],
  ['4-Mar-90', {}, 'four digits'],
  ['31 Feb 1990', {}, 'no valid date'],
  ['2026-02-01 10:00', { zone: 'local' }, new Date(2026, 1, 1, 10).toISOString()],
  ['2026-02-01 10:00', {}, '--zone'],
  ['2026-02-30', {}, 'no valid date'],
  ['1.2.26', {}, 'four digits'],
] as const)('the date %s with %j', (text, options, expected) => {
  const date = dateOf(text, options)!
  expect(date.ok ? date.value.toISOString() : date.error.message).toContain(expected)
})

test.each(['serve', 'host'])('standard input reaches a running %s', async kind => {
  const { cli } = await bundle()
  const rules = withRules('id: z.number(), n: z.number()', "indexes: { n: { on: ['n'], unique: true } }")
  const dir = folder.in('db')
  const where = kind === 'host' ? [...target(), '--room', 'hall'] : target()
  if (kind === 'host') {
    const host = await createHost({ dir, key: generateSecret(), rules: await importRules(rules[1]) })
    onTestFinished(() => host.close())
    await host.rooms.create('hall')
  } else {
    const serve = await startServe(cli, ['--dir', dir])
    onTestFinished(async () => void (await serve.stop()))
  }
  const ended = await run(cli, ['import', '-', ...where, ...rules], { stdin: 'id;n\r\n1;0,5\r\n2;0,5\r\n3;2\r\n' })
  expect(ended).toMatchObject({ status: 1, err: has('line 3: UNIQUE') })
  expect((await runHere(['scan', ...where])).out).toBe('1\t{"id":1,"n":0.5}\n3\t{"id":3,"n":2}\n')
})

test.each(['serve', 'host'])('a running %s checks rows with its own schema', async kind => {
  const rules = withRules(
    "id: z.number(), zip: z.string().length(5), at: z.date(), state: z.string().default('new')",
    "indexes: { zip: { on: ['zip'], unique: true } }",
  )
  const dir = folder.in('db')
  const where = kind === 'host' ? [...target(), '--room', 'hall'] : target()
  const { cli } = await bundle()
  if (kind === 'host') {
    const host = await createHost({ dir, key: generateSecret(), rules: await importRules(rules[1]) })
    onTestFinished(() => host.close())
    await host.rooms.create('hall')
  } else {
    await initRoom(dir, 'hall')
    const serve = await startServe(cli, ['--dir', dir, '--room', 'hall', `--secret=${generateSecret()}`, ...rules])
    onTestFinished(async () => void (await serve.stop()))
  }
  const reports = async (stdin: string, ...args: string[]) =>
    (await run(cli, ['import', '-', ...where, ...args], { stdin })).err.match(/^line .*/gm)
  const rows = ['1,10115,', '2,123,', '3,10117,x', '1,10119,', '4,10115,'].map(row => `${row},2026-02-01\n`)
  expect(await reports(`id,zip,other,at\n${rows.join('')}`)).toEqual(
    ['3: zip', '4: the schema has no field "other"', '5: an earlier row', '6: UNIQUE'].map(has),
  )
  const short = '{"id":5,"zip":"123","at":"2026-02-01"}'
  expect(await reports(short)).toEqual([has('1: zip')])
  expect(await reports(short, ...withRules('id: z.number(), zip: z.string(), at: z.date()'))).toEqual([has('1: zip')])
  const { out } = await runHere(['scan', '--json', ...where])
  expect(JSON.parse(out).document).toEqual({ id: 1, zip: '10115', at: day, state: 'new' })
})

test('a room that the running host has yet to migrate takes rows only with its rules', async () => {
  const [dir, key, room] = [folder.in('db'), generateSecret(), ['--room', 'hall']]
  const items = { key: 'id', schema: z.object({ id: z.string(), name: z.string() }) } as const
  {
    await using former = await createHost({ dir, key, rules: { ...strict, version: 1, collections: { items } } })
    await former.rooms.create('hall')
    await former.use('hall', db => db.collections.items.put({ id: 'a', name: 'Ada' }))
  }
  const rules = withRules(
    'id: z.string(), full: z.string()',
    'migrations: { 2: [convertDocument(({ id, name }) => ({ id, full: name }))] }',
  )
  await using host = await createHost({ dir, key, rules: { ...(await importRules(rules[1])), version: 2 } })
  const statusOf = async (text: string, ...args: string[]) => {
    writeFileSync(folder.in('input'), text)
    return (await runHere(['import', folder.in('input'), ...target(), ...room, ...args])).status
  }
  expect([await statusOf('id,full\nb,Bob'), await statusOf('id,full\nb,Bob', ...rules)]).toEqual([2, 0])
  const stored = () => host.use('hall', db => Reflect.get(db.collections, 'items').find())
  await stored()
  for (const old of ['id,name\nb,Old', '{"id":"b","name":"Old"}']) expect(await statusOf(old)).toBeGreaterThan(0)
  expect(await stored()).toEqual([
    { id: 'a', full: 'Ada' },
    { id: 'b', full: 'Bob' },
  ])
})
