/** This build replays the ordered writes in a release's log to the same commits, and continues. */
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import * as node from '../../../platform/node/entry.ts'
import { putFiles, readFixture, releasesWith } from '../../released/fixture.ts'
import { burst, type Commit, commitsOf, type SpaceLog, type StoredOrder } from '../../released/make-order.ts'
import { ServerSite } from '../../released/make-servers.ts'
import { temporaryFolder } from '../cli-kit.ts'
import { checkStore } from '../local-kit.ts'

type Keys = node.Database | node.Space

const newest = { consistency: 'linearizable' } as const
const names = ['count', 'passed', 'sale', 'seat', 'total']

/** The keys have the values and versions that these commits leave. */
async function expectState(keys: Keys, commits: readonly Commit[]): Promise<void> {
  const changes = commits.flatMap(({ version, changes }) => changes.map(change => ({ ...change, version })))
  const last = names.map(name => changes.findLast(({ key }) => String(key) === name))
  const entries = await keys.scan({}, newest).toArray()
  expect(entries.filter(({ key }) => key[0] !== 'end')).toEqual(last.filter(one => one?.value !== undefined))
}

async function expectReplayed(keys: Keys, { commits, answers }: SpaceLog): Promise<void> {
  const replayed = await commitsOf(keys)
  expect(replayed).toEqual(commits)
  expect(replayed.map(({ version }) => version).filter(version => answers.includes(version))).toEqual(answers)
  await expectState(keys, commits)
}

/** A new burst follows the stored commits, in its order. */
async function expectContinued(keys: Keys): Promise<void> {
  const before = (await keys.getEntry<number>('total', newest))!
  const versions = [before, ...(await Promise.all(burst(keys, 1000)))].map(({ version }) => version)
  expect(versions).toEqual([...new Set(versions)].sort())
  expect(await keys.getMany(['seat', 'count', 'total'])).toEqual(['cyd 1000', 1001, before.value + 2])
}

describe.each(releasesWith('order'))('ordered writes of release %s', { timeout: 120_000 }, release => {
  const stored = readFixture<StoredOrder>(release, 'order')

  describe.each(['embedded', 'room'] as const)('%s', kind => {
    const { home, hall, lockedAt } = stored[kind]

    async function restart(moment: 'locked' | 'written'): Promise<node.Database[]> {
      const folder = temporaryFolder()
      putFiles(folder.path, stored.files)
      const site = new ServerSite(node, join(folder.path, kind, moment))
      onTestFinished(() => site.close().finally(() => folder.remove()))
      // Without a checkpoint, the opening has to replay every write.
      for (const name of readdirSync(site.folder))
        expect((await checkStore(join(site.folder, name))).checkpoint).toBeUndefined()
      return kind === 'room' ? site.startReady('a', 'b', 'c') : [await site.startAlone('a')]
    }

    test('all have their values and versions after a kill', async () => {
      const peers = await restart('written')
      await expectReplayed(peers[0]!, home)
      await expectReplayed(peers[0]!.space('hall'), hall)
      for (const db of peers) {
        await expectState(db, home.commits)
        await expectState(db.space('hall'), hall.commits)
      }
      for (const db of peers) for (const keys of [db, db.space('hall')]) await expectContinued(keys)
    })

    test('a kill at a lock leaves the earlier ones, and the lock is released', async () => {
      const [db] = (await restart('locked')) as [node.Database]
      const space = db.space('hall')
      // This read waits for the decision of the transaction.
      expect(await space.get('sale', newest)).toBe(await db.get('sale', newest))
      const replayed = await commitsOf(space)
      const answered = hall.commits.filter(({ version }) => version <= lockedAt)
      expect(replayed.slice(0, answered.length)).toEqual(answered)
      // A transaction that is decided only now gets another version.
      const changesOf = (commits: readonly Commit[]) => commits.map(({ changes }) => changes)
      expect(changesOf(replayed)).toEqual(changesOf(hall.commits.slice(0, replayed.length)))
      await expectState(space, replayed)
      await expectContinued(space)
    })
  })
})
