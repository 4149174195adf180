/** Deliberate bugs in additions, each with the beginning of the name of the scenes that find it. */
import type { NamedMutation } from '../raft/mutations.ts'

const forecast = 'src/engine/raft-group/additions/forecast.ts'

export const additionMutations: readonly (NamedMutation & { readonly scene: string })[] = [
  {
    name: 'a sum does not depend on the version that it was added to',
    file: 'src/engine/raft-group/additions/plain.ts',
    edits: [['    checks.push({ key, at })\n', '']],
    scene: 'ADD7',
  },
  {
    name: 'a refusal ignores undecided transactions',
    file: 'src/engine/raft-group/state-machine/apply.ts',
    edits: [["return lock?.type === 'busy' ?", "return lock?.type === 'busy' && false ?"]],
    scene: 'ADD5',
  },
  {
    name: 'the forecast includes writes whose checks fail',
    file: forecast,
    edits: [['write.checks.every(({ at }, i) => (versions[i] ?? at) === at) && ', '']],
    scene: 'ADD6',
  },
  {
    name: 'the forecast includes repetitions',
    file: forecast,
    edits: [['this.idempotencyKeys.has(idempotencyKey) || machine.usedAt(idempotencyKey)', 'false']],
    scene: 'ADD6',
  },
  {
    name: 'a wrong forecast is kept',
    file: forecast,
    edits: [['expected ?? [])) this.reset()', 'expected ?? [])) continue']],
    scene: 'ADD7',
  },
  {
    name: 'commands overtake one whose numbers are being read',
    file: 'src/engine/cluster/clients/leader-queue.ts',
    edits: [["if (state.type !== 'appending') {", "if (state.type === 'stalled') {"]],
    scene: 'ADD8',
  },
  {
    name: 'a bound in another space refuses the repetition of a commit',
    file: 'src/kv/peer/writes/across-spaces.ts',
    edits: [['if (earlier !== undefined) return earlier', '']],
    scene: 'ADD10',
  },
  {
    name: 'a guest adds to a number that it may not read',
    file: 'src/hosting/sync/rules/additions.ts',
    edits: [['if (refusal !== undefined) throw new ForGuest(refusal)', 'void refusal']],
    scene: 'ADD11',
  },
  {
    name: 'another sum is committed than a rule has seen',
    file: 'src/hosting/sync/rules/additions.ts',
    edits: [['this.isSumSeen = true', '']],
    scene: 'ADD11',
  },
]
