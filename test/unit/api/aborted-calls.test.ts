/** What a signal does that fires before a call, or between two of its steps. */
import { afterEach, expect, test } from 'vitest'
import type { Database } from '../../../src/api/types.ts'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { openLoneCore } from '../../support/lone-core.ts'

const opened: Database[] = []
afterEach(async () => {
  for (const db of opened.splice(0)) await db.close()
})

async function fresh(): Promise<Database> {
  const db = createDatabase(await openLoneCore({ historyBytes: 2 ** 20 }))
  opened.push(db)
  return db
}

const aborted = expect.objectContaining({ code: 'ABORTED', maybeCommitted: false })

test('a call whose signal has fired already does nothing', async () => {
  const db = await fresh()
  const room = db.space('room')
  await room.put('title', 'Standup')
  const signal = AbortSignal.abort()
  await expect(room.drop({ signal })).rejects.toEqual(aborted)
  await expect(db.spaces({ signal })).rejects.toEqual(aborted)
  await expect(db.prepared.list({ signal })).rejects.toEqual(aborted)
  expect(await room.get('title')).toBe('Standup')
})

test('a wrong option drops no space', async () => {
  const db = await fresh()
  const room = db.space('room')
  await room.put('title', 'Standup')
  await expect(room.drop({ signal: 5 as never })).rejects.toMatchObject({ code: 'VALIDATION' })
  expect(await room.get('title')).toBe('Standup')
})

test('an import ends if it is aborted between two batches', async () => {
  const db = await fresh()
  const lines = Array.from({ length: 5000 }, (_, i) => `${JSON.stringify({ key: [i], value: i })}\n`).join('')
  const stopping = new AbortController()
  let calls = 0
  const onProgress = () => {
    calls++
    stopping.abort()
  }
  const importing = db.import(new Blob([lines]), { signal: stopping.signal, onProgress })
  await expect(importing).rejects.toMatchObject({ code: 'ABORTED' })
  expect(calls).toBe(1)
})

test('a history ends with the next change after its signal has fired', async () => {
  const db = await fresh()
  for (let i = 0; i < 3; i++) await db.put('k', i)
  const stopping = new AbortController()
  const found: unknown[] = []
  const reading = async (): Promise<void> => {
    for await (const { value } of db.history('k', { signal: stopping.signal })) {
      found.push(value)
      stopping.abort()
    }
  }
  await expect(reading()).rejects.toEqual(aborted)
  expect(found).toEqual([2])
})
