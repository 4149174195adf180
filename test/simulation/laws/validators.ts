/** Builds a drawn schema with zod, valibot or ArkType, as the author of an app would write it. */
import { type Type, type } from 'arktype'
import * as v from 'valibot'
import { z } from 'zod'
import { convertDocument, keepMutators } from '../../../src/index.ts'
import type { App } from './model/app.ts'
import {
  choicesOf,
  constantOf,
  type Field,
  isScalar,
  listLength,
  type Shape,
  shift,
  variantsOf,
} from './model/schema.ts'
import { generated } from './model/values.ts'

/** The source of generated defaults. As with a real clock, two readings in a row are equal. */
export class Generator {
  private count = 0
  private nowMs = generated.fromMs

  tick(): void {
    this.nowMs += 1000
  }

  /** A function, unless the default is a primitive constant. */
  defaultOf({ shape, presence }: Field): unknown {
    if (presence === 'constant')
      return isScalar(shape) && shape.type !== 'date' ? constantOf(shape) : () => constantOf(shape)
    return () => (shape.type === 'date' ? new Date(this.nowMs) : `${generated.prefix}${1e6 + this.count++}`)
  }
}

const isShort = (list: readonly unknown[]): boolean => list.length <= listLength.max
const shifted = (value: number): number => value + shift
const toDate = (value: string | Date): Date => new Date(value)

const entriesOf = <T>(fields: readonly Field[], build: (field: Field) => T): Record<string, T> =>
  Object.fromEntries(fields.map(field => [field.name, build(field)]))

function withZod(shape: Shape, generator: Generator): z.ZodType {
  if (shape.catches) return withZod({ ...shape, catches: false }, generator).catch(() => constantOf(shape))
  switch (shape.type) {
    case 'choice':
      return z.literal(choicesOf(shape.isWide))
    case 'text':
      return shape.tidy === 'trim' ? z.string().trim() : shape.tidy ? z.string().toLowerCase() : z.string()
    case 'number':
      if (shape.shifts) return z.number().transform(shifted)
      return shape.coerces ? z.coerce.number() : z.number()
    case 'date':
      return shape.coerces ? z.coerce.date() : z.date()
    case 'boolean':
      return z.boolean()
    case 'tag':
      return z.literal(shape.value)
    case 'set':
      return z.set(z.string())
    case 'record':
      return z.record(z.string(), withZod(shape.of, generator))
    case 'list': {
      const list = z.array(withZod(shape.of, generator))
      return shape.check === 'min' ? list.min(listLength.min) : shape.check ? list.refine(isShort) : list
    }
    case 'object': {
      const build = (field: Field): z.ZodType => {
        const [inner, { presence }] = [withZod(field.shape, generator), field]
        if (presence === 'optional' || presence === 'nullable') return inner[presence]()
        return presence === 'required' ? inner : inner.default(generator.defaultOf(field))
      }
      const [one, two] = variantsOf(shape).map(fields => z.object(entriesOf(fields, build)))
      return two ? z.discriminatedUnion('kind', [one!, two]) : one!
    }
  }
}

function withValibot(shape: Shape, generator: Generator): v.GenericSchema {
  if (shape.catches) return v.fallback(withValibot({ ...shape, catches: false }, generator), () => constantOf(shape))
  switch (shape.type) {
    case 'choice':
      return v.picklist(choicesOf(shape.isWide))
    case 'text':
      if (shape.tidy === 'trim') return v.pipe(v.string(), v.trim())
      return shape.tidy ? v.pipe(v.string(), v.toLowerCase()) : v.string()
    case 'number':
      if (shape.shifts) return v.pipe(v.number(), v.transform(shifted))
      return shape.coerces ? v.pipe(v.union([v.string(), v.number()]), v.transform(Number), v.number()) : v.number()
    case 'date':
      return shape.coerces ? v.pipe(v.union([v.string(), v.date()]), v.transform(toDate), v.date()) : v.date()
    case 'boolean':
      return v.boolean()
    case 'tag':
      return v.literal(shape.value)
    case 'set':
      return v.set(v.string())
    case 'record':
      return v.record(v.string(), withValibot(shape.of, generator))
    case 'list': {
      const list = v.array(withValibot(shape.of, generator))
      if (shape.check === 'min') return v.pipe(list, v.minLength(listLength.min))
      return shape.check ? v.pipe(list, v.check<unknown[]>(isShort)) : list
    }
    case 'object': {
      const build = (field: Field): v.GenericSchema => {
        const [inner, { presence }] = [withValibot(field.shape, generator), field]
        if (presence === 'required') return inner
        if (presence === 'nullable') return v.nullable(inner)
        return presence === 'optional' ? v.optional(inner) : v.optional(inner, generator.defaultOf(field))
      }
      const objects = variantsOf(shape).map(fields => v.object(entriesOf(fields, build)))
      return shape.variants ? v.variant('kind', objects as never) : objects[0]!
    }
  }
}

const ark = (definition: unknown): Type => type.raw(definition) as unknown as Type

function withArkType(shape: Shape, generator: Generator): Type {
  switch (shape.type) {
    case 'choice':
      return ark(['===', ...choicesOf(shape.isWide)])
    case 'text':
      return ark(shape.tidy ? `string.${shape.tidy}` : 'string')
    case 'number':
      if (shape.shifts) return ark(['number', '=>', shifted])
      return ark(shape.coerces ? 'number | string.numeric.parse' : 'number')
    case 'date':
      return ark(shape.coerces ? 'Date | string.date.parse' : 'Date')
    case 'boolean':
      return ark('boolean')
    case 'tag':
      return ark(`'${shape.value}'`)
    case 'set':
      return ark('Set')
    case 'record':
      return ark({ '[string]': withArkType(shape.of, generator) })
    case 'list': {
      const list = withArkType(shape.of, generator).array()
      return ark(shape.check === 'min' ? list.atLeastLength(listLength.min) : shape.check ? list.narrow(isShort) : list)
    }
    case 'object': {
      const build = (field: Field): unknown => {
        const [inner, { presence }] = [withArkType(field.shape, generator), field]
        if (presence === 'required') return inner
        if (presence === 'nullable') return inner.or('null')
        return presence === 'optional' ? [inner.or('undefined'), '?'] : [inner, '=', generator.defaultOf(field)]
      }
      const [one, two] = variantsOf(shape).map(fields => ark({ '+': 'delete', ...entriesOf(fields, build) }))
      return two ? ark([one, '|', two]) : one!
    }
  }
}

const builders = { zod: withZod, valibot: withValibot, arktype: withArkType }

export const collectionsOf = ({ library, shape, indexes, convert, migrations }: App, generator: Generator) => ({
  things: {
    schema: builders[library](shape, generator),
    key: 'id',
    indexes,
    ...(convert && { migrations: { 2: [convertDocument(convert), keepMutators('run')] } }),
    ...(migrations && { migrations }),
  },
})
