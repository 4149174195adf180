/**
 * A witness of the last release serves devices of this build, and the other way round. Each build
 * also opens what the other has stored, as after a rollback.
 */
import { expect, onTestFinished, test } from 'vitest'
import { continueBoard, sentDifferences } from '../../released/board-content.ts'
import { Site, storedPorts } from '../../released/board-site.ts'
import { lastRelease, putFiles, readFixture } from '../../released/fixture.ts'
import type { StoredWitness } from '../../released/make-witness.ts'
import { current, load, thisBuild } from '../any-build.ts'
import { temporaryFolder } from '../cli-kit.ts'

test.each([
  [thisBuild, lastRelease],
  [lastRelease, thisBuild],
])('a witness of %s serves one device at a time, first one of %s, and then both swap', async (ofServer, ofPhone) => {
  const [first, second] = [await load(ofServer), await load(ofPhone)]
  const { files, link } = readFixture<StoredWitness>(lastRelease, 'witness')
  const folder = temporaryFolder()
  putFiles(folder.path, files)
  const site = new Site(folder.path)
  onTestFinished(() => site.close().then(() => folder.remove()))

  await site.witness(first, 'running', storedPorts.node)
  const phone = await site.peer(second, 'encrypted-phone')
  expect(await sentDifferences(phone, 'phone')).toEqual([])
  expect(await phone.get('missed')).toBe(true)
  await phone.close()
  const tablet = await site.peer(current, 'tablet')
  await tablet.cluster.join(link)
  expect(await continueBoard(tablet)).toEqual([])
  await site.close()

  await site.witness(second, 'running', storedPorts.node)
  for (const [at, name] of ['laptop', 'encrypted-phone', 'tablet'].entries()) {
    await using db = await site.peer(first, name)
    expect(await db.get('stock', { consistency: 'linearizable' })).toBe(4)
    expect(await db.add('visits', 1)).toMatchObject({ value: at + 1 })
  }
  expect(site.errors).toEqual([])
})
