/** What a new user gets wrong first: the error says what to write instead. */

import { expect, test } from 'vitest'
import { z } from 'zod'
import { rooms } from '../../../src/app/assembly/rooms.ts'
import { chunksOf } from '../../../src/app/backup/streams.ts'
import { definitionsOf } from '../../../src/app/collections/layer.ts'
import { timestamp } from '../../../src/base/ids.ts'
import { takeStream } from '../../../src/kv/database/backup/taken-stream.ts'
import { openOptions } from '../../../src/kv/database/options/open-options.ts'
import { encodeKey } from '../../../src/kv/encoding/key.ts'
import { encodeValue } from '../../../src/kv/encoding/value-encode.ts'
import { refusalOf } from '../../../src/kv/ports/refusals.ts'

const any = (wrong: unknown): never => wrong as never
const schema = z.object({ id: z.string(), name: z.string() })
const conflictOf = (key: Uint8Array): never => {
  throw refusalOf({ type: 'conflict', check: 0, found: timestamp(0) }, [{ key }])
}

test.each<[string, string, () => unknown]>([
  ['a path as storage', '{ dir: "./data" }', () => openOptions(any({ name: 'a', storage: './data' }), rooms)],
  ['no secret', 'generateSecret()', () => openOptions(any({ name: 'a', cluster: { room: 'r' } }), rooms)],
  ['a date in a key', 'toISOString()', () => encodeKey(any(['day', new Date()]))],
  ['undefined as a value', 'use delete, or store null', () => encodeValue(undefined)],
  ['a schema as a collection', 'collection({ schema, key })', () => definitionsOf(any({ parts: schema }))],
  ['a field as an index', '["name"]', () => definitionsOf(any({ a: { schema, key: 'id', indexes: { i: 'name' } } }))],
  ['a path as a backup', 'createReadStream("a.backup")', () => takeStream('a.backup')],
  ['a key that has changed', '["stock", 12] is absent', () => conflictOf(encodeKey(['stock', 12]))],
])('%s: %s', (_, advice, call) => {
  expect(call).toThrow(advice)
})

test('a stream that fails while it is copied is reported once', async () => {
  const broken = new ReadableStream({ start: controller => controller.error(new Error('gone')) })
  const copy = chunksOf(takeStream(chunksOf(takeStream(broken))))
  await expect(copy.next()).rejects.toThrow(/^the stream failed: gone$/)
})
