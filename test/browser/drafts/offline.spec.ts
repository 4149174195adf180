/**
 * Tabs of one browser without a network, in a real Chromium. The browser offers no WebRTC
 * candidates, as on a machine that has only loopback.
 */
import { type BrowserContext, expect, type Page, test } from '@playwright/test'
import type { ClusterStatus, Member } from '../../../src/api/types.ts'
import { call, serveTabs, tab } from '../open-tabs.ts'

serveTabs()

const status = (page: Page) => call(page, 'status') as Promise<ClusterStatus>
const reached = async (page: Page) =>
  ((await call(page, 'members')) as Member[]).filter(({ self, state }) => self || state === 'connected').length

/** Relays are the only candidates allowed, and there are none. */
async function withoutCandidates(context: BrowserContext): Promise<void> {
  await context.addInitScript(() => {
    const Real = globalThis.RTCPeerConnection
    globalThis.RTCPeerConnection = class extends Real {
      constructor(configuration?: RTCConfiguration) {
        super({ ...configuration, iceTransportPolicy: 'relay' })
      }
    }
  })
}

async function joined(context: BrowserContext, count: number, ownSignaling = false): Promise<Page[]> {
  const pages = await Promise.all(Array.from({ length: count }, () => tab(context)))
  for (const page of pages) await call(page, 'start', { name: 'seats' })
  await Promise.all(pages.map(page => call(page, 'join', 'hall', ownSignaling)))
  for (const page of pages) await expect.poll(() => reached(page)).toBe(count)
  return pages
}

for (const ownSignaling of [false, true]) {
  test(`three tabs form one cluster and sell each seat once${ownSignaling ? ', with custom signaling' : ''}`, async ({
    context,
  }) => {
    await withoutCandidates(context)
    const pages = await joined(context, 3, ownSignaling)
    expect(new Set(await Promise.all(pages.map(async page => (await status(page)).clusterId))).size).toBe(1)
    const sold = await Promise.all(pages.map((page, i) => call(page, 'putNew', 'seat 12', i)))
    expect(sold.filter(Boolean)).toHaveLength(1)
    for (const [i, page] of pages.entries()) await call(page, 'put', `from ${i}`, i)
    for (const page of pages) {
      expect(await call(page, 'get', 'seat 12')).toBe(sold.indexOf(true))
      for (const i of pages.keys()) expect(await call(page, 'get', `from ${i}`)).toBe(i)
    }
  })
}

test('links end with a killed or closed tab, and a reloaded one is linked again', async ({ context }) => {
  await withoutCandidates(context)
  const [a, b, c] = (await joined(context, 3)) as [Page, Page, Page]
  const crashed = new Promise<void>(resolve => b.once('crash', () => resolve()))
  const tools = await context.newCDPSession(b)
  tools.send('Page.crash').catch(() => {})
  await crashed
  // Sooner than silence would tell: the browser reports the end of the other realm.
  await expect.poll(() => reached(a), { timeout: 3_000 }).toBe(2)
  await c.reload()
  await call(c, 'start', { name: 'seats' })
  await call(c, 'join', 'hall', false)
  await expect.poll(() => reached(a)).toBeGreaterThanOrEqual(2)
  // With two of three voters gone at once, a busy machine may need longer than the three seconds
  // after which a write is refused with NO_QUORUM.
  await expect(() => call(a, 'put', 'after', 1)).toPass({ timeout: 40_000 })
  expect(await call(c, 'get', 'after')).toBe(1)
})
