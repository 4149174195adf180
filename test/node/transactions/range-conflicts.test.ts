/** Transactions that count a range and add to it. */
import { expect } from 'vitest'
import type { Database, Transaction } from '../../../src/api/types.ts'
import type { Site } from '../../released/board-site.ts'
import { current } from '../any-build.ts'
import { test } from '../site-kit.ts'

const plain = { collections: undefined, mutators: undefined, jobs: undefined, actions: undefined, onEvent() {} }
const open = (site: Site) => site.peer<Database>(current, 'a', plain)

async function enrol(tx: Transaction, course: string, pupil: number): Promise<void> {
  tx.put([course, pupil], (await tx.scan({ prefix: course }).toArray()).length)
}

test('transactions that conflict over a range take turns', async ({ site }) => {
  const db = await open(site)
  const codes = new Set<string>()
  const call = (pupil: number) =>
    db.transaction(tx => enrol(tx, 'chess', pupil), { retries: 3 }).catch(({ code }) => codes.add(code))
  await Promise.all(Array.from({ length: 40 }, (_, pupil) => call(pupil)))
  expect([...codes]).toEqual([])
})

test('transactions over disjoint ranges run once beside others that conflict', async ({ site }) => {
  const db = await open(site)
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
