/** The schema of a note. It has a file of its own, so that only engines that validate load zod. */
import { z } from 'zod'

export const noteSchema = z.object({
  id: z.number(),
  list: z.number(),
  at: z.number(),
  title: z.string(),
  body: z.string(),
})
