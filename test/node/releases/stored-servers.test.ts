/** The stores of a release's declared servers open, and their room keeps its three votes. */
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import * as node from '../../../platform/node/entry.ts'
import { putFiles, readFixture, releasesWith } from '../../released/fixture.ts'
import { ServerSite, type StoredServers } from '../../released/make-servers.ts'
import { temporaryFolder } from '../cli-kit.ts'

describe.each(releasesWith('servers'))('declared servers of release %s', { timeout: 120_000 }, release => {
  const { files, clusterId } = readFixture<StoredServers>(release, 'servers')

  function putBack(moment: 'killed' | 'closed' | 'vacant'): ServerSite {
    const folder = temporaryFolder()
    putFiles(folder.path, files)
    const site = new ServerSite(node, folder.in(moment))
    onTestFinished(() => site.close().finally(() => folder.remove()))
    return site
  }

  /** Each server is in the stored cluster, has its data, and commits in both spaces. */
  async function expectWorking(servers: readonly node.Database[], sold: number): Promise<void> {
    for (const db of servers) {
      expect(db.cluster.status().clusterId).toBe(clusterId)
      expect([await db.get('sold'), await db.space('hall').get('seat')]).toEqual([sold, 'ada'])
      await db.put('visited', true)
      await db.space('hall').put('visited', true)
    }
  }

  test('all three continue after a kill', async () => {
    await expectWorking(await putBack('killed').startReady('a', 'b', 'c'), 1)
  })

  test('the two that closed first continue, and the one behind catches up', async () => {
    await expectWorking(await putBack('closed').startReady('b', 'c'), 2)
  })

  test('an empty server takes over the vote of a lost one', async () => {
    const site = putBack('closed')
    rmSync(join(site.folder, 'a'), { recursive: true })
    const [b, ...others] = await site.startReady('b', 'a', 'c')
    await b!.close()
    await expectWorking(others, 2)
  })

  test('a vote stays vacant until a new server takes it', async () => {
    const site = putBack('vacant')
    const [a, b] = await site.startReady('a', 'b')
    await expectWorking([a!, b!], 2)
    // With the vacant vote, one server is no majority.
    await expect(b!.cluster.leave()).rejects.toMatchObject({ code: 'NO_QUORUM' })
    const [d] = await site.startReady('d')
    await a!.close()
    await expectWorking([b!, d!], 2)
  })
})
