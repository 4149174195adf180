/** The rules on a host in memory: no server, no login, and no waiting for a hold to expire. */
import { testHost } from 'harmonydb/host'
import { expect, onTestFinished, test, vi } from 'vitest'
import { seatsMax } from '../src/schema.ts'
import rules from './rules.ts'

const wheel = { workshop: 'wheel' }
const minute = 60_000

/** Ada holds a seat. */
async function openStudio() {
  const actions = { sendMail: vi.fn(), refund: vi.fn() }
  const host = await testHost({ ...rules, actions })
  onTestFinished(host.close)
  const customer = (name: string) => host.as(`token:${name}`, { claims: { email: `${name}@example.com` } })
  const provider = await host.as('token:payments', { claims: { role: 'payments' } })
  const ada = await customer('ada')
  await ada.call.hold(wheel)
  const [booking] = await host.db.collections.bookings.find()
  return { host, customer, provider, ada, payment: { payment: 'p1', booking: booking!.id }, ...actions }
}

test('a customer sees how many seats are taken, but not by whom', async () => {
  const { customer, payment } = await openStudio()
  const { bookings } = (await customer('bob')).collections
  expect(await bookings.total('taken', ['wheel'])).toBe(1)
  expect(await bookings.get(payment.booking)).toBeUndefined()
  await expect(bookings.find()).rejects.toMatchObject({ code: 'FORBIDDEN' })
})

test('only the provider marks a seat as paid, and one ticket is sent', async () => {
  const { host, ada, provider, payment, sendMail } = await openStudio()
  const { bookings } = ada.collections
  await expect(ada.call.paid(payment)).rejects.toThrow('Only the payment provider')
  await expect(bookings.update(payment.booking, { state: 'paid' })).rejects.toMatchObject({ code: 'FORBIDDEN' })
  await provider.call.paid(payment)
  await provider.call.paid(payment)
  await host.advance(60 * minute)
  expect(await bookings.get(payment.booking)).toMatchObject({ state: 'paid' })
  expect(sendMail).toHaveBeenCalledOnce()
})

test('an expired hold passes to the queue, and its late payment is refunded', async () => {
  const { host, customer, provider, ada, payment, refund, sendMail } = await openStudio()
  for (let seat = 1; seat < seatsMax; seat++) await (await customer(`guest${seat}`)).call.hold(wheel)
  const bob = await customer('bob')
  await expect(bob.call.hold(wheel)).rejects.toMatchObject({ code: 'BOUND' })
  await bob.call.wait(wheel)
  await host.advance(3 * minute)
  expect(await host.db.collections.bookings.find()).toMatchObject([{ owner: 'token:bob', state: 'held' }])
  await provider.call.paid(payment)
  await host.advance(0)
  expect(refund).toHaveBeenCalledOnce()
  expect(sendMail.mock.lastCall?.[0]).toMatchObject({ to: 'ada@example.com', subject: expect.stringContaining('back') })
  const ofAda = { index: 'byOwner', eq: ['token:ada'] } as const
  expect(await ada.collections.refunds.find(ofAda)).toMatchObject([{ id: 'p1' }])
  await expect(bob.collections.refunds.find(ofAda)).rejects.toMatchObject({ code: 'FORBIDDEN' })
})
