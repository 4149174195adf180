/** The cluster page on IndexedDB and WebRTC, with a Node peer that its own command has started. */
import { expect, test } from '@playwright/test'
import { findChromium } from '../find-chromium.mjs'
import { type DemoSite, DemoTab, harmonydb, sameLeader, startByCommand, startSite } from './demo-kit.ts'

// On a machine without a network, Chromium needs both to connect two of its tabs.
test.use({
  launchOptions: { executablePath: findChromium()!, args: ['--allow-loopback-in-peer-connection'] },
  permissions: ['microphone', 'clipboard-read', 'clipboard-write'],
})

let site: DemoSite
test.afterEach(() => site.stop())

type Watched = typeof globalThis & { connections: RTCPeerConnection[] }

/** Notes the connections to other members, by the channels that the page creates on them. */
function watchConnections(): void {
  const { connections } = Object.assign(globalThis, { connections: [] }) as Watched
  const create = RTCPeerConnection.prototype.createDataChannel
  RTCPeerConnection.prototype.createDataChannel = function (label, options) {
    if (!connections.includes(this)) connections.push(this)
    return create.call(this, label, options)
  }
}

/** By the browser's own count. */
const receivedBytes = (tab: DemoTab): Promise<number> =>
  tab.page.evaluate(async () => {
    let bytes = 0
    for (const connection of (globalThis as Watched).connections)
      (await connection.getStats()).forEach(({ type, bytesReceived }) => {
        if (type === 'data-channel') bytes += bytesReceived
      })
    return bytes
  })

async function expectLinks(tabs: readonly DemoTab[], link: string): Promise<void> {
  for (const { page } of tabs)
    await expect(page.locator('[data-testid="member"][data-kind="tab"]', { hasText: link })).toHaveCount(
      tabs.length - 1,
    )
}

test('three tabs on IndexedDB and a Node peer form a cluster, and data channels carry a write', async ({ context }) => {
  site = await startSite()
  await context.addInitScript(watchConnections)
  const settings = new URLSearchParams({ room: "Ada's $room", secret: '--a "secret" for this `test` only' })
  const first = await DemoTab.open(context, `${site.url}cluster.html?${settings}`)
  await first.settled(1)
  await first.put('moved', '1')
  await first.expectResult('done', '1')
  const id = await first.id()
  await first.click('indexeddb')
  await expect(first.part('storage-line')).toContainText('IndexedDB')
  expect(await first.id()).toBe(id)

  const tabs = [first]
  while (tabs.length < 3) {
    const [page] = await Promise.all([context.waitForEvent('page'), first.click('open-tab')])
    tabs.push(new DemoTab(page, site.url))
  }
  for (const tab of tabs) {
    await expect(tab.part('storage-line')).toContainText('IndexedDB')
    await expect(tab.row('["moved"]')).toBeVisible()
  }
  await first.click('copy-command')
  await expect(first.part('copy-result')).toHaveText('Copied.')
  const peer = await startByCommand(await first.page.evaluate(() => navigator.clipboard.readText()))
  try {
    for (const tab of tabs) await tab.settled(4)
    await expect(first.part('member-count')).toContainText('2 of 3 voters')
    await expectLinks(tabs, 'browser')
    await first.click('webrtc')
    for (const tab of tabs) await expect(tab.part('links-line')).toHaveText('In use: 3 links over WebRTC.')

    // Random, so that compression leaves far more bytes than the heartbeats have.
    const noise = crypto.getRandomValues(Buffer.alloc(60_000))
    // The Node peer may lead, too. Then all three tabs get the write from it.
    const leader = await sameLeader(tabs)
    const ids = await Promise.all(tabs.map(tab => tab.id()))
    const followers = tabs.filter((_, i) => ids[i] !== leader)
    const before = await Promise.all(followers.map(receivedBytes))
    await first.put('noise', `"${noise.toString('base64')}"`)
    for (const [i, tab] of followers.entries()) {
      await expect(tab.row('["noise"]')).toBeVisible()
      await expect.poll(() => receivedBytes(tab), { timeout: 5_000 }).toBeGreaterThan(before[i]! + noise.length)
    }
    expect(await harmonydb('get', '["noise"]', '--dir', peer.dir)).toContain(noise.toString('base64'))

    await followers[0]!.click('cut')
    await expect(followers[0]!.part('links-line')).toHaveText('In use: no links.')
    await followers[0]!.click('cut')
    await expectLinks(tabs, 'webrtc')

    await followers[0]!.page.reload()
    await followers[0]!.settled(4)
    await expectLinks(tabs, 'webrtc')
    await first.click('webrtc')
    await expectLinks(tabs, 'browser')
  } finally {
    await peer.stop()
  }

  await first.click('new-room')
  await first.settled(1)
  await expect(first.part('storage-line')).toContainText('IndexedDB')
  await expect(first.row('["moved"]')).toHaveCount(0)
})

test('without signalling and WebRTC, the page says what it uses, and how to add a Node peer', async ({ context }) => {
  site = await startSite(false)
  await context.addInitScript(() => Reflect.deleteProperty(globalThis, 'RTCPeerConnection'))
  const address = `${site.url}cluster.html?link=webrtc`
  for (const tab of [await DemoTab.open(context, address), await DemoTab.open(context, address)]) {
    await tab.settled(2)
    await expect(tab.part('links-line')).toHaveText('In use: 1 link within the browser.')
    await expect(tab.part('webrtc-note')).toBeVisible()
    await expect(tab.part('no-signaling')).toBeVisible()
    await expect(tab.part('node-command')).not.toContainText('--signaling')
  }
})
