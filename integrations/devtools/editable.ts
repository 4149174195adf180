/**
 * Values as text that people edit: JSON, with the tags of the command line for what JSON lacks.
 * Blobs and other large parts are not written out. `{"$kept": "…"}` stands for each of them, and
 * saving puts the stored part back there.
 */
import { HarmonyError } from '../../src/base/errors.ts'
import { parseJson } from '../../src/kv/database/text/exact-json.ts'
import { jsonOf, valueFromJson } from '../../src/kv/database/text/tagged-json.ts'
import { countOf, describeBlob, formatBytes } from './format.ts'

const bytesShownMax = 1024
const charactersShownMax = 20_000
const itemsShownMax = 2_000

export interface Editable {
  readonly text: string
  /** The parts that the text leaves out, by their labels. */
  readonly kept: ReadonlyMap<string, unknown>
}

/** @param indent 0 gives one line. */
export function editableOf(value: unknown, indent = 2): Editable {
  const kept = new Map<string, unknown>()
  const shown = replaced(value, part => {
    const what = whyKept(part)
    if (what === undefined) return undefined
    const label = `${kept.size + 1}: ${what}`
    kept.set(label, part)
    return { $kept: label }
  })
  const text = JSON.stringify(jsonOf(shown), undefined, indent)
  // A tag and its content read better in one line. No string has a line break within it.
  return { text: text.replace(/\{\n\s*("\$\w+": [^\n[{][^\n]*)\n\s*\}/g, '{ $1 }'), kept }
}

/** @throws INVALID_VALUE */
export function parseEdited(text: string, kept: Editable['kept'] = new Map()): unknown {
  const json = parseJson(text)
  if (!json.ok) throw new HarmonyError('INVALID_VALUE', `this is not JSON: ${json.error.message}`)
  const parsed = valueFromJson(json.value)
  if (!parsed.ok) throw parsed.error
  return replaced(parsed.value, part => {
    if (!isPlaceholder(part)) return undefined
    if (kept.has(part.$kept)) return kept.get(part.$kept)
    const message = `the stored value has no part "${part.$kept}"; leave the text of $kept as it was, or remove it`
    throw new HarmonyError('INVALID_VALUE', message)
  })
}

/** In a field of one line, text that cannot be mistaken for JSON is a string. */
export const isPlainText = (text: string): boolean => !/^\s*[{["]/.test(text) && !parseJson(text).ok

function whyKept(part: unknown): string | undefined {
  if (part instanceof Blob) return describeBlob(part).replaceAll('"', '')
  if (part instanceof ArrayBuffer || ArrayBuffer.isView(part))
    return part.byteLength > bytesShownMax ? `${formatBytes(part.byteLength)} of bytes` : undefined
  if (typeof part === 'string' && part.length > charactersShownMax) return countOf(part.length, 'character')
  if (Array.isArray(part) && part.length > itemsShownMax) return countOf(part.length, 'item')
  return isPlaceholder(part) ? 'an object with the field $kept' : undefined
}

const isPlaceholder = (part: unknown): part is { readonly $kept: string } =>
  isRecord(part) && typeof part.$kept === 'string' && Object.keys(part).length === 1

const isRecord = (part: unknown): part is Readonly<Record<string, unknown>> =>
  Object.prototype.toString.call(part) === '[object Object]'

/** A copy. @param replace Undefined leaves a part, and looks into it. */
function replaced(part: unknown, replace: (part: unknown) => unknown): unknown {
  const other = replace(part)
  if (other !== undefined) return other
  const within = (inner: unknown): unknown => replaced(inner, replace)
  if (part instanceof Map) return new Map(Array.from(part, ([key, item]) => [within(key), within(item)]))
  if (part instanceof Set) return new Set(Array.from(part, within))
  if (!Array.isArray(part) && !isRecord(part)) return part
  const copy = Array.isArray(part) ? new Array(part.length) : {}
  // Assigning to `__proto__` would set the prototype.
  for (const [name, item] of Object.entries(part))
    Object.defineProperty(copy, name, { value: within(item), writable: true, enumerable: true, configurable: true })
  return copy
}
