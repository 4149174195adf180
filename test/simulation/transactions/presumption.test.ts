/** A leader's transaction takes its state without a read round, and reports nothing outdated. */
import { afterAll, describe, expect, test } from 'vitest'
import { bundle, expectToApply, removeBundles } from '../../support/mutated-bundle.ts'
import { isDeep } from '../../support/seeds.ts'
import type { NamedMutation } from '../raft/mutations.ts'
import type * as Scenes from './presumption-scenes.ts'
import { scenes } from './presumption-scenes.ts'

afterAll(removeBundles)

test.each(Object.keys(scenes))('%s', name => scenes[name]!())

const folder = 'src/kv/database/transaction'

/** Each with a part of the name of the scenes that find it. */
const mutations: readonly (NamedMutation & { readonly scene: string })[] = [
  {
    name: 'an error is reported without a round',
    file: `${folder}/transactions.ts`,
    edits: [['why = await afterReadRound(call, tx, why)', 'void confirmed']],
    scene: 'that throws',
  },
  {
    name: 'any round confirms the state',
    file: `${folder}/presumption.ts`,
    edits: [['newest.leadership === presumed.leadership', 'true']],
    scene: 'that returns',
  },
  {
    name: 'a commit is taken to check all reads',
    file: `${folder}/presumption.ts`,
    edits: [['this.isCheckedByCommit = false', '']],
    scene: 'no commit checks',
  },
  {
    name: 'a repeated idempotency key confirms the state',
    file: `${folder}/transactions.ts`,
    edits: [[' && run.idempotencyKey === undefined', '']],
    scene: 'idempotency key',
  },
  {
    name: 'the round waits for the end of a slow function',
    file: `${folder}/presumption.ts`,
    edits: [['this.cancelRound = ', 'if (false) this.cancelRound = ']],
    scene: 'PRESUME3',
  },
  {
    name: 'a page is not told that its state is presumed',
    file: 'src/kv/ports/methods.ts',
    edits: [['{ name, version, leadership }', '{ name, version }']],
    scene: 'that returns (from a page)',
  },
]

describe('mutations', () => {
  test.each(mutations)('$name: still applies', expectToApply)

  test.runIf(isDeep).each(mutations)('$name: found', async mutation => {
    const script = await bundle('test/simulation/transactions/presumption-scenes.ts', mutation)
    const mutated = (await import(script)) as typeof Scenes
    const [, scene] = Object.entries(mutated.scenes).find(([name]) => name.includes(mutation.scene))!
    await expect(scene()).rejects.toThrow()
  })
})
