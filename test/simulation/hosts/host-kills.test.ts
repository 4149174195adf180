/** One host under kills (`host-run.ts`), and the same without one guard at a time. */
import { afterAll, describe, expect, it } from 'vitest'
import { bundle, expectToApply, removeBundles } from '../../support/mutated-bundle.ts'
import { isDeep, seedsOf } from '../../support/seeds.ts'
import { firstBroken } from '../seeds.ts'
import { hostMutations } from './host-mutations.ts'
import { runHost } from './host-run.ts'

const seeds = seedsOf(8, 300)
const seedsMax = 40

afterAll(removeBundles)

describe('a host under kills', () => {
  it('HOST1, HOST2, HOST5, SLEEP1, SLEEP4: loses no room, no write and no timer, and leaves nothing behind', async () => {
    const killedIn = new Set<string>()
    let racedSleep = 0
    for (const seed of seeds) {
      const run = await runHost(seed)
      expect(run.violations, `SEED=${seed} npx vitest run host-kills`).toEqual([])
      for (const state of run.killedIn) killedIn.add(state)
      racedSleep += run.racedSleep
    }
    if (seeds.length < 8) return
    expect([...killedIn].sort()).toEqual(['asleep', 'awake', 'creating', 'deleting', 'ready', 'stopping', 'waking'])
    expect(racedSleep).toBeGreaterThan(0)
  })

  it.each(hostMutations)('$name: still applies', expectToApply)

  it.each(hostMutations.slice(0, isDeep ? undefined : 2))('$name: found', async mutation => {
    const mutated = (await import(await bundle('test/simulation/hosts/host-run.ts', mutation))) as {
      runHost: typeof runHost
    }
    const { what } = await firstBroken(seedsMax, async seed => (await mutated.runHost(seed)).violations)
    expect(what).toContain(mutation.shows)
  })
})
