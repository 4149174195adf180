/** The README's sample for separate browsers counts each visit once, whoever is away. */
import { test as base, expect, type Page } from '@playwright/test'
import { type Line, qualityOf } from '../../apps/app.ts'
import { asJavaScript, readExamples, root } from '../../manual/markdown.ts'
import { serveProgram } from '../program-site.ts'

interface Visit {
  readonly page: Page
  /** The counts that the sample has printed. */
  readonly counts: readonly number[]
}

interface Site {
  readonly url: string
  /** The only way to the server. */
  readonly line: Line
}

interface ForTest {
  readonly hasWitness: boolean
  readonly site: Site
  /** A new profile, as a function that opens a tab in it. */
  readonly newDevice: () => Promise<(url: string) => Promise<Visit>>
}

const test = base.extend<ForTest>({
  hasWitness: [true, { option: true }],
  site: async ({ hasWitness }, use, info) => {
    const [sample, ...others] = readExamples('ts browsers')
    expect(others, 'no test runs these').toEqual([])
    const built = (await import(`${root}dist/node/index.js`)) as typeof import('../../../platform/node/entry.ts')
    const server = await built.startSignalingServer({ port: 0, witness: { dir: info.outputPath('witness') } })
    const line = await qualityOf(server)
    const text = sample!.text
      .replace('wss://signal.example/', line.url.replace('http', 'ws'))
      .replace('witness: true', `witness: ${hasWitness}`)
    const site = await serveProgram(asJavaScript(text))
    await use({ url: site.url, line })
    site.stop()
    line.stop()
    await server.close()
  },
  newDevice: async ({ browser }, use) => {
    const before = browser.contexts()
    await use(async () => {
      const context = await browser.newContext()
      return async url => {
        const page = await context.newPage()
        const counts: number[] = []
        page.on('console', line => /^visits: \d/.test(line.text()) && counts.push(Number(line.text().slice(8))))
        await page.goto(url)
        return { page, counts }
      }
    })
    for (const context of browser.contexts()) if (!before.includes(context)) await context.close()
  },
})

/** Returns the invitation. */
async function ends({ page, counts }: Visit, count: number): Promise<string> {
  await expect(page).not.toHaveTitle('running', { timeout: 90_000 })
  expect(await page.title()).toBe('done')
  await expect.poll(() => counts.at(-1)).toBe(count)
  return page.url()
}

async function waits({ page, counts }: Visit, ms: number): Promise<void> {
  await page.waitForTimeout(ms)
  expect([await page.title(), counts]).toEqual(['running', []])
}

test('a visitor waits for the witness, also over a reload, but not for the creator', async ({ site, newDevice }) => {
  const [ada, bob] = [await newDevice(), await newDevice()]
  const creator = await ada(site.url)
  const invitation = await ends(creator, 1)
  await creator.page.close()
  site.line.cut()

  const first = await bob(invitation)
  await waits(first, 3000)
  await first.page.close()
  const second = await bob(invitation)
  await waits(second, 6000)
  site.line.mend()
  await ends(second, 2)
  await ends(await ada(invitation), 3)
  await ends(second, 3)
})

test('a visitor of one room can create another', async ({ site, newDevice }) => {
  const [ada, bob] = [await newDevice(), await newDevice()]
  await ends(await bob(await ends(await ada(site.url), 1)), 2)
  await ends(await ada(await ends(await bob(site.url), 1)), 2)
})

test.describe('without a witness', () => {
  test.use({ hasWitness: false })

  test('a late visitor waits for the creator, for longer than a join would', async ({ site, newDevice }) => {
    const [ada, bob] = [await newDevice(), await newDevice()]
    const creator = await ada(site.url)
    const invitation = await ends(creator, 1)
    await creator.page.close()

    const late = await bob(invitation)
    await waits(late, 36_000) // a join gives up after 30 seconds
    await ends(await ada(invitation), 3)
    await ends(late, 3)
  })
})
