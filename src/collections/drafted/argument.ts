/**
 * What a call of `db.draft` stores.
 *
 * D10  The schema runs at the call, and its output is the argument of the draft. So the caller
 *      knows the id, and every run stores the same values.
 *
 * The argument is a value: `{ version, document }` for insert and put, `{ version, id, change }`
 * for update, and `{ version, id }` for delete. `version` is that of the caller's schema. Put and
 * update also have `names` (D17), which release 0.3 neither writes nor reads. Among them,
 * `isBlind` says that the page had not seen the document. An update has `input` with the
 * fields that `change` has as output. `drafts/record/creators.ts` may add `creators`.
 * A delete has `names` only to say `isBlind`. For operators, see D28.
 */

import { equalBytes } from '../../base/bytes.ts'
import { isOperator } from '../../core-ports/encoding/operator.ts'
import { invalid, isArray, shown } from '../../core-ports/options.ts'
import type { DraftedArgument, DraftedWrite } from '../../database/collection-layer.ts'
import { operandsOf, packOperators } from '../../database/drafted-operators.ts'
import { encodeId, type Fields } from '../format/layout.ts'
import { storedFields } from '../format/stored-document.ts'
import { copyOf, encoded, withoutUndefined } from '../format/values.ts'
import { type DeclaredNames, declaredNames, namesIn } from '../inference/declared-names.ts'
import { assertNoRow } from '../query/include.ts'
import type { Definition } from '../schema/definitions.ts'
import { takenChange, withoutOperators } from '../schema/operators.ts'
import { invalidDocument, issueOf, resultAtOnce } from '../schema/validation.ts'
import { insertOf } from '../write/edits.ts'
import { isCertain, withDefaults } from './operands.ts'
import { outputOf } from './output.ts'
import { documentName, type RecentDocuments } from './recent-documents.ts'

/** Only `Draft.args` needs the input, so a draft must not grow too large by it. */
const inputBytesMax = 4096

/** @throws VALIDATION, INVALID_KEY */
export function draftedArgument(
  definition: Definition,
  write: DraftedWrite,
  [first, second]: readonly unknown[],
  recent: RecentDocuments,
): DraftedArgument {
  const { name, key, version } = definition
  const seen = (id: unknown): Fields | undefined => {
    const bytes = recent.sample(documentName(name, id))
    return bytes && storedFields({ bytes, valueFrom: 0, valueTo: bytes.length }, name)
  }
  const namesOf = (kind: 'put' | 'update', id: unknown, fields: Fields): DeclaredNames => {
    const names = namesOfDraft(definition, kind, fields, () => seen(id))
    return recent.recall(name, id) === undefined ? { ...names, isBlind: true } : names
  }
  if (write === 'insert' || write === 'put') {
    const edit = insertOf(definition, first)
    if (!(edit instanceof Promise)) {
      const document = edit.decide(undefined) as Fields
      return write === 'insert'
        ? { version, document }
        : { version, document, names: namesOf(write, document[key], document) }
    }
    edit.catch(() => {})
    throw invalid(`db.draft.${name}.${write} returns at once, but this schema is asynchronous; write a mutator`)
  }
  encodeId(first, key)
  if (write === 'delete')
    return { version, id: first, ...(recent.isUnseen(name, first) && { names: { isBlind: true } }) }
  if (typeof second === 'function')
    throw invalid('a draft is stored, and a function cannot be; pass the changed fields, or write a mutator')
  if (typeof second !== 'object' || second === null || isArray(second))
    throw invalid(`update takes an object with the changed fields, not ${shown(second)}`)
  assertNoRow(definition, second)
  const given = takenChange(definition, second)
  assertChange(definition, first, given)
  const plain = withoutOperators(given)
  const stored = () => seen(first)
  const output = outputOf(definition, first, plain, stored)
  const change = {
    ...withDefaults(definition, given, stored, fields => outputOf(definition, first, fields, stored)),
    ...output,
  }
  const argument = packOperators({ version, id: first, change, names: namesOf(write, first, operandsOf(change)) })
  const inputs = Object.keys(output).map(field => [field, given[field]])
  const input = Object.fromEntries(inputs)
  const bytes = inputs.length === 0 ? undefined : encoded(input)
  return bytes !== undefined && bytes.length <= inputBytesMax ? { ...argument, input } : argument
}

/** Refuses what is wrong whatever the rest of the document is. The run validates the whole. */
function assertChange({ name, key, schema }: Definition, id: unknown, change: Fields): void {
  if (change[key] !== undefined && !equalBytes(encodeId(change[key], key), encodeId(id, key))) {
    const message = 'an update cannot change the id; delete the document, and insert another one'
    throw invalidDocument(name, [{ message, path: [key] }])
  }
  // With an id of a wrong type, schemas skip checks across fields, which would see defaults.
  const result = resultAtOnce(schema, { ...withoutUndefined(copyOf(operandsOf(change))), [key]: Symbol() })
  const issues = Array.from(result?.issues ?? []).flatMap(issue => {
    const [field, ...inner] = issueOf(issue).path
    if (field === undefined || field === key || !Object.hasOwn(change, field)) return []
    return !isOperator(change[field]) || isCertain(issue, change[field], inner) ? issueOf(issue) : []
  })
  if (issues.length > 0) throw invalidDocument(name, issues)
}

/** @param stored Returns the document that the draft changes. Few schemas need it. */
export function namesOfDraft(
  definition: Definition,
  write: 'put' | 'update',
  fields: Fields,
  stored: () => Fields | undefined,
): DeclaredNames {
  const { key } = definition
  const documents = (): Fields[] => {
    const before = stored()
    return [before ?? [], write === 'put' ? fields : withoutUndefined({ ...before, ...fields })].flat()
  }
  // The wrong id keeps the schema from running checks and transforms of the whole document.
  const input = { ...fields, [key]: Symbol() }
  let names = declaredNames(definition, input, documents)
  if (write === 'put') return names
  // A union looks no further without its tag.
  if (!namesIn(names)([])?.has(key)) names = declaredNames(definition, { ...stored(), ...input }, documents)
  // An update leaves the other fields alone in any case.
  const declared = namesIn(names)([])
  return { ...names, '[]': Object.keys(input).filter(name => declared?.has(name)) }
}
