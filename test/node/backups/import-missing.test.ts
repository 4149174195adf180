/** `--null` and `--pad-rows`, and the refusals and notes that name a way to import a file. */
import { writeFileSync } from 'node:fs'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { linesOf, runHere, temporaryFolder } from '../cli-kit.ts'
import { csvOf, importInto, rulesIn } from './import-kit.ts'

let folder: ReturnType<typeof temporaryFolder>
beforeEach(() => {
  folder = temporaryFolder()
})
afterEach(() => folder.remove())

const load = (text: string, ...flags: string[]) => importInto(folder.path, text, ['--key', 'id', '--typed', ...flags])
const saying = (status: number, text: string) => ({ status, err: expect.stringContaining(text) })

async function loadKeys(name: string, text: string, ...flags: string[]) {
  writeFileSync(folder.in(name), text)
  const ended = await runHere(['import', folder.in(name), '--dir', folder.in('keys'), ...flags])
  const { out } = await runHere(['scan', '--json', '--dir', folder.in('keys')])
  return { ...ended, values: linesOf(out).flatMap(line => (line === '' ? [] : [JSON.parse(line).value])) }
}

test('the texts of --null do not count for the type of their column', async () => {
  const result = await load(csvOf(['NA', ' NA ', 'NA', -999, 4]), '--null', 'NA', '--null', '-999')
  expect(result).toMatchObject({ status: 0, values: [null, null, null, null, 4] })
})

test('--null takes only whole cells, and no header', async () => {
  expect((await load(csvOf(['v', 'V', 'van']), '--null', 'v')).values).toEqual([null, 'V', 'van'])
})

test('a column of --type string keeps the text of --null', async () => {
  expect((await load(csvOf(['NA']), '--null', 'NA', '--type', 'v=string')).values).toEqual(['NA'])
})

test.each(['', 'z.number()', 'z.coerce.number()'])('the refusal of NA names --null, with the schema "%s"', async v => {
  const rules = v === '' ? [] : rulesIn(folder.path, `z.object({ id: z.number(), v: ${v}.nullable() })`)
  expect(await load(csvOf([1, 'NA']), ...rules)).toMatchObject(saying(1, 'add --null NA'))
  expect(await load(csvOf([1, 'NA']), ...rules, '--null', 'NA')).toMatchObject({ status: 0, values: [1, null] })
})

test('padded rows count for the type of a column, and long rows stay refused', async () => {
  const result = await load('id,v,town\na,10115,Berlin\nb,01067\nc,1,2,3\nd\n', '--pad-rows')
  expect(result).toMatchObject({ ...saying(1, 'line 5: a line with a single cell'), values: ['10115', '01067', ''] })
})

test('the refusal of a short row names --pad-rows', async () => {
  expect(await load('id,v,town\na,1\n')).toMatchObject(saying(1, 'add --pad-rows'))
})

test('both flags work without a collection', async () => {
  const flags = ['--null', 'NA', '--pad-rows']
  const row = { id: 'a', v: null, w: '' }
  const rows = await loadKeys('rows.csv', 'id,v,w\na,NA\nNA,1,2\n', '--key', 'id', ...flags)
  expect(rows).toMatchObject({ ...saying(1, '"id" has no value'), values: [row] })
  expect(await loadKeys('pairs.csv', 'key,value\nb,NA\n', ...flags)).toMatchObject({ status: 0, values: [row, null] })
})

test('a number that loses a leading zero gets a note', async () => {
  const result = await load(csvOf(['641.5', '005.10', '0.5']))
  expect(result).toMatchObject(saying(0, '005.10 in "v" is read as 5.1; if it is text, add --type "v=string"'))
  expect((await load(csvOf(['0.5', '0']))).err).not.toContain('--type')
})

test.each([
  [{ links: [{}], items: [{ id: 1 }, { id: 2 }] }, 'jq .items FILE'],
  [{ data: { 'all rows': [{ id: 1 }] } }, `jq '.data."all rows"' FILE`],
])('the refusal of %j names %s', async (wrapped, command) => {
  const text = JSON.stringify(wrapped, null, 2)
  expect(await load(text)).toMatchObject(saying(1, command))
  for (const flags of [[], ['--key', 'id']])
    expect(await loadKeys('a.json', text, ...flags)).toMatchObject(saying(1, command))
})
