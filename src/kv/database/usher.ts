/**
 * Lets `useDatabase` make room for an opening. The hook keeps a handle open for a while after its
 * component has gone, and while that is hidden. Only `openDatabase` knows whether the next call
 * means the same database. The hooks are other bundles, so it finds them under a registered symbol.
 */
import type { OpenOptions } from '../../api/types.ts'

/** What a call of `openDatabase` opens. */
export interface Place {
  /** The name in a browser, or the directory. Its real path is known only once it exists. */
  readonly id: () => string | undefined
  readonly options: Pick<OpenOptions, 'storage' | 'tabs' | 'cluster'>
  /** Whether a second handle is refused, whatever the options say. */
  readonly isLocked?: boolean
}

/** Calls `open` once no handle of a hook is in its way. */
export type Usher = <D extends object>(place: Place, open: () => Promise<D>) => Promise<D>

const usherKey: unique symbol = Symbol.for('harmonydb.usher')
const realm = globalThis as { [usherKey]?: Usher }

export const ushered: Usher = (place, open) => realm[usherKey]?.(place, open) ?? open()

/** Those that were added before still have their turn: a page may use both React and Vue. */
export function addUsher(usher: Usher): void {
  const former = realm[usherKey]
  realm[usherKey] = former ? (place, open) => former(place, () => usher(place, open)) : usher
}
