/** K23 in a list whose schema both sorts it and changes its elements. */
import * as v from 'valibot'
import { describe, expect, it } from 'vitest'
import { z } from 'zod'
import { arrayUnion } from '../../../src/app/collections/operators.ts'
import { putOf } from '../../../src/app/collections/write/edits.ts'
import { committed, definitionOf, draftOf, type Row, ways } from './update-ways.ts'

const ranked = (people: { name: string; place: 'work' | 'home' }[]) =>
  people
    .map(one => ({ ...one, name: one.name.trim() }))
    .sort((a, b) => a.name.localeCompare(b.name))
    .map((one, rank) => ({ ...one, rank }))

const person = z.object({ name: z.string(), place: z.enum(['work', 'home']).catch('work') })
const vPerson = v.object({ name: v.string(), place: v.fallback(v.picklist(['work', 'home']), 'work') })
const teams = {
  zod: z.object({ id: z.string(), title: z.string().optional(), people: z.array(person).transform(ranked) }),
  valibot: v.object({
    id: v.string(),
    title: v.optional(v.string()),
    people: v.pipe(v.array(vPerson), v.transform(ranked)),
  }),
}
const bob = { name: 'Bob', place: 'away', rank: 0 }
const cy = { name: 'Cy', place: 'work', rank: 1 }
const stored = { id: 'a', people: [bob, cy] }

const writes: Record<string, (typeof ways)['update']> = {
  ...ways,
  put: async (definition, found, change) => (await putOf(definition, { ...found, ...change })).decide(found),
  'a drafted put': async (definition, found, change) =>
    committed(definition, draftOf(definition, 'put', { ...found, ...change }, found), found),
  'a draft of a page that has not read the document': async (definition, found, change) =>
    committed(definition, draftOf(definition, 'update', change), found),
}

describe.each(Object.entries(teams))('with %s', (_, schema) => {
  describe.each(Object.entries(writes))('%s', (_, write) => {
    const placesAfter = async (people: Row[]) => {
      const document = await write(definitionOf(schema), stored, { people })
      return (document!['people'] as Row[]).map(({ name, place }) => `${name} ${place}`)
    }

    it.each(['home', 'work'])('is refused if a new element at %s would displace the value', async place => {
      await expect(placesAfter([bob, cy, { name: ' Ada ', place }])).rejects.toThrow('its fallback would replace it')
    })

    it('keeps the value if its element stays in place', async () => {
      expect(await placesAfter([bob, cy, { name: ' Di ', place: 'work' }])).toEqual(['Bob away', 'Cy work', 'Di work'])
    })

    it('may remove or replace the value', async () => {
      const ada = { name: ' Ada ', place: 'gone' }
      expect(await placesAfter([cy, ada])).toEqual(['Ada work', 'Cy work'])
      expect(await placesAfter([{ ...bob, place: 'home' }, ada])).toEqual(['Ada work', 'Bob home'])
    })
  })

  it('an update of another field keeps the list', async () => {
    expect(await ways.update(definitionOf(schema), stored, { title: 'x' })).toEqual({ ...stored, title: 'x' })
  })
})

it('an operator is refused, too, if the whole document sorts the list', async () => {
  const schema = z.object({ id: z.string(), people: z.array(person) })
  const definition = definitionOf(schema.transform(row => ({ ...row, people: ranked(row.people) })))
  for (const write of [ways.update, ways['a drafted update']])
    await expect(write(definition, stored, { people: arrayUnion({ name: 'Ada', place: 'work' }) })).rejects.toThrow(
      'its fallback would replace it',
    )
})
