/**
 * The mutators behind `db.draft`, by their names: `draft.notes.update`. A tab of 0.2
 * does not know these names, so it leaves such drafts to another tab (D7). A guest's tab sends them
 * like any other, because the host runs them.
 */
import type { Transaction } from '../../api/types.ts'
import { invalid } from '../../core-ports/options.ts'
import type { DraftCall, DraftedArgument, DraftedWrite, DraftedWriter } from '../../database/collection-layer.ts'
import type { NewDraft } from '../outbox/outbox.ts'
import { decodeArgument } from './arguments.ts'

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

/** `Draft.args`: the argument without what the call has recorded. */
export const asPassed = ({
  names: _,
  creators: __,
  claim: ___,
  parsing: ____,
  input,
  ...passed
}: DraftedArgument): DraftedArgument =>
  input === undefined ? passed : { ...passed, change: { ...passed.change, ...input } }

/** A guest first sends this in place of a base. A host that needs it answers VERSION_MISMATCH. */
export const baseOnRequest = true

export function builtInMutators(collections: readonly string[]) {
  return collections.flatMap(collection =>
    draftedWrites.map(write => {
      const mutator = (tx: Transaction, argument: unknown): Promise<unknown> =>
        (tx.collections as Readonly<Record<string, DraftedWriter>>)[collection]!.drafted(write, argument)
      return [builtInName(collection, write), mutator] as const
    }),
  )
}

/** Lets the transaction of a batch fetch the documents of many drafts with one message. */
export function expectBuiltIn(tx: Transaction, { mutator, args }: NewDraft): void {
  const builtIn = parseBuiltIn(mutator)
  if (builtIn === undefined) return
  try {
    const writers = tx.collections as Readonly<Record<string, DraftedWriter>>
    writers[builtIn.collection]?.expectDraft(decodeArgument(args))
  } catch {
    // The draft reports its invalid argument when it runs.
  }
}

/** For callers without types. Several drafts would not be atomic. */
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
  argumentOf: (collection: string, write: DraftCall, given: readonly unknown[]) => DraftedArgument,
  call: (mutator: string, argument: DraftedArgument) => object,
): object {
  const callsOf = (collection: string) =>
    draftCalls.map(write => [
      write,
      (...given: readonly unknown[]) => {
        const argument = argumentOf(collection, write, given)
        const draft = call(builtInName(collection, write === 'upsert' ? 'update' : write), argument)
        const { document } = argument
        return document === undefined ? draft : Object.assign(draft, { document })
      },
    ])
  return Object.freeze(
    Object.fromEntries(
      collections.map(one => [one, Object.freeze(Object.fromEntries([...callsOf(one), ...refusedCalls]))]),
    ),
  )
}
