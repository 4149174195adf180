/**
 * Tells whether a declared fallback replaces a value: `catch` of zod, or `fallback` of valibot.
 * A result cannot tell that, because a valid value may give the same one. ArkType declares none.
 */
import type { StandardSchemaV1 } from '@standard-schema/spec'
import type { Fields } from '../format/layout.ts'
import { copyOf, fieldOf, isRecord, type Path } from '../format/values.ts'
import { zodDefinition } from './field-types.ts'

type Step = Path[number]

/** What one schema does with a value. */
type Route =
  | { readonly kind: 'falls back' }
  /** These schemas get the value, or what earlier steps of a pipe have made of it. */
  | { readonly kind: 'passes'; readonly to: readonly (readonly [schema: unknown, value: unknown])[] }
  | { readonly kind: 'splits'; schemaOf(step: Step): unknown }

type Router = (schema: unknown, value: unknown) => Promise<Route>

const passes = (value: unknown, ...schemas: unknown[]): Route => ({
  kind: 'passes',
  to: schemas.map(schema => [schema, value]),
})
const splits = (parts: unknown, rest: unknown): Route => ({
  kind: 'splits',
  schemaOf: step => fieldOf(parts, step) ?? rest,
})

const run = (schema: unknown, value: unknown) => (schema as StandardSchemaV1)['~standard'].validate(copyOf(value))

/** A union takes the first variant that accepts the value. */
async function variantOf(options: readonly unknown[], value: unknown): Promise<Route> {
  for (const option of options) if (!(await run(option, value)).issues) return passes(value, option)
  return passes(value)
}

const ofZod: Router = async (schema, value) => {
  const own = zodDefinition(schema)
  const { name, type, shape, options, innerType, out } = own
  if (name === 'catch' && (await run(innerType, value)).issues) return { kind: 'falls back' }
  if (name === 'object') return splits(typeof shape === 'function' ? shape() : shape, own['catchall'])
  if (name === 'array') return splits([], own['element'] ?? type)
  if (name === 'tuple' || name === 'record') return splits(own['items'], own['rest'] ?? own['valueType'])
  if (name === 'intersection') return passes(value, own['left'], own['right'])
  if (name === 'lazy') return passes(value, (own['getter'] as () => unknown)())
  if (name === 'branded') return passes(value, type)
  if (name === 'effects') {
    const effect = own['effect'] as { type: string; transform(value: unknown, context: object): unknown }
    const context = { addIssue() {}, path: [] }
    return passes(effect.type === 'preprocess' ? await effect.transform(copyOf(value), context) : value, own['schema'])
  }
  if (Array.isArray(options)) return variantOf(options, value)
  if (out === undefined) return passes(value, innerType)
  const first = await run(own['in'], value)
  if (first.issues) return passes(value)
  // A codec converts between its two schemas.
  const convert = own['transform'] as ((value: unknown, context: object) => unknown) | undefined
  const second = convert ? await convert(first.value, { value: first.value, issues: [] }) : first.value
  return {
    kind: 'passes',
    to: [
      [own['in'], value],
      [out, second],
    ],
  }
}

interface ValibotStep {
  readonly kind: string
  '~run'(dataset: { value: unknown }, config: object): { value: unknown } | Promise<{ value: unknown }>
}

const ofValibot: Router = async (schema, value) => {
  const { type, pipe, entries, items, item, rest, options, wrapped, getter, value: mapped } = schema as Fields
  if ('fallback' in (schema as Fields)) {
    // The wrapper hides its inner schema, but reads the fallback from the object that it runs on.
    const marked = { ...(schema as ValibotStep), fallback: () => marked }
    if ((await marked['~run']({ value: copyOf(value) }, {})).value === marked) return { kind: 'falls back' }
  }
  if (pipe !== undefined) {
    const to: [unknown, unknown][] = []
    let dataset = { value }
    for (const step of pipe as readonly ValibotStep[]) {
      if (step.kind === 'schema') to.push([step, dataset.value])
      if (step.kind !== 'metadata') dataset = await step['~run']({ ...dataset, value: copyOf(dataset.value) }, {})
    }
    return { kind: 'passes', to }
  }
  if (type === 'union' || type === 'variant') return variantOf(options as [], value)
  if (type === 'intersect') return passes(value, ...(options as []))
  if (type === 'lazy') return passes(value, await (getter as (value: unknown) => unknown)(value))
  return wrapped === undefined ? splits(entries ?? items, rest ?? item ?? mapped) : passes(value, wrapped)
}

const routers: Readonly<Record<string, Router>> = { zod: ofZod, valibot: ofValibot }

/**
 * Whether a fallback replaces the value at this path, one around it, or one within it.
 * @param input The schema accepts it.
 * @throws What a function in the schema throws.
 */
export async function fallsBack(schema: StandardSchemaV1, input: unknown, path: Path): Promise<boolean> {
  const router = fieldOf(routers, schema['~standard'].vendor) as Router | undefined
  async function within(part: unknown, value: unknown, path: Path): Promise<boolean> {
    // A fallback may fill a missing value.
    if (router === undefined || !part || value === undefined || value === null) return false
    const route = await router(part, value)
    if (route.kind === 'falls back') return true
    if (route.kind === 'passes') {
      for (const [inner, given] of route.to) if (await within(inner, given, path)) return true
      return false
    }
    const steps = Array.isArray(value) ? value.keys() : isRecord(value) ? Object.keys(value) : []
    for (const step of path.length > 0 ? path.slice(0, 1) : steps)
      if (await within(route.schemaOf(step), fieldOf(value, step), path.slice(1))) return true
    return false
  }
  return within(schema, input, path)
}
