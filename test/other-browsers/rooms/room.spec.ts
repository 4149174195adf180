/** One room of Firefox, Chromium and Node, over WebRTC. WebKitGTK is built without it. */
import { startSignalingServer } from '../../../platform/node/signaling/server.ts'
import { harmonydb, startNodePeer } from '../../browser/demo/demo-kit.ts'
import { secret } from '../../support/room-secret.ts'
import { expect, test } from '../fixtures.ts'
import { openPage } from '../pages.ts'

test('Firefox, Chromium and Node sell each seat once, and go on without Node', async ({ newTab, launch, sources }) => {
  const tabs = await Promise.all([newTab(sources), (await launch('chromium')).tab(sources)])
  const browsers = [openPage(tabs[0]), openPage(tabs[1])] as const
  const [firefox, chromium] = browsers
  const server = await startSignalingServer({ port: 0 })
  const signalUrl = `${server.url}/signal`
  const cluster = { room: 'hall', secret, signaling: signalUrl, voters: 'everyone' } as const
  try {
    await firefox.start({ name: 'hall', cluster: { ...cluster, bootstrap: true } })
    await firefox.put('founder', 'firefox')
    await chromium.start({ name: 'hall', cluster: { ...cluster, bootstrap: false } })
    const node = await startNodePeer({ signalUrl }, `${sources}?${new URLSearchParams({ room: 'hall', secret })}`)
    try {
      for (const page of browsers) {
        const others = async () => (await page.members()).filter(({ self }) => !self)
        const linked = { role: 'voter', link: 'webrtc' }
        await expect.poll(others).toMatchObject([linked, linked])
      }
      for (const seat of ['seat 1', 'seat 2', 'seat 3']) {
        const sold = await Promise.all([firefox.putNew(seat, 'firefox'), chromium.putNew(seat, 'chromium')])
        expect([...sold].sort()).toEqual([false, true])
        for (const page of browsers) expect(await page.get(seat)).toBe(sold[0] ? 'firefox' : 'chromium')
      }
      expect(await harmonydb('get', 'founder', '--dir', node.dir)).toContain('firefox')
      await harmonydb('put', 'price', '12', '--dir', node.dir)
      for (const page of browsers) expect(await page.get('price')).toBe(12)
    } finally {
      await node.stop()
    }
    await expect.poll(() => chromium.putFailing('last', 'chromium')).toBe('done')
    expect(await firefox.get('last')).toBe('chromium')
  } finally {
    await server.close()
  }
})
