/** Waiting drafts of a release keep their operators, and so build on what others have written. */
// @vitest-environment-options { "isolated": "releases/stored-operators" }
import { describe, expect, test } from 'vitest'
import { type Album, draftsOfEditing, editedNotes, noteOf } from '../../released/album.ts'
import { releasesWith } from '../../released/fixture.ts'
import type { StoredOperators } from '../../released/make-operators.ts'
import { expectCommitted, expectShown, putBack } from './stored-album.ts'

async function editElsewhere(db: Album): Promise<void> {
  await db.collections.notes.put({ id: 'hike', likes: 10, tags: ['rain', 'new'], place: { name: 'Alps', visits: 20 } })
  await db.close()
}

const combined = [
  noteOf('beach'),
  { id: 'hike', likes: 12, tags: ['rain', 'sun', 'steep'], place: { name: 'Alps', visits: 21 } },
]

describe.each(releasesWith('operators'))('drafts with operators of release %s', release => {
  test.each(['phone', 'ada', 'encrypted-bob'])(
    '%s shows them offline, and applies them to a newer note',
    async name => {
      const { site, link } = putBack<StoredOperators>(release, 'operators')
      const isPeer = name === 'phone'
      const line = await (isPeer ? site.startWitness() : site.startHost())
      await editElsewhere(await (isPeer ? site.joined('tablet', link) : site.openUser('cyd')))
      line.hold()
      const db = await (isPeer ? site.openPeer(name) : site.openUser(name))
      await expectShown(db, editedNotes, draftsOfEditing)
      line.release()
      await expectCommitted(db, combined)
    },
  )

  test('a guest applies them to a newer note', async () => {
    const { site } = putBack<StoredOperators>(release, 'operators')
    await site.startHost()
    await editElsewhere(await site.openUser('cyd'))
    const db = await site.openUser('guest')
    await expectCommitted(db, combined)
    expect(db.cluster.status().access).toBe('guest')
  })
})
