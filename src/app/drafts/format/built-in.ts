/**
 * Defines `db.draft` and its built-in mutators, which let an app write offline without mutators of
 * its own.
 *
 * The outbox stores a draft as the name of a mutator and an argument. So that `db.draft` needs no
 * second mechanism, each collection gets mutators for `insert`, `put`, `update` and `delete`. For
 * example, `db.draft.notes.update(id, { title: 'Milk' })` is stored as a call of
 * `draft.notes.update`, with the id and the change in its argument. An upsert is stored under that
 * name, too.
 *
 * A guest's tab sends such drafts like any other, because the host runs them.
 */
import type { Transaction } from '../../../api/types.ts'
import { decodeDraft } from '../../../kv/database/draft-format/decode.ts'
import type { DecodedDraft, DraftCall, DraftedWrite, StoredArgument } from '../../../kv/database/draft-format/types.ts'
import type { DraftedWriter } from '../../../kv/database/layers/collection-layer.ts'
import { invalid } from '../../../kv/options/options.ts'

const draftedWrites: readonly DraftedWrite[] = ['insert', 'put', 'update', 'delete']
const draftCalls: readonly DraftCall[] = [...draftedWrites, 'upsert']

const builtInName = (collection: string, write: DraftedWrite): string => `draft.${collection}.${write}`

/** Undefined for the name of another mutator. */
export function parseBuiltIn(name: string): { readonly collection: string; readonly write: DraftedWrite } | undefined {
  const [, collection, write] = /^draft\.(.+)\.(insert|put|update|delete)$/s.exec(name) ?? []
  return collection === undefined ? undefined : { collection, write: write as DraftedWrite }
}

/** Whether the drafts of this mutator change a document that is there (`record/bases.ts`). */
export const hasBase = (name: string): boolean => ['put', 'update'].includes(parseBuiltIn(name)?.write ?? '')

/** Undefined for a draft of another mutator. */
export function decodeBuiltIn(mutator: string, argument: unknown): DecodedDraft | undefined {
  const builtIn = parseBuiltIn(mutator)
  return builtIn && decodeDraft(builtIn.write, argument)
}

export function builtInMutators(collections: readonly string[]) {
  return collections.flatMap(collection =>
    draftedWrites.map(write => {
      const mutator = (tx: Transaction, argument: unknown): Promise<unknown> =>
        (tx.collections as Readonly<Record<string, DraftedWriter>>)[collection]!.drafted(decodeDraft(write, argument))
      return [builtInName(collection, write), mutator] as const
    }),
  )
}

/** Lets the transaction of a batch fetch the documents of many drafts with one message. */
export function expectBuiltIn(tx: Transaction, collection: string, decoded: DecodedDraft): void {
  try {
    const writers = tx.collections as Readonly<Record<string, DraftedWriter>>
    writers[collection]?.expectDraft(decoded)
  } catch {
    // The draft reports its invalid argument when it runs.
  }
}

/**
 * Calls for many documents throw, for callers without types: several drafts would not be atomic.
 */
const refusedCalls = ['insertMany', 'putMany', 'updateMany', 'deleteMany'].map(call => [
  call,
  (): never => {
    throw invalid(`a draft of db.draft has one document; call ${call} in a mutator, or on db.collections`)
  },
])

/**
 * Returns `db.draft`.
 * @param argumentOf Checks what the caller has passed.
 * @param call Makes a draft.
 */
export function draftCollections(
  collections: readonly string[],
  argumentOf: (collection: string, write: DraftCall, given: readonly unknown[]) => StoredArgument,
  call: (mutator: string, argument: StoredArgument, decoded: DecodedDraft) => object,
): object {
  const callsOf = (collection: string) =>
    draftCalls.map(write => [
      write,
      (...given: readonly unknown[]) => {
        const argument = argumentOf(collection, write, given)
        const storedAs = write === 'upsert' ? 'update' : write
        const decoded = decodeDraft(storedAs, argument)
        const draft = call(builtInName(collection, storedAs), argument, decoded)
        return 'document' in decoded ? Object.assign(draft, { document: decoded.document }) : draft
      },
    ])
  return Object.freeze(
    Object.fromEntries(
      collections.map(one => [one, Object.freeze(Object.fromEntries([...callsOf(one), ...refusedCalls]))]),
    ),
  )
}
