/** The manual's sample for separate browsers sells its seat once, whoever is away. */
import { test as base, expect, type Page } from '@playwright/test'
import { type Line, qualityOf } from '../../apps/app.ts'
import { asJavaScript, readExamples, root } from '../../examples/markdown.ts'
import { serveProgram } from '../program-site.ts'

interface Visit {
  readonly page: Page
  /** What the sample has printed. */
  readonly printed: readonly string[]
}

interface Shop {
  readonly url: string
  /** The only way to the signalling server. */
  readonly signaling: Line
}

interface ForTest {
  readonly shop: Shop
  /** A new profile, as a function that opens a tab in it. */
  readonly newDevice: () => Promise<(url: string) => Promise<Visit>>
}

const [yours, taken, waiting] = ['the seat is yours', 'the seat is taken', 'waiting for the others']

const test = base.extend<ForTest>({
  // biome-ignore lint/correctness/noEmptyPattern: Playwright demands a pattern
  shop: async ({}, use) => {
    const [sample, ...others] = readExamples('ts browsers')
    expect(others, 'no test runs these').toEqual([])
    const built = (await import(`${root}dist/node/index.js`)) as typeof import('../../../platform/node/entry.ts')
    const server = await built.startSignalingServer({ port: 0 })
    const signaling = await qualityOf(server)
    const text = sample!.text.replace('wss://signal.example/', signaling.url.replace('http', 'ws'))
    const site = await serveProgram(asJavaScript(text))
    await use({ url: site.url, signaling })
    site.stop()
    signaling.stop()
    await server.close()
  },
  newDevice: async ({ browser }, use) => {
    const before = browser.contexts()
    await use(async () => {
      const context = await browser.newContext()
      return async url => {
        const page = await context.newPage()
        const printed: string[] = []
        page.on('console', line => [yours, taken, waiting].includes(line.text()) && printed.push(line.text()))
        await page.goto(url)
        return { page, printed }
      }
    })
    for (const context of browser.contexts()) if (!before.includes(context)) await context.close()
  },
})

async function ends({ page, printed }: Visit, verdict: string): Promise<void> {
  await expect(page).not.toHaveTitle('running', { timeout: 90_000 })
  expect(await page.title()).toBe('done')
  expect(printed.filter(line => line !== waiting)).toEqual([verdict])
}

async function waits({ printed }: Visit, attempts: number): Promise<void> {
  const isOver = () => printed.length >= attempts || printed.some(line => line !== waiting)
  await expect.poll(isOver, { timeout: 120_000 }).toBe(true)
  expect([...new Set(printed)]).toEqual([waiting])
}

test('a late visitor waits for the creator, for longer than a join would', async ({ shop, newDevice }) => {
  const [ada, bob] = [await newDevice(), await newDevice()]
  const creator = await ada(shop.url)
  await ends(creator, yours)
  const invitation = creator.page.url()
  await creator.page.close()

  const late = await bob(invitation)
  // The sample reports its wait every six seconds, and a join gives up after 30.
  await waits(late, 7)
  await ends(await ada(invitation), yours)
  await ends(late, taken)
})

test('a visitor waits while the signalling server is down, also over a reload', async ({ shop, newDevice }) => {
  const [ada, bob] = [await newDevice(), await newDevice()]
  shop.signaling.cut()
  const creator = await ada(shop.url)
  await ends(creator, yours)

  const first = await bob(creator.page.url())
  await waits(first, 1)
  await first.page.close()
  const second = await bob(creator.page.url())
  await waits(second, 2)
  shop.signaling.mend()
  await ends(second, taken)
})

test('a visitor of one shop can create another', async ({ shop, newDevice }) => {
  const [ada, bob] = [await newDevice(), await newDevice()]
  const first = await ada(shop.url)
  await ends(first, yours)
  await ends(await bob(first.page.url()), taken)

  const second = await bob(shop.url)
  await ends(second, yours)
  await ends(await ada(second.page.url()), taken)
})
