/** The simulations of guests, as the test of mutations bundles them. */

import { runMembers } from '../members/member-run.ts'
import { runForgeries } from './guest-forgeries-run.ts'
import { runGateway } from './guest-gateway-run.ts'
import { runRights } from './guest-rights-run.ts'
import { runRules } from './guest-rules-run.ts'
import { runSecretPlans } from './guest-secret-plans-run.ts'
import { runSecrets } from './guest-secrets-run.ts'

/** By name. Each returns the violations of a seed. */
export const guestRuns = {
  gateway: async (seed: number) => (await runGateway(seed)).violations,
  forgeries: () => runForgeries(),
  members: async (seed: number) => (await runMembers(seed)).violations,
  plans: runSecretPlans,
  rights: async (seed: number) => (await runRights(seed)).violations,
  rules: async (seed: number) => (await runRules(seed)).violations,
  secrets: async (seed: number) => (await runSecrets(seed)).violations,
}
