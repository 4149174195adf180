/**
 * Gives a draft of `db.draft` its stored form. Operators cannot be stored, so `change` has their
 * operands. `operators` has the kind for each such field, or another such object for a patch.
 *
 * D28  Code that knows no operators neither runs nor refuses such a draft. Its `version` is above
 *      that of any schema, so released tabs and hosts let it wait. `schemaVersion` has the real one.
 * D37  The same holds for code that knows no upsert, which would take it for an update. An upsert
 *      has another such `version`, and `orInsert`: the document for a run that finds none. A field
 *      that is `undefined` there has its value in `change`, so that a large one is stored once.
 */
import { isOperator, operandsOf } from '../../core-ports/encoding/operator.ts'
import {
  type Base,
  type Dependencies,
  type Fields,
  formatTags,
  type Notes,
  type SchemaEffects,
  type StoredArgument,
  type UpdateDraft,
  type UpsertDraft,
  type WriteDraft,
} from './types.ts'

const stored = (fields: object) => fields as StoredArgument

/** The functions below add what only the outbox and the sender know. */
export function encodeDraft(draft: WriteDraft): StoredArgument {
  const { version } = draft
  switch (draft.kind) {
    case 'insert':
      return stored({ version, document: draft.document })
    case 'put':
      return stored({ version, document: draft.document, names: encodeNotes(draft.notes) })
    case 'update':
    case 'upsert':
      return stored({ ...encodeUpdate(draft), ...(draft.input && { input: draft.input }) })
    case 'delete':
      return stored({ ...(version && { version }), id: draft.id, ...(draft.isUnseen && { names: { isBlind: true } }) })
  }
}

export const withDependencies = (argument: StoredArgument, { creators, prediction }: Dependencies): StoredArgument =>
  stored({ ...argument, creators, ...(prediction !== undefined && { claim: prediction }) })

/** It extends the stored form, because a newer tab may have stored more than the decoder knows. */
export function withBase(argument: unknown, base: Base | 'on request'): StoredArgument {
  if (base === 'on request') return stored({ ...(argument as object), base: true })
  const { document, outputs, refusedFields: refused, undecidedFields: undecided } = base
  const doubts = { ...(refused && { refused }), ...(undecided && { undecided }) }
  return stored({ ...(argument as object), base: document, made: outputs, ...doubts })
}

function encodeUpdate(draft: UpdateDraft | UpsertDraft): object {
  const { version, id, change, notes } = draft
  // Release 0.6 compares `names` with its own, so later notes lie beside them.
  const beside = notes.schemaEffects && { parsing: encodeSchemaEffects(notes.schemaEffects) }
  const plain = { version, id, change: operandsOf(change), names: encodeNotes(notes), ...beside }
  const tagged = { schemaVersion: version, operators: kindsOf(change) }
  if (draft.kind === 'upsert')
    return { ...plain, version: formatTags.upsert, orInsert: withoutShared(draft), ...tagged }
  return Object.values(change).some(isOperator) ? { ...plain, version: formatTags.operators, ...tagged } : plain
}

/** The stored `names`, which `collections/legacy/` reads as they are. */
export function encodeNotes(notes: Notes): Fields {
  const unlessEmpty = (key: string, list: readonly unknown[]) => list.length > 0 && { [key]: list }
  return {
    ...notes.names,
    ...unlessEmpty('left', notes.otherVariantFields),
    ...(notes.isUnseen && { isBlind: true }),
    ...unlessEmpty('previewed', notes.uncommittedElements),
    ...unlessEmpty('defaulted', notes.fieldsWithDefault),
    ...unlessEmpty('filled', notes.objectDefaults),
    ...unlessEmpty('refused', notes.variantIssues),
  }
}

export const encodeSchemaEffects = ({ outputs, ignored, variantDefaults: entered }: SchemaEffects): object =>
  outputs.length + ignored.length + entered.length === 0 ? {} : { outputs, ignored, entered }

const kindsOf = (change: object): Fields =>
  Object.fromEntries(
    Object.entries(change).flatMap(([name, value]) =>
      isOperator(value) ? [[name, value.kind === 'patch' ? kindsOf(value.operand as Fields) : value.kind]] : [],
    ),
  )

const withoutShared = ({ orInsert, change }: UpsertDraft): Fields =>
  Object.fromEntries(
    Object.entries(orInsert).map(([name, value]) => [name, Object.is(value, change[name]) ? undefined : value]),
  )
