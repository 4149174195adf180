/** What the studio stores. The page and the rules both import it. */
import { collection, type Document } from 'harmonydb'
import { z } from 'zod'

export const room = 'studio'
export const seatsMax = 6

const workshops = collection({
  schema: z.object({ id: z.string(), title: z.string(), about: z.string(), startsMs: z.number(), euros: z.number() }),
  key: 'id',
  indexes: { byDate: ['startsMs'] },
})

const request = z.object({
  id: z.string().default(() => crypto.randomUUID()),
  workshop: z.string(),
  owner: z.string(),
  mail: z.string(),
})

const bookings = collection({
  schema: request.extend({ state: z.enum(['held', 'paid']), untilMs: z.number() }),
  key: 'id',
  indexes: { byOwner: { on: ['owner', 'workshop'], unique: true } },
  references: { workshop: 'workshops' },
  // This line is why no workshop is overbooked: the database refuses a seventh booking.
  totals: { taken: { by: ['workshop'], max: seatsMax } },
})

const waiting = collection({
  schema: request.extend({ sinceMs: z.number() }),
  key: 'id',
  indexes: { byOwner: { on: ['owner', 'workshop'], unique: true }, queue: ['workshop', 'sinceMs'] },
  references: { workshop: 'workshops' },
  totals: { length: { by: ['workshop'] } },
})

/** Payments for which no seat was held. The `id` is that of the payment. */
const refunds = collection({
  schema: request.extend({ wasPaid: z.boolean() }),
  key: 'id',
  indexes: { byOwner: ['owner', 'workshop'] },
})

export const collections = { workshops, bookings, waiting, refunds }
export type Workshop = Document<typeof workshops>
export type Booking = Document<typeof bookings>
