/**
 * The table of loads, and its law: where the last release fails no call, this build fails none. A
 * change may make a room slower, but an app whose load a release has carried must not get errors
 * from it.
 *
 * The law needs that release only for a load that this build fails. With `ALL_BUILDS=1`, every load
 * runs on both builds, and its row is added to `test-results/loads.md`.
 */
import { appendFileSync, mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import { expect, test } from 'vitest'
import * as thisBuild from '../../../../platform/simulation/entry.ts'
import { simulationOf } from '../../../released/builds.ts'
import { lastRelease } from '../../../released/fixture.ts'
import { seedsOf } from '../../../support/seeds.ts'
import { type Arrivals, type Load, nameOf, runLoad, type Tally } from './load.ts'
import { type WorkName, works } from './works.ts'

const burst: Arrivals = { count: 32, everyMs: 0 }
const steady: Arrivals = { count: 200, everyMs: 50 }
/** A queue that grows slowly reaches the time limit of its calls only in a long run. */
const lasting: Arrivals = { count: 1000, everyMs: 50 }

const besideOthers: WorkName = 'across spaces beside other peers'
const allWorks = (Object.keys(works) as WorkName[]).filter(name => name !== besideOthers)

const crossed = (
  names: readonly WorkName[],
  paces: readonly Arrivals[],
  callers: readonly Load['caller'][],
  roundTripsMs: readonly number[],
): Load[] =>
  names.flatMap(work =>
    paces.flatMap(arrivals =>
      callers.flatMap(caller => roundTripsMs.map(roundTripMs => ({ work, arrivals, caller, roundTripMs }))),
    ),
  )

const all: readonly Load[] = [
  ...crossed(allWorks, [burst, steady], ['leader', 'follower', 'learner', 'everyone'], [2, 40, 100]),
  ...crossed(
    ['across spaces and writes', 'across three spaces and additions'],
    [lasting],
    ['leader', 'follower'],
    [100],
  ),
  ...crossed([besideOthers], [steady], ['leader'], [2, 10]).flatMap(load =>
    [100, 200, 400].map(learnerMs => ({ ...load, learnerMs })),
  ),
]

/** Every work where calls take longest, and at the leader, whose calls do not pass the network. */
const isForGate = ({ caller, roundTripMs, arrivals }: Load): boolean =>
  roundTripMs === 100 && arrivals !== lasting && (caller === 'follower' || (caller === 'leader' && arrivals === steady))

export const loadsOfGate = all.filter(isForGate)
export const otherLoads = all.filter(load => !isForGate(load))

const isListing = process.env.ALL_BUILDS === '1'

function list(load: Load, seed: number, tallies: readonly Tally[]): void {
  const folder = join(import.meta.dirname, '../../../../test-results')
  const cells = tallies.map(({ failures, slowestMs }, at) => {
    return `${at === 0 ? lastRelease : 'this build'}: ${failures.length} failed, slowest ${Math.round(slowestMs)} ms`
  })
  mkdirSync(folder, { recursive: true })
  const row = [nameOf(load), `seed ${seed}`, `${tallies[0]!.calls} calls`, ...cells]
  appendFileSync(join(folder, 'loads.md'), `| ${row.join(' | ')} |\n`)
}

export function testLoads(loads: readonly Load[]): void {
  test.each(loads.map(load => [nameOf(load), load] as const))('%s', async (_, load) => {
    for (const seed of seedsOf(1, 3)) {
      // A load never returns to the event loop, so the watch for hangs would add up all of them.
      await setImmediate()
      const own = await runLoad(thisBuild, load, seed)
      if (own.failures.length === 0 && !isListing) continue
      const released = await runLoad(await simulationOf(lastRelease), load, seed)
      if (isListing) list(load, seed, [released, own])
      if (released.failures.length === 0) expect(own.failures, `no call fails on ${lastRelease}`).toEqual([])
    }
  })
}
