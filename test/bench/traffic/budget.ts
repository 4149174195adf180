/** The data of a budget app: expenses with three indexes, a long note and a photo. */
import { z } from 'zod'
import { collection } from '../../../src/app/collections/define.ts'
import { hexEncode } from '../../../src/base/hex.ts'
import { randomBytes, seededRandom } from '../../../src/base/random.ts'

const expense = z.object({ id: z.string(), day: z.number(), cents: z.number(), category: z.string(), text: z.string() })
const note = z.object({ id: z.string(), text: z.string(), photo: z.custom<Uint8Array>().optional() })

export type Expense = z.infer<typeof expense>
export type Note = z.infer<typeof note>

export const collections = {
  expenses: collection({
    key: 'id',
    schema: expense,
    indexes: { byDay: ['day'], byCategory: ['category', 'day'], search: { words: ['text'] } },
  }),
  notes: collection({ key: 'id', schema: note }),
}

/** Its text has 3,000 words with a natural skew, and compresses about as English does. */
export function budget() {
  const random = seededRandom('budget')
  const below = (end: number): number => Math.floor(random.unit() * end)
  const letters = 'eeeeettttaaaooooiiinnnssshhrrddllcumwfgypbvk'
  const word = (): string => Array.from({ length: 2 + below(8) }, () => letters[below(letters.length)]).join('')
  const words = Array.from({ length: 3000 }, word)
  const text = (length: number): string =>
    Array.from({ length }, () => words[Math.floor(words.length ** random.unit()) - 1]).join(' ')
  const expense = (): Expense => ({
    id: hexEncode(randomBytes(random, 15)).replace(/(.{8})(.{4})(.{3})(.{3})/, '$1-$2-4$3-a$4-'),
    day: 1.76e12 + 864e5 * below(700),
    cents: below(20_000),
    category: words[below(12)]!,
    text: text(10),
  })
  const long: Note = { id: 'long', text: text(3000) }
  const photo: Note = { id: 'photo', text: 'At the lake', photo: randomBytes(random, 400_000) }
  return { long, photo, expenses: (length: number) => Array.from({ length }, expense) }
}
