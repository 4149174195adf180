/** Programs of 0.9 whose transactions call `commit()` themselves. */
import { expect } from 'vitest'
import type { OpenTransaction, Transaction } from '../../../src/api/types.ts'
import { testCorrection, testProgram } from './program.ts'

const promise = {
  page: 'docs/reference/errors.md',
  promise: 'Whether the write may have been committed despite the error.',
}

const pay = async (tx: Transaction): Promise<void> => {
  tx.add('paid', 7)
  await (tx as OpenTransaction).commit()
}

testCorrection(
  '0.9',
  'a function that commits by itself succeeds',
  { ...promise, wrong: { end: 'not committed', paid: 7 }, right: { end: 'done', paid: 7 } },
  async ({ harmony }) => {
    await using db = await harmony.open({ name: 'till', storage: 'memory' })
    const end = await db.transaction(pay).then(
      () => 'done',
      ({ maybeCommitted }) => (maybeCommitted ? 'unknown' : 'not committed'),
    )
    return { end, paid: await db.get('paid') }
  },
)

testCorrection(
  '0.9',
  'a mutator that commits by itself is refused before it writes',
  { ...promise, wrong: { maybeCommitted: false, paid: 7 }, right: { maybeCommitted: false, paid: undefined } },
  async ({ harmony }) => {
    await using db = await harmony.open({ name: 'till', storage: 'memory', mutators: { pay } })
    const error = await db.mutate.pay().committed.catch(error => error)
    return { maybeCommitted: error.maybeCommitted, paid: await db.get<number>('paid') }
  },
)

testProgram('0.9', 'a job that commits by itself runs once', async ({ harmony }) => {
  await using db = await harmony.open({ name: 'till', storage: 'memory', jobs: { pay } })
  await db.transaction(tx => void tx.schedule('pay', undefined, { afterMs: 0 }))
  await expect.poll(() => db.get('paid')).toBeDefined()
  expect([await db.get('paid'), await db.timers.list()]).toEqual([7, []])
})
