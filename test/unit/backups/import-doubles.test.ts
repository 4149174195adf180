/** Files of text in which two documents exclude each other. */
import { expect, test } from 'vitest'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { SeenKeys } from '../../../src/app/backup/seen-keys.ts'
import { encodeKey } from '../../../src/kv/encoding/key.ts'
import { openLoneCore } from '../../support/lone-core.ts'

const definition = { key: 'id', version: 1, isMigrating: false, indexes: [{ on: ['mail'], unique: true }] }
const line = (id: number, mail: string, more: object = {}): string =>
  `${JSON.stringify({ collection: 'people', document: { id, mail }, ...more })}\n`

/** More documents than one batch takes. */
const many = Array.from({ length: 3000 }, (_, i) => line(i + 2, `${i + 2}@x`)).join('')

test.each([
  ['the same id', line(1, 'b@x')],
  ['the same value in a unique index', line(5000, 'a@x')],
])('with replace, nothing is deleted if two have %s', async (_, last) => {
  const db = createDatabase(await openLoneCore())
  await db.put('kept', 1)
  const file = new Blob([line(1, 'a@x', { definition }), many, last])
  for (const given of [file, file.stream()]) {
    const importing = db.import(given, { replace: true })
    await expect(importing).rejects.toMatchObject({
      code: 'UNIQUE',
      message: expect.stringMatching(/^(entry|one of).* 3002 /),
    })
  }
  expect(await db.get('kept')).toBe(1)
  await db.import(new Blob([line(1, 'a@x', { definition }), many]), { replace: true })
  expect(await db.get('kept')).toBe(undefined)
  await db.close()
})

test('a key is noticed the second time, in its own space', () => {
  const seen = new SeenKeys()
  const [home, room] = [new Uint8Array(), encodeKey('room')]
  const keys = Array.from({ length: 50_000 }, (_, i) => encodeKey(['document', i]))
  const added = (): number => keys.filter(key => seen.add(home, key) && seen.add(room, key)).length
  expect(added()).toBe(keys.length)
  expect(added()).toBe(0)
})
