/** `harmonydb import` reads real exports and joined files alike for keys and for documents. */

import { writeFileSync } from 'node:fs'
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest'
import { openDatabase } from '../../../platform/node/entry.ts'
import { withoutEndMark } from '../../../tools/cli/end-mark.ts'
import { bundle, linesOf, run, runHere, type TemporaryFolder, temporaryFolder } from '../cli-kit.ts'
import { csvOf, importInto, itemsIn, jsonOf, rulesIn, valuesIn } from './import-kit.ts'

let folder: TemporaryFolder
beforeEach(() => {
  folder = temporaryFolder()
})
afterEach(() => folder.remove())

const has = (text: string) => expect.stringContaining(text)
const day = (text: string) => ({ $date: `${text}T00:00:00.000Z` })

async function importTo(target: readonly string[], name: string, text: string, flags: readonly string[]) {
  writeFileSync(folder.in(name), text)
  const where = [...target, '--dir', folder.in('db')]
  const { status, err } = await runHere(['import', folder.in(name), ...where, ...flags])
  const { out } = await runHere(['scan', ...where])
  const rows = linesOf(out).flatMap(line => (line === '' ? [] : [JSON.parse(line.split('\t')[1]!)]))
  return { status, err, rows, values: rows.map(row => row?.v) }
}

describe.each([
  ['keys', []],
  ['documents', ['--collection', 'items']],
])('%s', (_, target) => {
  const imported = (name: string, text: string, ...flags: string[]) =>
    importTo(target, name, text, ['--key', 'id', ...flags])

  test.each<[string[], unknown[]?]>([
    [['Dune', '2666', 'Emma', '"Low"', 'true', '[1]', 'null']],
    [['1.2.3', '1.20', '2.0.0']],
    [['8001', '01067']],
    [
      ['1', '', '2.5', '\\N'],
      [1, undefined, 2.5, null],
    ],
    [
      ['5', '9007199254740993'],
      [{ $bigint: '5' }, { $bigint: '9007199254740993' }],
    ],
  ])('--typed gives %j one type', async (cells, values = cells) => {
    expect(await imported('a.csv', csvOf(cells), '--typed')).toMatchObject({ status: 0, values })
  })

  test('--typed refuses text among numbers, and the options that it names work', async () => {
    const text = csvOf([1, 2, 'n/a'])
    const err = expect.stringMatching(/^line 4: v: .*another --type.*--null "n\/a"/m)
    expect(await imported('a.csv', text, '--typed')).toMatchObject({ status: 1, values: [1, 2], err })
    expect((await imported('a.csv', text, '--typed', '--null', 'n/a')).values).toEqual([1, 2, null])
    expect((await imported('a.csv', text, '--typed', '--type', 'v=string')).values).toEqual(['1', '2', 'n/a'])
  })

  test('columns with one name get distinct names, which --type knows', async () => {
    const text = 'id,km,km,km_2,km,ID\na,1,2,3,4,x\nid,km,km,km_2,km,ID\n'
    expect(await imported('a.csv', text, '--typed', '--type', 'km_4=skip')).toEqual({
      status: 0,
      rows: [{ id: 'a', km: 1, km_3: 2, km_2: 3, ID: 'x' }],
      values: [undefined],
      err: expect.stringMatching(/^line 1: .*"km".*column 3 .*"km_3"/m),
    })
  })

  test.each([
    ['name,v\na,1\nb,2\n', [], 'no column "id"'],
    ['id,v\na,1\nb,2\n', ['--type', 'w=date'], 'no column "w"'],
  ])('a fault in the header of %j is not counted as a record', async (text, flags, cause) => {
    const { status, err, rows } = await imported('a.csv', text, ...flags)
    expect([status, rows, err]).toEqual([1, [], has(`line 1: there is ${cause}`)])
    expect(err).not.toContain('not imported')
  })

  test.each([
    ['a mark and quotes', '\ufeff"id","v"\r\n', '\ufeff"id","v"\r\n'],
    ['a separator in a name', '"a,b",id,v\n', '\ufeff"a,b",id,v\n'],
    ['another case', 'id,v\n', 'ID,V\n'],
    ['Ctrl-Z before it', 'id,v\n', '\u001a\ufeff"id","v"\n'],
    ['a title', '#TYPE Row\nid,v\n', '\ufeff#TYPE Row\nid,v\n'],
    ['a declared separator', 'sep=,\nid,v\n', 'sep=,\nid,v\n'],
    ['only its mark', 'id,v\n', '\ufeff'],
  ])('a second header with %s is skipped', async (_, first, second) => {
    const start = first.includes('a,b') ? 'x,' : ''
    const { status, rows } = await imported('a.csv', `${first}${start}a,1\n${second}${start}b,2\n`, '--typed')
    expect(status).toBe(0)
    expect(rows).toMatchObject([
      { id: 'a', v: 1 },
      { id: 'b', v: 2 },
    ])
  })

  test.each([
    'v,id,w',
    '\ufeff"id","w","v"',
    '\u001aW,V,ID',
    'id,x,v',
    'v,id',
    'id,v,w,x',
    '\ufeffid,x,y',
    'b,3,4w,id,v',
    '"b","3","4"\ufeff"w","id","v"',
    '"b","3","4"w,id,v',
    'b,3,"4,5""w","id","v"',
  ])('the import ends at the second header %j', async header => {
    const { status, rows, err } = await imported('a.csv', `id,v,w\na,1,2\n${header}\nx,b,y\ny,c,z\n`, '--typed')
    expect([status, rows]).toEqual([1, [{ id: 'a', v: 1, w: 2 }]])
    expect(err).toMatch(/line 3: .*second header.*1 record was imported before/)
  })

  test('a row that is joined to the same header is refused, and the import goes on', async () => {
    const { status, rows, err } = await imported('a.csv', 'id,v\n"a","1"\ufeff"id","v"\nb,2\n')
    expect([status, rows, err]).toEqual([1, [{ id: 'b', v: '2' }], has('line 2: ')])
  })

  test('a row with one filled cell is no title', async () => {
    const { status, rows } = await imported('a.csv', ',Report,\nv,id,w\n,a,\n,Report,\nv,id,w\n,b,\n')
    expect([status, rows.map(row => row.id)]).toEqual([0, ['a', 'b']])
  })

  test('a repeated title of several cells is skipped', async () => {
    const head = 'Account,Savings,\nid,v,w\n'
    const { status, rows } = await imported('a.csv', `${head}a,1,2\n${head}b,3,4\n`)
    expect([status, rows.map(row => row.id)]).toEqual([0, ['a', 'b']])
  })

  test('another title above a second header is refused, and a last row is not', async () => {
    const text = 'May,,\nid,v,w\na,1,2\nJune,,\n,,\nid,v,w\nb,3,4\nid,v,w\nc,,\n'
    const { status, rows, err } = await imported('a.csv', text)
    expect([status, rows.map(row => row.id)]).toEqual([1, ['a', 'b', 'c']])
    expect(err).toMatch(/^line 4: .*another title/m)
  })

  test('rows that only resemble the header are stored', async () => {
    const { status, rows } = await imported('a.csv', 'id,v,w\na,w,v\nid,v,x\nv,w,\nw,id,id\n')
    expect([status, rows.length]).toEqual([0, 4])
  })

  test('a single column needs a byte-order mark to show a second header', async () => {
    expect((await imported('a.csv', 'id\na\n\ufeffid\nb\n')).rows).toEqual([{ id: 'a' }, { id: 'b' }])
    expect(await imported('a.csv', 'id\nid\n')).toMatchObject({ rows: { length: 3 }, err: has('second header') })
  })

  test.each([
    ['a.jsonl', '{"id":1,"v":"a"}\n\u001a{"id":2,"v":"b"}\n{"id":3,"v":"c"}\n', ['a', 'c']],
    ['a.jsonl', '{"id":1,"v":"a"}\n{"id":2,"v":"b"}\u001a{"id":3,"v":"c"}\n', ['a']],
    ['a.json', '[{"id":1,"v":"a"}]\n\u001a[{"id":2,"v":"b"},{"id":3,"v":"c"}]', ['a', 'b', 'c']],
    ['a.csv', 'id,v\n\u001a2,b\n3,c\n', ['c']],
    ['a.tsv', 'id\tv\n2\tb\u001a\n3\tc\n', ['c']],
  ])('Ctrl-Z within %s is reported: %j', async (name, text, values) => {
    const err = expect.stringMatching(/^line 2: .*Ctrl-Z/m)
    expect(await imported(name, text)).toMatchObject({ status: 1, values, err })
  })

  test.each([
    ['a.json', '[{"id":1,"v":"a"}]\u001a'],
    ['a.csv', 'id,v\r\n1,a\r\n\u001a\u001a\r\n'],
    ['a.csv', 'id,v\n1,"a"\u001a'],
  ])('Ctrl-Z may end %s: %j', async (name, text) => {
    expect(await imported(name, text)).toMatchObject({ status: 0, values: ['a'] })
  })

  test('Ctrl-Z within quotation marks is text, with a note', async () => {
    const expected = { status: 0, values: ['a\u001ab'], err: has('Ctrl-Z') }
    expect(await imported('a.csv', csvOf(['a\u001ab']))).toMatchObject(expected)
  })

  describe.each([
    ['a.csv', csvOf],
    ['a.jsonl', jsonOf],
  ])('$date in %s', (name, fileOf) => {
    const times = [[{ $date: '2026-02-01T10:00' }], [{ $date: '2026-02-01T10:00+02:00' }], [{ $date: '2026-02-01' }]]
    const others = [[{ $date: '2026-02-01T08:00:00.000Z' }], [day('2026-02-01')]]

    test.each([
      ['utc', '10'],
      ['local', '01'],
    ])('takes --zone %s', async (zone, hour) => {
      vi.stubEnv('TZ', 'Asia/Tokyo')
      onTestFinished(() => void vi.unstubAllEnvs())
      const values = [[{ $date: `2026-02-01T${hour}:00:00.000Z` }], ...others]
      expect(await imported(name, fileOf(times), '--typed', '--zone', zone)).toMatchObject({ status: 0, values })
    })

    test('is refused without a zone, or as other text', async () => {
      const result = await imported(name, fileOf([...times, [{ $date: 'week 9' }]]), '--typed')
      expect(result).toMatchObject({ status: 1, values: others, err: expect.stringMatching(/--zone.*week 9/s) })
    })
  })

  test('dates with dots follow their column', async () => {
    const { values } = await imported('a.csv', csvOf(['05.06.2026', '11.30.2026']), '--type', 'v=date')
    expect(values).toEqual([day('2026-05-06'), day('2026-11-30')])
  })
})

describe.each([csvOf, jsonOf])('dates with dots in %o', fileOf => {
  test.each<[string[], string[], ...string[]]>([
    [
      ['05.06.2026', '11.30.2026'],
      ['2026-05-06', '2026-11-30'],
    ],
    [
      ['05.06.2026', '11/30/2026'],
      ['2026-05-06', '2026-11-30'],
    ],
    [
      ['05.06.2026', '30.11.2026', '11/30/2026'],
      ['2026-06-05', '2026-11-30', '2026-11-30'],
    ],
    [
      ['05.06.2026', '30.11.2026', '11.30.2026'],
      ['2026-11-30', '2026-11-30'],
    ],
    [['05.06.2026', '11.45.2026'], ['2026-06-05']],
    [['05.06.2026', '11.30.2026'], ['2026-06-05'], '--dates', 'dmy'],
  ])('%j are %j', async (days, expected, ...flags) => {
    const rules = rulesIn(folder.path, 'z.object({ id: z.number(), v: z.coerce.date() })')
    const { status, values } = await importInto(folder.path, fileOf(days), [...rules, ...flags])
    expect([status, values]).toEqual([days.length === expected.length ? 0 : 1, expected])
  })
})

test('a date with dots waits for the rest of a pipe', async () => {
  const args = ['import', '-', ...itemsIn(folder.path), '--key', 'id', '--type', 'v=date', '--batch', '1']
  await run((await bundle()).cli, args, { stdin: `${jsonOf(['05.06.2026', '11.30.2026'])}\u001a` })
  expect(await valuesIn(folder.path)).toEqual(['2026-05-06', '2026-11-30'])
})

test('the column "value" has one type with --typed or --type, and is otherwise read as by put', async () => {
  const text = 'key,value\na,Dune\nb,2666\nc,Emma\n'
  expect((await importTo([], 'a.csv', text, ['--typed'])).rows).toEqual(['Dune', '2666', 'Emma'])
  expect((await importTo([], 'a.csv', text, [])).rows).toEqual(['Dune', 2666, 'Emma'])
  expect((await importTo([], 'a.csv', text, ['--type', 'value=string'])).rows).toEqual(['Dune', '2666', 'Emma'])
})

test('--type is refused for the keys of a JSON file', async () => {
  const result = await importTo([], 'a.jsonl', jsonOf([1]), ['--key', 'id', '--type', 'v=string'])
  expect(result).toMatchObject({ status: 2, rows: [], err: has('--type needs --collection') })
})

test('only the last Ctrl-Z is dropped, however the bytes arrive', async () => {
  async function* bytes() {
    for (const byte of Buffer.from('a\u001a\r\nb\n\u001a\n')) yield Uint8Array.of(byte)
  }
  const chunks: Uint8Array[] = []
  for await (const chunk of withoutEndMark(bytes())) chunks.push(chunk)
  expect(Buffer.concat(chunks).toString()).toBe('a\u001a\r\nb\n')
})

test('it skips the idempotency keys of a text backup, and leaves none of its own', async () => {
  await using db = await openDatabase({ name: 'source', storage: 'memory' })
  for (const key of 'ab') await db.put(key, { v: key }, { idempotencyKey: key })
  await db.space('other').put('c', 1, { idempotencyKey: 'c' })
  const text = await new Response(db.export({ format: 'jsonl' })).text()
  const { status, err, values } = await importTo([], 'backup.jsonl', text, [])
  expect([status, values, err.match(/idempotency keys are left out/g)?.length]).toEqual([0, ['a', 'b'], 1])
  const { out } = await runHere(['backup', '--format', 'jsonl', '--dir', folder.in('db')])
  expect([out.includes('"other"'), out.includes('idempotencyKey')]).toEqual([true, false])
})
