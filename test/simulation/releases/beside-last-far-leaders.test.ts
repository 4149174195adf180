/** FAR1 on random lines, and beside devices of the last release. */

import { beforeAll, expect, test } from 'vitest'
import type { LineOptions } from '../../../platform/simulation/network/line.ts'
import { seededRandom } from '../../../src/base/random.ts'
import { lastRelease } from '../../released/fixture.ts'
import { seedsOf } from '../../support/seeds.ts'
import { game, line } from '../witnesses/far-game.ts'
import { type Build, releasedBuild, thisBuild } from './mixed-builds.ts'

let released: Build
beforeAll(async () => {
  released = await releasedBuild(lastRelease)
})

test('a near device takes over beside one of the last release, and no move fails', async () => {
  const g = await game(1, [line(400), line(20), line(200)], [thisBuild, thisBuild, released])
  await g.play(30_000)
  expect(g.leaders).toEqual([0, 1])
  await g.expectAllMoves()
})

/**
 * The lines are drawn again several times. In between, leadership may only pass to a device that is
 * nearer to the witness. So none leads twice, also if its connection to the witness is new.
 */
test.each(seedsOf(4, 200))('FAR1 no two devices take turns (seed %i)', async seed => {
  const random = seededRandom(seed)
  const draw = (): LineOptions & { roundTripMs: number } => {
    const roundTripMs = Math.round(5 * 120 ** random.unit())
    return { roundTripMs, jitterMs: (random.unit() * roundTripMs) / 4, lossChance: random.chance(0.3) ? 0.005 : 0 }
  }
  const count = random.between(2, 4)
  const old = random.chance(0.3) ? random.below(count) : undefined
  const builds = Array.from({ length: count }, (_, at) => (at === old ? released : thisBuild))
  const g = await game(
    seed,
    builds.map(() => line(0)),
    builds,
  )
  const { network } = g.cluster.world
  for (let period = 0; period < 3; period++) {
    const lines = g.devices.map(draw)
    for (const [at, device] of g.devices.entries()) g.shape(device, lines[at]!)
    // A direct path may be much slower than the way by the witness, and so in one direction only.
    for (const from of g.devices)
      for (const to of g.devices) network.detour(from.name, to.name, random.chance(0.25) ? 400 * random.unit() : 0)
    // A comparison that has begun on the former lines may still end.
    await g.play(12_000, 1000)
    const first = g.leaders.length - 1
    await g.play(50_000, 1000)
    const follower = g.devices.find(({ status }, at) => status.role !== 'leader' && g.leaders.includes(at))
    if (follower !== undefined) {
      await follower.close()
      await follower.start(follower.build!)
    }
    await g.play(50_000, 1000)
    const led = g.leaders.slice(first).map(at => lines[at]!.roundTripMs)
    const story = JSON.stringify({ period, lines, old, leaders: g.leaders.slice(first) })
    for (let at = 1; at < led.length; at++) expect(led[at]!, story).toBeLessThan(led[at - 1]! / 1.5)
    const nearest = Math.min(...lines.map(({ roundTripMs }) => roundTripMs))
    expect(led.at(-1), story).toBeLessThan(3 * nearest + 200)
  }
})
