/** Hot keys stay strictly serializable, and each run of a function sees one state. */
import { type SceneMutation, testScenes } from '../scenes.ts'
import { scenes } from './hot-lists.ts'

const mutations: readonly SceneMutation[] = [
  {
    name: 'keys that were read are not validated',
    file: 'src/kv/database/transaction/transaction-reads.ts',
    edits: [['checks: seen.checks, ranges: seen.ranges }', 'checks: [], ranges: seen.ranges }']],
    scene: 'calm',
  },
  {
    name: 'newer keys in a range are not noticed',
    file: 'src/engine/raft-group/state-machine/validation.ts',
    edits: [['if (found > at) newer = found', '']],
    scene: 'calm',
  },
  {
    name: 'a chained run does not wait for a doubtful commit',
    file: 'src/kv/database/transaction/chained-run.ts',
    edits: [['if (doubtful !== undefined) return', 'if (false) return']],
    scene: 'calm',
  },
  {
    name: 'the result of a chained run is not confirmed',
    file: 'src/kv/database/transaction/chained-run.ts',
    edits: [['checks: attempt.reads.checks,', 'checks: [],']],
    scene: 'calm',
  },
]

testScenes('test/simulation/transactions/hot-lists.ts', scenes, mutations)
