/** Guests in simulated clusters, whose hosts die, and whose rules change. */
import { expect, it } from 'vitest'
import { seedsOf } from '../../support/seeds.ts'
import { runClients } from './guest-clients-run.ts'
import { runForgeries } from './guest-forgeries-run.ts'
import { runGateway } from './guest-gateway-run.ts'
import { runRights } from './guest-rights-run.ts'
import { runRules } from './guest-rules-run.ts'
import { runSecretPlans } from './guest-secret-plans-run.ts'
import { runSecrets } from './guest-secrets-run.ts'

it('commits of guests are allowed by the rules in force in the state before them', async () => {
  let [commits, refused] = [0, 0]
  for (const seed of seedsOf(2, 500)) {
    const run = await runRules(seed)
    expect(run.violations).toEqual([])
    commits += run.commits
    refused += run.refused
  }
  expect(commits).toBeGreaterThan(0)
  expect(refused).toBeGreaterThan(0)
})

it('guests get the same bytes from databases that differ in what is closed', async () => {
  let all = 0
  for (const seed of seedsOf(2, 500)) {
    const { violations, answers } = await runSecrets(seed)
    expect(violations, `seed ${seed}`).toEqual([])
    all += answers
  }
  expect(all).toBeGreaterThan(10)
})

it('U12 U19 the plans of queries tell a guest nothing of what is closed to it', async () => {
  for (const seed of seedsOf(2, 200)) expect(await runSecretPlans(seed), `seed ${seed}`).toEqual([])
})

it('U13 guests get no version in which they did not have the right', async () => {
  for (const seed of seedsOf(2, 500)) {
    const { violations, seen } = await runRights(seed)
    expect(violations, `seed ${seed}`).toEqual([])
    expect(seen).toBeGreaterThan(0)
  }
})

it('U14 U15 any document or argument gets a short answer, whatever the code of the app does with it', async () => {
  const all = new Set<string>()
  for (const seed of seedsOf(2, 300)) {
    const { violations, outcomes } = await runGateway(seed)
    expect(violations, `seed ${seed}`).toEqual([])
    for (const outcome of outcomes) all.add(outcome)
  }
  expect([...all]).toEqual(expect.arrayContaining(['written', 'VALIDATION', 'FORBIDDEN', 'REFUSED', 'TIMEOUT']))
})

it.each(['bank', 'list-append'] as const)('%s: transactions of guests and members are serializable', async name => {
  // In this one, a transaction that only reads loses its state, and once continued in a newer one.
  const known = name === 'list-append' ? [1004] : []
  for (const seed of [...known, ...seedsOf(1, 500)]) {
    const { violations, answered } = await runClients(seed, name)
    expect(violations, `seed ${seed}`).toEqual([])
    expect(Math.min(answered.guests, answered.members)).toBeGreaterThan(0)
  }
})

it('guests leave a false host, and hosts take nothing that was forged', async () => {
  expect(await runForgeries()).toEqual([])
})
