/** What waits at the leader beside the locks of transactions across spaces, and what does not. */
import { type SceneMutation, testScenes } from '../scenes.ts'
import { scenes } from './lock-wait-scenes.ts'

const folder = 'src/engine/cluster/clients'

const mutations: readonly SceneMutation[] = [
  {
    name: 'all keys wait for a prepare',
    file: `${folder}/footprints.ts`,
    edits: [['if (this.marks.size === 0) return false', 'return this.marks.size > 0']],
    scene: 'neither for a prepare',
  },
  {
    name: 'a write that meets a lock is sure',
    file: `${folder}/sequencer.ts`,
    edits: [[' || this.meetsLock(write)', '']],
    scene: 'a new lock may refuse',
  },
  {
    name: 'a commit at the home is sure',
    file: `${folder}/sequencer.ts`,
    edits: [[' || mayBeAborted', '']],
    scene: 'may have been aborted',
  },
  {
    name: 'no prepare yields',
    file: `${folder}/leader-queue.ts`,
    edits: [['if (ownMs <= nowMs) others.push(write)', 'if (true) others.push(write)']],
    scene: 'yields only',
  },
  {
    name: 'a prepare yields without a limit',
    file: `${folder}/leader-queue.ts`,
    edits: [['[this.deps.clock.now(), this.lateMs(passing)]', '[this.deps.clock.now(), Infinity]']],
    scene: 'for ever',
  },
  {
    name: 'quick transactions yield behind a slow lock',
    file: `${folder}/reservations.ts`,
    edits: [['lockedMs + locksPerWait * lockMs', 'Infinity']],
    scene: 'a far peer',
  },
  {
    name: 'the wait is as short on slow connections',
    file: `${folder}/forwarding.ts`,
    edits: [['asideMsMax = 4000', 'asideMsMax = 1000']],
    scene: 'slow connections',
  },
]

testScenes('test/simulation/cluster/lock-wait-scenes.ts', scenes, mutations)
