/** Presence, for the components of all libraries. */
import type { Presence } from '../../src/api/types.ts'

export interface PresenceSource {
  readonly presence: Presence
}

export const noEntries: readonly never[] = Object.freeze([])

/** A component outlives the database at a log-out, and is also shown to users who take no part. */
export function showState({ presence }: PresenceSource, state: unknown): void {
  try {
    presence.set(state)
  } catch (error) {
    if (!['CLOSED', 'FORBIDDEN', 'VERSION_MISMATCH'].includes(Object(error).code)) throw error
  }
}
