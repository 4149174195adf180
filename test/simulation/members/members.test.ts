/** The replicas of members with a login, in simulated clusters. */
import { expect, it } from 'vitest'
import { seedsOf } from '../../support/seeds.ts'
import { runMembers } from './member-run.ts'

it('USER3 REPL1 REPL2 a replica is a state of the room in which its user was a member', async () => {
  const all = { seen: 0, watched: 0, pages: 0 }
  for (const seed of seedsOf(3, 300)) {
    const run = await runMembers(seed)
    expect(run.violations.slice(0, 5), `seed ${seed}`).toEqual([])
    for (const name of ['seen', 'watched', 'pages'] as const) all[name] += run[name]
  }
  expect(Math.min(...Object.values(all))).toBeGreaterThan(10)
})
