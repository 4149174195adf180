/** A mutator may write any document, so only a preview has the bases of the drafts after it. */
import { keyText } from '../../base/key-map.ts'
import type { CoreOp, CoreReadOptions } from '../../core-ports/ports.ts'
import type { DraftTarget, Fields } from '../../database/collection-layer.ts'
import type { Call } from '../life/call.ts'
import { DraftedState } from '../preview/drafted-state.ts'
import type { Preview } from '../preview/preview.ts'

export interface PreviewedBase {
  readonly document: Fields | undefined
  /** Whether the preview has reached this draft, and a mutator has written the document. */
  readonly isMutated: boolean
  /** As `KeptBase.mutated`. */
  readonly mutated: readonly string[] | undefined
}

/** A mutator's write of a key, with the drafted write that it replaces. */
interface Mutation {
  readonly op: CoreOp
  readonly former: CoreOp | undefined
}

/** Each later draft asks again. A preview keeps a write only while its document is the same. */
const changesOf = new WeakMap<CoreOp, readonly string[] | undefined>()

/** The fields in which two documents differ. Undefined if one of them is absent. */
export const changedFields = (edit: DraftTarget, a: Fields | undefined, b: Fields | undefined): string[] | undefined =>
  a && b && Object.keys({ ...a, ...b }).filter(name => !edit.isSame(a[name], b[name]))

/** Undefined stands for all fields. */
export const united = (...lists: (readonly string[] | undefined)[]): string[] | undefined =>
  lists.includes(undefined) ? undefined : [...new Set(lists.flatMap(list => list ?? []))]

/**
 * Has the bases of the wanted drafts that the preview has run, and of the one that it would run
 * next. Later ones get what it has so far. A base that cannot be read is left out.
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
  const mutations = new Map<string, Mutation[]>()

  async function baseOf(edit: DraftTarget, isReached: boolean): Promise<PreviewedBase> {
    let key = ''
    // The last key that is read is that of the document.
    const document = await edit.read(keys => {
      key = keyText(keys[0]!)
      return state.getMany(keys, options)
    })
    const documentOf = (op: CoreOp | undefined): Promise<Fields | undefined> => {
      const alone = new DraftedState(preview.ground)
      if (op !== undefined) alone.writes.set(op)
      return edit.read(keys => (keyText(keys[0]!) === key ? alone : state).getMany(keys, options))
    }
    const own = mutations.get(key) ?? []
    for (const { op, former } of own.filter(({ op }) => !changesOf.has(op)))
      changesOf.set(op, changedFields(edit, await documentOf(former).catch(() => undefined), await documentOf(op)))
    const mutated = own.reduce<string[] | undefined>((all, { op }) => united(all, changesOf.get(op)), [])
    return { document, isMutated: isReached && own.length > 0, mutated }
  }

  const ran = new Set(preview.calls)
  const last = waiting.indexOf(preview.calls.at(-1) as Call)
  const later = waiting.slice(last + 1).filter(call => !ran.has(call))
  for (const { call, ops } of [...preview.writes, ...later.map(call => ({ call, ops: [] }))]) {
    if (wanted.has(call) && call.edit !== undefined)
      await baseOf(call.edit, ran.has(call) || (last >= 0 && call === later[0])).then(
        base => found.set(call, base),
        () => {},
      )
    for (const op of ops) {
      if (call.isOfApp) {
        const own = mutations.get(keyText(op.key)) ?? []
        own.push({ op, former: state.writes.get(op.key) })
        mutations.set(keyText(op.key), own)
      }
      state.writes.set(op)
    }
  }
  return found
}
