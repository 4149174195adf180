/** This build opens the keys and values that each release has stored, and continues them. */
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest'
import { type Database, openDatabase } from '../../../platform/node/entry.ts'
import { differences, goOn, hasGoneOn, roomOptions } from '../../released/content.ts'
import { type Files, putFiles, readFixture, releases } from '../../released/fixture.ts'
import { type TemporaryFolder, temporaryFolder } from '../cli-kit.ts'

let folder: TemporaryFolder

beforeEach(() => {
  folder = temporaryFolder()
})

afterEach(() => folder.remove())

describe.each(releases)('stores of release %s', release => {
  beforeEach(() => putFiles(folder.path, readFixture<Files>(release, 'node')))

  test.each(['solo', 'killed'])('%s: everything is there, it continues, and opens again', async name => {
    const options = { name, storage: { dir: join(folder.path, name) } }
    const db = await openDatabase(options)
    expect(await differences(db)).toEqual([])
    if (name === 'killed') for (let i = 0; i <= 500; i += 50) expect(await db.get(['tail', i])).toBe(i)
    expect(await goOn(db)).toEqual([])
    await db.close()
    const again = await openDatabase(options)
    expect(await hasGoneOn(again)).toBe(true)
    await again.close()
  })

  test('three members of a room find each other, with everything, and continue', async () => {
    const openAll = (): Promise<Database[]> => {
      const cluster = roomOptions()
      const openOne = async (name: string): Promise<Database> => {
        const db = await openDatabase({ name, storage: { dir: join(folder.path, 'room', name) }, cluster })
        // On a busy machine, members may need longer to find each other than a read waits for them.
        await vi.waitFor(() => db.get('any'), { timeout: 60_000, interval: 100 })
        return db
      }
      return Promise.all(['a', 'b', 'c'].map(openOne))
    }
    const members = await openAll()
    for (const db of members) {
      expect(await differences(db)).toEqual([])
      expect(db.cluster.members()).toHaveLength(3)
    }
    expect(await goOn(members[1]!)).toEqual([])
    for (const db of members) await db.close()
    const again = await openAll()
    for (const db of again) expect(await hasGoneOn(db)).toBe(true)
    for (const db of again) await db.close()
  })
})
