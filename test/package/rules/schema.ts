/** The collections of the programs in this folder. */
import { collection } from 'harmonydb'
import { z } from 'zod'

export const collections = {
  lists: collection({ schema: z.object({ id: z.number(), title: z.string() }), key: 'id' }),
  tasks: collection({
    schema: z.object({ id: z.string(), owner: z.string(), list: z.number(), tags: z.array(z.string()).default([]) }),
    key: 'id',
    indexes: { byOwner: ['owner'], byList: { on: ['list', 'owner'] }, search: { words: ['tags'], on: ['owner'] } },
    references: { list: 'lists' },
    totals: { open: { by: ['owner'] } },
  }),
}
export const base = { version: 1, strict: true, access: 'guest', collections } as const
