/** A day with `examples/booking`. */
import { call, checkoutIn, makeDue, mine, outbox, pay, seats, signIn } from './booking-steps.ts'
import { click, expect, expectNothingUncaught, shows, test } from './fixtures.ts'

test('seats are held, passed on and paid for, and never overbooked', async ({ app, newDevice, newTab }) => {
  await app.start('start', { HOLD_SECONDS: '3600' })
  expect(app.preamble).toBe('')
  const [ada, bob] = [await newTab((await newDevice()).url), await newTab((await newDevice()).url)]

  await test.step('visitors look, and users hold a seat', async () => {
    await seats(bob, '6 of 6 seats free')
    await shows(bob, '#wheel button:disabled', 'Sign in to book')
    await signIn(ada, 'ada@example.com')
    await click(ada, '#wheel button.primary')
    await mine(ada, 'Held for you')
    await seats(bob, '5 of 6 seats free')
    await mine(bob)
  })

  await test.step('twenty users want five seats', async () => {
    const users = Array.from({ length: 20 }, (_, at) => `user${at}@example.com`)
    const answers = await Promise.all(users.map(user => call(app, 'hold', user, { workshop: 'wheel' })))
    const outcomes = await Promise.all(answers.map(async answer => (answer.ok ? 'held' : (await answer.json()).code)))
    expect(outcomes.sort()).toEqual([...Array(15).fill('BOUND'), ...Array(5).fill('held')])
    await signIn(bob, 'bob@example.com')
    await bob.press('Join the waiting list')
    await mine(bob, 'waiting list')
    await bob.press('Leave the list')
    await mine(bob)
    await bob.press('Join the waiting list')
    await mine(bob, 'waiting list')
    await seats(ada, 'Full, 1 waiting')
  })

  const adaCheckout = await checkoutIn(ada)
  await test.step('a hold expires, and the first in the queue gets the seat', async () => {
    await makeDue(app, adaCheckout.split('/').at(-1)!)
    await mine(ada)
    await mine(bob, 'Held for you')
    await seats(ada, 'Full, 0 waiting')
  })

  await test.step('webhooks: a forged one, one that comes twice, and a late one', async () => {
    const checkout = await checkoutIn(bob)
    const forged = await call(app, 'paid', 'bob@example.com', { payment: 'none', booking: checkout.split('/').at(-1) })
    expect(forged.status).toBe(422)
    await pay(bob, checkout)
    await mine(bob, 'Your seat is booked')
    await pay(ada, adaCheckout)
    await expect
      .poll(async () => (await outbox(app)).sort())
      .toEqual([
        expect.stringContaining('Mail to ada@example.com: Your hold had ended'),
        'Mail to bob@example.com: A seat is held for you: First time at the wheel',
        'Mail to bob@example.com: Your ticket: First time at the wheel',
        expect.stringContaining('Refund of payment'),
      ])
    await seats(ada, 'Full, 0 waiting')
  })

  await test.step('after a crash of the server, a hold expires by the clock', async () => {
    await app.stop()
    await shows(ada, '[role=status]', expect.stringContaining('Offline'))
    await app.start('start', { HOLD_SECONDS: '1' })
    await shows(ada, '[role=status]')
    const hold = () => call(app, 'hold', 'eve@example.com', { workshop: 'mugs' })
    expect((await hold()).status).toBe(200)
    // A user has one booking for a workshop, so this works only when the first one is gone.
    await expect.poll(async () => (await hold()).status, { intervals: [300] }).toBe(200)
    await seats(ada, '6 of 6 seats free', 'mugs')
    await mine(bob, 'Your seat is booked')
  })
  expectNothingUncaught(ada, bob)
})

test('its rules pass their tests, and it compiles against the packed types @once', ({ app }) => {
  expect(app.npm('test')).toContain('passed')
  expect(app.npm('run', 'build')).toContain('built in')
})
