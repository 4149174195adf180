/** Presence between real tabs. The simulator has the faults, and the times. */
import { expect, type Page, test } from '@playwright/test'
import { authenticate, startHosted } from '../../node/hosts/hosted-kit.ts'
import { callsTo } from '../page-calls.ts'
import { type PageServer, startPageServer } from '../page-server.ts'

let server: PageServer
test.beforeAll(async () => {
  server = await startPageServer()
})
test.afterAll(() => server.stop())

const call = callsTo<typeof import('./presence-page.ts')>('./presence/presence-page.ts')

const shows = (page: Page, names: string) => expect(page.locator('output')).toHaveText(names, { timeout: 30_000 })

test('shared tabs see each other, through a freeze and the end of their holder', async ({ context }) => {
  const problems: unknown[] = []
  context.on('weberror', error => problems.push(error.error()))
  const [ada, bob, cy] = [await context.newPage(), await context.newPage(), await context.newPage()]
  for (const page of [ada, bob, cy]) await page.goto(server.url)
  await call(ada, 'show', 'react', 'ada')
  await call(bob, 'show', 'vue', 'bob')
  await call(cy, 'show', 'react', 'cy')
  for (const page of [ada, bob, cy]) await shows(page, 'ada,bob,cy')
  await call(bob, 'wave', 'hello')
  await expect(cy).toHaveTitle('member bob hello')

  await cy.evaluate(() => document.dispatchEvent(new Event('freeze')))
  await shows(bob, 'ada,bob')
  await cy.evaluate(() => document.dispatchEvent(new Event('resume')))
  await shows(bob, 'ada,bob,cy')

  await ada.close()
  await call(bob, 'rename', 'bo')
  await call(cy, 'rename', 'cyd')
  for (const page of [bob, cy]) await shows(page, 'bo,cyd')
  await call(cy, 'unmount')
  await shows(bob, 'bo')
  expect(problems).toEqual([])
})

test('members of a host see each other under the names that the host knows', async ({ browser }) => {
  await using hosted = await startHosted({ version: 1, strict: true, authenticate, access: () => 'member' })
  await hosted.host.rooms.create('flat')
  const [ada, bob] = [await browser.newPage(), await browser.newPage()]
  for (const page of [ada, bob]) await page.goto(server.url)
  await call(ada, 'show', 'vue', 'ada', { host: hosted.url, room: 'flat', token: 'good:ada' })
  await call(bob, 'show', 'react', 'bob', { host: hosted.url, room: 'flat', token: 'good:bob' })
  for (const page of [ada, bob]) await shows(page, 'ada,bob')
  await call(bob, 'wave', 'hello')
  await expect(ada).toHaveTitle('token:bob bob hello')

  hosted.cut()
  await call(bob, 'rename', 'bo')
  await shows(ada, 'ada,bo')
  await call(ada, 'unmount')
  await shows(bob, 'bo')
  for (const page of [ada, bob]) await page.close()
})
