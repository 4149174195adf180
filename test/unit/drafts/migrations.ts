/** A collection whose releases differ in their schemas and migrations. */
import { z } from 'zod'
import { collection } from '../../../src/index.ts'

export type Row = Record<string, unknown>
type Texts = Record<'text' | 'name' | 'first' | 'last' | 'tags' | 'unit' | 'state' | 'currency', string>
type Fields = Texts & Record<'price' | 'count', number> & { done: boolean; list: string[]; place: Row }

type AnyRow = { id: string } & Partial<Record<keyof Fields | 'due' | 'isOpen' | 'known' | 'gone' | 'map', unknown>>

export const rowsWith = (schema: object, more: object = {}) => ({
  rows: collection({ schema: schema as z.ZodType<AnyRow, AnyRow>, key: 'id', ...more }),
})
export type Rows = ReturnType<typeof rowsWith>

/** A schema that declares these fields, with any values. */
export const declaring = (...names: string[]) =>
  z.object({ id: z.string(), ...Object.fromEntries(names.map(name => [name, z.unknown().optional()])) })
