/**
 * Defaults such as a random id, for code that runs again: a transaction after a conflict, a draft
 * after its preview, a call with the same idempotency key.
 *
 * K9  A write that is repeated gets the values that the schema filled in the first time.
 */
import { crc32c } from '../../base/checksum.ts'
import { isArray } from '../../core/options.ts'
import type { FilledDefaults, TransactionDefaults } from '../../database/transaction/defaults.ts'
import type { Fields } from '../format/layout.ts'
import { copyOf, encoded, fieldOf, isRecord, isSame, type Path, valueAt, withValueAt } from '../format/values.ts'
import type { Definition } from './definitions.ts'
import { probed, type Steps, validated } from './validation.ts'

/** The defaults of one run, for the writes to one space. */
export interface DefaultsIn {
  readonly defaults: TransactionDefaults
  readonly space: string
  /** The call has an idempotency key, which another database may have used. */
  readonly mayRepeat?: boolean
}

type Filled = FilledDefaults['fields']

/**
 * Like `validated`, for the input of a write.
 * @param given A copy that the caller does not change.
 */
export function* validatedWithDefaults(
  definition: Definition,
  given: unknown,
  { defaults, space }: DefaultsIn,
): Steps<Fields> {
  const { name: collection, key } = definition
  const digests = () => ({ input: digestOf(given), id: digestOf(fieldOf(given, key)), parts: partsOf(given) })
  // Before any wait, so that the order of the calls decides.
  const wanted = defaults.earlier.length === 0 ? undefined : { space, collection, ...digests() }
  const earlier = wanted && defaults.claim(wanted)
  let fields: Filled = []
  defaults.note(() => (fields.length === 0 ? earlier : { space, collection, ...digests(), fields }))
  let made = yield* validated(definition, given)
  // Inputs without a digest, such as instances of classes, may differ.
  if (earlier !== undefined && earlier.input !== 0 && earlier.input === wanted?.input)
    made = withAll(made, earlier.fields)
  else if (earlier !== undefined) made = yield* withRandomDefaults(definition, given, made, earlier.fields)
  if (defaults.newId !== undefined && fieldOf(given, key) === undefined && earlier === undefined) {
    const other = (yield* probed(definition, given)).made
    if (!isSame(other?.[key], made[key])) {
      const id = defaults.newId(collection, made[key])
      made = yield* withRandomDefaults(definition, given, made, [[[key], id]])
    }
  }
  fields = filledIn(made, given).map(([path, value]) => [path, copyOf(value)])
  return made
}

/** For another input than the first time. What follows from the input is computed anew. */
function* withRandomDefaults(definition: Definition, given: unknown, made: Fields, fields: Filled): Steps<Fields> {
  const other = (yield* probed(definition, given)).made
  const random = fields.filter(
    ([path]) => valueAt(given, path) === undefined && !isSame(valueAt(made, path), valueAt(other, path)),
  )
  if (random.length === 0) return made
  const fed = (yield* probed(definition, withAll(given, random))).made
  // A default that is also transformed must not go through the schema again.
  const isTransformed =
    fed === undefined || !isSame(filledIn(fed, given), filledIn((yield* probed(definition, fed)).made, given))
  return isTransformed ? withAll(made, random) : fed
}

const withAll = <T>(whole: T, fields: Filled): T =>
  fields.reduce((result, [path, value]) => withValueAt(result, path, copyOf(value)), whole)

/** The values of a schema's output that its input lacks. */
export function filledIn(made: unknown, given: unknown, path: Path = [], found: [Path, unknown][] = []): Filled {
  const isList = isArray(made) && isArray(given) && made.length === given.length
  if (!isList && !(isRecord(made) && isRecord(given))) return found
  for (const name of Object.keys(made as Fields)) {
    const value = (made as Fields)[name]
    const input = fieldOf(given, name)
    if (value === undefined || (input !== undefined && typeof value !== 'object')) continue
    const at = [...path, isList ? Number(name) : name]
    if (input === undefined) found.push([at, value])
    else filledIn(value, input, at, found)
  }
  return found
}

/** A text counts twice: an equal name says more than an equal count or flag. */
function partsOf(given: unknown): number[] {
  const fields = isRecord(given) ? Object.entries(given) : []
  return fields.flatMap(field => new Array<number>(typeof field[1] === 'string' ? 2 : 1).fill(digestOf(field)))
}

/** 0 for no value, and for one that cannot be encoded. */
export function digestOf(value: unknown): number {
  const bytes = value === undefined ? undefined : encoded(value)
  return bytes === undefined ? 0 : crc32c(bytes)
}
