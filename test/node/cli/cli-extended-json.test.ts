/** `harmonydb import` reads the files of mongoexport, and leaves its own formats literal. */
import { writeFileSync } from 'node:fs'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { parseRecord } from '../../../tools/cli/import-records.ts'
import { linesOf, runHere, type TemporaryFolder, temporaryFolder } from '../cli-kit.ts'

const oid = '65a1b2c3d4e5f60718293a4b'
const uuid = '00112233-4455-6677-8899-aabbccddeeff'

describe('a value', () => {
  const options = { format: 'json', keyFields: ['id'], prefix: [], typed: false, quotes: 'auto' } as const
  function read(json: string) {
    const notes: string[] = []
    const record = parseRecord(`{"id":1,"in":[{"a":${json}}]}`, options, note => notes.push(note))
    return record.ok ? { value: Object(record.value.value).in[0].a, notes } : record.error.message
  }

  test.each<[string, unknown]>([
    [`{"$oid":"${oid}"}`, oid],
    ['{"$symbol":"red"}', 'red'],
    [`{"$uuid":"${uuid}"}`, uuid],
    ['{"$binary":{"base64":"ABEiM0RVZneImaq7zN3u/w==","subType":"04"}}', uuid],
    ['{"$binary":{"subType":"0","base64":"AQI="}}', Uint8Array.of(1, 2)],
    ['{"$type":"00","$binary":""}', Uint8Array.of()],
    ['{"$numberInt":"-7"}', -7],
    ['{"\\u0024numberLong":"9007199254740991"}', 2 ** 53 - 1],
    ['{"$numberLong":"-9007199254740993"}', -9007199254740993n],
    ['{"$numberDouble":"1.2345678921232E+18"}', 1.2345678921232e18],
    ['{"$numberDouble":"-0.0"}', -0],
    ['{"$numberDouble":"-Infinity"}', -Infinity],
    ['{"$numberDecimal":"NaN"}', Number.NaN],
    ['{"$numberDecimal":"19.990"}', 19.99],
    ['{"$numberDecimal":"-1.20E-7"}', -1.2e-7],
    ['{"$numberDecimal":"0E-6176"}', 0],
    ['{"$numberDecimal":"12345678901234567890"}', 12345678901234567890n],
    ['{"$date":{"$numberLong":"-86400000"}}', new Date('1969-12-31')],
    ['{"$date":{"$numberLong":"253402300800000"}}', new Date('+010000-01-01')],
    ['{"$date":"2020-02-29T01:00:00.5+0100"}', new Date('2020-02-29T00:00:00.500Z')],
    ['{"$undefined":true}', undefined],
    [`{"$ref":"users","$id":{"$oid":"${oid}"}}`, { $ref: 'users', $id: oid }],
    ['{"$oid":"any","more":1}', { $oid: 'any', more: 1 }],
    ['{"$object":[["$numberInt","1"]]}', { $numberInt: '1' }],
    ['{"$bigint":"1"}', 1n],
  ])('%s is read exactly', (json, value) => {
    expect(read(json)).toEqual({ value, notes: [] })
  })

  test.each([
    '{"$timestamp":{"t":1,"i":2}}',
    '{"$regularExpression":{"pattern":"^a","options":"i"}}',
    '{"$regex":"^a","$options":"i"}',
    '{"$code":"f()"}',
    '{"$minKey":1}',
  ])('%s stays as it is, with a note', json => {
    expect(read(json)).toEqual({ value: JSON.parse(json), notes: [expect.stringContaining('"in.a"')] })
  })

  test('the subtype of bytes is not dropped in silence', () => {
    const notes = [expect.stringContaining('subtype 80')]
    expect(read('{"$binary":{"base64":"AQ==","subType":"80"}}')).toEqual({ value: Uint8Array.of(1), notes })
  })

  test.each([
    ['{"$numberDecimal":"0.12345678901234567890"}', '--type "in.a=string"'],
    ['{"$numberDecimal":"1E+400"}', 'would change'],
    ['{"$numberDecimal":"1E-400"}', 'would change'],
    ['{"$date":{"$numberLong":"9223372036854775807"}}', 'range'],
    ['{"$date":{"$numberLong":""}}', 'no valid value'],
    ['{"$numberLong":"1.5"}', 'no valid value'],
    ['{"$numberDouble":"1.5abc"}', 'no valid value'],
    ['{"$numberDouble":"1e999"}', 'no valid value'],
    ['{"$oid":"65a1"}', 'no valid value'],
    ['{"$binary":{"base64":"AQ=="}}', 'no valid value'],
    ['{"$binary":{"base64":"?","subType":"00"}}', 'invalid'],
  ])('%s is refused', (json, cause) => {
    expect(read(json)).toContain(cause)
  })
})

describe('a file', () => {
  let folder: TemporaryFolder
  beforeEach(() => {
    folder = temporaryFolder()
  })
  afterEach(() => folder.remove())

  const harmonydb = (dir: string, ...args: string[]) => runHere([...args, '--dir', folder.in(dir)])
  function load(dir: string, name: string, text: string, ...flags: string[]) {
    writeFileSync(folder.in(name), text)
    return harmonydb(dir, 'import', folder.in(name), ...flags)
  }
  const values = async (dir: string, ...flags: string[]) =>
    linesOf((await harmonydb(dir, 'scan', ...flags)).out).map(line => JSON.parse(line.split('\t')[1]!))
  const people = ['--collection', 'people']

  const _id = { $oid: oid }
  const born = { $date: { $numberLong: '-86400000' } }
  const stored = { _id: oid, born: { $date: '1969-12-31T00:00:00.000Z' }, age: 57 }

  test.each([[[]], [people]])('is the same in the canonical and the relaxed form, with %j', async flags => {
    const canonical = JSON.stringify([{ _id, born, age: { $numberInt: '57' } }], null, 2)
    for (const [dir, text] of Object.entries({ canonical, relaxed: JSON.stringify({ _id, born, age: 57 }) })) {
      expect(await load(dir, 'in.json', text, '--key', '_id', ...flags)).toMatchObject({ status: 0 })
      expect(await values(dir, ...flags)).toEqual([stored])
    }
  })

  test('reports a decimal that would change, and --type keeps or skips it', async () => {
    const amounts = ['1.10', '0.10000000000000000001']
    const text = amounts.map((amount, id) => JSON.stringify({ id, sum: { $numberDecimal: amount } })).join('\n')
    const flags = [...people, '--key', 'id']
    expect(await load('a', 'in.json', text, ...flags)).toMatchObject({
      status: 1,
      err: expect.stringContaining('line 2'),
    })
    expect(await values('a', ...people)).toEqual([{ id: 0, sum: 1.1 }])
    for (const [type, sums] of Object.entries({ string: amounts, skip: [undefined, undefined] })) {
      expect(await load(type, 'in.json', text, ...flags, '--type', `sum=${type}`)).toMatchObject({ status: 0 })
      expect((await values(type, ...people)).map(({ sum }) => sum)).toEqual(sums)
    }
  })

  test('is read in a cell of CSV, and in a collection of keys and values', async () => {
    const cell = `"${JSON.stringify({ born }).replaceAll('"', '""')}"`
    await load('a', 'in.csv', `id,life\n1,${cell}`, '--key', 'id', '--type', 'life=json')
    await load('a', 'in.json', JSON.stringify({ _id, key: 'x', value: { life: { born } } }))
    expect(await values('a')).toMatchObject(Array(2).fill({ life: { born: stored.born } }))
  })

  test('stays literal if HarmonyDB has written it', async () => {
    const value = { id: 'a', _id, born, n: { $numberLong: '7' } }
    await harmonydb('keys', 'put', 'a', JSON.stringify(value))
    await harmonydb('keys', 'backup', folder.in('all.jsonl'))
    await harmonydb('imported', 'import', folder.in('all.jsonl'))
    await harmonydb('restored', 'restore', folder.in('all.jsonl'))
    await load('documents', 'in.json', JSON.stringify({ id: 'a', document: value }), ...people, '--key', 'id')
    const copies = [await values('imported'), await values('restored'), await values('documents', ...people)]
    expect(copies).toEqual(Array(3).fill([value]))
  })
})
