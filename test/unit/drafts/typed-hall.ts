/**
 * An app with collections and mutators. `drafts.test.ts` runs it; each line under @ts-expect-error
 * is a mistake that an editor underlines.
 */
import { z } from 'zod'
import { collection, type Database, openDatabase } from '../../../platform/node/entry.ts'

const seats = collection({
  schema: z.object({ id: z.string(), holder: z.string().optional(), row: z.number() }),
  key: 'id',
  indexes: { byRow: ['row'] },
})

export const openHall = (dir: string) =>
  openDatabase({
    name: 'hall',
    storage: { dir },
    collections: { seats },
    mutators: {
      book: async (tx, { seat, by }: { seat: string; by: string }) => {
        const found = await tx.collections.seats.get(seat)
        if (found?.holder !== undefined) throw new Error(`taken by ${found.holder}`)
        await tx.collections.seats.put({ id: seat, holder: by, row: 1 })
      },
      count: async tx => ({ taken: await tx.collections.seats.count() }),
      clear: async tx => {
        for (const { id } of await tx.collections.seats.find({ index: 'byRow', eq: [1] }))
          await tx.collections.seats.delete(id)
      },
      // @ts-expect-error: there is no such collection
      wrong: tx => tx.collections.chairs,
    },
  })

export type Hall = Awaited<ReturnType<typeof openHall>>

export function mistakes(db: Hall): void {
  // @ts-expect-error: the argument is missing
  db.mutate.book()
  // @ts-expect-error: a seat is a string
  db.mutate.book({ seat: 1, by: 'ada' })
  // @ts-expect-error: there is no such mutator
  db.mutate.sell({})
  // @ts-expect-error: it takes no argument
  db.mutate.clear(1)
}

export async function results(db: Hall): Promise<unknown> {
  const { result } = await db.mutate.count().committed
  // @ts-expect-error: it may be absent
  result.taken
  // @ts-expect-error: it is a number
  result?.taken satisfies string | undefined
  return result?.taken satisfies number | undefined
}

/** A type that names no results takes any. */
export const withoutResults = (db: Hall): Database<{ seats: typeof seats }, { count: unknown }> => db
