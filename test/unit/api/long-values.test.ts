/** Scans of values that fill a page before the limit is reached. */
import { expect, test } from 'vitest'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { openLoneCore, smallCacheBytes } from '../../support/lone-core.ts'

test('a scan with a limit keeps its state until the limit is reached', async () => {
  const db = createDatabase(await openLoneCore({ cacheBytes: smallCacheBytes }))
  const value = (n: number): string => String(n).padEnd(300_000, '.')
  const fill = (n: number): Promise<unknown> => Promise.all(Array.from({ length: 12 }, (_, i) => db.put(i, value(n))))
  await fill(0)
  const found: string[] = []
  for await (const { value } of db.scan<string>({}, { limit: 10 })) {
    found.push(value.slice(0, 1))
    if (found.length > 1) continue
    // Old pages are kept for the scan now. Other readers must not push its state out.
    await fill(1)
    for (let i = 0; i < 3; i++) {
      await db.put('other', i)
      await db.scan({ start: 'a' }).toArray()
    }
  }
  expect(found).toEqual(Array.from({ length: 10 }, () => '0'))
  await db.close()
})
