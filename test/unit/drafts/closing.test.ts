/** `close` keeps the drafts that were made before it, and only those. */
import { expect, it } from 'vitest'
import type { Transaction } from '../../../src/api/types.ts'
import { offlineDevice } from './device.ts'

const append = async (tx: Transaction, word: string): Promise<void> =>
  tx.put('text', ((await tx.get<string>('text')) ?? '') + word)

it('drafts that were not awaited are sent after the next start, in order', async () => {
  const start = await offlineDevice({}, { append })
  const first = await start()
  const drafts = [...'abcde'].map(word => first.db.mutate.append(word))
  const closing = first.db.close()
  expect(() => first.db.mutate.append('late')).toThrow('closed')
  await closing
  await Promise.all(drafts.map(({ kept }) => kept))
  for (const { committed } of drafts) await expect(committed).rejects.toMatchObject({ code: 'CLOSED' })

  const { db, connect } = await start()
  connect()
  await db.mutate.append('!').committed
  expect(await db.get('text')).toBe('abcde!')
})
