/** What `examples/booking` says when something goes wrong. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { call, checkoutIn, makeDue, mine, outbox, pay, seats, signIn } from '../../apps/booking-steps.ts'
import { click, expect, expectNothingUncaught, reconnect, shows } from '../../apps/fixtures.ts'
import { test } from './app-fixtures.ts'

const longHolds = { HOLD_SECONDS: '3600' }

test('the page and a mail say that a late payment is refunded', async ({ app, newDevice, newTab }) => {
  await app.start('start', longHolds)
  const ada = await newTab((await newDevice()).url)
  await signIn(ada, 'ada@example.com')
  await click(ada, '#wheel button.primary')
  const checkout = await checkoutIn(ada)
  await makeDue(app, checkout.split('/').at(-1)!)
  await mine(ada)
  await pay(ada, checkout)
  await mine(ada, 'A payment of €45 came after your hold had ended, so you get it back.')
  await expect
    .poll(async () => (await outbox(app)).sort())
    .toEqual([
      'Mail to ada@example.com: Your hold had ended, so you get your payment back: First time at the wheel',
      expect.stringContaining('Refund of payment'),
    ])
  expectNothingUncaught(ada)
})

test('a second payment for a seat is not blamed on its hold', async ({ app, newDevice, newTab }) => {
  await app.start('start', longHolds)
  const ada = await newTab((await newDevice()).url)
  await signIn(ada, 'ada@example.com')
  await click(ada, '#wheel button.primary')
  const checkout = await checkoutIn(ada)
  await pay(ada, checkout)
  await pay(ada, checkout)
  await mine(ada, 'Your seat is booked', 'You have paid twice, so you get €45 back.')
  await expect
    .poll(async () => (await outbox(app)).sort())
    .toEqual([
      'Mail to ada@example.com: You have paid twice, so you get one payment back: First time at the wheel',
      'Mail to ada@example.com: Your ticket: First time at the wheel',
      expect.stringContaining('Refund of payment'),
    ])
})

test('mails are remembered, and not repeated after a crash', async ({ app, newDevice, newTab }) => {
  // The server dies once, right after the service has accepted the ticket for the mugs.
  const rules = join(app.folder, 'server/rules.ts')
  const crashing = `actions: { refund, async sendMail(mail, context) {
    await sendMail(mail, context)
    if (!mail.subject.includes('Mugs')) return
    const { existsSync, writeFileSync } = process.getBuiltinModule('node:fs')
    if (existsSync('crashed')) return writeFileSync('repeated', '')
    writeFileSync('crashed', '')
    process.kill(process.pid, 'SIGKILL')
  } }`
  writeFileSync(rules, readFileSync(rules, 'utf8').replace('actions: { sendMail, refund }', crashing))
  const has = (mark: string) => expect.poll(() => existsSync(join(app.folder, mark)), mark).toBe(true)
  const tickets = ['First time at the wheel', 'Mugs by hand'].map(one => `Mail to ada@example.com: Your ticket: ${one}`)

  await app.start('start', longHolds)
  const ada = await newTab((await newDevice()).url)
  await signIn(ada, 'ada@example.com')
  await click(ada, '#wheel button.primary')
  await pay(ada, await checkoutIn(ada))
  await expect.poll(() => outbox(app)).toEqual(tickets.slice(0, 1))
  await mine(ada, 'Your seat is booked')
  await click(ada, '#mugs button.primary')
  await fetch(await checkoutIn(ada), { method: 'POST', redirect: 'manual' }).catch(() => {})
  await has('crashed')

  await app.stop()
  await app.start('start', longHolds)
  await ada.reload()
  await has('repeated')
  expect(await outbox(app)).toEqual(tickets)
})

test('capitals in an address make no other customer', async ({ app, newDevice, newTab }) => {
  await app.start('start', longHolds)
  const tab = await newTab((await newDevice()).url)
  await seats(tab, '6 of 6 seats free')
  expect((await call(app, 'hold', 'u1@example.com', { workshop: 'wheel' })).status).toBe(200)
  expect((await call(app, 'hold', 'U1@example.com', { workshop: 'wheel' })).status).toBe(422)
  await signIn(tab, 'U1@Example.com')
  await mine(tab, 'Held for you')
})

test('a problem is a plain sentence, which goes when it is no longer true', async ({ app, newDevice, newTab }) => {
  await app.start('start', longHolds)
  const line = await newDevice()
  const ada = await newTab(line.url)
  await signIn(ada, 'ada@example.com')
  await shows(ada, '#wheel button:enabled', 'Hold a seat for €45')

  await test.step('the server is stopped', async () => {
    await app.stop()
    await shows(ada, '[role=status]', expect.stringContaining('Offline'))
    await click(ada, '#wheel button.primary')
    await shows(ada, '[role=alert]', 'The studio did not answer, and nothing was changed.')
    await app.start('start', longHolds)
    await reconnect(line, ada)
    await shows(ada, '[role=alert]')
    await mine(ada)
  })

  await test.step('the server is frozen', async () => {
    await app.frozen(async () => {
      await click(ada, '#wheel button.primary')
      await shows(ada, '[role=alert]', 'The studio did not answer. This page will show whether it worked.')
    })
    await shows(ada, '[role=alert]')
  })

  await test.step('the page cannot open the room', async () => {
    line.cut()
    await ada.press('Sign out')
    await shows(ada, '[role=alert]', 'The studio does not answer. This page keeps trying.')
    await reconnect(line, ada)
    await shows(ada, '#mugs button', 'Sign in to book')
    await shows(ada, '[role=alert]')
  })
})
