/** Guests that share a watch get each commit once and in order, however far behind they are. */
import { expect, it } from 'vitest'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { concatBytes } from '../../../src/base/bytes.ts'
import { seededRandom } from '../../../src/base/random.ts'
import { parseVersion } from '../../../src/engine/raft-group/versioned.ts'
import { type SharedWatch, SharedWatches } from '../../../src/hosting/sync/server/shared-watches.ts'
import { encodeRange } from '../../../src/kv/encoding/range.ts'
import { unpackBatches } from '../../../src/kv/ports/watch-batches.ts'
import { openLoneCore } from '../../support/lone-core.ts'
import { seedsOf } from '../../support/seeds.ts'

/**
 * No checkpoint cuts the log, so guests need no resync. A cheap one comes after an eighth of this,
 * and a seed writes up to 24 MB.
 */
const wholeLogBytes = 256 * 1024 * 1024

it('delivers what each guest has missed, from the shared commits or from the log', async () => {
  for (const seed of seedsOf(5, 200)) {
    const random = seededRandom(seed)
    const core = await openLoneCore({ checkpointBytes: wholeLogBytes })
    const db = createDatabase(core)
    const shared = new SharedWatches(core)
    const ranges = [encodeRange({ prefix: 'a' })]
    const all: number[] = []
    const guests: { readonly watch: SharedWatch; readonly since: number; readonly seen: number[] }[] = []
    const take = async ({ watch, seen }: (typeof guests)[number]): Promise<void> => {
      const packed = watch.packed()
      if (packed === undefined) watch.requestProgress()
      const commits = packed === undefined ? await watch.next() : unpackBatches(packed)
      for (const { version, resync } of commits) {
        expect(resync).toBe(false)
        seen.push(version)
      }
    }
    for (let step = 0; step < 60; step++) {
      // Large ones, so that the feed drops what the slowest guests have not seen.
      const value = 'x'.repeat(random.chance(0.4) ? 400_000 : 10)
      const { version } = await db.put([random.chance(0.7) ? 'a' : 'b', step % 7], value)
      const key = await db.getEntry(['a', step % 7])
      if (key?.version === version) all.push(parseVersion(version)!)
      if (guests.length < 5 && random.chance(0.2)) {
        const since = random.chance(0.5) ? undefined : (all[random.below(all.length + 1)] ?? 0)
        const known = since === undefined || since === 0 ? undefined : since
        const watch = await shared.open(ranges, known)
        guests.push({ watch, since: known ?? all.at(-1) ?? 0, seen: [] })
      }
      if (guests.length > 0 && random.chance(0.5)) await take(random.pick(guests))
    }
    for (const guest of guests) {
      const expected = all.filter(version => version > guest.since)
      for (let i = 0; i < 100 && guest.seen.length < expected.length; i++) await take(guest)
      expect(guest.seen, `seed ${seed}`).toEqual(expected)
      guest.watch.close()
    }
    await db.close()
  }
})

it('keeps few commits if guests watch many different ranges, and delivers them all the same', async () => {
  const core = await openLoneCore({ checkpointBytes: wholeLogBytes })
  const db = createDatabase(core)
  const shared = new SharedWatches(core)
  const ranges = Array.from({ length: 200 }, (_, i) => ['a', i].map(prefix => encodeRange({ prefix })))
  const watches = await Promise.all(ranges.map(both => shared.open(both, undefined)))
  const { version } = await db.put('a', new Uint8Array(400_000))
  for (const watch of watches) watch.requestProgress()
  for (const found of await Promise.all(watches.map(watch => watch.next())))
    expect(found.map(commit => commit.version)).toEqual([parseVersion(version)])
  const { feeds } = shared as unknown as { readonly feeds: ReadonlyMap<string, { readonly bytes: number }> }
  const kept = [...feeds.values()].reduce((sum, { bytes }) => sum + bytes, 0)
  expect(kept).toBeLessThan(64 * 1024 * 1024)
  for (const watch of watches) watch.close()
  await db.close()
})

it('guests that watch different ranges never share their commits', async () => {
  const core = await openLoneCore()
  const db = createDatabase(core)
  const shared = new SharedWatches(core)
  const key = ['diary', 'one\n\ntwo']
  const diary = encodeRange({ prefix: key })
  const [from, to] = [diary.from!, diary.to!]
  // With a line feed between the ends, both ranges give the same text.
  const at = from.indexOf(10)
  const other = { from: from.slice(0, at), to: concatBytes(from.slice(at + 1), Uint8Array.of(10), to) }
  const [owner, stranger] = [await shared.open([diary], undefined), await shared.open([other], undefined)]
  await db.put(key, 'secret')
  for (const watch of [owner, stranger]) watch.requestProgress()
  expect(await owner.next()).toHaveLength(1)
  expect(await stranger.next()).toEqual([])
  for (const watch of [owner, stranger]) watch.close()
  await db.close()
})

it('a watch of the database still hears commits after another one with the same ranges has ended', async () => {
  const core = await openLoneCore()
  const db = createDatabase(core)
  const request = { ranges: [encodeRange({ prefix: 'a' })], since: undefined, timeoutMs: 60_000 }
  const [watch, other] = [await core.watch(request), await core.watch(request)]
  other.close()
  const next = watch.next()
  await db.put('a', 1)
  watch.flush()
  expect(unpackBatches(await next)).toHaveLength(1)
  await db.close()
})
