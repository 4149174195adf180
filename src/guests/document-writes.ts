/**
 * Writes of documents by guests. A guest sends the rows that its own code has computed. The host
 * takes only the documents from them: it validates each, asks the rules, and computes the index
 * entries itself, in the transaction of the write.
 */
import { equalBytes } from '../base/bytes.ts'
import { HarmonyError, isHarmonyError } from '../base/errors.ts'
import { keyText } from '../base/key-map.ts'
import type { Definition } from '../collections/definitions.ts'
import { encodeId, type Fields, prefixBytes } from '../collections/layout.ts'
import { acceptedOutput } from '../collections/revision.ts'
import { schemaVersionOf, storedFields } from '../collections/stored-document.ts'
import type { CoreOp } from '../database/core.ts'
import { decodeKey } from '../database/encoding/key.ts'
import type { CoreTransaction } from '../database/transaction/transaction.ts'
import type { KeyPart } from '../database/types.ts'
import type { WriteCheck } from '../shard/state-machine/command.ts'
import { ForGuest } from './errors.ts'
import type { HostDocuments } from './host-documents.ts'
import { isCatalog, isRow } from './rows.ts'

/** The part of a transaction's collection that this needs, for documents of any type. */
interface Documents {
  get(id: unknown): Promise<Fields | undefined>
  store(document: Fields): Promise<Fields>
  delete(id: unknown): Promise<void>
}

export interface DocumentOp {
  readonly definition: Definition
  readonly id: KeyPart
  /** Undefined: it is deleted. */
  readonly document: Fields | undefined
  readonly before: Fields | undefined
}

const documentsOf = (tx: CoreTransaction, { name }: Definition): Documents =>
  (tx.collections as unknown as Readonly<Record<string, Documents>>)[name]!

/** Errors that are about the document, and not about the host. */
const told = ['VALIDATION', 'UNIQUE', 'EXISTS', 'ABSENT', 'REFERENCED', 'TOO_LARGE', 'INVALID_KEY'] as const

async function telling<T>(work: Promise<T>): Promise<T> {
  try {
    return await work
  } catch (error) {
    throw isHarmonyError(error) && told.some(code => isHarmonyError(error, code))
      ? new ForGuest(error as HarmonyError)
      : error
  }
}

/**
 * The operations on documents, valid and with what there is now. Index entries are left out.
 * @param taken New documents whose ids are taken. The rules decide about them as if they were not.
 */
export async function documentOpsOf(
  documents: HostDocuments | undefined,
  ops: readonly CoreOp[],
  taken: ReadonlySet<string>,
  tx: CoreTransaction,
): Promise<DocumentOp[]> {
  const found: DocumentOp[] = []
  /** A burst of calls is one write with several results of a document. */
  const written = new Map<string, Fields | undefined>()
  for (const op of ops) {
    if (!isRow(op.key) || isCatalog(op.key)) continue
    const place = documents?.placeOf(op.key)
    if (place === undefined)
      throw new ForGuest(new HarmonyError('FORBIDDEN', 'the rules of this room have no such collection for guests'))
    const { definition, index } = place
    if (index !== undefined) continue
    const parts = decodeKey(op.key.subarray(prefixBytes))
    if (!parts.ok || parts.value.length !== 1)
      throw new ForGuest(new HarmonyError('INVALID_KEY', 'this is no id of a document'))
    const id = parts.value[0]!
    const text = keyText(op.key)
    const before = written.has(text) || taken.has(text) ? written.get(text) : await documentAt(id, definition, tx)
    const document = op.type === 'delete' ? undefined : await telling(documentIn(op, definition, before))
    written.set(text, document)
    found.push({ definition, id, document, before })
  }
  return found
}

/** @throws VALIDATION if it cannot be migrated: without it, no rule can decide. */
async function documentAt(id: KeyPart, definition: Definition, tx: CoreTransaction): Promise<Fields | undefined> {
  try {
    return await documentsOf(tx, definition).get(id)
  } catch (error) {
    if (!isHarmonyError(error, 'VALIDATION')) throw error
    // The message of the error has values of the document, which may be closed to the guest.
    const message = `the document of "${definition.name}" with this id is of an older version that the host cannot migrate; only members can replace or delete it`
    throw new ForGuest(new HarmonyError('VALIDATION', message))
  }
}

/**
 * The document of a row, valid. It must have the id of the row: the rules decide about that id, and
 * the document is stored under its own.
 */
async function documentIn(
  { key, value }: CoreOp & { type: 'put' },
  definition: Definition,
  before: Fields | undefined,
): Promise<Fields> {
  const stored = { bytes: value, valueFrom: 0, valueTo: value.length }
  const version = schemaVersionOf(stored)
  if (version > definition.version) {
    const message = `this host has version ${definition.version} of "${definition.name}", and the page version ${version}; retry when the host is up to date`
    throw new ForGuest(new HarmonyError('NO_QUORUM', message))
  }
  const document = await acceptedOutput(definition, storedFields(stored, definition.name), before)
  const id = encodeId(document[definition.key], definition.key)
  if (equalBytes(id, key.subarray(prefixBytes))) return document
  throw new HarmonyError('INVALID_KEY', `the ${definition.key} of this document is not that of its row`)
}

export async function writeDocuments(tx: CoreTransaction, ops: readonly DocumentOp[]): Promise<void> {
  for (const { definition, id, document } of ops) {
    const documents = documentsOf(tx, definition)
    await telling<unknown>(document === undefined ? documents.delete(id) : documents.store(document))
  }
}

/**
 * The conditions of a guest that the host checks as they are. Those on index entries are left out,
 * because the host has its own.
 */
export const conditionsOf = (
  documents: HostDocuments | undefined,
  checks: readonly WriteCheck[],
): readonly WriteCheck[] =>
  checks.filter(({ key }) => !isRow(key) || isCatalog(key) || documents?.placeOf(key)?.index === undefined)

/**
 * Whether the check says that a document is new which the same write puts. A guest that inserts one
 * has to learn that there is another with its id, also if it may not read it.
 */
export const isInsert = ({ key, at }: WriteCheck, ops: readonly CoreOp[]): boolean =>
  at === 0 && isRow(key) && ops.some(op => op.type === 'put' && equalBytes(op.key, key))
