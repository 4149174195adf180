/** The reader of CSV records gives the same result however its bytes arrive, and loses no line. */
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { type CsvRecord, type Dialect, RecordReader } from '../../tools/cli/csv/records.ts'

function read(text: string, chunkBytes: number, dialect: Partial<Dialect> = {}, bytesMax = 10_000): CsvRecord[] {
  const reader = new RecordReader({ separator: ',', quotes: true, isSpaced: false, ...dialect }, bytesMax)
  const bytes = Buffer.from(text)
  const records: CsvRecord[] = []
  for (let at = 0; at < bytes.length; at += chunkBytes)
    records.push(...reader.add(bytes.subarray(at, at + chunkBytes), false))
  return [...records, ...reader.add(new Uint8Array(), true)]
}

const shown = (records: readonly CsvRecord[]) =>
  records.map(record => [record.number, 'cells' in record ? record.cells : record.problem])
const lineEnds = (text: string): number => text.match(/\r\n|\r|\n/g)?.length ?? 0
const textOf = (maxLength: number) =>
  fc.string({ unit: fc.constantFrom('a', 'é', ',', '"', ' ', '\n', '\r', '\r\n'), maxLength, size: 'max' })
const chunkBytes = fc.integer({ min: 1, max: 20 })

test('a table that was written with quotes is read back, with the line of each row', async () => {
  const table = fc.array(fc.array(textOf(6), { minLength: 2, maxLength: 3 }), { maxLength: 6 })
  const property = fc.property(
    table,
    fc.constantFrom('\n', '\r\n', '\r', '\r\n\r\n'),
    chunkBytes,
    (rows, end, bytes) => {
      const quoted = (cell: string): string => (/[",\r\n]/.test(cell) ? `"${cell.replaceAll('"', '""')}"` : cell)
      const lines = rows.map(cells => cells.map(quoted).join(',') + end)
      const expected = rows.map((cells, at) => [1 + lineEnds(lines.slice(0, at).join('')), cells])
      expect(shown(read(lines.join(''), bytes))).toEqual(expected)
    },
  )
  await fc.assert(property)
})

test('in any text, each line with content is in a record or is refused, however it arrives', async () => {
  const property = fc.property(textOf(40), chunkBytes, fc.boolean(), (text, bytes, isSpaced) => {
    const records = read(text, bytes, { isSpaced })
    expect(shown(records)).toEqual(shown(read(text, 1000, { isSpaced })))
    const covered = records.flatMap(record => {
      const more = 'cells' in record ? lineEnds(record.source.toString().replace(/(\r\n|\r|\n)$/, '')) : 0
      return Array.from({ length: 1 + more }, (_, i) => record.number + i)
    })
    const filled = text.split(/\r\n|\r|\n/).flatMap((line, at) => (line.trim() === '' ? [] : [at + 1]))
    expect(covered.filter(line => filled.includes(line))).toEqual(filled)
  })
  await fc.assert(property)
})

test('a line or a quoted cell above the limit is refused, and the lines after it are read', () => {
  const rows = 'a,b\n'.repeat(30)
  expect(shown(read(`${'x'.repeat(300)}\r\nc,d\n`, 7, {}, 100))).toEqual([
    [1, 'longer than 100 bytes'],
    [2, ['c', 'd']],
  ])
  const [refused, ...others] = shown(read(`1,"open\n${rows}`, 7, {}, 100))
  expect([refused, others.length]).toEqual([[1, expect.stringContaining('no closing quote')], 30])
})
