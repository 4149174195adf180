/** `harmonydb import --collection`: each row is stored as meant, or reported with its line. */
import { writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { afterEach, beforeEach, expect, onTestFinished, test } from 'vitest'
import { z } from 'zod'
import { generateSecret } from '../../platform/node/entry.ts'
import { createHost } from '../../platform/node/hosting/entry.ts'
import { dateOf } from '../../tools/cli/csv/dates.ts'
import { importRules } from '../../tools/cli/rules-file.ts'
import { bundle, linesOf, run, runHere, startServe, type TemporaryFolder, temporaryFolder } from './cli-kit.ts'

let folder: TemporaryFolder
beforeEach(() => {
  folder = temporaryFolder()
})
afterEach(() => folder.remove())

const target = () => ['--collection', 'items', '--dir', folder.in('db')]
const withoutRules = ['--key', 'id', '--typed']

function withRules(fields: string, layout = ''): [string, string] {
  const zod = JSON.stringify(createRequire(import.meta.url).resolve('zod'))
  const items = `{ key: 'id', schema: z.object({ ${fields} }), ${layout} }`
  writeFileSync(
    folder.in('rules.mjs'),
    `import { z } from ${zod}\nexport default { version: 1, collections: { items: ${items} } }`,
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
  return { status, stored, reports }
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
])('reads %s', async (_, content, ...args) => {
  expect(await imported(content, ...withoutRules, ...args)).toEqual({
    status: 1,
    stored: [
      { id: 1, name: 'Café\n€', price: 1.5 },
      { id: 3, name: 'Tea' },
    ],
    reports: { 5: expect.any(String) },
  })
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

test.each([
  ['id,a,a', 'two columns'],
  ['id,ID,a', 'two columns'],
  ['x,y,z', 'no column "id"'],
  ['id,größe,a', '--encoding'],
])('the header %s stores nothing', async (header, cause) => {
  const content = Buffer.from(`${header}\n1,2,3\n4,5,6`, 'latin1')
  expect(await imported(content, ...withoutRules)).toEqual({ status: 1, stored: [], reports: { 1: has(cause) } })
})

test.each([
  ['2026-02-01 10:00:00.5+05:30', {}, '2026-02-01T04:30:00.500Z'],
  ['2/1/2026 12:05 AM', { dates: 'mdy', zone: 'utc' }, '2026-02-01T00:05'],
  ['13/02/2026', {}, '2026-02-13'],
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
    await using former = await createHost({ dir, key, rules: { version: 1, collections: { items } } })
    await former.rooms.create('hall')
    await former.use('hall', db => db.collections.items.put({ id: 'a', name: 'Ada' }))
  }
  const rules = withRules(
    'id: z.string(), full: z.string()',
    'version: 2, migrate: ({ id, name }) => ({ id, full: name })',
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
