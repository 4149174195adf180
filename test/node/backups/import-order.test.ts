/** `harmonydb import`: the place of a row in its file changes no document. */
import { writeFileSync } from 'node:fs'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { bundle, linesOf, run, runHere, type TemporaryFolder, temporaryFolder } from '../cli-kit.ts'

let folder: TemporaryFolder
beforeEach(() => {
  folder = temporaryFolder()
})
afterEach(() => folder.remove())

type Place = 'first' | 'last'

/** Long rows make a large file that is quick to import. */
function tableOf(separator: string, usual: string, odd: string, place: Place, rowBytes = 20_000): string {
  const rows = Array.from({ length: 40 }, (_, i) => [i + 1, usual, 'x'.repeat(rowBytes)])
  rows.splice(place === 'first' ? 0 : rows.length, 0, [0, odd, ''])
  return [['id', 'v', 'rest'], ...rows].map(cells => cells.join(separator)).join('\n')
}

const target = (name: string) => ['--collection', 'items', '--dir', folder.in(name)]
const typed = ['--key', 'id', '--typed', '--type', 'rest=skip']

async function imported(name: string, content: string | Buffer) {
  writeFileSync(folder.in('input'), content)
  return runHere(['import', folder.in('input'), ...target(name), ...typed])
}

/** Of the odd row, and of a usual one. */
async function valuesIn(name: string): Promise<unknown[]> {
  const { out } = await runHere(['scan', '--json', '--limit', '2', ...target(name)])
  return linesOf(out).map(line => JSON.parse(line).document.v)
}

test.each<[string, string, string, unknown[]]>([
  ['01067', '10115', ',', ['01067', '10115']],
  ['+4930123456', '30123456', ',', ['+4930123456', '30123456']],
  ['0171 234', '5', ',', ['0171 234', '5']],
  ['9007199254740993', '5', ',', [{ $bigint: '9007199254740993' }, { $bigint: '5' }]],
  ['12,5', '1.200', ';', [12.5, 1200]],
  ['0.5', '1.200', ';', [0.5, 1.2]],
  ['word', '', ',', ['word', '']],
  ['7" single', '"Heroes"', '\t', ['7" single', '"Heroes"']],
])('%j among %j', async (odd, usual, separator, expected) => {
  for (const place of ['first', 'last'] as const) {
    const { status } = await imported(place, tableOf(separator, usual, odd, place))
    expect([place, status, await valuesIn(place)]).toEqual([place, 0, expected])
  }
})

test('standard input is read to its end first, also if it is too long for memory', async () => {
  const stdin = tableOf(',', '10115', '01067', 'last', 120_000)
  const { status } = await run((await bundle()).cli, ['import', '-', ...target('db'), ...typed], { stdin })
  expect([status, await valuesIn('db')]).toEqual([0, ['01067', '10115']])
})

test('stored numbers take no leading zero from a later file', async () => {
  await imported('db', 'id,v,rest\n1,10115,')
  const { status, err } = await imported('db', 'id,v,rest\n0,01067,')
  expect([status, err, await valuesIn('db')]).toEqual([1, expect.stringMatching(/^line 2: .*01067/m), [10115]])
})

test('malformed UTF-16 is reported with its line', async () => {
  const { err } = await imported('db', Buffer.from(`\ufeff${tableOf(',', 'a', '\ud800', 'last')}`, 'utf16le'))
  expect(err).toContain('line 42')
})
