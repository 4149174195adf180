/** A mutator may write any document, so only a preview has the bases of the drafts after it. */
import { keyText } from '../../base/key-map.ts'
import type { CoreReadOptions } from '../../core-ports/ports.ts'
import type { Fields } from '../../database/collection-layer.ts'
import type { Call } from '../life/call.ts'
import { DraftedState } from '../preview/drafted-state.ts'
import type { Preview } from '../preview/preview.ts'

export interface PreviewedBase {
  readonly document: Fields | undefined
  /** Whether an earlier mutator has written the document. */
  readonly isMutated: boolean
}

/**
 * Has the bases of the wanted drafts that the preview has run, and of the one that it would run
 * next. A base that cannot be read is left out.
 * @param waiting All undecided drafts, in order.
 */
export async function basesIn(
  preview: Preview,
  waiting: readonly Call[],
  wanted: ReadonlySet<Call>,
  options: CoreReadOptions,
): Promise<Map<Call, PreviewedBase>> {
  const found = new Map<Call, PreviewedBase>()
  const state = new DraftedState(preview.ground)
  const mutated = new Set<string>()
  const last = waiting.indexOf(preview.writes.at(-1)?.call as Call)
  const next = last < 0 ? [] : waiting.slice(last + 1, last + 2)
  for (const { call, ops } of [...preview.writes, ...next.map(call => ({ call, ops: [] }))]) {
    let isMutated = false
    // The last key that is read is that of the document.
    const entriesOf = (keys: readonly Uint8Array[]) => {
      isMutated = mutated.has(keyText(keys[0]!))
      return state.getMany(keys, options)
    }
    if (wanted.has(call))
      await call.edit?.read(entriesOf).then(
        document => found.set(call, { document, isMutated }),
        () => {},
      )
    for (const op of ops) {
      state.writes.set(op)
      if (call.isOfApp) mutated.add(keyText(op.key))
    }
  }
  return found
}
