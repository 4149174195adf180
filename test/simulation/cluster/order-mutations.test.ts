/** Without any one part of the rule that orders writes, a seeded burst breaks a law. */
import { afterAll, expect, it } from 'vitest'
import { bundle, type Mutation, removeBundles } from '../../support/mutated-bundle.ts'
import { firstBroken } from '../seeds.ts'
import type { burst } from './order-run.ts'

const sequencer = 'src/engine/cluster/clients/sequencer.ts'
const forecast = 'src/engine/raft-group/additions/forecast.ts'

const mutations: Record<string, Mutation & { readonly seed: number }> = {
  'SEQ1, the leader': {
    seed: 1,
    file: sequencer,
    edits: [['return after <= (this.serials.get(session) ?? 0)', 'return true']],
  },
  'SEQ2, locks': { seed: 1, file: sequencer, edits: [['lockOn(this.replica, write) !== undefined || ', '']] },
  'SEQ2, repeated commands': { seed: 8, file: forecast, edits: [['!session.serials.has(serial) && ', '']] },
  'SEQ3, locks': { seed: 1, file: sequencer, edits: [[' || this.preparing.conflictWith(write)', '']] },
  'SEQ3, ranges': { seed: 1, file: forecast, edits: [['write.ranges.length > 0 || ', '']] },
}

afterAll(removeBundles)

it.each(Object.entries(mutations))('a law needs %s', async (_, mutation) => {
  const mutated: { burst: typeof burst } = await import(await bundle('test/simulation/cluster/order-run.ts', mutation))
  const { what } = await firstBroken(40, seed => mutated.burst(seed), mutation.seed)
  // A write that has lost its place takes effect too late, or fails for that reason (QUEUE3).
  expect(what).toMatch(/^law 1|^law 3.*had to be repeated/)
})
