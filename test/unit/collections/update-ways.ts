/** The ways in which a change reaches a stored document, without a database. */
import type { StandardSchemaV1 } from '@standard-schema/spec'
import { draftedEdit } from '../../../src/app/collections/drafted/edit.ts'
import { newDraft } from '../../../src/app/collections/drafted/new-draft.ts'
import { RecentDocuments } from '../../../src/app/collections/drafted/recent-documents.ts'
import { encodeDocument } from '../../../src/app/collections/format/stored-document.ts'
import { definitionsOf } from '../../../src/app/collections/layer.ts'
import type { Definition } from '../../../src/app/collections/schema/definitions.ts'
import { updateOf } from '../../../src/app/collections/write/edits.ts'
import { upsertOf } from '../../../src/app/collections/write/upsert.ts'
import { decodeDraft } from '../../../src/kv/database/draft-format/decode.ts'
import { encodeDraft } from '../../../src/kv/database/draft-format/encode.ts'
import type { WriteDraft } from '../../../src/kv/database/draft-format/types.ts'

export type Row = Record<string, unknown>
type Kind = 'put' | 'update' | 'upsert'
type Way = (definition: Definition, stored: Row | undefined, change: Row) => Promise<Row | undefined>

export const definitionOf = (schema: StandardSchemaV1): Definition => ({
  ...definitionsOf({ rows: { schema, key: 'id' } } as never, true)[0]!,
  now: () => Date.now(),
})

/** @param seen The document "a", if the page has read it. */
export function draftOf(definition: Definition, kind: Kind, fields: Row, seen?: Row): WriteDraft {
  const recent = new RecentDocuments()
  recent.start({ mayWrite: () => false, mayCreate: () => false })
  if (seen !== undefined) recent.remember('rows', 'a', () => encodeDocument(seen, definition), 'commit')
  return newDraft(definition, kind, kind === 'put' ? [fields] : ['a', fields], recent)
}

export const committed = async (definition: Definition, draft: WriteDraft, stored: Row | undefined) =>
  (await draftedEdit(definition, decodeDraft(draft.kind === 'put' ? 'put' : 'update', encodeDraft(draft)))).decide(
    stored,
  )

const drafted =
  (kind: Kind): Way =>
  async (definition, stored, change) =>
    committed(definition, draftOf(definition, kind, change, stored), stored)

export const ways = {
  update: async (definition, stored, change) => updateOf(definition, 'a', change).decide(stored),
  upsert: async (definition, stored, change) => (await upsertOf(definition, 'a', change)).decide(stored),
  'a drafted update': drafted('update'),
  'a drafted upsert': drafted('upsert'),
} satisfies Record<string, Way>

/** The same schema, as a validator whose internals are not known. */
export const opaque = (schema: StandardSchemaV1): StandardSchemaV1 => ({
  '~standard': { version: 1, vendor: 'other', validate: value => schema['~standard'].validate(value) },
})
