/** A device remembers a merge of a release, so its waiting drafts spare what the room has kept. */
// @vitest-environment-options { "isolated": "releases/stored-merges" }
import { describe, expect, test } from 'vitest'
import { editedNotes, withoutDrafts } from '../../released/album.ts'
import type { AlbumSite } from '../../released/album-site.ts'
import { untilWitnessIs } from '../../released/board-site.ts'
import { releasesWith } from '../../released/fixture.ts'
import { cityOfRoom, type StoredMerges } from '../../released/make-merges.ts'
import { putBack } from './stored-album.ts'

/** The deletion of `city` is refused, and the edits of the note that the merge has added commit. */
async function expectSpared(site: AlbumSite, name: string): Promise<void> {
  const db = await site.openPeer(name)
  await expect.poll(() => db.drafts.current?.map(({ state, code }) => [state, code])).toEqual([['refused', 'ABSENT']])
  const notes = await db.collections.notes.find({}, { consistency: 'linearizable' })
  expect(notes).toEqual(editedNotes.toSpliced(1, 0, cityOfRoom))
}

async function follow(site: AlbumSite, name: string, link: string): Promise<void> {
  const db = await site.openPeer(name, withoutDrafts)
  await db.cluster.join(link)
  await db.close()
}

describe.each(releasesWith('merges'))('a merge of release %s', release => {
  async function stored() {
    const { site, newLink } = putBack<StoredMerges>(release, 'merges')
    await site.startWitness()
    return { site, newLink }
  }

  test('holds after the release has followed a move', async () => {
    await expectSpared((await stored()).site, 'moved')
  })

  test('holds after this build has followed that move', async () => {
    const { site, newLink } = await stored()
    await follow(site, 'merged', newLink)
    await expectSpared(site, 'merged')
  })

  test('holds after a second move', async () => {
    const { site } = await stored()
    const laptop = await site.openPeer('laptop')
    await untilWitnessIs(laptop, 'ok')
    await follow(site, 'moved', await laptop.cluster.move())
    await expectSpared(site, 'moved')
  })
})
