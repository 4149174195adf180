/** Compiled, never run: loops over pages, and conditions on a Set. */
import { z } from 'zod'
import type { Collection, Database } from '../../../src/api/types.ts'
import { collection } from '../../../src/app/collections/define.ts'

const schema = z.object({ id: z.string(), parent: z.string(), tags: z.set(z.string()) })
const collections = {
  plain: collection({ schema, key: 'id' }),
  linked: collection({ schema, key: 'id', references: { parent: 'plain' } }),
}

const firstOf = <T, New, Id, Q>(list: Collection<T, New, Id, Q>) => list.page()
const withAnyReferences = <T, New, Id, Q, Refs>(list: Collection<T, New, Id, Q, Refs>) => list.page()

export async function pages({ collections: { plain, linked } }: Database<typeof collections>) {
  let after: string | null = null
  do {
    const page = await plain.page({ limit: 10, after, where: { tags: 'home' } })
    after = page.cursor
  } while (after !== null)
  const query = { limit: 10, after: null as string | null, include: { parent: true } as const }
  do {
    const page = await linked.page(query)
    page.documents[0]?.parent?.id satisfies string | undefined
    query.after = page.cursor
  } while (query.after !== null)
  await Promise.all([firstOf(plain), withAnyReferences(plain), withAnyReferences(linked)])
  // @ts-expect-error it has no references
  await plain.page({ include: { parent: true } })
  // @ts-expect-error the Set has strings
  await plain.page({ where: { tags: 1 } })
}
