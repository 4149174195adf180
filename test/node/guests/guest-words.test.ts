/** Searches and long texts of a guest, within the default limits of a host. */
import { expect, test } from 'vitest'
import { z } from 'zod'
import { collection } from '../../../src/app/collections/define.ts'
import { defineRules } from '../../../src/hosting/sync/rules/typed-rules.ts'
import { strict } from '../../support/open-rules.ts'
import { startHost } from './guest-kit.ts'

const collections = {
  notes: collection({
    schema: z.object({ id: z.string(), text: z.string() }),
    key: 'id',
    indexes: { text: { words: ['text'] } },
  }),
}

test('a guest stores texts whose entries would not fit into a message, and searches as it types', async () => {
  const write = { notes: { collection: 'notes', allow: () => true } } as const
  const host = await startHost(
    defineRules({ ...strict, version: 1, collections, read: () => [{ notes: true }], write }),
  )
  try {
    const guest = await host.guest(undefined, collections)
    const { notes } = guest.collections
    const text = `green tea ${Array.from({ length: 3000 }, (_, i) => `w${i}`).join(' ')}`
    await notes.insert({ id: 'a'.repeat(50), text })
    await guest.transaction(tx => tx.collections.notes.insert({ id: 'b'.repeat(50), text }))
    // With a snapshot for each, they would need more requests than a burst has.
    const searches = Array.from({ length: 60 }, () => notes.find({ index: 'text', match: 'green te' }))
    expect((await Promise.all(searches)).map(({ length }) => length)).toEqual(searches.map(() => 2))
  } finally {
    await host.close()
  }
})

test('searches with several spellings wait for the rate limit', async () => {
  const write = { notes: { collection: 'notes', allow: () => true } } as const
  const guests = { limits: { requestsBurst: 10 } }
  const host = await startHost(
    defineRules({ ...strict, version: 1, collections, read: () => [{ notes: true }], write, guests }),
  )
  try {
    const { notes } = (await host.guest(undefined, collections)).collections
    // These words lie between the spellings, so that one page is not enough.
    await notes.insert({ id: 'a', text: `۱۲۳۴۵ ${Array.from({ length: 70 }, (_, i) => `w${i}`).join(' ')}` })
    for (const match of ['1', '12', '123', '1234'])
      expect(await notes.find({ index: 'text', match, limit: 20 })).toHaveLength(1)
  } finally {
    await host.close()
  }
})
