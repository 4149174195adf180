/**
 * Gives a test the servers and devices of a `Site`, in an empty folder, and closes them after it.
 */
import { test as plainTest } from 'vitest'
import { Site } from '../released/board-site.ts'
import { temporaryFolder } from './cli-kit.ts'

export const test = plainTest.extend<{ site: Site }>({
  // biome-ignore lint/correctness/noEmptyPattern: vitest reads a fixture's needs from this pattern
  async site({}, use) {
    const folder = temporaryFolder()
    const site = new Site(folder.path)
    await use(site)
    await site.close().finally(() => folder.remove())
  },
})
