/**
 * Kills workers and tabs repeatedly while checkpoints are written: no acknowledged write is lost,
 * and every batch is complete or absent.
 */
import { type BrowserContext, expect, type Page, test } from '@playwright/test'
import { seededRandom } from '../../../src/base/random.ts'
import { callsTo } from '../page-calls.ts'
import { type PageServer, startPageServer } from '../page-server.ts'
import type { Life, Lived } from './crash-page.ts'

let server: PageServer

test.beforeAll(async () => {
  server = await startPageServer()
})
test.afterAll(() => server.stop())

async function tab(context: BrowserContext): Promise<Page> {
  const page = await context.newPage()
  await page.goto(server.url)
  return page
}

const call = callsTo<typeof import('./crash-page.ts')>('./storage/crash-page.ts')
const live = (page: Page, lifecycle: Life) => call(page, 'live', lifecycle) as Promise<Lived>

for (const storage of ['indexeddb', 'opfs'] as const) {
  test(`pitfall 22: ${storage}: workers killed in a loop lose no acknowledged write`, async ({ context }) => {
    const [seed, count] = [1, 150]
    const random = seededRandom(`killed workers ${storage}`)
    const page = await tab(context)
    let life: Lived = { found: 0, acknowledged: 0, submitted: 0, checkpoints: 0 }
    let kills = 0
    while (life.acknowledged < count) {
      const { acknowledged, submitted } = life
      life = await live(page, { storage, seed, count, acknowledged, submitted, killAfter: random.between(1, 50) })
      kills++
    }
    expect(kills).toBeGreaterThan(3)
    expect(life.checkpoints).toBeGreaterThan(1)
  })

  test(`pitfall 22: ${storage}: tabs killed in a loop lose no acknowledged write`, async ({ context }) => {
    const [seed, count] = [2, 100]
    const random = seededRandom(`killed tabs ${storage}`)
    let life: Lived = { found: 0, acknowledged: 0, submitted: 0, checkpoints: 0 }
    for (let kills = 0; kills < 2; kills++) {
      const page = await tab(context)
      const { acknowledged, submitted } = life
      const until = acknowledged + random.between(5, 40)
      let kill: () => void = () => {}
      const reached = new Promise<void>(resolve => {
        kill = resolve
      })
      await page.exposeFunction('progress', (lived: Lived) => {
        life = lived
        if (lived.acknowledged >= until) kill()
      })
      const crashed = new Promise<void>(resolve => page.once('crash', () => resolve()))
      const living = live(page, { storage, seed, count, acknowledged, submitted, killAfter: undefined })
      await Promise.race([reached, living])
      const tools = await context.newCDPSession(page)
      // The crashed page never answers this call.
      tools.send('Page.crash').catch(() => {})
      await crashed
      await living.catch(() => {})
      await page.close()
    }
    const { acknowledged, submitted } = life
    expect(acknowledged).toBeGreaterThan(9)
    const page = await tab(context)
    const last = await live(page, { storage, seed, count, acknowledged, submitted, killAfter: undefined })
    expect(last.found).toBeGreaterThanOrEqual(acknowledged)
    expect(last.acknowledged).toBe(count)
  })
}
