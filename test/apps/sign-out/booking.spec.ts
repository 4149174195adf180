/** Signing out of `examples/booking`, with two tabs on one device. */
import { checkoutIn, mine, seats, signIn } from '../booking-steps.ts'
import { click, expectNothingUncaught, shows, test } from '../fixtures.ts'

test('every tab signs out, also one that was at the checkout meanwhile', async ({ app, newDevice, newTab }) => {
  await app.start('start', { HOLD_SECONDS: '3600' })
  const { url } = await newDevice()
  const [first, second] = [await newTab(url), await newTab(url)]
  await signIn(first, 'ada@example.com')
  await click(first, '#wheel button.primary')
  await mine(second, 'Held for you')

  await first.press('Sign out')
  await shows(second, '#wheel button', 'Sign in to book')
  await signIn(first, 'bob@example.com')
  await shows(second, 'header form small', 'bob@example.com')
  await seats(second, '5 of 6 seats free')
  await mine(second)

  await click(second, '#mugs button.primary')
  await second.goto(await checkoutIn(second))
  await first.press('Sign out')
  await second.back()
  await shows(second, '#mugs button', 'Sign in to book')
  expectNothingUncaught(first, second)
})
