/** Would `guest-waiting.test.ts` notice a commit that is repeated, or refused, too readily? */
import { afterAll, expect, test } from 'vitest'
import { expectToApply, type Mutation, removeBundles } from '../../support/mutated-bundle.ts'
import { failureOf } from '../../support/mutated-tests.ts'

afterAll(removeBundles)

const file = 'src/kv/database/transaction/keyed-commit.ts'

/** Each with a part of the title of the tests that find it. */
const mutations: readonly (Mutation & { readonly name: string; readonly title: string })[] = [
  {
    name: 'STAY6 a commit is sent again however old it is',
    file,
    edits: [['elapsedMs < guestKeyKeptMs', 'true']],
    title: 'not after 8',
  },
  {
    name: 'STAY6 a commit is sent again into another history',
    file,
    edits: [['home.timeline?.() !== timeline', 'false']],
    title: 'was restored',
  },
  {
    name: 'STAY7 any refusal of a copy is taken for the outcome',
    file,
    edits: [["isRefused && error.code === 'CONFLICT'", 'isRefused']],
    title: 'meets a bound',
  },
]

test.each(mutations)('$name: still applies', expectToApply)

test.each(mutations)('$name: found', async mutation => {
  expect(await failureOf(['simulation/guests/guest-waiting', mutation.title], mutation)).toMatch(/^AssertionError/)
})
