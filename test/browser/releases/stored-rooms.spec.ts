/** A room that `openRoom` of a release has stored in Chromium is found by its link, and goes on. */
import { expect, test } from '@playwright/test'
import { temporaryFolder } from '../../node/cli-kit.ts'
import { type RoomBuild, Site, storedPorts, type WitnessBuild } from '../../released/board-site.ts'
import { putFiles, readFixture, releasesWith } from '../../released/fixture.ts'
import type { StoredRoomTabs } from '../../released/make-tabs.ts'
import { serveTabs, tab } from '../open-tabs.ts'
import { callsTo } from '../page-calls.ts'

serveTabs()

const call = callsTo<typeof import('./rooms-page.ts')>('./releases/rooms-page.ts')

for (const storage of ['opfs', 'indexeddb'])
  for (const release of releasesWith(`${storage}-rooms`))
    test(`release ${release}, ${storage}: a room that has moved opens, and sends its drafts`, async ({ context }) => {
      const { profile, files, link, name } = readFixture<StoredRoomTabs>(release, `${storage}-rooms`)
      const built: RoomBuild & WitnessBuild = await import(new URL('../../../dist/node/index.js', import.meta.url).href)
      const folder = temporaryFolder()
      putFiles(folder.path, files)
      const site = new Site(folder.path)
      try {
        // Holds the port, so that the page reaches no witness of another run.
        await site.listen(storedPorts.browser)
        const [holder, client] = [await tab(context), await tab(context)]
        await call(holder, 'putBackProfile', profile)
        for (const page of [holder, client]) expect(await call(page, 'start', { storage, link })).toBe(name)
        expect(await call(client, 'run', 'waitingDifferences', 'tab')).toEqual([])
        await site.close()
        await site.witness(built, 'witness', storedPorts.browser)
        expect(await call(client, 'run', 'sentDifferences', 'tab')).toEqual([])
        expect(await call(holder, 'run', 'continueBoard')).toEqual([])
        await Promise.all([holder.close(), client.close()])
        const laptop = await site.room(built, 'laptop', { link })
        expect(await laptop.transaction(tx => tx.get('stock'), { timeoutMs: Infinity })).toBe(4)
      } finally {
        await site.close()
        folder.remove()
      }
    })
