/** Finds the edits that a mutator makes before it waits for anything, for `optimistic-edits.ts`. */

import type { Transaction } from '../../api/types.ts'
import { isOperator, operatorOf } from '../../core-ports/encoding/operator.ts'
import type { DeclaredCollection, Fields } from '../../database/collection-layer.ts'
import { unpackOperators } from '../../database/drafted-operators.ts'
import { byName } from '../format/by-name.ts'
import type { AnyMutator } from '../send/sender.ts'

export interface FirstEdit {
  readonly collection: string
  readonly id: unknown
  readonly fields: Fields
}

const never = (): Promise<never> => new Promise(() => {})

/** A result may have the draft before its edit is dropped, so increments wait for the preview. */
const repeatable = (fields: object): Fields =>
  Object.fromEntries(
    Object.entries({ ...fields }).flatMap(([name, value]) => {
      if (!isOperator(value)) return [[name, value]]
      const { kind, operand } = value
      return kind === 'increment'
        ? []
        : [[name, kind === 'patch' ? operatorOf(kind, repeatable(operand as object)) : value]]
    }),
  )

/** Runs the mutator with a transaction that answers no call, so the run ends at its first wait. */
export function firstEdits(
  mutator: AnyMutator,
  argument: unknown,
  declared: readonly DeclaredCollection[],
  who: unknown,
): readonly FirstEdit[] {
  const edits: FirstEdit[] = []
  const silent = (known: Fields) => byName<unknown>(() => never, known)
  const recorders = declared.map(({ name, key }) => {
    const update = (id: unknown, fields: Fields | undefined) => {
      if (typeof fields === 'object') edits.push({ collection: name, id, fields: repeatable(fields) })
      return never()
    }
    const put = (document: Fields | undefined) => update(document?.[key], document)
    const drafted = (write: string, packed: Readonly<Record<string, Fields>>) => {
      const { id, change, document } = unpackOperators(packed)
      return write === 'put' ? put(document) : update(id, change)
    }
    return [name, silent({ update, upsert: update, put, drafted })]
  })
  try {
    const tx = silent({ collections: Object.fromEntries(recorders), who })
    // The preview reports what is wrong with the draft.
    Promise.resolve(mutator(tx as unknown as Transaction, argument)).catch(() => {})
    return edits
  } catch {
    return []
  }
}
