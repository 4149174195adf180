/** Rooms that a release has sealed and moved continue, and so do the devices between them. */
// @vitest-environment-options { "isolated": "releases/stored-moves" }
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { decodeLink } from '../../../src/kv/encoding/link.ts'
import { draftsOfEditing, editedNotes, firstNotes, noteOf, sunset } from '../../released/album.ts'
import { untilWitnessIs } from '../../released/board-site.ts'
import { releasesWith } from '../../released/fixture.ts'
import type { StoredMoves } from '../../released/make-moves.ts'
import { runHere } from '../cli-kit.ts'
import { expectCommitted, expectShown, putBack } from './stored-album.ts'

const later = noteOf('later')

describe.each(releasesWith('moves'))('a move of release %s', release => {
  async function started() {
    const stored = putBack<StoredMoves>(release, 'moves')
    return { ...stored, line: await stored.site.startWitness() }
  }

  test('the mover is in the new room, at level 4, and the old link does not take it back', async () => {
    const { site, oldLink, newLink } = await started()
    const laptop = await site.joined('laptop', oldLink)
    await expectCommitted(laptop, [...firstNotes, sunset, later])
    expect(laptop.cluster.status()).toMatchObject({ level: 4, room: decodeLink(newLink).room })
    expect(await laptop.cluster.share()).toBe(newLink)
  })

  test.each(['sealed', 'unaware'])('the device "%s" keeps its notes and drafts, and follows', async name => {
    const { site, line, newLink } = await started()
    line.hold()
    const db = await site.openPeer(name)
    await expectShown(db, [...editedNotes, sunset], draftsOfEditing)
    expect(db.cluster.status().witness === 'moved').toBe(name === 'sealed')
    line.release()
    await untilWitnessIs(db, 'moved')
    await db.cluster.join(newLink)
    await expectCommitted(db, [...editedNotes, sunset, later])
  })

  test('a device amid its switch shows its former notes, and finishes without a call', async () => {
    const { site, line, newLink } = await started()
    line.hold()
    const db = await site.openPeer('switching')
    await expectShown(db, [...editedNotes, sunset], draftsOfEditing)
    await expect.poll(() => db.cluster.status()).toMatchObject({ merge: 'waiting', room: decodeLink(newLink).room })
    line.release()
    await expectCommitted(db, [...editedNotes, sunset, later])
    expect(db.cluster.status().merge).toBeUndefined()
  })

  test('the command line names the data that a device has set aside for its switch', async () => {
    const dir = join(putBack(release, 'moves').site.folder, 'switching')
    expect((await runHere(['verify', dir])).out).toContain('has data or conflicts of a merge')
    expect((await runHere(['status', '--dir', dir])).out).toMatch(/^merge +waiting: .*set aside/m)
  })

  // Release 0.5 has dropped this device's link.
  test('a device whose switch was cancelled shows its former notes, and finishes with another join', async () => {
    const { site, newLink } = await started()
    const db = await site.openPeer('cancelled')
    await expectShown(db, [...editedNotes, sunset], draftsOfEditing)
    await db.cluster.join(newLink)
    await expectCommitted(db, [...editedNotes, sunset, later])
  })

  test('a move that has not sealed its room yet goes on without a call', async () => {
    const { site, line, sealingLink } = await started()
    line.hold()
    const db = await site.openPeer('sealing')
    await expectShown(db, firstNotes, 0)
    await expect.poll(() => db.cluster.status().room).toBe(decodeLink(sealingLink).room)
    line.release()
    await expect.poll(() => db.cluster.share()).not.toBe(sealingLink)
    await expectCommitted(await site.joined('tablet', await db.cluster.share()), firstNotes)
  })

  test('without a witness, a sealed device keeps its notes and drafts, and follows', async () => {
    const { site, bareLink } = await started()
    const phone = await site.openPeer('bare-sealed')
    await expectShown(phone, editedNotes, draftsOfEditing)
    expect(phone.cluster.status().witness).toBe('moved')
    const laptop = await site.openPeer('bare-laptop')
    await phone.cluster.join(bareLink)
    for (const db of [phone, laptop]) await expectCommitted(db, [...editedNotes, later])
  })
})
