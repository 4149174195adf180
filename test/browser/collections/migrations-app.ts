/** Three releases of an app for trips. Its pages and its host each bring their own build. */
import { z } from 'zod'
import type * as Harmony from '../../../src/index.ts'

type Library = Pick<typeof Harmony, 'collection' | 'convertField' | 'keepMutators' | 'patch' | 'renameField'>
type Tx = { collections: { trips: { update(id: string, change: object): Promise<unknown> } } }

const schemaOf = (fields: z.ZodRawShape) =>
  z.object({ id: z.string(), ...fields }) as unknown as z.ZodType<{ id: string }, { id: string }>

export function releaseOf({ collection, convertField, keepMutators, patch, renameField }: Library, number: 1 | 2 | 3) {
  const [title, label, likes, colour] =
    number === 1 ? (['title', 'label', 'likes', 'colour'] as const) : (['name', 'text', 'stars', 'color'] as const)
  const upTo = (second: Harmony.MigrationStep[], third: Harmony.MigrationStep[]) =>
    number === 1 ? {} : { migrations: { 2: second, ...(number === 3 && { 3: third }) } }
  const keep = keepMutators('tick')

  const trips = collection({
    key: 'id',
    schema: schemaOf({
      [title]: z.string(),
      [likes]: z.number().default(0),
      [number === 3 ? 'cents' : 'price']: z.number(),
      note: z.string().default(''),
      stops: z.array(z.object({ [label]: z.string() })),
      packing: z.record(z.string(), z.object({ [label]: z.string(), done: z.boolean().default(false) })),
    }),
    ...upTo(
      [
        renameField('title', 'name'),
        renameField('likes', 'stars'),
        renameField('stops.*.label', 'text'),
        renameField('packing.*.label', 'text'),
        keep,
      ],
      [convertField('price', (euros: number) => Math.round(euros * 100)), renameField('price', 'cents'), keep],
    ),
  })
  const settings = collection({
    key: 'id',
    schema: schemaOf({ [colour]: z.string().default('blue'), zoom: z.number().default(1) }),
    ...upTo([renameField('colour', 'color'), keep], []),
  })
  const mutators = {
    async tick(tx: Tx, { item }: { item: string }) {
      await tx.collections.trips.update('t', { packing: patch({ [item]: patch({ done: true }) }) })
    },
    /** Its argument follows the field, so no version keeps it. */
    async retitle(tx: Tx, args: Record<string, string>) {
      await tx.collections.trips.update('t', { [title]: args[title] ?? '' })
    },
  }
  return { collections: { trips, settings }, mutators }
}
