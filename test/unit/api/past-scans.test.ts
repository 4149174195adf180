/** A scan of a past version reads a bounded number of rows in each step. */
import { expect, it } from 'vitest'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { openLoneCore } from '../../support/lone-core.ts'

it('a past scan goes on over steps that find only newer keys', async () => {
  await using db = createDatabase(await openLoneCore({ historyBytes: 2 ** 22, cacheBytes: 2 ** 20 }))
  await db.put('a', 1)
  const { version } = await db.put('z', 2)
  await db.transaction(tx => {
    for (let n = 0; n < 5000; n++) tx.put(['m', n], n)
  })
  const past = await db.at(version)
  expect(await past.scan({}).toArray()).toMatchObject([{ value: 1 }, { value: 2 }])
  expect(await past.scan({}, { reverse: true }).toArray()).toMatchObject([{ value: 2 }, { value: 1 }])
})
