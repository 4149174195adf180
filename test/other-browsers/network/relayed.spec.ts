/** WebKitGTK is built without WebRTC, so its links stay on the signalling server. */
import { startSignalingServer } from '../../../platform/node/signaling/server.ts'
import { secret } from '../../support/room-secret.ts'
import { expect, test } from '../fixtures.ts'
import { openPage } from '../pages.ts'

test('a browser without WebRTC is a member, through the relay @webkit', async ({ engine, newTab, launch, sources }) => {
  test.skip(engine !== 'webkit', 'the other engines have WebRTC')
  const tabs = await Promise.all([newTab(sources), (await launch('chromium')).tab(sources)])
  const [webkit, chromium] = [openPage(tabs[0]), openPage(tabs[1])]
  const server = await startSignalingServer({ port: 0 })
  const cluster = { room: 'hall', secret, signaling: server.url }
  try {
    await chromium.start({ name: 'hall', cluster: { ...cluster, bootstrap: true } })
    await webkit.start({ name: 'hall', cluster })
    await expect.poll(() => webkit.members()).toHaveLength(2)
    expect([await webkit.putNew('seat', 'webkit'), await chromium.putNew('seat', 'chromium')]).toEqual([true, false])
    for (const page of [webkit, chromium]) {
      await expect
        .poll(async () => (await page.members()).filter(({ self }) => !self))
        .toMatchObject([{ link: 'relay' }])
    }
  } finally {
    await server.close()
  }
})
