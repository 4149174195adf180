/** Devices that are never on together, with the witness of a real server. */
import { startSignalingServer } from '../../../platform/node/entry.ts'
import type { Tab } from '../driver/tab.ts'
import { test as base, expect } from '../fixtures.ts'
import { sharedPage } from '../pages.ts'

const test = base.extend<{ via: string }>({
  // biome-ignore lint/correctness/noEmptyPattern: Playwright demands a pattern
  via: async ({}, use, info) => {
    const server = await startSignalingServer({ port: 0, witness: { dir: info.outputPath('witness') } })
    await use(`${server.url}/signal`)
    await server.close()
  },
})

type Page = ReturnType<typeof sharedPage>

async function started(tab: Promise<Tab>, setup?: Parameters<Page['start']>[0]): Promise<Page> {
  const page = sharedPage(await tab)
  await page.start(setup)
  return page
}

const witnessOf = (page: Page) => expect.poll(async () => (await page.status()).witness)

test('a new device reads the write of one that was killed at its acknowledgement @everywhere', async ({
  engine,
  launch,
  newTab,
  sources,
  via,
}) => {
  const browser = await launch(engine)
  const laptop = await started(browser.tab(sources))
  await laptop.put('before', 1)
  const link = await laptop.share(via, true)
  await witnessOf(laptop).toBe('ok')
  await laptop.put('last', 2)
  await browser.kill()

  const tab = newTab(sources)
  const phone = await started(tab)
  await phone.join(link)
  expect([await phone.get('before'), await phone.get('last')]).toEqual([1, 2])
  await phone.put('answer', 3)
  expect(await phone.eventsOf('error')).toEqual([])
  await (await tab).close()

  const restarted = await started(browser.tab(sources))
  await restarted.put('again', 4)
  expect([await restarted.get('last'), await restarted.get('answer')]).toEqual([2, 3])
  expect(await restarted.eventsOf('error')).toEqual([])
})

test('a second tab shares, and commits when its holder has closed @everywhere', async ({ newTab, sources, via }) => {
  const [first, second] = [newTab(sources), newTab(sources)]
  const holder = await started(first)
  const client = await started(second)
  const [link, same] = await Promise.all([client.share(via, true), holder.share(via, true)])
  expect(same).toBe(link)
  for (const page of [holder, client]) await witnessOf(page).toBe('ok')
  await client.draft()
  await client.keepDraft()
  await (await first).close()
  await client.draft()
  await witnessOf(client).toBe('ok')
  expect(await client.eventsOf('error')).toEqual([])
  await (await second).close()

  const setup = { name: 'phone', storage: 'indexeddb', key: 7 } as const
  const phones = [await started(newTab(sources), setup), await started(newTab(sources), setup)] as const
  await phones[1].join(link)
  expect(await phones[1].get('drafted')).toBe(3)
  for (const isWanted of [false, true]) {
    await phones[1].setWitness(isWanted)
    for (const page of phones) await witnessOf(page).toBe(isWanted ? 'ok' : undefined)
    await phones[1].draft()
  }
  expect(await phones[0].get('drafted')).toBe(5)
})

test('separate tabs go on when the one that leads has closed @everywhere', async ({ newTab, sources, via }) => {
  const first = newTab(sources)
  const leader = await started(first, { tabs: 'separate' })
  const other = await started(newTab(sources), { tabs: 'separate', worker: false })
  await other.join(await leader.share(via, true))
  await witnessOf(other).toBe('ok')
  await leader.draft()
  await (await first).close()
  await other.draft()
  expect([await other.get('drafted'), await other.eventsOf('error')]).toEqual([2, []])
})

test('the devtools show the witness @everywhere', async ({ newTab, sources, via }) => {
  const page = (await newTab(sources)).module<typeof import('../integrations/devtools-page.ts')>(
    '../other-browsers/integrations/devtools-page.ts',
  )
  const shown = (selector: string) => expect.poll(async () => (await page.texts(selector)).join())
  await page.startWithWitness(via)
  await shown('.facts').toContain('Witnessok')
  await shown('[data-testid=member-count]').toBe('1 member. The witness votes, so any one device can commit')
  await page.unplug()
  await shown('header .pill').toBe('No quorum, witness unreachable')
  await shown('.facts').toContain('Waiting forthe witness since')
})
