/** Runs one seed of the hostile network, then checks that the healed one makes progress. */
import { isVoter } from '../../../src/engine/raft/configuration.ts'
import { data } from './model-node.ts'
import { handOvers, NetworkModel, pairs, type Weather } from './network-model.ts'

const eventsPerSeed = 2500
const healTicksMax = 200

/** @throws Error if a rule is violated, or an assertion fails. */
export function runNetwork(seed: number, weather?: Weather): NetworkModel {
  const model = new NetworkModel(seed, weather)
  model.run(eventsPerSeed)
  const before = model.committed.length
  let proposed = false
  model.heal(healTicksMax, () => {
    const leader = model.leader()
    if (leader !== undefined && !proposed) proposed = leader.raft.propose(data('last')).ok
    if (leader === undefined || !proposed || model.committed.length <= before) return false
    const { configuration, commit, lastIndex, changePending } = leader.raft.status()
    if (commit < lastIndex || changePending) return false
    return model.nodes.every(node => !isVoter(configuration, node.id) || node.applied.length === lastIndex)
  })
  return model
}

export const runHandOvers = (seed: number): NetworkModel => runNetwork(seed, handOvers)
export const runPairs = (seed: number): NetworkModel => runNetwork(seed, pairs)
