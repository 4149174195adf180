/** The documents of the suite `sync`. */
import { z } from 'zod'
import type { Database } from '../../../src/api/types.ts'
import { collection } from '../../../src/app/collections/define.ts'

export const cardCount = 300
export const collections = { cards: collection({ key: 'id', schema: z.object({ id: z.number(), edit: z.number() }) }) }

export const fill = (db: Pick<Database<typeof collections>, 'transaction'>) =>
  db.transaction(async tx => {
    for (let id = 0; id < cardCount; id++) await tx.collections.cards.insert({ id, edit: 0 })
  })
