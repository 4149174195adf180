/** Waiting text edits of a release are merged with what others have written since. */
// @vitest-environment-options { "isolated": "releases/stored-texts" }
import { describe, expect, test } from 'vitest'
import { type Captioned, captioned, noteOf, rulesOf } from '../../released/album.ts'
import { releasesWith } from '../../released/fixture.ts'
import { users } from '../../released/make-board.ts'
import type { StoredTexts } from '../../released/make-texts.ts'
import { putBack } from './stored-album.ts'

const hikeWith = (lines: string[], name: string) => ({
  ...noteOf('hike'),
  caption: lines.join('\n'),
  place: { name, visits: 1 },
})
const lake = { ...noteOf('lake'), caption: 'Too cold to swim.' }

const ours = hikeWith(
  ['We left at six.', 'The path was very steep, and it rained until noon.', 'Tea at the hut.', 'Home by dark. 🌙'],
  'The new path to the north ridge',
)
const theirs = hikeWith(
  ['We left at seven.', 'The path was steep, and it rained until three.', 'Tea at the hut.'],
  'The old path to the north summit',
)
const merged = hikeWith(
  ['We left at seven.', 'The path was very steep, and it rained until three.', 'Tea at the hut.', 'Home by dark. 🌙'],
  'The new path to the north summit',
)

describe.each(releasesWith('texts'))('text edits of release %s', release => {
  test.each(['phone', ...users])('those of %s keep the words of both writers', async name => {
    const { site, link } = putBack<StoredTexts>(release, 'texts')
    const isPeer = name === 'phone'
    const open = (device: string) => site[isPeer ? 'openPeer' : 'openUser']<Captioned>(device, captioned)
    const line = await (isPeer ? site.startWitness() : site.startHost(rulesOf(captioned)))
    const other = await open(isPeer ? 'tablet' : 'cyd')
    if (isPeer) await other.cluster.join(link)
    await other.collections.notes.put(theirs)
    await other.close()

    // A guest cannot open offline.
    if (name !== 'guest') line.hold()
    const db = await open(name)
    if (name !== 'guest') {
      expect(await db.collections.notes.live().ready).toEqual([ours, lake])
      expect(db.drafts.current).toHaveLength(4)
      line.release()
    }
    await expect.poll(() => db.drafts.current?.map(({ state, code }) => code ?? state)).toEqual([])
    expect(await db.collections.notes.find({}, { consistency: 'linearizable' })).toEqual([merged, lake])
  })
})
