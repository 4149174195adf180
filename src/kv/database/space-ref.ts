/**
 * Maps the handle of a space to its internals, for calls such as `tx.in(space)` that take one as an
 * argument. A WeakMap keeps them out of the public object, and shows whether it is a real handle.
 */

import { invalid, shown } from '../options/options.ts'
import type { Backend, Data } from '../ports/ports.ts'
import type { SpaceDocuments } from './layers/collection-layer.ts'
import type { Scheduler } from './timers/schedule.ts'

export interface SpaceRef {
  /** The encoded name, as text; '' for the database itself. */
  readonly name: string
  readonly core: Data
  readonly database: Backend
  /** Undefined if the database was opened without collections. */
  readonly documents?: () => SpaceDocuments<unknown> | undefined
  /** Only the database itself has timers. */
  readonly scheduler?: Scheduler
}

const refs = new WeakMap<object, SpaceRef>()

/** @param space The object that users have. */
export function rememberSpaceRef(space: object, ref: SpaceRef): void {
  refs.set(space, ref)
}

/** @throws VALIDATION if it is no space. */
export function spaceRefOf(space: unknown, what = 'in'): SpaceRef {
  const ref = typeof space === 'object' && space !== null ? refs.get(space) : undefined
  if (ref === undefined) throw invalid(`${what} takes a space of this database (db.space), not ${shown(space)}`)
  return ref
}
