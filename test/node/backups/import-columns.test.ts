/** `harmonydb import --collection` decides by the whole column, and notes each doubt. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest'
import { generateSecret } from '../../../platform/node/entry.ts'
import { createHost } from '../../../platform/node/hosting/entry.ts'
import { importRules } from '../../../tools/cli/rules-file.ts'
import { bundle, run, runHere, type TemporaryFolder, temporaryFolder } from '../cli-kit.ts'
import { csvOf, importInto, itemsIn, jsonOf, rulesIn, valuesIn } from './import-kit.ts'

let folder: TemporaryFolder
beforeEach(() => {
  folder = temporaryFolder()
})
afterEach(() => folder.remove())

const imported = (text: string, ...args: string[]) => importInto(folder.path, text, args)
const withField = (v: string) => rulesIn(folder.path, `z.object({ id: z.number(), v: ${v} })`)
const typed = ['--key', 'id', '--typed']
const notesIn = (err: string) => err.split('\n').filter(line => line.includes('"v'))
const has = (text: string) => expect.stringContaining(text)

describe('numbers', () => {
  test.each<[string[], string, unknown[] | 'text', string?]>([
    [['1', '2', '3,10', '4'], ',', 'text', '3,10'],
    [['1', '2', '3,10', '4'], '\t', 'text', '3,10'],
    [['0.5', '1.5', '2,5'], ',', 'text', '2,5'],
    [['0,5', '1,5', '2.5'], ';', 'text', '2.5'],
    [['0.5', '1.5', '+2,5'], ',', 'text', '+2,5'],
    [['1,2', '3,4', '1,2,3'], ';', 'text', '1,2'],
    [['70', '82', '65,5'], ',', [70, 82, 65.5], '65,5'],
    [['3,50', '12,90', '4'], ',', [3.5, 12.9, 4], '3,50'],
    [['1', '2', '3,10'], ';', [1, 2, 3.1], '3,10'],
    [['0.5', '3,100'], ',', [0.5, 3100], '3,100'],
    [['5', '100,200,300'], ',', [5, 100200300], '100,200,300'],
    [['.25', '-.08', '1.5', '.5e-3'], ',', [0.25, -0.08, 1.5, 0.0005], '.25'],
    [[',25', '-,08', '1,5'], ';', [0.25, -0.08, 1.5], ',25'],
    [['.22', '.45', '9mm'], ',', 'text', '.22'],
    [['+1.5', '+2', '-3'], ',', 'text', '+1.5'],
    [['1.', '2.', '(3)'], ',', 'text', '1.'],
    [['NA', 'NA', '0.5'], ',', 'text', '0.5'],
    [['01067', '10115'], ',', 'text'],
  ])('--typed reads %j between %j', async (cells, separator, expected, named) => {
    const { status, values, err } = await imported(csvOf(cells, separator), ...typed)
    expect([status, values, notesIn(err)]).toEqual([
      0,
      expected === 'text' ? cells : expected,
      named ? [has(named)] : [],
    ])
  })

  test('a comma is no decimal mark beside a column with points', async () => {
    const { values, err } = await imported('id,lat,v\n1,47.5,"1,2"\n2,46.25,"2,3"', ...typed)
    expect([values, notesIn(err)]).toEqual([['1,2', '2,3'], [has('v=number')]])
  })

  test.each<[string[], unknown[], string]>([
    [['0.5', '1.5', '3,10'], [0.5, 1.5], 'v=number'],
    [['1', '2', '3,10'], [1, 2, 3.1], '3,10 in "v" is read as 3.1'],
    [['1e3', '2E5'], [1000, 200000], '1e3 in "v" is read as 1000'],
  ])('among stored numbers, %j have one mark', async (cells, expected, note) => {
    await imported(csvOf([7]), ...typed)
    const { values, err } = await imported(csvOf(cells))
    expect([values, notesIn(err)]).toEqual([expected, [has(note)]])
  })

  test.each<[string, unknown[], ...string[]]>([
    ['z.number()', [0.5, 1.5, 3.1]],
    ['z.number()', [0.5, 1.5, 3.1], '--typed'],
    ['z.any()', [0.5, 1.5, 3.1], '--type', 'v=number'],
    ['z.union([z.number(), z.string()])', ['0.5', '1.5', '3,10'], '--typed'],
  ])('%s takes both marks only if it demands numbers: %j %s', async (schema, expected, ...flags) => {
    const { status, values } = await imported(csvOf(['0.5', '1.5', '3,10']), ...withField(schema), ...flags)
    expect([status, values]).toEqual([0, expected])
  })

  test.each(['z.any()', 'z.union([z.number(), z.string()])'])('%s keeps a list as text, with a note', async schema => {
    const { values, err } = await imported(csvOf(['1', '2', '3,10']), ...withField(schema), '--typed')
    expect([values, notesIn(err)]).toEqual([['1', '2', '3,10'], [has('like 3,10')]])
  })

  test('ids such as .5 and .50 stay apart', async () => {
    const text = 'id,v\n.5,a\n.50,b'
    expect((await imported(text, ...typed)).values).toEqual(['a', 'b'])
    const dir = ['--dir', folder.in('keys')]
    await runHere(['import', folder.in('input'), '--format', 'csv', ...dir, ...typed])
    expect((await runHere(['scan', ...dir])).out).toMatch(/"\.5".*"\.50"/s)
  })

  test('the values of keys have fractions without a zero, too', async () => {
    await imported('id,v,sign\n1,.25,+1.5', ...typed)
    const dir = ['--dir', folder.in('keys')]
    const { err } = await runHere(['import', folder.in('input'), '--format', 'csv', ...dir, ...typed])
    expect([(await runHere(['scan', ...dir])).out, err]).toEqual([
      has('"v":0.25,"sign":"+1.5"'),
      has('like +1.5 are numbers'),
    ])
  })
})

const birthdays = ['1970-02-14', '1969-12-24', '1955-02-14', '1984-02-14', '2005-02-14']
const seconds = 1_767_225_600

describe.each([csvOf, jsonOf])('dates in %o', fileOf => {
  test.each([
    ['z.coerce.date()'],
    ['z.coerce.date().transform(date => date.toJSON().slice(0, 10))'],
    ['z.union([z.number(), z.string()]).pipe(z.coerce.date()).optional()'],
    ['z.date()', '--type', 'v=date'],
  ])('%s takes the unit of the column', async (schema, ...flags) => {
    const { status, values, err } = await imported(fileOf(birthdays.map(Date.parse)), ...withField(schema), ...flags)
    const notes = notesIn(err).filter(line => line.includes('other rows'))
    expect([status, values, notes]).toEqual([0, birthdays, [has('1970-02-14')]])
  })

  test.each(['1984-02-14', '2005-02-14'])('--type notes that it takes milliseconds for %s', async day => {
    const { values, err } = await imported(fileOf([Date.parse(day)]), '--key', 'id', '--type', 'v=date')
    expect([values, notesIn(err)]).toEqual([[day], [has(day)]])
  })

  test('a text that is shorter than most milliseconds gets a note', async () => {
    const { values, err } = await imported(fileOf([`${Date.parse('1984-02-14')}`]), ...withField('z.coerce.date()'))
    expect([values, notesIn(err)]).toEqual([['1984-02-14'], [has('1984-02-14')]])
  })

  test('each nested field has its own unit', async () => {
    const rows = [
      { born: [Date.parse('1970-02-14')] },
      { born: [Date.parse('1984-02-14')] },
      { born: [], seen: seconds },
    ]
    const schema = 'z.object({ born: z.array(z.coerce.date()), seen: z.coerce.date().optional() })'
    const { values, err } = await imported(fileOf(rows), ...withField(schema))
    expect([values, err]).toEqual([
      [{ born: ['1970-02-14'] }, { born: ['1984-02-14'] }],
      has('v.seen: 1767225600 is no'),
    ])
  })

  test.each<[unknown[], string[]]>([
    [[seconds, seconds + 1], []],
    [[seconds, seconds + 1, 1000 * seconds], ['2026-01-01']],
    [[1e6 * seconds, 1e6 * seconds], []],
    [[20260201, 20260202], []],
    [['202602011030', '202602021030'], []],
    [['260201103000', '251224180000'], []],
    [['13022026103000', '24122025180000'], []],
    [[seconds, 1000 * seconds], ['2026-01-01']],
    [
      [1e6 * seconds, 1000 * seconds, 1000 * seconds],
      ['2026-01-01', '2026-01-01'],
    ],
    [[true, 1000 * seconds], ['2026-01-01']],
  ])('%j are no milliseconds', async (times, expected) => {
    const { status, values, err } = await imported(fileOf(times), ...withField('z.coerce.date()'))
    expect([status, values, err]).toEqual([1, expected, has('ISO 8601')])
  })

  test.each<[string[], string[], string]>([
    [['01/02/2026', '02/13/2026'], ['2026-01-02', '2026-02-13'], 'month first'],
    [['01/02/2026', '13/02/2026'], ['2026-02-01', '2026-02-13'], 'day first'],
    [['01/02/2026', '13/02/2026', '02/13/2026'], ['2026-02-13', '2026-02-13'], '--dates'],
    [['01/02/2026', '13.2.2026'], ['2026-02-13'], '--dates'],
  ])('%j have the order of the column', async (days, expected, note) => {
    const { values, err } = await imported(fileOf(days), ...withField('z.date()'))
    expect([values, err]).toEqual([expected, has(note)])
  })
})

describe('the row that shows the unit is the last of a large input', () => {
  const days = [...Array<string>(39).fill('1970-02-14'), '1984-02-14']
  const rows = days.map((day, id) => ({ id, v: Date.parse(day), rest: 'x'.repeat(120_000) }))
  const flags = () => [...withField('z.coerce.date()'), '--type', 'rest=skip', '--batch', '2']
  const array = JSON.stringify(rows, null, 1)

  test('in a file', async () => {
    expect(await imported(array, ...flags())).toMatchObject({ status: 0, values: days })
  })

  test.each([
    ['JSON', array],
    ['CSV', ['id,v,rest', ...rows.map(Object.values)].join('\n')],
  ])('in a pipe of %s', async (_, stdin) => {
    const { status } = await run((await bundle()).cli, ['import', '-', ...itemsIn(folder.path), ...flags()], { stdin })
    expect([status, await valuesIn(folder.path)]).toEqual([0, days])
  })
})

describe('a running host', () => {
  async function hostWith(v: string) {
    const rules = await importRules(withField(v)[1])
    const host = await createHost({ dir: folder.in('db'), key: generateSecret(), rules })
    await host.rooms.create('hall')
    return host
  }
  const inHall = (args: readonly string[]) => runHere([...args, '--room', 'hall'])

  test('gets JSON from a pipe that stays open, and its earlier rows count for the unit', async () => {
    await using _ = await hostWith('z.coerce.date()')
    const args = ['import', '-', ...itemsIn(folder.path), '--room', 'hall', '--batch', '1']
    const child = spawn(process.execPath, [(await bundle()).cli, ...args], { stdio: ['pipe', 'ignore', 'ignore'] })
    onTestFinished(() => void child.kill())
    const [first, second] = jsonOf(['1984-02-14', '1970-02-14'].map(Date.parse)).split('\n')
    child.stdin.write(`${first}\n`)
    await vi.waitUntil(async () => (await valuesIn(folder.path, inHall)).length > 0, {
      timeout: 150_000,
      interval: 200,
    })
    child.stdin.end(second)
    expect([(await once(child, 'exit'))[0], await valuesIn(folder.path, inHall)]).toEqual([
      0,
      ['1984-02-14', '1970-02-14'],
    ])
  })

  test('tells a valid value from one that its fallback replaces', async () => {
    await using _ = await hostWith("z.string().min(2).transform(text => text.slice(0, 2)).catch('en').optional()")
    const { values, err } = await importInto(folder.path, csvOf(['en-GB', 'x']), [], inHall)
    expect([values, err]).toEqual([['en'], expect.stringMatching(/^line 3: .*would store its fallback/m)])
  })
})

describe('a valid value whose result is the fallback', () => {
  const short = 'text => text.slice(0, 2)'
  const zod = (z: string) => {
    const field = `${z}.string().min(2).transform(${short}).catch('en')`
    const row = (v: string, end = '') => `${z}.object({ id: ${z}.number(), v: ${v} })${end}`
    return [
      ...['.optional()', '.nullish()', ".default('de').readonly()", '.brand().refine(Boolean)'].map(end =>
        row(field + end),
      ),
      row(`${z}.lazy(() => ${field}.optional())`, '.transform(row => row)'),
      row(`${z}.preprocess(text => text, ${field})`),
      row(`${z}.any().pipe(${field})`),
      row(`${z}.union([${z}.boolean(), ${field}])`),
      `${z}.intersection(${z}.object({ id: ${z}.number() }), ${z}.object({ v: ${field} }))`,
      `${z}.object({ id: ${z}.number() }).catchall(${field})`,
    ]
  }
  const field = `v.fallback(v.pipe(v.string(), v.minLength(2), v.transform(${short})), 'en')`
  const valibot = [
    field,
    `v.optional(${field})`,
    `v.nullish(v.lazy(() => ${field}), 'de')`,
    `v.pipe(v.exactOptional(${field}), v.readonly())`,
    `v.pipe(${field}, v.readonly())`,
    `v.union([v.boolean(), ${field}])`,
  ].map(one => `v.object({ id: v.number(), v: ${one} })`)

  test.each([...zod('z'), ...zod('z3'), ...valibot])('is stored by %s', async schema => {
    const { values, err } = await imported(jsonOf(['de-DE', 'en-GB', 'x']), ...rulesIn(folder.path, schema))
    expect([values, err]).toEqual([['de', 'en'], expect.stringMatching(/^line 3: .*would store its fallback/m)])
    expect(notesIn(err)).toEqual([has('en-GB')])
  })

  test.each([
    `z.object({ id: z.number(), v: z.record(z.string(), z.array(z.string().min(2).transform(${short}).catch('en')).optional()).nullable() })`,
    `v.object({ id: v.number(), v: v.nullable(v.record(v.string(), v.optional(v.array(${field})))) })`,
  ])('is stored within %s', async schema => {
    const { values } = await imported(csvOf([{ a: ['de-DE', 'en-GB'] }, { a: ['x'] }]), ...rulesIn(folder.path, schema))
    expect(values).toEqual([{ a: ['de', 'en'] }])
  })

  test("is stored if the app's function makes the fallback, unless another meaning has an effect", async () => {
    const read = "value => (typeof value === 'number' ? value : value === 'de-DE' ? 'de' : 'en')"
    const rules = rulesIn(folder.path, `ark({ id: 'number', 'v?': ark('unknown').pipe(${read}) })`)
    const { status, values, err } = await imported(csvOf(['de-DE', 'en-GB', '5']), ...rules)
    expect([status, values, notesIn(err)]).toEqual([0, ['de', 'en', 5], [has('en-GB')]])
  })
})

test.each<[string, string, string, ...string[]]>([
  ['z.date()', '01/02/1990', '--dates', '--type', 'v=date'],
  ['z.any()', 'much', 'another --type', '--type', 'v=number'],
  ['z.coerce.boolean()', 'off', 'true or false'],
  ['z.number().catch(0)', 'much', 'the fallback itself'],
])('%s refuses %s, and names the fix', async (schema, cell, fix, ...flags) => {
  const { values, err } = await imported(csvOf([cell]), ...withField(schema), ...flags)
  expect([values, err]).toEqual([[], has(fix)])
  expect(err).not.toContain('null mark')
})

test('a nested field that the schema lacks gets one note', async () => {
  const { status, err } = await imported(jsonOf([{ extra: 1 }, { extra: 'x' }]), ...withField('z.object({})'))
  expect([status, notesIn(err)]).toEqual([0, [has('"v.extra" is left out')]])
})
