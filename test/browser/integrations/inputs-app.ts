/** What the page with controlled inputs shares with its host. */
import { z } from 'zod'
import type { Transaction } from '../../../src/api/types.ts'
import { collection } from '../../../src/app/collections/define.ts'

const schema = z.object({ id: z.string(), text: z.string(), parent: z.string().optional() })
export const collections = {
  notes: collection({ schema, key: 'id', references: { parent: 'notes' }, indexes: { byParent: ['parent'] } }),
}
export const mutators = {
  rename: (tx: Transaction<typeof collections>, { id, text }: { id: string; text: string }) =>
    tx.collections.notes.update(id, { text }),
}
