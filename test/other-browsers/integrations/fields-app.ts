/** What the page with text fields shares with its host. */
import { z } from 'zod'
import type { Transaction } from '../../../src/api/types.ts'
import { collection } from '../../../src/app/collections/define.ts'

export const collections = {
  items: collection({
    schema: z.object({ id: z.string(), name: z.string().trim().min(1), likes: z.number().default(0) }),
    key: 'id',
    indexes: { byName: { on: ['name'], unique: true } },
  }),
}

export const mutators = {
  /** It reads first, so its write is not rendered during the call. */
  async rename(
    { collections: { items } }: Transaction<typeof collections>,
    { id, name }: { id: string; name: string },
  ) {
    if (await items.get(id)) await items.update(id, { name })
    else await items.insert({ id, name })
  },
}
