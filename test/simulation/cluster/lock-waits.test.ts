/** What waits at the leader beside the locks of transactions across spaces, and what does not. */
import { afterAll, describe, expect, test } from 'vitest'
import { bundle, expectToApply, removeBundles } from '../../support/mutated-bundle.ts'
import { isDeep } from '../../support/seeds.ts'
import type { NamedMutation } from '../raft/mutations.ts'
import type * as Scenes from './lock-wait-scenes.ts'
import { scenes } from './lock-wait-scenes.ts'

afterAll(removeBundles)

test.each(Object.keys(scenes))('%s', name => scenes[name]!())

const folder = 'src/engine/cluster/clients'

/** Each with a part of the name of the scene that finds it. */
const mutations: readonly (NamedMutation & { readonly scene: string })[] = [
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
    edits: [['if (prepares.length === 0) return false', 'return false']],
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

describe('mutations', () => {
  test.each(mutations)('$name: still applies', expectToApply)

  test.runIf(isDeep).each(mutations)('$name: found', async mutation => {
    const mutated = (await import(
      await bundle('test/simulation/cluster/lock-wait-scenes.ts', mutation)
    )) as typeof Scenes
    const [, scene] = Object.entries(mutated.scenes).find(([name]) => name.includes(mutation.scene))!
    await expect(scene()).rejects.toThrow()
  })
})
