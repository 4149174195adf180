/** A guest's lists over one collection pack and skim each page once. */
import { expect, test } from 'vitest'
import { encodeId, type Fields, keyIn, rowsOf } from '../../../src/app/collections/format/layout.ts'
import type { QueryPlan } from '../../../src/app/collections/query/plan.ts'
import { Skim } from '../../../src/app/collections/query/skim.ts'
import type { Definition } from '../../../src/app/collections/schema/definitions.ts'
import { ResultReads } from '../../../src/app/drafts/screen/known-reads.ts'
import { KnownRows } from '../../../src/app/drafts/screen/known-rows.ts'
import { encodeValue } from '../../../src/kv/encoding/value-encode.ts'
import { readOptions } from '../../../src/kv/options/options.ts'
import { EntryReader, type PackedEntries } from '../../../src/kv/ports/entries.ts'
import type { CoreScan } from '../../../src/kv/ports/ports.ts'

const ids = [0, 1, 2, 3]
const keyOf = (id: number) => keyIn(1, encodeId(id, 'id'))
const plainRange = { from: Uint8Array.of(40), to: Uint8Array.of(41) }

function loaded(): KnownRows {
  const known = new KnownRows({ watermark: plainRange, bytesMax: 1e6, rangesMax: 100 })
  const rows = ids.map(id => ({ key: keyOf(id), version: 1, value: encodeValue({ id, a: id, b: 10 + id }) }))
  known.add({ ranges: [rowsOf(1), plainRange], rows: [...rows, { ...rows[0]!, key: plainRange.from }] })
  return known
}

async function scan(known: KnownRows, more: Partial<CoreScan> = {}): Promise<PackedEntries> {
  const paging = { reverse: false, keysOnly: false, limit: 10, continuation: undefined }
  return (await new ResultReads(known, {}).scan({ ...readOptions({}), ...rowsOf(1), ...paging, ...more })).entries
}

/** The objects that a condition on this field gets. */
function tested(entries: PackedEntries, name: string): Fields[] {
  const seen: Fields[] = []
  const definition = { isOfGuest: true, key: 'id', version: 1 } as Definition
  const skimmed = [{ name, paths: [name], text: '', test: (fields: Fields) => seen.push(fields) < 0 }]
  const skim = new Skim({ definition, skimmed } as Partial<QueryPlan> as QueryPlan, undefined)
  for (const rows = new EntryReader(entries); rows.next();) skim.rulesOut(rows, definition)
  return seen
}

test('twenty lists get one page, and decode each document once', async () => {
  const known = loaded()
  const pages = await Promise.all(Array.from({ length: 20 }, () => scan(known)))
  expect(new Set(pages).size).toBe(1)
  expect(new Set(pages.flatMap(page => tested(page, 'a'))).size).toBe(ids.length)
  expect(tested(pages[0]!, 'b')).toEqual(ids.map(id => ({ id, b: 10 + id })))
})

test('another request gets its own page', async () => {
  const known = loaded()
  const continuation = { snapshot: '', after: keyOf(1) }
  for (const more of [{ reverse: true }, { keysOnly: true }, { limit: 2 }, { to: keyOf(2) }, { continuation }]) {
    await scan(known)
    expect(await scan(known, more)).toEqual(await scan(loaded(), more))
  }
})

test('a commit ends the sharing', async () => {
  const known = loaded()
  await scan(known)
  known.apply({ version: 2 as never, resync: false, ops: [{ type: 'delete', key: keyOf(0) }] }, () => true)
  expect((await scan(known)).count).toBe(3)
})

test('plain keys share no page, because the app may change their bytes', async () => {
  const known = loaded()
  expect((await scan(known, plainRange)).bytes).not.toBe((await scan(known, plainRange)).bytes)
})
