/**
 * Queries whose cost must not grow with the collection, and their documents. The benchmark times
 * them, and `test/unit/collections/query-costs.test.ts` counts their reads.
 */
import { z } from 'zod'
import type { Database, Document } from '../../src/api/types.ts'
import { collection } from '../../src/app/collections/define.ts'
import { seededRandom } from '../../src/base/random.ts'

const notes = collection({
  schema: z.object({ id: z.number(), state: z.string(), due: z.number(), text: z.string() }),
  key: 'id',
  indexes: { text: { words: ['text'] }, byState: ['state', 'due'] },
})

export const collections = { notes }
type Notes = Database<typeof collections>['collections']['notes']
type Note = Document<typeof notes>

const states = ['todo', 'doing', 'done', 'dropped']
const limit = 20
const rareCount = 10

/**
 * Every note has "common", a word of its own, and a random one. One in 100 has "scarce", and one in
 * 97 "few". Ten have "rare", however many there are.
 */
export async function loadNotes(db: Database<typeof collections>, count: number): Promise<void> {
  const random = seededRandom(1)
  const letter = (): string => String.fromCharCode(97 + random.below(26))
  const noteOf = (id: number): Note => {
    const words = ['common', `item${id}`, `${letter()}q${letter()}`]
    if (id % 100 === 50) words.push('scarce')
    if (id % 97 === 50) words.push('few')
    if ((id + 1) % Math.floor(count / rareCount) === 0) words.push('rare')
    return { id, state: random.pick(states), due: random.below(1_000_000), text: words.join(' ') }
  }
  for (let from = 0; from < count; from += 500) {
    const some = Array.from({ length: Math.min(500, count - from) }, (_, i) => noteOf(from + i))
    await db.transaction(tx => Promise.all(some.map(note => tx.collections.notes.insert(note))))
  }
}

export interface QueryCase {
  /** How many documents it finds. */
  readonly count: number
  /** Reads what the query needs, and returns it. */
  prepare(notes: Notes, size: number): Promise<() => Promise<Note[]>>
}

const search = (match: string, count = limit, reverse = false): QueryCase => ({
  count,
  prepare: async notes => () => notes.find({ index: 'text', match, limit, reverse }),
})

const open = { index: 'byState', eq: [{ anyOf: ['todo', 'doing'] }], limit } as const

export const queryCases: Readonly<Record<string, QueryCase>> = {
  'match-nothing-typed': search(''),
  'match-common': search('common'),
  'match-rare': search('rare', rareCount),
  'match-letter': search('i'),
  'match-two-letters': search('c i'),
  'match-common-rare': search('common rare', rareCount),
  'match-common-rare-reverse': search('common rare', rareCount, true),
  'match-common-few': search('common few'),
  'match-many-words-rare': search('item rar', rareCount),
  'match-scarce-letter': search('scarce i'),
  'match-common-absent': search('common zebra', 0),
  'match-later-page': {
    count: limit,
    async prepare(notes, size) {
      const after = await notes.get(size >> 1)
      return () => notes.find({ index: 'text', match: 'common it', limit, after })
    },
  },
  'any-of': { count: limit, prepare: async notes => () => notes.find(open) },
  'any-of-later-page': {
    count: limit,
    async prepare(notes) {
      const [after] = await notes.find({ ...open, gte: 500_000 })
      return () => notes.find({ ...open, after })
    },
  },
}
