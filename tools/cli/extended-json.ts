/**
 * Reads MongoDB's Extended JSON, as mongoexport writes it: canonical, relaxed, or in the forms of
 * version 1. It rewrites parsed JSON into the tagged form of `valueFromJson`.
 *
 *   $oid, $symbol, $uuid, $binary of a UUID                       text
 *   $numberInt, $numberLong, $numberDouble, $numberDecimal        a number; beyond 2^53, a bigint
 *   $date                                                         a date
 *   any other $binary                                             bytes
 *   $timestamp, $regularExpression, $code, $minKey and the like   stay objects, with a note
 *
 * A value that would change is refused, such as a decimal with more digits than a number has. That
 * is why the package `bson` does not serve: it wraps a long integer that overflows, reads "1.5abc"
 * as 1.5, and moves 30 February into March, all without an error.
 */
import { invalidValue } from '../../src/index.ts'
import type { Result } from '../../src/platform.ts'
import type { RecordOptions } from './import-input.ts'

export interface ExtendedOptions {
  /** `string` keeps the text of a number. A field with `skip` is not read. */
  readonly type?: RecordOptions['type']
  /** Called for each value that loses its type. The text is the same for all values of a field. */
  readonly note: (text: string) => void
}

type Json = Readonly<Record<string, unknown>>

/** `valueFromJson` refuses what is deeper. */
const depthMax = 500
const dateMsMax = 8.64e15

const integerForm = /^-?\d{1,34}$/
const decimalForm = /^[+-]?(?=\.?\d)(\d*)\.?(\d*)(?:e([+-]?\d{1,5}))?$/i
const uuidForm = /^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/i

/** The sorted names of the objects that stand for a type that HarmonyDB lacks. */
const foreignTypes: ReadonlySet<string> = new Set([
  ...['$timestamp', '$regularExpression', '$options,$regex', '$code', '$code,$scope'],
  ...['$dbPointer', '$minKey', '$maxKey'],
])

class Refusal extends Error {}

/** @param text The JSON's text, which spares most records a second pass. */
export function fromExtendedJson(json: unknown, text: string, options: ExtendedOptions): Result<unknown> {
  if (!/"(\$|\\u0024)/.test(text)) return { ok: true, value: json }
  try {
    return { ok: true, value: converted(json, '', 0, options) }
  } catch (error) {
    if (error instanceof Refusal) return invalidValue(error.message)
    throw error
  }
}

/** @param field As `--type` names it: with dots, and without positions in lists. @throws Refusal */
function converted(json: unknown, field: string, depth: number, options: ExtendedOptions): unknown {
  if (typeof json !== 'object' || json === null || depth >= depthMax) return json
  if (options.type?.get(field) === 'skip') return json
  if (Array.isArray(json)) return json.map(item => converted(item, field, depth + 1, options))
  const form = Object.keys(json).sort().join()
  if (Object.hasOwn(readers, form)) {
    const value = readers[form]!(json as Json, field, options)
    if (value !== undefined) return value
    throw new Refusal(`${field}: ${JSON.stringify(json).slice(0, 80)} is no valid value in Extended JSON; correct it`)
  }
  if (foreignTypes.has(form)) options.note(`"${field}" is stored as an object, because HarmonyDB has no ${form}`)
  const within = (name: string): string => (field === '' ? name : `${field}.${name}`)
  return Object.fromEntries(
    Object.entries(json).map(([name, item]) => [name, converted(item, within(name), depth + 1, options)]),
  )
}

/** Returns undefined if the content is invalid. */
type Reader = (json: Json, field: string, options: ExtendedOptions) => unknown

/** By the sorted names of an object. One with further names is an ordinary object. */
const readers: Readonly<Record<string, Reader>> = {
  $oid: ({ $oid }) => textOf($oid, /^[0-9a-f]{24}$/i),
  $symbol: ({ $symbol }) => textOf($symbol),
  $uuid: ({ $uuid }) => textOf($uuid, uuidForm)?.toLowerCase(),
  $numberInt: ({ $numberInt }) => integerOf($numberInt),
  $numberLong: ({ $numberLong }) => integerOf($numberLong),
  $numberDouble: ({ $numberDouble }) => doubleOf($numberDouble),
  $numberDecimal: ({ $numberDecimal }, field, options) => decimalOf($numberDecimal, field, options),
  $date: dateOf,
  $binary: ({ $binary }, field, options) => binaryOf(Object($binary).base64, Object($binary).subType, field, options),
  '$binary,$type': ({ $binary, $type }, field, options) => binaryOf($binary, $type, field, options),
}

const textOf = (content: unknown, form = /^/): string | undefined =>
  typeof content === 'string' && form.test(content) ? content : undefined

/** As the same digits in plain JSON, which is how the relaxed form writes them. */
function integerOf(content: unknown): number | bigint | undefined {
  if (Number.isSafeInteger(content)) return content as number
  const text = textOf(content, integerForm)
  if (text === undefined) return undefined
  return Number.isSafeInteger(Number(text)) ? Number(text) : BigInt(text)
}

function doubleOf(content: unknown): number | undefined {
  if (textOf(content, /^(-?Infinity|NaN)$/) !== undefined) return Number(content)
  const value = Number(textOf(content, decimalForm))
  return Number.isFinite(value) ? value : undefined
}

/** A decimal becomes a number only if that prints as the same decimal, as 19.99 does. */
function decimalOf(content: unknown, field: string, { type }: ExtendedOptions): unknown {
  const text = textOf(content, decimalForm)
  if (text === undefined) return doubleOf(content)
  if (type?.get(field) === 'string') return text
  if (integerForm.test(text)) return integerOf(text)
  const value = Number(text)
  if (Number.isFinite(value) && digitsOf(String(value)) === digitsOf(text)) return value
  throw new Refusal(
    `${field}: the decimal ${text} would change as a number; to keep it as text, import with --collection and --type "${field}=string"`,
  )
}

/** Equal for all spellings of one amount, whatever its sign. */
function digitsOf(decimal: string): string {
  const [, whole, fraction, exponent = '0'] = decimalForm.exec(decimal)!
  const digits = `${whole}${fraction}`.replace(/^0+/, '')
  return digits === '' ? '0' : `0.${digits.replace(/0+$/, '')}e${Number(exponent) + digits.length - fraction!.length}`
}

/** A date in text or plain milliseconds is the tagged form already. */
function dateOf(json: Json, field: string): unknown {
  const { $date } = json
  if (typeof $date !== 'object' || $date === null || Object.keys($date).join() !== '$numberLong') return json
  const ms = integerOf(($date as Json).$numberLong)
  if (ms === undefined) return undefined
  if (Math.abs(Number(ms)) <= dateMsMax) return { $date: ms }
  throw new Refusal(`${field}: ${ms} milliseconds are beyond the range of a date; correct it`)
}

function binaryOf(base64: unknown, subType: unknown, field: string, { note }: ExtendedOptions): unknown {
  const kind = Number.parseInt(textOf(subType, /^[0-9a-f]{1,2}$/i) ?? '', 16)
  if (typeof base64 !== 'string' || Number.isNaN(kind)) return undefined
  if (kind === 4 && /^[A-Za-z0-9+/]{22}==$/.test(base64))
    return Buffer.from(base64, 'base64')
      .toString('hex')
      .replace(/(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-')
  if (kind !== 0) note(`"${field}" is stored as plain bytes, without its subtype ${subType}`)
  return { $bytes: base64 }
}
