/** The list of slots in a real Chromium, and the slots and tabs of the last release beside ours. */

import { type BrowserContext, expect, type Page, test } from '@playwright/test'
import { serveReleasedTab } from '../../released/browser-build.ts'
import { lastRelease } from '../../released/fixture.ts'
import { callsTo } from '../page-calls.ts'
import type { PageServer } from '../page-server.ts'
import type { Build } from './slots-page.ts'

const call = callsTo<typeof import('./slots-page.ts')>('./tabs/slots-page.ts')

let server: PageServer
test.beforeAll(async () => {
  server = await serveReleasedTab(lastRelease)
})
test.afterAll(() => server.stop())

interface Tab {
  readonly page: Page
  readonly id: unknown
}

async function opened(context: BrowserContext, build: Build): Promise<Tab> {
  const page = await context.newPage()
  await page.goto(server.url)
  return { page, id: await call(page, 'start', build) }
}

async function member(context: BrowserContext, build: Build): Promise<Tab> {
  const tab = await opened(context, build)
  await call(tab.page, 'join')
  return tab
}

/** Ends the tab's worker, so that it can pass on nothing. */
async function kill({ page }: Tab): Promise<void> {
  await page.evaluate(() => void dispatchEvent(new PageTransitionEvent('pagehide', { persisted: true })))
  await page.close()
}

for (const [writer, reader] of [
  ['separate', 'separate'],
  ['released', 'shared'],
] as const) {
  test(`TAB3: after ${writer} tabs, a new ${reader} tab has the newest data without its room`, async ({ context }) => {
    const first = await member(context, writer)
    await call(first.page, 'put', 'day', 'monday')
    const second = await member(context, writer)
    await call(first.page, 'close')
    await expect.poll(() => call(second.page, 'get', 'day')).toBe('monday')
    await call(second.page, 'put', 'day', 'tuesday')
    await call(second.page, 'close')
    const { page, id } = await opened(context, reader)
    expect([id, await call(page, 'getLocally', 'day')]).toEqual([second.id, 'tuesday'])
  })
}

for (const [owner, adopter] of [
  ['released', 'separate'],
  ['separate', 'released'],
] as const) {
  test(`a ${adopter} tab waits for a frozen ${owner} one, adopts it, and hands it back`, async ({ context }) => {
    const old = await member(context, owner)
    await call(old.page, 'put', 'lamp', 3)
    const next = await opened(context, adopter)
    // It stops in a task of its own, because Chromium ends no worker while a debugger's call runs.
    const frozen = old.page.waitForEvent('console', message => message.text() === 'frozen')
    const freezing = old.page.workers()[0]!.evaluate(() => {
      const { buffer } = new WebAssembly.Memory({ initial: 1, maximum: 1, shared: true })
      setTimeout(() => {
        console.log('frozen')
        Atomics.wait(new Int32Array(buffer), 0, 0)
      })
    })
    freezing.catch(() => {})
    await frozen
    const joining = call(next.page, 'join')
    await expect.poll(() => call(next.page, 'errorCodes')).toEqual(['TIMEOUT'])
    await kill(old)
    await joining
    expect([await call(next.page, 'get', 'lamp'), await call(next.page, 'adopted')]).toEqual([3, [old.id]])
    const again = await member(context, owner)
    expect([again.id, await call(next.page, 'adopted')]).toEqual([old.id, []])
  })
}
