/** A restore after a change of the host key, and from a bucket that lists in any order. */
import { describe, expect, it } from 'vitest'
import { HarmonyError } from '../../../src/base/errors.ts'
import { timestamp } from '../../../src/base/ids.ts'
import type { Bucket } from '../../../src/hosting/host/backup/bucket.ts'
import { nameOf, newestFirst } from '../../../src/hosting/host/backup/names.ts'
import { survey } from '../../../src/hosting/host/backup/survey.ts'
import { hostKey } from '../../../tools/runs/hosts/machine.ts'
import { refusal } from '../../support/refusal.ts'
import { newKey, toLatest, world } from '../hosts/saved-host.ts'
import { latest } from './backup-world.ts'

const generation = { folder: 'r/', number: 0, cluster: '0'.repeat(32) }
const [former, present] = ['00000000', '11111111']
const named = (last: number, key: string) => ({ generation, last: timestamp(last), timeMs: 1, key })
const changes = (last: number, key = present) =>
  nameOf({ ...named(last, key), kind: 'changes', after: timestamp(last - 1) })
const base = (last: number, key: string) => nameOf({ ...named(last, key), kind: 'base', id: key, part: 0 })

function listing(names: readonly string[], pageSize: number): Bucket {
  const list: Bucket['list'] = async (_, next = '0') => {
    const end = Number(next) + pageSize
    const objects = names.slice(Number(next), end).map(name => ({ name, bytes: 1 }))
    return { objects, next: end < names.length ? `${end}` : undefined }
  }
  return { place: 'there', list } as Bucket
}

describe('a change of the key', () => {
  const bothKeys = { keys: [newKey, hostKey] }

  /** The bucket refuses the bases of the room while the host starts with the new key. */
  async function withFailedUpload() {
    const w = await world()
    await w.write(2)
    await w.close()
    const { bucket } = w.bucket.settingsFor(w.machine.process)
    const outage = { lasts: true }
    const put: Bucket['put'] = (name, bytes) =>
      outage.lasts && name.includes(w.id)
        ? Promise.reject(new HarmonyError('TIMEOUT', 'busy'))
        : bucket.put(name, bytes)
    await w.start({ bucket: { ...bucket, put } }, bothKeys)
    await w.cluster.advance(20_000)
    return { w, outage }
  }

  it('lets the new key restore a room that has had one upload', async () => {
    const w = await world()
    await w.close()
    await w.start({}, bothKeys)
    await w.cluster.advance(5000)
    w.loseDisks()
    await w.start(toLatest, { keys: [newKey] })
    expect(await w.cluster.run(w.host.rooms.list())).toHaveLength(1)
  })

  it.each(['the same run', 'a restart', 'an upgrade from 0.3'])('repeats a failed upload in %s', async when => {
    const { w, outage } = await withFailedUpload()
    expect(w.host.backups!.stats().unsentRooms).toBe(1)
    expect(w.host.backups!.stats().lagSeconds).toBeGreaterThan(15)
    if (when === 'an upgrade from 0.3') {
      // That release has cleared the dirty flag, and its target is the key and the place.
      await w.cluster.run(w.host.list.forget(w.id))
      await w.cluster.run(w.host.list.aimAt(`${w.host.backups!.target.slice(0, 8)} s3://simulated`, undefined))
    }
    if (when !== 'the same run') {
      w.machine.crash()
      await w.start({}, { keys: [newKey] })
    }
    outage.lasts = false
    await w.cluster.advance(20_000)
    expect(w.host.backups!.stats().unsentRooms).toBe(0)
    w.loseDisks()
    await w.start(toLatest, { keys: [newKey] })
    expect(await w.use(db => db.get(['a']))).toBe(2)
  })

  it('leaves out a room that needs the former key only in a partial restore', async () => {
    const { w } = await withFailedUpload()
    w.loseDisks()
    await expect(w.start(toLatest, { keys: [newKey] })).rejects.toMatchObject(refusal('UNAUTHORIZED', 'host key'))
    await w.start({ restore: { atMs: latest, isPartial: true } }, { keys: [newKey] })
    expect(w.reported()).toEqual([expect.stringContaining('this room is left out')])
  })

  it.each([
    [true, [changes(1, former), base(1, former), base(1, present)]],
    [true, [base(1, present), changes(2), changes(2, former), base(2, former)]],
    [false, [base(1, present), changes(2, former), changes(3)]],
    [false, [base(1, former), changes(2)]],
  ])('knows whether the present key suffices after hosts with both keys have led: %s', async (suffices, names) => {
    const found = await survey(listing(names.sort(), 10), 'r/', present)
    expect(found!.base!.key === present).toBe(suffices)
  })
})

describe('a list in another order', () => {
  const versions = Array.from({ length: 400 }, (_, i) => 400 - i)
  const names = versions.map(last => changes(last))
  const rotated = [...names.slice(200), ...names.slice(0, 200)]
  async function listed(...given: Parameters<typeof newestFirst>): Promise<number[]> {
    const found: number[] = []
    for await (const { last } of newestFirst(...given)) found.push(last)
    return found
  }

  it.each([1, 7, 200])('is sorted across pages of %i names', async pageSize => {
    for (const order of [names.toReversed(), rotated, [...names, ...names]])
      expect(await listed(listing(order, pageSize), 'r/')).toEqual(versions)
  })

  it('fails if the disorder shows after the sample', async () => {
    await expect(listed(listing(rotated, 50), 'r/', 100)).rejects.toMatchObject({ code: 'VALIDATION' })
  })

  it('serves uploads and restores', async () => {
    const w = await world()
    w.bucket.listing = 'unsorted'
    const early = await w.write(4, 4000)
    await w.write(4, 4000)
    for (const atMs of [early, latest]) await w.expectRestores(atMs)
    expect(w.reported()).toEqual([])
  })
})
