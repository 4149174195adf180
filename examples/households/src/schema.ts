/** What a household stores. The page and the rules both import it. */
import { collection, type Database } from 'harmonydb'
import { z } from 'zod'

export const columns = ['To do', 'Doing', 'Done'] as const

/** A person who has moved out stays, because cards may still name them. */
const people = collection({
  schema: z.object({
    id: z.string(),
    name: z.string().trim().min(1).max(30),
    role: z.enum(['owner', 'flatmate', 'moved out']),
  }),
  key: 'id',
})

const cards = collection({
  schema: z.object({
    id: z.string().default(() => crypto.randomUUID()),
    title: z.string().trim().min(1).max(200),
    column: z.enum(columns).default('To do'),
    assignee: z.string().optional(),
    createdMs: z.number().default(() => Date.now()),
  }),
  key: 'id',
  indexes: { byColumn: ['column', 'createdMs'] },
  references: { assignee: 'people' },
})

export const collections = { people, cards }
export type Db = Database<typeof collections>
