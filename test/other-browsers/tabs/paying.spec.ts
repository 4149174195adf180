/** A second tab pays with `timeoutMs: Infinity`, while its answer is lost and its holder closes. */

import { serveReleasedTab } from '../../released/browser-build.ts'
import { lastRelease } from '../../released/fixture.ts'
import { secret } from '../../support/room-secret.ts'
import type { Tab } from '../driver/tab.ts'
import { expect, test } from '../fixtures.ts'
import type { Build, Payment } from './paying-page.ts'

const payingPage = (tab: Tab) => tab.module<typeof import('./paying-page.ts')>('../other-browsers/tabs/paying-page.ts')

const setups: Record<string, { readonly holder: Build; readonly leader?: Build }> = {
  'a holder of this build': { holder: 'current' },
  'a holder of the last release': { holder: 'released' },
  'a leader of the last release': { holder: 'current', leader: 'released' },
  'a holder and a leader of the last release': { holder: 'released', leader: 'released' },
}
const payments: readonly Payment[] = ['addition', 'transaction', 'transaction across spaces']

for (const [title, builds] of Object.entries(setups))
  test(`a second tab pays once under ${title} @everywhere`, async ({ newTab, serve }) => {
    const site = await serve(serveReleasedTab(lastRelease))
    for (const payment of payments) {
      const cluster = builds.leader && { room: payment, secret }
      const tabs = [await newTab(site), await newTab(site), await newTab(site)] as const
      const [leader, holder, payer] = [payingPage(tabs[0]), payingPage(tabs[1]), payingPage(tabs[2])]
      if (builds.leader) await leader.start(builds.leader, `leader of ${payment}`, cluster)
      await holder.start(builds.holder, payment, cluster)
      await payer.start('current', payment, cluster)
      await payer.fill()
      const paid = [93, payment === 'transaction across spaces' ? 7 : 0]

      await payer.startPaying(payment, 'lost')
      await expect.poll(() => holder.sums(), payment).toEqual(paid)
      expect(await payer.progress(), payment).toEqual({ outcome: 'waiting', runs: 1 })
      if (builds.leader) expect([await leader.role(), await leader.sums()]).toEqual(['leader', paid])
      await tabs[1].close()
      await expect.poll(() => payer.progress(), payment).toEqual({ outcome: 93, runs: 1 })
      expect(await payer.sums(), payment).toEqual(paid)
      for (const tab of [tabs[2], tabs[0]]) await tab.close()
    }
  })

test('a second tab waits through an outage under a holder of the last release @everywhere', async ({
  newTab,
  serve,
}) => {
  const site = await serve(serveReleasedTab(lastRelease))
  for (const payment of payments) {
    const cluster = { room: payment, secret }
    const tabs = [await newTab(site), await newTab(site), await newTab(site)] as const
    const [holder, payer] = [payingPage(tabs[1]), payingPage(tabs[2])]
    const lead = (tab: Tab) => payingPage(tab).start('released', `leader of ${payment}`, cluster)
    await lead(tabs[0])
    await holder.start('released', payment, cluster)
    await payer.start('current', payment, cluster)
    await payer.fill()

    await tabs[0].reload()
    await payer.startPaying(payment, 'heard')
    await expect.poll(() => holder.tryWrite(), payment).toBe('NO_QUORUM')
    expect((await payer.progress()).outcome, payment).toBe('waiting')
    await lead(tabs[0])
    await expect.poll(async () => (await payer.progress()).outcome, payment).toBe(93)
    expect(await payer.sums(), payment).toEqual([93, payment === 'transaction across spaces' ? 7 : 0])
    for (const tab of tabs.toReversed()) await tab.close()
  }
})
