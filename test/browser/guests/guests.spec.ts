/** Visitors of a booking page read why they do not get what they want. */
import { type Browser, expect, type Page, test } from '@playwright/test'
import { harmonydb } from '../demo/demo-kit.ts'
import { type Cinema, startCinema, token } from '../examples/cinema.ts'

let cinema: Cinema

test.beforeAll(async () => {
  cinema = await startCinema()
})
test.afterAll(() => cinema.stop())

/** Another browser profile each time. */
async function visit(browser: Browser, signedIn?: string): Promise<Page> {
  const tab = await (await browser.newContext()).newPage()
  await tab.goto(signedIn === undefined ? cinema.url : cinema.urlWith(signedIn))
  return tab
}
const press = (tab: Page, name: string): Promise<void> => tab.getByRole('button', { name }).click()

test('visitors book seats, and read why they do not get one', async ({ browser }) => {
  const [ada, bob] = [await visit(browser, token('ada', 3600)), await visit(browser)]
  await press(ada, 'Seat 1: free')
  await expect(ada.getByRole('status')).toHaveText('Done.')
  await press(bob, 'Seat 1: taken')
  await expect(bob.getByRole('status')).toHaveText('This seat is taken. Choose another one.')
  await press(bob, 'Give back 1')
  await expect(bob.getByRole('status')).toHaveText('This seat belongs to another visitor.')
  await expect(bob.getByRole('button', { name: 'Seat 1: taken' })).toBeVisible()

  // All tabs of a browser are one visitor.
  await press(bob, 'Seat 2: free')
  const again = await bob.context().newPage()
  await again.goto(bob.url())
  await expect(again.getByRole('button', { name: 'Seat 2: yours' })).toBeVisible()

  const late = await visit(browser, token('cleo', -1))
  await expect(late.getByRole('status')).toHaveText('your sign-in has expired; sign in again')

  await harmonydb('revoke', 'cinema:ada', '--dir', cinema.dir)
  await expect(ada.getByRole('status')).toHaveText('your access has been blocked; sign in again')
  const back = await visit(browser, token('ada', 3600))
  await expect(back.getByRole('status')).toHaveText('your access has been blocked; sign in again')
})
