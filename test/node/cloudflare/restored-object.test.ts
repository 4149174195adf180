/** The storage of an object is put back to before a seat was sold. */
import { expect, test } from 'vitest'
import type { Database } from '../../../src/index.ts'
import { describeOnWorkerd, startCloud } from './workerd.ts'

const reaches = (db: Database, witness: string) =>
  expect.poll(() => db.cluster.status().witness, { timeout: 30_000 }).toBe(witness)

describeOnWorkerd('a restored object', () => {
  test('WIT10, WIT11: is refilled, and takes no writes beside a lost device', async () => {
    const cloud = await startCloud()
    const { db: first, link } = await cloud.share(await cloud.device('ada'))
    await first.close()
    const putBack = await cloud.backUp()
    const visit = async (place: string, work: (db: Database) => Promise<unknown>): Promise<void> => {
      const db = await cloud.join(link, place)
      await reaches(db, 'ok')
      await work(db)
      await db.close()
    }
    await visit('ada', db => db.put('seat', 'ada'))
    await putBack()
    await visit('ada', async () => {})
    await visit('bob', async db => expect(await db.get('seat')).toBe('ada'))

    await putBack()
    const cy = await cloud.join(link)
    const ada = await cloud.device('ada')
    await reaches(ada, 'lost')
    await reaches(cy, 'refused')
    await expect(cy.put('seat', 'cy')).rejects.toMatchObject({ code: 'NO_QUORUM' })
    await ada.cluster.join(link, { onConflict: 'merge' })
    await reaches(cy, 'ok')
    expect(await cy.get('seat')).toBe('ada')
  })
})
