/** What becomes of a tab's lock when the browser closes, freezes or hides that tab. */
import { startSignalingServer } from '../../../platform/node/entry.ts'
import { executableOf } from '../driver/installed.ts'
import type { Tab } from '../driver/tab.ts'
import { expect, test } from '../fixtures.ts'

const pageOf = (tab: Tab) =>
  tab.module<typeof import('./locks-page.ts')>('../other-browsers/integrations/locks-page.ts')

type Page = ReturnType<typeof pageOf>

async function started(tab: Tab, name = 'game'): Promise<Page> {
  const page = pageOf(tab)
  await page.start(name)
  return page
}

const stateOf = (page: Page) => expect.poll(() => page.state())

/** The first gets the lock, and the others wait in this order. */
async function lineUp(...pages: [Page, ...Page[]]): Promise<void> {
  for (const [ahead, page] of pages.entries()) {
    await page.request()
    await expect.poll(() => page.tickets()).toBe(ahead + 1)
  }
  await stateOf(pages[0]).toBe('holding')
  expect(await pages[0].write('first')).toBe('done')
  for (const page of pages.slice(1)) expect(await page.state()).toBe('waiting')
}

async function expectTakeover(by: Page, formerToken: string): Promise<void> {
  await stateOf(by).toBe('holding')
  expect([(await by.token()) > formerToken, await by.write('second')]).toEqual([true, 'done'])
}

test('a closed tab loses its lock to the next in line @everywhere', async ({ newTab, sources }) => {
  // The first tab also has the replica, so both move.
  const tab = await newTab(sources)
  const first = await started(tab)
  const [second, third] = [await started(await newTab(sources)), await started(await newTab(sources))]
  await lineUp(first, second, third)
  const token = await first.token()
  await tab.close()
  await expectTakeover(second, token)
  expect([await third.state(), await third.written()]).toEqual(['waiting', 'second'])
})

test('with a witness, one of two devices takes the lock of the other @everywhere', async ({
  newTab,
  sources,
}, info) => {
  const server = await startSignalingServer({ port: 0, witness: { dir: info.outputPath('witness') } })
  try {
    const tab = await newTab(sources)
    const laptop = await started(tab, 'laptop')
    const phone = await started(await newTab(sources), 'phone')
    await phone.join(await laptop.share(`${server.url}/signal`))
    for (const page of [laptop, phone]) await expect.poll(() => page.witness()).toBe('ok')
    await lineUp(laptop, phone)
    const token = await laptop.token()
    await tab.close()
    await expectTakeover(phone, token)
  } finally {
    await server.close()
  }
})

test('a frozen tab loses its lock, and cannot write when it resumes @chromium', async ({ engine, newTab, sources }) => {
  test.skip(engine !== 'chromium', 'only Chromium can be told to freeze a tab')
  const tab = await newTab(sources)
  const first = await started(tab)
  const second = await started(await newTab(sources))
  await lineUp(first, second)
  const token = await first.token()
  await tab.freeze()
  await expectTakeover(second, token)
  await tab.resume()
  expect([await first.write('late'), await second.written()]).toEqual(['ABORTED', 'second'])
  await stateOf(first).toBe('lost')
})

test('a hidden tab keeps its lock @chromium', async ({ engine, newTab, sources }) => {
  test.skip(engine !== 'chromium', 'only in Chromium does a new tab of the driver hide the others')
  test.skip(/headless.shell/.test(executableOf(engine)!), 'this needs a window: set CHROMIUM_PATH to the whole browser')
  const tab = await newTab(sources)
  const first = await started(tab)
  const second = await started(await newTab(sources))
  const visibility = () => tab.run(() => document.visibilityState)
  await expect.poll(visibility).toBe('hidden')
  await second.countAnswers()
  await lineUp(first, second)
  // Three questions take longer than the takeover from a dead tab does.
  await expect.poll(() => second.answersSoFar()).toBeGreaterThanOrEqual(3)
  expect([await visibility(), await first.state(), await second.state()]).toEqual(['hidden', 'holding', 'waiting'])
  expect(await first.write('still')).toBe('done')
})
