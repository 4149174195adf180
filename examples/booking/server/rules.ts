/** The whole server. Each call and each job is one transaction, with the timers that it sets. */
import { defineRules, type Transaction } from 'harmonydb'
import { z } from 'zod'
import { type Booking, collections, room, seatsMax } from '../src/schema.ts'
import { programme } from './programme.ts'
import { authenticate, refund, sendMail } from './stand-ins.ts'

type Tx = Transaction<typeof collections>
type SeatRequest = Pick<Booking, 'workshop' | 'owner' | 'mail'>

const holdMs = Number(process.env.HOLD_SECONDS ?? 120) * 1000
const ofWorkshop = z.object({ workshop: z.string() })

export default defineRules({
  version: 1,
  strict: true,
  collections,
  authenticate, // STAND-IN. For a real login: logins: { app: { issuer, audience, jwks } }
  claims: z.object({ email: z.string().optional(), role: z.string().optional() }),
  visitors: true,
  access: 'guest',

  create: (_, name) => name === room,
  setUp: tx => Promise.all(programme(tx.nowMs).map(workshop => tx.collections.workshops.insert(workshop))),

  // Everybody sees how many seats are taken, but not by whom. Only calls write.
  read: who => ({
    workshops: true,
    bookings: { byOwner: [who.id], totals: { taken: true } },
    waiting: { byOwner: [who.id], totals: { length: true } },
    refunds: { byOwner: [who.id] },
  }),

  calls: {
    hold: { args: ofWorkshop, run: (tx, { workshop }) => hold(tx, { workshop, ...customer(tx) }) },
    wait: {
      args: ofWorkshop,
      async run(tx, { workshop }) {
        const { bookings, waiting } = tx.collections
        if ((await bookings.total('taken', [workshop])) < seatsMax) throw tx.abort('A seat is free now.')
        if (await bookings.count({ where: { owner: tx.who.id, workshop } })) throw tx.abort('You have a seat.')
        await waiting.insert({ workshop, ...customer(tx), sinceMs: tx.nowMs })
      },
    },
    cancel: {
      args: ofWorkshop,
      async run(tx, { workshop }) {
        const { bookings, waiting } = tx.collections
        const where = { owner: tx.who.id, workshop }
        await waiting.deleteMany({ where })
        for (const { id } of await bookings.find({ where })) await release(tx, { id })
      },
    },
    // The webhook: POST /db/rooms/studio/calls/paid. A provider may send it late, and repeatedly.
    paid: {
      args: z.object({ payment: z.string(), booking: z.string() }),
      async run(tx, { payment, booking: id }) {
        if (tx.who.claims.role !== 'payments') throw tx.abort('Only the payment provider reports payments.')
        if (await tx.get(['payment', payment])) return
        tx.put(['payment', payment], id)
        const state = (await tx.collections.bookings.get(id))?.state
        if (state !== 'held') return payBack(tx, payment, id, state === 'paid')
        await mail(tx, await tx.collections.bookings.update(id, { state: 'paid' }), 'Your ticket')
      },
    },
  },
  jobs: { release },
  actions: { sendMail, refund },
})

function customer(tx: Tx) {
  const { email } = tx.who.claims
  if (typeof email !== 'string') throw tx.abort('Please sign in first.')
  return { owner: tx.who.id, mail: email }
}

async function hold(tx: Tx, { workshop, owner, mail }: SeatRequest) {
  const request = { workshop, owner, mail }
  const { id, untilMs } = await tx.collections.bookings.insert({
    ...request,
    state: 'held',
    untilMs: tx.nowMs + holdMs,
  })
  tx.schedule('release', { id }, { atMs: untilMs, id })
  tx.put(['request', id], request) // outlives the booking, in case its payment comes late
}

/** Refunds a payment for which no seat is held, and tells the customer. */
async function payBack(tx: Tx, payment: string, booking: string, wasPaid: boolean) {
  tx.schedule('refund', { payment })
  const request = await tx.get<SeatRequest>(['request', booking])
  if (request === undefined) return
  await tx.collections.refunds.insert({ ...request, id: payment, wasPaid })
  const news = wasPaid
    ? 'You have paid twice, so you get one payment back'
    : 'Your hold had ended, so you get your payment back'
  await mail(tx, request, news)
}

/** Passes a seat that is not paid for to the first in the queue. */
async function release(tx: Tx, { id }: { id: string }) {
  const { bookings, waiting } = tx.collections
  const booking = await bookings.get(id)
  if (booking?.state !== 'held') return
  await bookings.delete(id)
  const [first] = await waiting.find({ index: 'queue', eq: [booking.workshop], limit: 1 })
  if (first === undefined) return
  await waiting.delete(first.id)
  await hold(tx, first)
  await mail(tx, first, 'A seat is held for you')
}

/** The mail is sent only if the transaction commits. */
async function mail(tx: Tx, { mail: to, workshop }: SeatRequest, news: string) {
  tx.schedule('sendMail', { to, subject: `${news}: ${(await tx.collections.workshops.get(workshop))?.title}` })
}
