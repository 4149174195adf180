/** Waiting drafts of a release keep the fields of their author, and the room that they are for. */
// @vitest-environment-options { "isolated": "releases/stored-passages" }
import { describe, expect, test } from 'vitest'
import type { DatabaseEvent } from '../../../src/api/types.ts'
import { decodeLink } from '../../../src/kv/encoding/link.ts'
import {
  type Captioned,
  captioned,
  draftsOfEditing,
  editedNotes,
  firstNotes,
  rulesOf,
  sunset,
  uncaptioned,
} from '../../released/album.ts'
import { releasesWith } from '../../released/fixture.ts'
import { users } from '../../released/make-board.ts'
import { caption, type StoredPassages } from '../../released/make-passages.ts'
import { expectCommitted, expectShown, putBack } from './stored-album.ts'

const draftsOf = (db: Pick<Captioned, 'drafts'>) => db.drafts.current?.map(({ state, code }) => [state, code])

async function expectCaption(db: Captioned): Promise<void> {
  await expect.poll(() => draftsOf(db)).toEqual([])
  expect(await db.collections.notes.get('hike', { consistency: 'linearizable' })).toMatchObject({ caption })
}

describe.each(releasesWith('passages'))('the drafts of release %s', release => {
  const stored = () => putBack<StoredPassages>(release, 'passages')

  test('a mutator waits in a build of the app that lacks its field, and then stores that', async () => {
    const { site } = stored()
    await site.startWitness()
    const events: DatabaseEvent[] = []
    const earlier = await site.openPeer('author', { ...uncaptioned, onEvent: events.push.bind(events) })
    await expect
      .poll(() => events)
      .toContainEqual({ type: 'error', error: expect.objectContaining({ code: 'VERSION_MISMATCH' }) })
    await earlier.close()
    await expectCaption(await site.openPeer<Captioned>('author', captioned))
  })

  test.each(users)('the mutator of %s commits on a host that has its field', async name => {
    const { site } = stored()
    await site.startHost(rulesOf(captioned))
    await expectCaption(await site.openUser<Captioned>(name, captioned))
  })

  test.each(users)('a host that lacks the field refuses the mutator of %s', async name => {
    const { site } = stored()
    await site.startHost(rulesOf(uncaptioned))
    const db = await site.openUser<Captioned>(name, uncaptioned)
    await expect.poll(() => draftsOf(db)).toEqual([['refused', 'VALIDATION']])
  })

  test('a device amid its merge shows its notes and drafts, and sends them to the new room', async () => {
    const { site, secondLink } = stored()
    const line = await site.startWitness()
    line.hold()
    const db = await site.openPeer('merging')
    await expectShown(db, editedNotes, draftsOfEditing)
    line.release()
    await expectCommitted(db, [...editedNotes, sunset])
    expect(db.cluster.status().room).toBe(decodeLink(secondLink).room)
  })

  test('a device that has merged sends the drafts of its former room', async () => {
    const { site } = stored()
    await site.startWitness()
    await expectCommitted(await site.openPeer('merged'), [...editedNotes, sunset])
  })

  test('a device that has discarded its data refuses the drafts of its former room', async () => {
    const { site } = stored()
    await site.startWitness()
    const db = await site.openPeer('discarding')
    await expect.poll(() => draftsOf(db)).toEqual(Array(draftsOfEditing).fill(['refused', 'ABSENT']))
    await expectShown(db, [...firstNotes, sunset], 0)
  })
})
