/** Visitors of a booking page, whose host is `harmonydb serve`. */
import { startCinema, token } from '../../browser/examples/cinema.ts'
import type { Tab } from '../driver/tab.ts'
import { expect, test } from '../fixtures.ts'

const status = async (tab: Tab) => (await tab.texts('[role=status]'))[0]

test('guests book seats, and read why they do not get one', async ({ newTab, serve }) => {
  const cinema = startCinema()
  const anonymous = await newTab(await serve(cinema))
  const ada = await newTab((await cinema).urlWith(token('ada', 3600)))
  await ada.press('Seat 1: free')
  await expect.poll(() => status(ada)).toBe('Done.')
  await anonymous.press('Seat 1: taken')
  await expect.poll(() => status(anonymous)).toBe('This seat is taken. Choose another one.')

  await anonymous.press('Seat 2: free')
  await expect.poll(() => status(anonymous)).toBe('Done.')
  await anonymous.reload()
  await expect.poll(() => anonymous.texts('button')).toContain('Seat 2: yours')
  await expect.poll(() => ada.texts('button')).toContain('Seat 2: taken')
})

test('a guest that makes a draft as it leaves a page books on the next page, and after going back @webkit', async ({
  newTab,
  serve,
}) => {
  const url = await serve(startCinema())
  const tab = await newTab(url)
  await expect.poll(() => tab.texts('button')).toContain('Seat 1: free')
  await tab.run(() => addEventListener('pagehide', () => document.querySelector('button')!.click(), { once: true }))
  await tab.goto(url.replace('/#', '/next#'))
  await tab.press('Seat 2: free')
  await expect.poll(() => status(tab)).toBe('Done.')

  await tab.back()
  await tab.press('Seat 3: free')
  await expect.poll(() => tab.texts('button')).toEqual(expect.arrayContaining(['Seat 2: yours', 'Seat 3: yours']))
})
