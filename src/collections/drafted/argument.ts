/**
 * What a call of `db.draft` stores.
 *
 * D10  The schema runs at the call, and its output is the argument of the draft. So the caller
 *      knows the id, and every run stores the same values.
 *
 * The argument is a value: `{ version, document }` for insert and put, `{ version, id, change }`
 * for update, and `{ version, id }` for delete. `version` is that of the caller's schema. Put and
 * update also have `names` (D17), which release 0.3 neither writes nor reads. Among them,
 * `isBlind` says that the page had not seen the document, `variants` is from `names.ts`,
 * `previewed` from `previewedIn`, `left` from `leftBy`, `defaulted` from `defaultedIn`, `filled`
 * from `fillingsOf`, and `refused` from `refusalsOf`. An update has `input` with the fields that
 * `change` has as output, and `parsing` from `parsingOf`. `drafts/record/creators.ts` may add
 * `creators`. A delete has `names` only to say `isBlind`. For operators, see D28, and for an
 * upsert, D37.
 */

import type { StandardSchemaV1 } from '@standard-schema/spec'
import { equalBytes } from '../../base/bytes.ts'
import { isOperator } from '../../core-ports/encoding/operator.ts'
import { invalid, isArray, shown } from '../../core-ports/options.ts'
import type { DraftCall, DraftedArgument, PendingChanges } from '../../database/collection-layer.ts'
import { operandsOf, packOperators } from '../../database/drafted-operators.ts'
import { encodeId, type Fields } from '../format/layout.ts'
import { storedFields } from '../format/stored-document.ts'
import { copyOf, encoded, fieldOf, isSame, type Path, withoutUndefined } from '../format/values.ts'
import { assertNoRow } from '../query/include.ts'
import type { DeclaredNames } from '../revision/declared-names.ts'
import { withForeignValues } from '../revision/foreign-values.ts'
import type { Definition } from '../schema/definitions.ts'
import { mayFallBack } from '../schema/fallbacks.ts'
import { isOfType } from '../schema/field-types.ts'
import { withParsedKeys } from '../schema/map-keys.ts'
import { takenChange, withoutOperators } from '../schema/operators.ts'
import { warnOfStripped } from '../schema/stripped-fields.ts'
import { carriedOut, invalidDocument, issueOf, resultAtOnce } from '../schema/validation.ts'
import { insertOf } from '../write/edits.ts'
import { assertFields } from '../write/upsert.ts'
import { fillingsOf } from './fillings.ts'
import { defaultedIn, leftBy, namesOfDraft, type Variant } from './names.ts'
import { orInsertOf } from './or-insert.ts'
import { keepingMost, outputOf } from './output.ts'
import { parsingOf } from './parsing.ts'
import { previewedIn } from './previewed.ts'
import { documentName, type RecentDocuments } from './recent-documents.ts'
import { refusalsOf } from './refusals.ts'

/** Only `Draft.args` needs the input, so a draft must not grow too large by it. */
const inputBytesMax = 4096

/** @throws VALIDATION, INVALID_KEY */
export function draftedArgument(
  definition: Definition,
  write: DraftCall,
  [first, second]: readonly unknown[],
  recent: RecentDocuments,
  pending: PendingChanges = () => [],
): DraftedArgument {
  const { name, key, version } = definition
  const seen = (id: unknown, source?: 'screen' | 'commit') => sampleOf(recent, name, id, source)
  if (write === 'insert' || write === 'put') {
    const edit = insertOf(definition, first)
    if (!(edit instanceof Promise)) {
      const document = edit.decide(undefined) as Fields
      if (write === 'insert') return { version, document }
      if (!mayFallBack(definition.schema) || isSame(document, first))
        return replacingArgument(definition, document, recent)
      // The run of a put has only this output, so the call keeps the stored values (K23).
      const keeping = (stored: Fields): Fields => {
        const output = carriedOut(withForeignValues(definition, { stored, given: first as Fields, made: document }))
        return output instanceof Promise ? document : output
      }
      const kept = keepingMost(source => seen(document[key], source), document, keeping)
      return replacingArgument(definition, kept ?? document, recent)
    }
    edit.catch(() => {})
    throw invalid(`db.draft.${name}.${write} returns at once, but this schema is asynchronous; write a mutator`)
  }
  encodeId(first, key)
  if (write === 'delete')
    return { version, id: first, ...(recent.isUnseen(name, first) && { names: { isBlind: true } }) }
  if (write === 'upsert') assertFields(second)
  if (typeof second === 'function')
    throw invalid('a draft is stored, and a function cannot be; pass the changed fields, or write a mutator')
  if (typeof second !== 'object' || second === null || isArray(second))
    throw invalid(`update takes an object with the changed fields, not ${shown(second)}`)
  assertNoRow(definition, second)
  const taken = takenChange(definition, second)
  const given = withParsedKeys(definition, taken, () => seen(first))
  const agreed = new Map<string, unknown>()
  const output = outputOf(definition, first, given, source => seen(first, source), agreed)
  const change = { ...given, ...output }
  const previewed = previewedIn(
    change,
    source => seen(first, source),
    () => pending(documentName(name, first)),
  )
  const defaulted = defaultedIn(definition, change)
  const filled = fillingsOf(definition, first, change, () => seen(first))
  const inserted = write === 'upsert' && { orInsert: orInsertOf(definition, first, change, filled) }
  const declared = namesOf(definition, 'update', first, change, recent)
  const variants = (declared['variants'] ?? []) as Variant[]
  assertChange(definition, first, given, variants)
  const refused = refusalsOf(definition, given, variants)
  const names: DeclaredNames = {
    ...declared,
    ...(previewed.length > 0 && { previewed }),
    ...(defaulted.length > 0 && { defaulted }),
    ...(filled.length > 0 && { filled }),
    ...(refused.length > 0 && { refused }),
  }
  warnOfStripped(definition, withoutOperators(given))
  // Release 0.6 compares `names` with its own, so this note is beside them.
  const parsing = parsingOf(definition, change, agreed)
  const argument = packOperators({ version, id: first, change, names, ...(parsing && { parsing }), ...inserted })
  const inputs = Object.keys(withoutOperators(output)).map(field => [field, given[field]])
  const input = Object.fromEntries(inputs)
  const bytes = inputs.length === 0 ? undefined : encoded(input)
  return bytes !== undefined && bytes.length <= inputBytesMax ? { ...argument, input } : argument
}

/** The argument of `put`, for a document that has been validated. */
export const replacingArgument = (definition: Definition, document: Fields, recent: RecentDocuments) => ({
  version: definition.version,
  document,
  names: namesOf(definition, 'put', document[definition.key], document, recent),
})

function sampleOf(recent: RecentDocuments, name: string, id: unknown, source?: 'screen' | 'commit') {
  const bytes = recent.sample(documentName(name, id), source)
  return bytes && storedFields({ bytes, valueFrom: 0, valueTo: bytes.length }, name)
}

function namesOf(
  definition: Definition,
  kind: 'put' | 'update',
  id: unknown,
  fields: Fields,
  recent: RecentDocuments,
): DeclaredNames {
  const left = leftBy(definition, fields)
  const seen = () => sampleOf(recent, definition.name, id)
  const names = { ...namesOfDraft(definition, kind, fields, seen), ...(left.length > 0 && { left }) }
  return recent.recall(definition.name, id) === undefined ? { ...names, isBlind: true } : names
}

/** Refuses what is wrong whatever the rest of the document is. The run validates the whole. */
function assertChange(
  { name, key, schema }: Definition,
  id: unknown,
  change: Fields,
  variants: readonly Variant[],
): void {
  if (change[key] !== undefined && !equalBytes(encodeId(change[key], key), encodeId(id, key))) {
    const message = 'an update cannot change the id; delete the document, and insert another one'
    throw invalidDocument(name, [{ message, path: [key] }])
  }
  // Without its tag, a union may judge the change by another variant than the stored one.
  const undecided = new Set(variants.map(([place]) => place[0]))
  if (undecided.has(undefined)) return
  // With an id of a wrong type, schemas skip checks across fields, which would see defaults.
  const result = resultAtOnce(schema, { ...withoutUndefined(copyOf(operandsOf(change))), [key]: Symbol() })
  const issues = Array.from(result?.issues ?? []).flatMap(issue => {
    const [field, ...inner] = issueOf(issue).path
    if (field === undefined || field === key || undecided.has(`${field}`) || !Object.hasOwn(change, field)) return []
    return !isOperator(change[field]) || isCertain(issue, change[field], inner) ? issueOf(issue) : []
  })
  if (issues.length > 0) throw invalidDocument(name, issues)
}

/** Whether an issue of an operand holds for any stored value. A bound, for example, does not. */
function isCertain(issue: StandardSchemaV1.Issue, value: unknown, [step, ...rest]: Path): boolean {
  if (step === undefined || !isOperator(value)) return value !== undefined && isOfType(issue)
  return value.kind === 'patch'
    ? isCertain(issue, fieldOf(value.operand, step), rest)
    : value.kind === 'arrayUnion' && isOfType(issue)
}
