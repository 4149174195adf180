/** Stores that earlier releases wrote in Chromium: this build opens and continues them. */
import { fileURLToPath } from 'node:url'
import { type BrowserContext, expect, type Page, test } from '@playwright/test'
import { temporaryFolder } from '../../node/cli-kit.ts'
import type { StoredDatabase, StoredFiles, StoredProfile } from '../../released/browser-stores.ts'
import { startHost } from '../../released/builds.ts'
import { type Files, putFiles, readFixture, releases, releasesWith } from '../../released/fixture.ts'
import { portRules } from '../../released/make-app.ts'
import { serveTabs, tab } from '../open-tabs.ts'
import { callsTo } from '../page-calls.ts'

serveTabs()

const call = callsTo<typeof import('./profiles-page.ts')>('./releases/profiles-page.ts')

for (const release of releases) {
  test(`release ${release}: its store in the origin private file system`, async ({ context }) => {
    const page = await tab(context)
    await call(page, 'putBackFiles', readFixture<StoredFiles>(release, 'opfs'))
    expect(await call(page, 'openReleased', 'opfs')).toEqual([])
  })

  test(`release ${release}: its store in IndexedDB`, async ({ context }) => {
    const page = await tab(context)
    await call(page, 'putBackDatabases', readFixture<StoredDatabase[]>(release, 'indexeddb'))
    expect(await call(page, 'openReleased', 'indexeddb')).toEqual([])
  })
}

const built = (name: string): string => fileURLToPath(new URL(`../../../dist/node/${name}.js`, import.meta.url))

for (const storage of ['opfs', 'indexeddb']) {
  for (const release of releasesWith(`${storage}-profile`)) {
    const firstTab = async (context: BrowserContext): Promise<Page> => {
      const page = await tab(context)
      await call(page, 'putBackProfile', readFixture<StoredProfile>(release, `${storage}-profile`))
      return page
    }

    test(`release ${release}, ${storage}: three tabs get their slots, room and drafts back`, async ({ context }) => {
      const tabs = [await firstTab(context), await tab(context), await tab(context)]
      const own: unknown[] = []
      for (const page of tabs) own.push(await call(page, 'inProfile', 'readOwnSlot', storage))
      expect(own.flat().sort()).toEqual([0, 1, 2])
      for (const page of tabs) await call(page, 'inProfile', 'returnToRoom', storage)
      expect(await call(tabs[2]!, 'inProfile', 'roomDifferences')).toEqual([])
    })

    test(`release ${release}, ${storage}: encrypted data and drafts open with their key`, async ({ context }) => {
      expect(await call(await firstTab(context), 'inProfile', 'encryptedDifferences', storage)).toEqual([])
    })

    test(`release ${release}, ${storage}: a guest is the same visitor, and sends its drafts`, async ({ context }) => {
      const folder = temporaryFolder()
      putFiles(folder.path, readFixture<Files>(release, 'app'))
      await portRules(release, folder.in('host'))
      const host = await startHost({ index: built('index'), cli: built('cli') }, folder.in('host'))
      try {
        expect(await call(await firstTab(context), 'inProfile', 'guestDifferences', storage, host.guest)).toEqual([])
      } finally {
        await host.stop()
        folder.remove()
      }
    })
  }
}
