/** The writes of a handle pass one gate: at once, or in order and with a named reason. */
import { type SceneMutation, testScenes } from '../scenes.ts'
import { scenes } from './outgoing-scenes.ts'

const mutation = (name: string, from: string, to: string, scene: string): SceneMutation => ({
  name,
  file: 'src/kv/database/writes/outgoing.ts',
  edits: [[from, to]],
  scene,
})

testScenes('test/simulation/transactions/outgoing-scenes.ts', scenes, [
  mutation(
    'each request is copied',
    'if (patience === undefined && this.isFree',
    'if (false && this.isFree',
    'a plain',
  ),
  mutation('a write overtakes those that wait', 'if (place !== this.first) await', 'if (false) await', 'spans'),
  mutation('each space has its own order', 'const { context } = database', 'const { context } = core', 'spans'),
  mutation('a failure wakes the next write', 'else behind.before = before', 'else behind.onFirst?.()', 'own time'),
  mutation('waiting takes no time', 'timeoutMs: leftMs(), lineage', 'timeoutMs, lineage', 'own time'),
  mutation('a failed hold stays', 'until.then(release, release)', 'until.then(release, () => {})', 'the rules'),
  mutation('a timeout knows only its own reason', ' ?? this.first?.reason', '', 'names a Blob'),
  mutation('all spaces have one quorum', 'untilReachable(space)', 'untilReachable(this.database)', 'own space'),
  mutation('close does not wait', 'this.unanswered.add(answer)', '', 'close waits'),
])
