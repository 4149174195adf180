/** This build continues what the shared tabs of releases from 0.3 on have stored. */

import { expect, test } from '@playwright/test'
import type { Build as NodeBuild } from '../../released/app.ts'
import { boardDifferences } from '../../released/board-content.ts'
import { storedPorts } from '../../released/board-site.ts'
import type { HostBuild } from '../../released/builds.ts'
import { putFiles, readFixture, releasesWith } from '../../released/fixture.ts'
import type { StoredTabs } from '../../released/make-tabs.ts'
import { meantRows, shopRules } from '../../released/shop.ts'
import { built, call, server, setUp, site, start } from './tabs-kit.ts'

setUp()

for (const release of releasesWith('opfs-tabs')) {
  test.describe(`stores of release ${release}`, () => {
    for (const storage of ['opfs', 'indexeddb'] as const) {
      test(`${storage}: shared tabs are the same peer, in the room of their link`, async ({ context }) => {
        const stored = readFixture<StoredTabs>(release, `${storage}-tabs`)
        site.signal(await site.listen(storedPorts.browser))
        await start(context, 'current', { name: 'own', storage }, stored)
        const client = await start(context, 'current', { name: 'own', storage })
        expect(await call(client, 'self')).toBe(stored.self)
        const laptop = await site.peer(await built<NodeBuild>('index'), 'laptop')
        await laptop.cluster.join(stored.link, { role: 'learner' })
        expect(await boardDifferences(laptop)).toEqual([])
        expect(await call(client, 'run', 'continueBoard')).toEqual([])
      })

      test(`${storage}: a copy opens without its host, and then sends its drafts`, async ({ context }) => {
        const stored = readFixture<StoredTabs>(release, `${storage}-tabs`)
        putFiles(site.folder, stored.files)
        const listener = await site.listen(storedPorts.browser)
        const page = await start(context, 'current', { name: 'ada', storage, host: listener.url }, stored)
        expect(await call(page, 'run', 'boardDifferences')).toEqual([])
        expect(await call(page, 'run', 'waitingDifferences', 'ada')).toEqual([])
        await site.host(await built<HostBuild>('host'), 'host', {}, listener)
        expect(await call(page, 'run', 'sentDifferences', 'ada')).toEqual([])
        expect(await call(page, 'run', 'changeBoard')).toEqual([])
      })

      if (release !== '0.3')
        test(`${storage}: the drafts of a member and a guest keep their generated ids`, async ({ page }) => {
          const { files, profile, screens } = readFixture<Required<StoredTabs>>(release, `${storage}-tabs`)
          putFiles(site.folder, files)
          const listener = await site.listen(storedPorts.browser)
          await site.host(await built<HostBuild>('host'), 'shop', { rules: shopRules }, listener)
          await page.goto(server.url)
          await call(page, 'putBackProfile', profile)
          for (const name of ['cyd', 'guest']) {
            await call(page, 'startShop', { name, storage, host: listener.url })
            expect(await call(page, 'sentShopping')).toEqual({ refused: [], rows: meantRows(screens[name]!, name) })
          }
        })
    }
  })
}
