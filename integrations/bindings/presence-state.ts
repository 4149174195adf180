/** Presence, for the components of all libraries. */
import type { Presence } from '../../src/api/types.ts'

export interface PresenceSource {
  readonly presence: Presence
}

export const noEntries: readonly never[] = Object.freeze([])

/** The states of the components that are shown, in the order of their arrival. */
const published = new WeakMap<Presence, Map<object, unknown>>()

/** A tab has one state: that of the component that came last. */
export function publish(db: PresenceSource, owner: object, state: unknown): void {
  // Also a state that is covered is set for a moment, so that its own component gets its errors.
  showState(db, state)
  const states = published.get(db.presence) ?? new Map<object, unknown>()
  published.set(db.presence, states.set(owner, state))
  const [last, shown] = [...states].at(-1)!
  if (last !== owner) showState(db, shown)
}

/** The next page may have come already, as under `Suspense`, and keeps its state. */
export function unpublish(db: PresenceSource, owner: object): void {
  const states = published.get(db.presence)
  if (states?.delete(owner)) showState(db, [...states.values()].at(-1))
}

/** A component outlives the database at a log-out, and is also shown to users who take no part. */
function showState({ presence }: PresenceSource, state: unknown): void {
  try {
    presence.set(state)
  } catch (error) {
    if (!['CLOSED', 'FORBIDDEN', 'VERSION_MISMATCH'].includes(Object(error).code)) throw error
  }
}
