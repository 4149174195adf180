/** The `result` of a committed draft: a copy of what the committed run of its mutator returned. */
import { expect } from 'vitest'
import { mine, taskOf } from './app.ts'
import type { Way } from './ways.ts'

const resultsOf = async (drafts: readonly { readonly committed: Promise<{ result?: unknown }> }[]) =>
  (await Promise.all(drafts.map(({ committed }) => committed))).map(one => ('result' in one ? one.result : 'absent'))

export const resultRules = [
  {
    title: 'WAY7 each draft has the result of its committed run',
    needs: 'drafts' as const,
    async run({ db, elsewhere }: Way) {
      // A live result makes the drafts run as previews, too.
      const list = db.collections.tasks.live(mine)
      const stop = list.subscribe(() => {})
      await list.ready
      await elsewhere.put(['k', 'a'], 40)
      const drafts = [db.mutate.order('b'), db.mutate.add(taskOf('a')), db.draft.tasks.put(taskOf('b'))]
      const results = await resultsOf([...drafts, db.mutate.order('c')])
      const receipts = [await elsewhere.get(['k', 'b']), await elsewhere.get(['k', 'c'])]
      expect(results).toEqual([receipts[0], 'absent', 'absent', receipts[1]])
      expect(receipts).toMatchObject([{ number: 41 }, { number: 42 }])
      stop()
    },
  },
  {
    title: 'WAY7 a result is a copy of any value, and is absent above 16 KiB',
    needs: 'drafts' as const,
    async run({ db }: Way) {
      const values = [null, 0, '', new Map([[1n, new Date(5)]]), new Uint8Array(16_380)]
      expect(await resultsOf(values.map(value => db.mutate.echo({ value })))).toEqual(values)
      const [blob] = (await resultsOf([db.mutate.blob('tea')])) as [Blob]
      expect([blob.type, await blob.text()]).toEqual(['text/plain', 'tea'])
      expect(await resultsOf([db.mutate.echo({ value: new Uint8Array(16_381) })])).toEqual(['absent'])
    },
  },
]
