/** An upload that a release has begun resumes with this build, from the parts that have arrived. */
// @vitest-environment-options { "isolated": "releases/stored-uploads" }
import { describe, expect, test } from 'vitest'
import { type Album, draftsOfEditing, editedNotes, photoBytes, sunset } from '../../released/album.ts'
import { releasesWith } from '../../released/fixture.ts'
import type { StoredUploads } from '../../released/make-uploads.ts'
import type { TcpProxy } from '../../support/tcp-proxy.ts'
import { expectCommitted, expectShown, putBack } from './stored-album.ts'

const notes = [...editedNotes, sunset]

async function expectResumed(line: TcpProxy, open: () => Promise<Album>): Promise<void> {
  line.hold()
  await using db = await open()
  await expectShown(db, notes, 1 + draftsOfEditing)
  const [upload] = db.drafts.current!
  line.release()
  await upload!.committed
  // The server had a part of the photo, and lacked the rest.
  expect(line.bytes()).toBeLessThan(0.9 * photoBytes)
  expect(line.bytes()).toBeGreaterThan(0.2 * photoBytes)
  await expectCommitted(db, notes)
}

describe.each(releasesWith('uploads'))('an unfinished upload of release %s', release => {
  test('resumes to a witness, from which a new device gets the photo', async () => {
    const { site, link } = putBack<StoredUploads>(release, 'uploads')
    await expectResumed(await site.startWitness(), () => site.openPeer('phone'))
    await expectCommitted(await site.joined('tablet', link), notes)
  })

  test('resumes to a host, from which a new member gets the photo', async () => {
    const { site } = putBack<StoredUploads>(release, 'uploads')
    await expectResumed(await site.startHost(), () => site.openUser('ada'))
    await expectCommitted(await site.openUser('cyd'), notes)
  })
})
