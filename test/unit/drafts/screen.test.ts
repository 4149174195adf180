/** The screen's machine, and the rows that a guest knows, under random inputs. */
import { describe, expect, it } from 'vitest'
import { KnownRows } from '../../../src/app/drafts/screen/known-rows.ts'
import { seededRandom } from '../../../src/base/random.ts'
import { RangeSet } from '../../../src/kv/encoding/range-set.ts'
import { seedsOf } from '../../support/seeds.ts'
import { ScreenWorld } from './screen-world.ts'

describe.each(['peer', 'guest'])('the screen of a %s', kind => {
  it.each(seedsOf(30, 2000))('SCREEN1 to SCREEN6 agrees with a replay from scratch (seed %i)', seed => {
    const random = seededRandom(seed)
    const world = new ScreenWorld(random, kind === 'guest')
    for (let round = 0; round < 5; round++) {
      for (let events = random.below(600); events > 0; events--) world.event()
      world.quiesce()
      const { shown, history, state, snapshots, resolved, writes } = world
      expect([...shown]).toEqual([...shown.keys()].map(cell => [cell, history.at(-1)![cell]]))
      expect([state.drafts.size, snapshots.size, resolved]).toEqual([0, 0, writes.length])
    }
  })
})

const key = (at: number) => Uint8Array.of(at)
const range = (from: number, to: number) => ({ from: key(from), to: key(to) })
const upTo = (from: number, to: number) => Array.from({ length: to - from }, (_, i) => from + i)
const options = { watermark: range(90, 91), bytesMax: 35_000, rangesMax: 100 }

it.each(seedsOf(5, 200))('a page of known rows ends where they do (seed %i)', seed => {
  const random = seededRandom(seed)
  const present = upTo(0, 40).filter(() => random.chance(0.5))
  const known = new KnownRows(options)
  const loaded = new Set<number>()
  for (let step = 0; step < 200; step++) {
    const from = random.below(30)
    const to = from + 1 + random.below(9)
    const keys = upTo(from, to)
    if (random.chance(0.04)) {
      for (const at of keys) loaded.add(at)
      const rows = keys.filter(at => present.includes(at)).map(at => ({ key: key(at), version: 1, value: key(at) }))
      known.add({ ranges: [range(from, to)], rows })
    }
    const [reverse, limit] = [random.chance(0.5), 1 + random.below(5)]
    if (reverse) keys.reverse()
    const gap = keys.findIndex(at => !loaded.has(at))
    const found = (gap < 0 ? keys : keys.slice(0, gap)).filter(at => present.includes(at))
    const page = known.page(range(from, to), reverse, limit)
    expect(page && [page.rows.map(row => row.key[0]), page.done]).toEqual(
      gap === 0 ? undefined : [found.slice(0, limit), gap < 0 && found.length <= limit],
    )
  }
})

it('SCREEN4 above the limit, the unused range that was used longest ago goes, with its watch', () => {
  const known = new KnownRows(options)
  const starts = [0, 10, 20, 30]
  for (const at of starts)
    known.add({ ranges: [range(at, at + 5)], rows: [{ key: key(at), version: 1, value: new Uint8Array(10_000) }] })
  known.watch([range(10, 15)])
  const inUse = new RangeSet([options.watermark, range(0, 5)])
  expect([known.evict(inUse), known.evict(inUse)]).toEqual([true, false])
  expect(starts.filter(at => known.get(key(at)) !== undefined)).toEqual([0, 10, 30])
  expect(starts.filter(at => known.watched.has(key(at)))).toEqual([0, 10, 30])
})
