/** `harmonydb import` of files from editors, Windows, spreadsheets and other databases. */
import { writeFileSync } from 'node:fs'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { openDatabase } from '../../../platform/node/entry.ts'
import { type Ended, runHere, type TemporaryFolder, temporaryFolder } from '../cli-kit.ts'

let folder: TemporaryFolder
beforeEach(() => {
  folder = temporaryFolder()
})
afterEach(() => folder.remove())

interface Imported extends Ended {
  readonly entries: readonly (readonly [unknown, unknown])[]
}

async function imported(name: string, content: string | Uint8Array, ...options: string[]): Promise<Imported> {
  const file = folder.in(name)
  const dir = folder.in('db')
  writeFileSync(file, content)
  const ended = await runHere(['import', file, '--dir', dir, ...options])
  await using db = await openDatabase({ name: 'db', storage: { dir } })
  return { ...ended, entries: (await db.scan().toArray()).map(({ key, value }) => [key, value] as const) }
}

const cities = [
  { key: ['city', 1], value: { name: 'Zürich', tags: ['a', '}'] } },
  { key: ['city', 2], value: { name: 'Łódź "2"', tags: [] } },
]
const entries = cities.map(({ key, value }) => [key, value])
const [first = '', second = ''] = cities.map(city => JSON.stringify(city))
const lines = `${first}\n${second}\n`
const utf16 = (text: string): Buffer => Buffer.from(text, 'utf16le')

describe('JSON', () => {
  const forms: Readonly<Record<string, string | Uint8Array>> = {
    'JSON lines': lines,
    'a byte-order mark and CRLF': `\ufeff${lines.replaceAll('\n', '\r\n')}`,
    'UTF-16 with a mark': utf16(`\ufeff${lines}`),
    'big-endian UTF-16': utf16(`\ufeff${lines}`).swap16(),
    'an array': JSON.stringify(cities),
    'an indented array': JSON.stringify(cities, null, 2),
    'indented records': cities.map(city => JSON.stringify(city, null, '\t')).join('\n'),
    'lines with commas': `${first},\n${second},\n`,
    'carriage returns alone': lines.replaceAll('\n', '\r'),
    'records without anything between them': first + second,
    'a no-break space and Ctrl-Z at the end': `${first}\u00a0\n${second}\n\u001a`,
  }
  for (const [form, content] of Object.entries(forms)) {
    test(`reads ${form}`, async () => {
      expect(await imported('cities.json', content)).toMatchObject({ status: 0, entries })
    })
  }

  test('reads any objects by the fields that are their key', async () => {
    const people = [
      { country: 'ch', id: 7, name: 'Ada' },
      { country: 'ch', id: 8, name: 'Bo' },
    ]
    const options = ['--key', 'country', '--key', 'id', '--prefix', 'person']
    expect(await imported('people.json', JSON.stringify(people), ...options)).toMatchObject({
      status: 0,
      entries: people.map(person => [['person', person.country, person.id], person]),
    })
  })

  test('keeps 64-bit integers apart, in keys and in values', async () => {
    const ids = ['1610521604143693811', '1610521604143693812', '-9007199254740993']
    const content = ids.map(id => `{"key":["post",${id}],"value":{"id":${id},"text":"${id}"}}`).join('\n')
    const { status, entries: found } = await imported('posts.jsonl', content)
    expect(status).toBe(0)
    expect(new Map(found.map(([key, value]) => [String(key), value]))).toEqual(
      new Map(ids.map(id => [`post,${id}`, { id: BigInt(id), text: id }])),
    )
    expect((await runHere(['get', `["post",${ids[0]}]`, '--dir', folder.in('db')])).out).toContain(`"text":"${ids[0]}"`)
  })

  test('a number too large for a double is refused with its line', async () => {
    const { status, err } = await imported('a.jsonl', `${first}\n{"key":"a","value":1e400}\n`)
    expect({ status, err }).toMatchObject({ status: 1, err: expect.stringMatching(/^line 2: .*1e400.*too large/m) })
  })

  test('gives documents with fields like $schema and $set back unchanged', async () => {
    const documents = [
      '{"$schema":"https://json-schema.org/draft/2020-12/schema","type":"object"}',
      '{"$set":{"name":"Ada"},"$inc":{"n":1}}',
      '{"$set":{"name":"Ada"}}',
      '{"$ref":"#/a"}',
      '{"at":{"$date":{"$numberLong":"5"}}}',
    ]
    for (const [n, text] of documents.entries()) {
      expect((await imported('a.jsonl', `{"key":${JSON.stringify([`${n}`])},"value":${text}}`)).status).toBe(0)
      expect((await runHere(['get', `${n}`, '--dir', folder.in('db')])).out).toBe(`${text}\n`)
    }
  })
})

describe('a file of another form gets one message, with the cause', () => {
  const rows = Array.from({ length: 500 }, (_, id) => ({ id, name: 'Zürich' }))
  const json = (records: readonly object[]): string => records.map(one => JSON.stringify(one)).join('\n')
  const forms: Readonly<Record<string, [name: string, content: string | Uint8Array, cause: RegExp]>> = {
    'records without a key': ['a.jsonl', json(rows), /line 1: .*"key".*--key id/],
    'three of them': ['a.jsonl', json(rows.slice(0, 3)), /^line 1: .*"key".*--key id/],
    'CSV without a key': ['a.csv', 'id,name\n1,a\n2,b\n', /line 1: .*header has: id, name.*--key id/],
    'a truncated array': ['a.json', `[${first.slice(0, -5)}`, /line 1: .*no end.*truncated/],
  }
  for (const [form, [name, content, cause]] of Object.entries(forms)) {
    test(form, async () => {
      const { status, err, entries: found } = await imported(name, content)
      expect({ status, found }).toEqual({ status: 1, found: [] })
      expect(err).toMatch(cause)
      expect([...err.matchAll(/\bline \d+: /g)]).toHaveLength(1)
    })
  }
})

describe('CSV', () => {
  test('reads what spreadsheets write: a mark, semicolons, quotes, line ends in cells, empty rows', async () => {
    const content = '\ufeffid;name;note;\r\n01;"Ada; ""A""";"two\nlines";\r\n;;;\r\n02;Bo;;\r\n'
    expect(await imported('people.csv', content, '--key', 'id')).toMatchObject({
      status: 0,
      entries: [
        [['01'], { id: '01', name: 'Ada; "A"', note: 'two\nlines' }],
        [['02'], { id: '02', name: 'Bo', note: '' }],
      ],
    })
  })

  test('--typed reads numbers, but no number with a leading zero', async () => {
    const content = 'id\tzip\tpaid\n10\t01234\ttrue\n9\t8001\tfalse\n'
    expect(await imported('people.tsv', content, '--key', 'id', '--typed')).toMatchObject({
      status: 0,
      entries: [
        [[9], { id: 9, zip: '8001', paid: false }],
        [[10], { id: 10, zip: '01234', paid: true }],
      ],
    })
  })

  test('with the columns key and value, reads them as the command line does', async () => {
    const content = 'key,value\n"[""a"",1]","{""b"":2}"\nplain,text\n'
    expect((await imported('export', content, '--format', 'csv')).entries).toEqual([
      [['a', 1], { b: 2 }],
      [['plain'], 'text'],
    ])
  })

  test('reads carriage returns alone, spaces after separators, and a header in another case', async () => {
    const content = 'ID, name\r1, "Jr., Bo"\r2, Ada\r'
    expect(await imported('people.csv', content, '--key', 'id')).toMatchObject({
      status: 0,
      entries: [
        [['1'], { ID: '1', name: 'Jr., Bo' }],
        [['2'], { ID: '2', name: 'Ada' }],
      ],
    })
  })

  test('refuses rows without a key, which would all become one record', async () => {
    const { status, err, entries: found } = await imported('people.csv', 'id,unit\n,kg\n1,a\n ,b\n', '--key', 'id')
    expect({ status, found }).toEqual({ status: 1, found: [[['1'], { id: '1', unit: 'a' }]] })
    expect([...err.matchAll(/^line (\d): .*"id" is empty/gm)].map(([, line]) => line)).toEqual(['2', '4'])
  })

  test('reports rows that do not fit the header, and quotes that are never closed', async () => {
    const content = 'id,name\n1,a\n2\n3,c,surplus\n4,"open\n'
    const { status, err, entries: found } = await imported('people.csv', content, '--key', 'id')
    expect(status).toBe(1)
    expect(found).toHaveLength(1)
    expect([...err.matchAll(/^line (\d): /gm)].map(([, line]) => line)).toEqual(['3', '4', '5'])
  })
})

/** The cells of one column, in the order of the keys. */
const column = ({ entries }: Imported, name: string): unknown[] =>
  entries.map(([, row]) => (row as Record<string, unknown>)[name])

describe('quotation marks', () => {
  test.each([
    ['at the start of cells', ['"Hi" she said', '"Open', 'plain', '7"']],
    ['that would join three rows', ['"Open', 'plain', '7"']],
    ['that would enclose a cell, beside a bare one', ['"Heroes"', '7" single']],
    ['that are never closed', ['"Open', 'plain']],
  ])('between tabs are text: %s', async (_, titles) => {
    const content = `id\ttitle\n${titles.map((title, id) => `${id}\t${title}\n`).join('')}`
    const result = await imported('a.tsv', content, '--key', 'id')
    expect([result.status, column(result, 'title')]).toEqual([0, titles])
    expect(result.err).toMatch(/plain text.*--quotes on/)
  })

  test('between tabs enclose cells where a spreadsheet has written them', async () => {
    const result = await imported(
      'a.tsv',
      'id\ttitle\r\n1\t"7"" single"\r\n2\t"two\nlines\tand"\r\n3\t"a, b"\r\n',
      '--key',
      'id',
    )
    expect([result.status, column(result, 'title')]).toEqual([0, ['7" single', 'two\nlines\tand', 'a, b']])
  })

  test.each([
    ['on', ['Heroes']],
    ['off', ['"Heroes"']],
  ])('--quotes %s decides', async (use, titles) => {
    const result = await imported('a.tsv', 'id\ttitle\n1\t"Heroes"\n', '--key', 'id', '--quotes', use)
    expect(column(result, 'title')).toEqual(titles)
  })

  test('a stray one between commas costs its own row, and no other', async () => {
    const content =
      'id,title\n1,"Open\n2,plain\n3,"a, b"\n4,"Hi" she said\n5,7" single\n6,"padded"  \n7,"Open\n8,last\n'
    const result = await imported('a.csv', content, '--key', 'id')
    expect([result.status, column(result, 'title')]).toEqual([1, ['plain', 'a, b', '7" single', 'padded', 'last']])
    expect([...result.err.matchAll(/^line (\d): .*--quotes off/gm)].map(([, line]) => line)).toEqual(['2', '5', '8'])
  })

  test('a cell that may have swallowed rows gets a note', async () => {
    const { status, err } = await imported('a.csv', 'id,title\n1,"Open\n2,plain\n3,7"\n', '--key', 'id')
    expect({ status, err }).toMatchObject({ status: 0, err: expect.stringMatching(/^line 2: .*--quotes off/m) })
  })

  test('line ends within them stay as they are', async () => {
    const texts = ['a\r\nb', 'a\rb', 'a\n\nb']
    const content = `id,text\r\n${texts.map((text, id) => `${id},"${text}"\r\n`).join('')},late\r\n`
    const result = await imported('a.csv', content, '--key', 'id')
    expect(column(result, 'text')).toEqual(texts)
    expect(result.err).toMatch(/^line 9: .*empty/m)
  })
})

describe('nothing is left out without a word', () => {
  test.each([
    ['a.csv', 'name,city\nKim,Oslo\nLee,Rome\nKim,Graz\n', ['--key', 'name', '--batch', '1'], 4],
    ['a.jsonl', '{"key":"Kim","value":1}\n{"key":"Lee","value":2}\n{"key":["Kim"],"value":3}\n', [], 3],
  ])('records with the same key in %s', async (name, content, options, line) => {
    const { status, out, err, entries: found } = await imported(name, content, '--json', ...options)
    expect([status, found.length, JSON.parse(out).replaced]).toEqual([0, 2, 1])
    expect(err).toContain(`line ${line}: replaces an earlier record with the same key, ["Kim"]`)
  })

  test('the lines of a backup that have no key', async () => {
    const result = await imported('a.jsonl', '{"empty":true}\n{"blocked":"shop:ada","value":5}\n')
    expect(result).toMatchObject({ status: 0, entries: [], err: expect.stringMatching(/^line 2: .*blocked.*restore/m) })
  })

  test('the line of a timer', async () => {
    const result = await imported('a.jsonl', '{"timer":"t","value":{"name":"a","atMs":1,"key":"k","tries":0}}\n')
    expect(result).toMatchObject({ status: 0, entries: [], err: expect.stringMatching(/^line 1: a timer.*restore/m) })
  })

  test('equal keys in two spaces are not the same', async () => {
    const { out } = await imported('a.jsonl', '{"key":"a","value":1}\n{"space":"s","key":"a","value":2}\n', '--json')
    expect(JSON.parse(out)).toMatchObject({ imported: 2, replaced: 0 })
  })

  test.each([
    ['a.csv', 'stage,key,value\nlive,a,1\nlive,b,2\n'],
    ['a.jsonl', '{"stage":"live","key":"a","value":1,"version":"1"}\n{"stage":"live","key":"b","value":2}\n'],
  ])('fields beside key and value in %s', async (name, content) => {
    const { status, err, entries: found } = await imported(name, content)
    expect([status, found.map(([, value]) => value)]).toEqual([0, [1, 2]])
    expect(err.match(/^line .*/gm)).toEqual([expect.stringMatching(/^line 1: .* not: stage; --key/)])
  })

  test.each([
    ['padded with separators', 'Stock;;\r\n;;\r\n', 'Stock'],
    ['with a comma', 'Stock, March\n\n', 'Stock, March'],
    ['with the name of a column', 'id;77\n', 'id;77'],
    ['with an open quote', 'sep=;\n"Stock\n', 'no closing quote'],
  ])('a title %s', async (_, title, named) => {
    const { status, err, entries: found } = await imported('a.csv', `${title}id;name;n\n1;lamp;3\n`, '--key', 'id')
    expect({ status, found }).toEqual({ status: 0, found: [[['1'], { id: '1', name: 'lamp', n: '3' }]] })
    expect(err.match(/^line .*/gm)).toEqual([expect.stringContaining(named)])
  })

  test('the header again, in files that were joined', async () => {
    const result = await imported('a.csv', '\ufeffid,name\n1,a\n\ufeffid,name\n2,b\n\u001a', '--key', 'id')
    expect([result.status, column(result, 'name')]).toEqual([0, ['a', 'b']])
    expect(result.err).toMatch(/^line 3: .*repeats the header/m)
  })

  test('each of the refused rows before the first good one', async () => {
    const { err } = await imported('a.csv', 'id,name\n,a\n,b\n3,c,surplus\n4,d\n', '--key', 'id')
    expect([...err.matchAll(/^line (\d): /gm)].map(([, line]) => line)).toEqual(['2', '3', '4'])
  })
})

describe('--typed', () => {
  const typed = (separator: string, cells: readonly string[], ...options: string[]): Promise<Imported> => {
    const rows = cells.map((cell, id) => `${id}${separator}"${cell}"\n`)
    return imported('a.csv', `id${separator}n\n${rows.join('')}`, '--key', 'id', '--typed', ...options)
  }

  test.each<[string, string[], string[], unknown[], RegExp | undefined]>([
    [',', ['TRUE', 'False', 'true', 'NULL'], [], [true, false, true, null], undefined],
    [',', ['1.200', '0.5'], [], [1.2, 0.5], undefined],
    [',', ['47.376', '46.200'], [], [47.376, 46.2], /47.376 .* decimal point/],
    [',', ['1,200.50', '1,200', '7'], [], [1200.5, 1200, 7], /1,200.50 .* read as 1200.5;/],
    [';', ['1.200', '12,5', '1.200,25', '1 200', '-3'], [], [1200, 12.5, 1200.25, 1200, -3], /1.200 .* read as 1200/],
    [';', ['1,2', '4,5,6'], [], ['1,2', '4,5,6'], /as text.* 1,2 .*--type/],
    [',', ['12,5'], [], [12.5], /12,5 .* read as 12.5/],
    [',', ['5', '6', ''], [], [5, 6, undefined], undefined],
    [',', ['$5', '$6'], [], ['$5', '$6'], /as text.*currency/],
    [',', ['−0.5', '１２'], [], [-0.5, 12], undefined],
    [',', ['1.200', '12,5'], ['--decimal', 'comma'], [1200, 12.5], undefined],
    [';', ['1.200', '1,200'], ['--decimal', 'point'], [1.2, 1200], undefined],
    [';', ['9.007.199.254.740.993'], ['--decimal', 'comma'], [9007199254740993n], undefined],
  ])('between "%s" reads %j %j', async (separator, cells, options, values, note) => {
    const result = await typed(separator, cells, ...options)
    expect([result.status, column(result, 'n')]).toEqual([0, values])
    expect(result.err.match(/^line .*/gm)).toEqual(note === undefined ? null : [expect.stringMatching(note)])
  })

  test.each(['id,price,n\n1,"1,234.5","1,200"\n', 'id;price;n\n1;1 234,5;1 200\n', 'id;price;n\n1;1234,5;1.200\n'])(
    'a column follows the notation of the others: %j',
    async content => {
      const { entries: found } = await imported('a.csv', content, '--key', 'id', '--typed')
      expect(found).toEqual([[[1], { id: 1, price: 1234.5, n: 1200 }]])
    },
  )

  test.each([
    [['5', '6', '$7'], [5, 6], /^line 4: n: "\$7" is no number/m],
    [['1,200'], [], /^line 2: n: 1,200 can be .*--decimal/m],
  ])('refuses the last of %j', async (cells, values, cause) => {
    const result = await typed(',', cells)
    expect([result.status, column(result, 'n'), result.err]).toEqual([1, values, expect.stringMatching(cause)])
  })

  test.each([',', ';', '\t'])('between %j refuses a number that has two readings', async separator => {
    const result = await typed(separator, ['950', '1.200'])
    expect([result.status, column(result, 'n')]).toEqual([1, [950]])
    expect(result.err).toMatch(/^line 3: n: 1.200 can be 1.2 or 1200; .*--decimal/m)
  })
})
