/** A transaction commits whole, or not at all, whatever its function forgets to await. */
import { expect } from 'vitest'
import { type AppTransaction, mine, taskOf } from './app.ts'
import type { Way } from './ways.ts'

const [a, b, order] = [
  ['k', 'a'],
  ['k', 'b'],
  ['k', 'order'],
]

const refusal = { code: 'VALIDATION', message: expect.stringMatching(/^nothing was written.*Await each read/) }

const steps: readonly ((tx: AppTransaction) => Promise<unknown>)[] = [
  tx => tx.get(a),
  tx => tx.getEntry(a),
  tx => tx.getMany([a, order]),
  tx => tx.scan({ prefix: 'k' }).toArray(),
  tx => tx.scan({ prefix: 'k' })[Symbol.asyncIterator]().next(),
  tx => tx.collections.tasks.get('a'),
  tx => tx.collections.tasks.find(mine),
  tx => tx.collections.tasks.count(mine),
  tx => tx.collections.tasks.put(taskOf('a')),
]

const forget = (step: Promise<unknown>): void => void step.catch(() => {})

export const wholeRules: readonly { readonly title: string; run(way: Way): Promise<void> }[] = [
  {
    title: 'STEP1 a function that has written is refused if it has not awaited a step',
    async run({ db, elsewhere }) {
      for (const step of steps) {
        const ordering = db.transaction(tx => {
          forget(step(tx).then(() => Promise.reject(new Error('sold out'))))
          tx.put(order, 1)
        })
        await expect(ordering).rejects.toMatchObject(refusal)
      }
      expect([await elsewhere.get(order), await elsewhere.collections.tasks.find(mine)]).toEqual([undefined, []])
    },
  },
  {
    title: 'STEP4 a function that has written nothing may leave a read open, unless a write follows that',
    async run({ db, elsewhere }) {
      expect(await db.transaction(tx => Promise.race([tx.scan({ prefix: 'k' }).toArray(), 'early']))).toBe('early')
      const writing = db.transaction(tx => forget(tx.get(a).then(() => tx.get(b).then(() => tx.put(b, 1)))))
      await expect(writing).rejects.toMatchObject(refusal)
      expect(await elsewhere.get(b)).toBeUndefined()
    },
  },
  {
    title: 'WAY2 a step that begins after the commit fails, and its error says why',
    async run({ db, elsewhere }) {
      const ended = await db.transaction(tx => {
        tx.put(order, 1)
        return [tx] as const
      })
      const late = { code: 'VALIDATION', message: expect.stringContaining('without await') }
      for (const step of [...steps, async (tx: AppTransaction) => tx.put(b, 1)])
        await expect(step(ended[0])).rejects.toMatchObject(late)
      expect(await elsewhere.getMany([b, order])).toEqual([undefined, 1])
    },
  },
]
