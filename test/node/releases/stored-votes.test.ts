/** A log in which a release has taken a vote back opens, and the other member catches up on it. */
import { expect, onTestFinished, test } from 'vitest'
import * as node from '../../../platform/node/entry.ts'
import { type Files, putFiles, readFixture, releasesWith } from '../../released/fixture.ts'
import { ServerSite } from '../../released/make-servers.ts'
import { temporaryFolder } from '../cli-kit.ts'
import { checkStore } from '../local-kit.ts'

const votersOf = ({ cluster }: node.Database): string[] =>
  cluster.members().flatMap(({ id, role }) => (role === 'voter' ? [id] : []))

test.each(releasesWith('votes'))('the only voter of release %s commits alone after a take-back', async release => {
  const folder = temporaryFolder()
  putFiles(folder.path, readFixture<Files>(release, 'votes'))
  const site = new ServerSite(node, folder.path)
  onTestFinished(() => site.close().finally(() => folder.remove()))
  expect((await checkStore(folder.in('a'))).checkpoint).toBeUndefined()

  const a = await site.start('a', { bootstrap: false })
  await a.put('alone', 2)
  const b = await site.start('b', { bootstrap: false })
  expect(await b.getMany(['before', 'alone'], { consistency: 'linearizable' })).toEqual([1, 2])
  for (const db of [a, b]) expect(votersOf(db)).toEqual([a.cluster.status().self])
  await b.put('together', 3)
  expect(await a.get('together')).toBe(3)
})
