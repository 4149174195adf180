/** Transactions that count a range and add to it. */
import { expect } from 'vitest'
import type { Database, Transaction } from '../../../src/api/types.ts'
import { type Setting, testCorrection, testProgram } from './program.ts'

const plain = { collections: undefined, mutators: undefined, jobs: undefined, actions: undefined, onEvent() {} }
const open = ({ harmony, site }: Setting) => site.peer<Database>(harmony, 'a', plain)

async function enrol(tx: Transaction, course: string, pupil: number): Promise<void> {
  tx.put([course, pupil], (await tx.scan({ prefix: course }).toArray()).length)
}

testCorrection(
  '0.7',
  'transactions that conflict over a range take turns',
  {
    page: 'docs/reference/transactions.md',
    promise: 'If transactions in one process keep conflicting, they automatically take turns.',
    wrong: ['CONFLICT'],
    right: [],
  },
  async setting => {
    const db = await open(setting)
    const codes = new Set<string>()
    const call = (pupil: number) =>
      db.transaction(tx => enrol(tx, 'chess', pupil), { retries: 3 }).catch(({ code }) => codes.add(code))
    await Promise.all(Array.from({ length: 40 }, (_, pupil) => call(pupil)))
    return [...codes]
  },
)

testProgram('0.7', 'transactions over disjoint ranges run once beside others that conflict', async setting => {
  const db = await open(setting)
  let runs = 0
  async function call(pupil: number): Promise<void> {
    await db.transaction(tx => enrol(tx, 'chess', pupil))
    await db.transaction(tx => {
      runs++
      return enrol(tx, `piano ${pupil}`, pupil)
    })
  }
  await Promise.all(Array.from({ length: 12 }, (_, pupil) => call(pupil)))
  expect(runs).toBe(12)
})
