/** The collections of the tests of queries. */
import { z } from 'zod'
import type { Document } from '../../../src/api/types.ts'
import { collection } from '../../../src/app/collections/define.ts'

export const people = collection({ schema: z.object({ id: z.string(), name: z.string() }), key: 'id' })
export const schema = z.object({
  id: z.number(),
  state: z.string().optional(),
  at: z.number().optional(),
  tags: z.array(z.string()).default([]),
  author: z.string().nullable().optional(),
  readers: z.array(z.string()).default([]),
  parent: z.number().optional(),
})
export const references = { author: 'people', readers: 'people', parent: 'posts' } as const
export const posts = collection({
  schema,
  key: 'id',
  indexes: {
    byState: ['state', 'at'],
    byTag: ['tags', 'at'],
    byStateTag: ['state', 'tags'],
    byAuthor: ['state', 'author'],
    slot: { on: ['state', 'at'], unique: true },
  },
  references,
})
export type Post = Document<typeof posts>
