/** The devices of a room that `openRoom` has stored find their databases by the link, and go on. */
import { describe, expect } from 'vitest'
import { boardDifferences, continueBoard, sentDifferences, waitingDifferences } from '../../released/board-content.ts'
import { type Site, storedPorts } from '../../released/board-site.ts'
import { putFiles, readFixture, releasesWith } from '../../released/fixture.ts'
import type { StoredRooms } from '../../released/make-rooms.ts'
import { current } from '../any-build.ts'
import { test } from '../site-kit.ts'

const patient = { timeoutMs: Infinity }

describe.each(releasesWith('rooms'))('a room of release %s', release => {
  const { files, link, names } = readFixture<StoredRooms>(release, 'rooms')

  async function putBack(site: Site) {
    putFiles(site.folder, files)
    await site.witness(current, 'witness', storedPorts.rooms)
    return (device: string) => site.room(current, device, { link })
  }

  test('a device that has followed a move shows its data and drafts without the witness', async ({ site }) => {
    putFiles(site.folder, files)
    await site.listen(storedPorts.rooms)
    const phone = await site.room(current, 'phone', { link })
    expect([phone.name, await phone.cluster.share()]).toEqual([names.phone, link])
    expect(await waitingDifferences(phone, 'phone')).toEqual([])
    expect(await phone.get('seats', { consistency: 'local' })).toBe(40)
  })

  test('the witness serves one device at a time: one with drafts, a new one, and the creator', async ({ site }) => {
    const open = await putBack(site)
    const phone = await open('phone')
    expect(await sentDifferences(phone, 'phone')).toEqual([])
    expect(await phone.getMany(['seats', 'missed'])).toEqual([40, true])
    await phone.close()
    const visitor = await open('visitor')
    expect([visitor.name, await visitor.transaction(tx => tx.get('seats'), patient)]).toEqual([names.tablet, 40])
    expect(await continueBoard(visitor)).toEqual([])
    await visitor.close()
    const laptop = await open('laptop')
    expect([laptop.name, await laptop.transaction(tx => tx.get('stock'), patient)]).toEqual([names.laptop, 4])
    expect(site.errors).toEqual([])
  })

  test('a device that has left commits nothing, also by its name, and returns by the link', async ({ site }) => {
    const open = await putBack(site)
    const storage = { dir: `${site.folder}/tablet/${names.tablet}.harmony` }
    const byName = await site.peer(current, names.tablet, { storage })
    expect(await byName.get('seats', { consistency: 'local' })).toBe(40)
    await expect(byName.put('seats', 0)).rejects.toMatchObject({ code: 'NOT_MEMBER' })
    await byName.close()
    const tablet = await open('tablet')
    expect(await tablet.transaction(tx => tx.getMany(['seats', 'missed']), patient)).toEqual([40, true])
    expect(await boardDifferences(tablet)).toEqual([])
  })
})
