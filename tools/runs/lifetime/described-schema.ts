/**
 * Schemas that describe themselves as those of zod do. The database finds a fallback only in such a
 * description, and the package depends on no validator.
 */
import type { StandardSchemaV1 } from '@standard-schema/spec'
import type { Fields } from './releases.ts'

type Result = StandardSchemaV1.Result<unknown>

interface Described extends StandardSchemaV1 {
  readonly _def: Fields
}

const described = (_def: Fields, validate: (input: unknown) => Result): Described => ({
  _def,
  '~standard': { version: 1, vendor: 'zod', validate },
})

const resultOf = (schema: Described, input: unknown) => schema['~standard'].validate(input) as Result

export const scalar = (type: string, allows = (_: unknown) => true): Described =>
  described({ type }, value =>
    typeof value === type && allows(value) ? { value } : { issues: [{ message: 'invalid' }] },
  )

export const withFallback = (innerType: Described, fallback: unknown): Described =>
  described({ type: 'catch', innerType }, value => ({ value: resultOf(innerType, value).issues ? fallback : value }))

/** Unlike zod, it stops at its first issue, as other validators may. */
export const object = (shape: Readonly<Record<string, Described>>): Described =>
  described({ type: 'object', shape }, input => {
    const value: Record<string, unknown> = {}
    for (const [name, field] of Object.entries(shape)) {
      const result = resultOf(field, (input as Fields)[name])
      if (result.issues) return { issues: result.issues.map(issue => ({ ...issue, path: [name] })) }
      value[name] = result.value
    }
    return { value }
  })
