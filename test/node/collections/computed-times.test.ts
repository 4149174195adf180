/** A new version of a collection changes the times that its schema computes. */
import { expect } from 'vitest'
import { z } from 'zod'
import { collection, openDatabase } from '../../../platform/node/entry.ts'
import { test } from '../site-kit.ts'

const dayMs = 86_400_000

test('a migration adds a time, changes its unit, and derives a date anew', async ({ site }) => {
  const fields = z.object({ id: z.string(), lentMs: z.number(), due: z.any(), seen: z.any(), checked: z.any() })
  const open = (times: (lentMs: number) => object, migrations?: { 2: [] }) => {
    const schema = fields
      .partial()
      .required({ id: true })
      .transform(loan => ({ ...loan, ...times(loan.lentMs!) }))
    const loans = collection({ schema, key: 'id', ...(migrations && { migrations }) })
    return openDatabase({ name: 'library', storage: { dir: site.folder }, collections: { loans } })
  }
  const startMs = Date.now()
  const first = await open(lentMs => ({ due: lentMs + 14 * dayMs, seen: Math.floor(Date.now() / 1000) }))
  await first.collections.loans.put({ id: 'atlas', lentMs: startMs })
  await first.close()

  const second = await open(lentMs => ({ due: lentMs + 28 * dayMs, seen: Date.now(), checked: new Date() }), { 2: [] })
  const { due, seen, checked } = (await second.collections.loans.get('atlas').finally(() => second.close()))!
  expect(due).toBe(startMs + 28 * dayMs)
  expect(Math.min(seen, checked)).toBeGreaterThanOrEqual(startMs)
})
