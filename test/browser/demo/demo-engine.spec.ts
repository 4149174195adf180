/** The page "Engine", from static files: each scene's lesson, and the controls. */
import { expect, type Page, test } from '@playwright/test'
import { type SceneId, sceneIds } from '../../../demo/engine/catalog.ts'
import { lessons } from '../../support/engine-lessons.ts'
import { startStaticSite } from './static-site.ts'

let site: Awaited<ReturnType<typeof startStaticSite>>
let errors: string[]

test.beforeAll(async () => {
  site = await startStaticSite()
})
test.afterAll(() => site.stop())
test.beforeEach(({ page }) => {
  errors = []
  page.on('pageerror', error => errors.push(error.message))
  page.on('console', message => message.type() === 'error' && errors.push(message.text()))
})
test.afterEach(() => expect(errors).toEqual([]))

const open = (page: Page, search: string) => page.goto(`${site.url}engine.html?${search}`)
const reaches = (page: Page, state: string) => expect(page.getByTestId('scene')).toHaveAttribute('data-state', state)

/** What the drawing has at the end. */
const drawn: Record<SceneId, string> = {
  partitions: '[data-testid=log-A]:has-text("x=5"):not(:has-text("x=4"))',
  reads: '[data-testid=log-A] .kept:has-text("x=4")',
  compaction: '[data-testid=log-C] .gone',
  membership: '[data-testid=log-E] .kept:has-text("joint 3→5")',
  wal: '.wal .kept:has-text("doc 2")',
  btree: 'svg[aria-label*="Levels: 3"]',
  'buffer-pool': '.pool .dirty',
  mvcc: '[data-testid=shelf-garbage]:has-text("x=1")',
  filters: '.shape.open .filter',
  'two-phase-commit': '.peer.dead',
}

for (const scene of sceneIds)
  test(`${scene} teaches its lesson at 375 px, with reduced motion`, async ({ page }) => {
    await page.setViewportSize({ width: 375, height: 800 })
    await page.emulateMedia({ reducedMotion: 'reduce' })
    await open(page, `scene=${scene}`)
    for (const lesson of lessons[scene]) {
      await page.locator('.offers .primary').click()
      await expect(page.getByTestId('scene')).not.toHaveAttribute('data-state', 'computing')
      // Nothing plays: the outcome is there at once.
      expect(await page.getByTestId('sentence').textContent()).toMatch(lesson)
      expect(await page.evaluate(() => document.documentElement.scrollWidth)).toBe(375)
    }
    await expect(page.locator(drawn[scene]).first()).toBeVisible()
    await expect(page.getByTestId('next-scene')).toBeVisible()
  })

test('by keyboard, a paused run equals its replay by address, and both ways back work', async ({ page }) => {
  const press = (testId: string) => page.getByTestId(testId).press('Enter')
  const hash = page.getByTestId('hash')
  await open(page, 'scene=partitions&do=cut.write')
  await reaches(page, 'ended')
  const unpaused = (await hash.textContent())!

  await press('reset')
  await reaches(page, 'ended')
  await press('do-cut')
  await reaches(page, 'ended')
  await page.keyboard.press('Tab')
  await page.keyboard.press('Space')
  await reaches(page, 'playing')
  await press('play')
  await reaches(page, 'paused')
  await page.getByTestId('position').press('Home')
  for (const testId of ['step', 'step', 'step', 'back']) await press(testId)
  await expect(page).toHaveURL(/do=cut.write&step=3$/)
  const midway = (await hash.textContent())!
  expect(midway).not.toBe(unpaused)
  await page.reload()
  await expect(hash).toHaveText(midway)
  await page.getByTestId('speed').selectOption('Fast')
  await press('play')
  await reaches(page, 'ended')
  await expect(hash).toHaveText(unpaused)

  await page.goBack()
  await expect(page.getByTestId('sentence')).toContainText('A is cut off')
  await press('back')
  await expect(page.getByTestId('sentence')).toContainText('Three peers')
})

test('a garbled address, a button out of turn and a bad seed are refused with a reason', async ({ page }) => {
  const problem = page.getByTestId('problem')
  await open(page, 'scene=wal&do=write.%3Cb%3E.cut&step=999')
  await expect(problem).toContainText('no such action')
  await expect(page).toHaveURL(/do=write$/)
  await page.getByTestId('do-restart').press('Enter')
  await expect(problem).toContainText('The power is on')
  await page.getByTestId('seed').fill('many')
  await page.keyboard.press('Enter')
  await expect(problem).toContainText('A seed is a whole number')
})

test('an action that is clicked straight from the field of the seed runs with that seed', async ({ page }) => {
  await open(page, 'scene=partitions')
  await reaches(page, 'ended')
  await page.getByTestId('seed').fill('7')
  // The press ends the input, and the click arrives in the same task, before any new recording.
  await page.getByTestId('do-cut').evaluate((offer: HTMLElement) => {
    offer.focus()
    offer.click()
  })
  await expect(page).toHaveURL(/seed=7&do=cut$/)
  await reaches(page, 'ended')

  await page.getByTestId('seed').fill('8')
  await page.getByTestId('do-write').click()
  await expect(page).toHaveURL(/seed=8&do=cut.write$/)
})

test('the link to the latches only scrolls, and the scene plays on', async ({ page }) => {
  await page.clock.install({ time: 0 })
  await open(page, 'scene=partitions&do=cut')
  await reaches(page, 'ended')
  await page.clock.pauseAt(3_600_000)
  await page.getByTestId('do-write').click()
  await reaches(page, 'playing')
  await page.getByRole('link', { name: 'Latches' }).click()
  await expect(page.locator('#latches')).toBeInViewport()
  await page.clock.runFor(1_100)
  await reaches(page, 'playing')
  await expect(page.getByTestId('progress')).not.toHaveText(/^1 \//)
})
