/**
 * What code needs to know about an error beyond its code. A message is for people, and may change.
 * Details are not public: they are a hidden property, which all copies of the package can read.
 *
 * An error inherits the details of a `cause` with the same code. They cross rpc, and reach guests.
 */

/** A guest gets the details of each error whose message it gets. */
export interface Details {
  /** The name of the quota or rate limit that a request has met. */
  readonly limit?: string | undefined
  /** Which of the documents in a guest's write the host has refused. For U20 also of its keys. */
  readonly position?: number | undefined
  /** The user whom the rule `access` has refused. */
  readonly deniedUser?: string | undefined
  /** The room of a guest link has moved, so its holder must never connect by it again. */
  readonly hasMoved?: boolean | undefined
  /** `HarmonyError.reason`, the only detail that is public. */
  readonly reason?: string | undefined
  /** The level that a call needs, and to which its room cannot rise. */
  readonly level?: number | undefined
  /** Why a host has written nothing for an intent, before any rule for writes has run. */
  readonly intent?: 'declined' | 'no-match' | undefined
  /** The collection whose migration makes a host refuse the call of an older page. */
  readonly outdated?: string | undefined
  /** The state of a replica differs from that of its leader. */
  readonly isDiverged?: boolean | undefined
  /** The peer has no whole state to read, and gets one only while it can write. */
  readonly awaitsData?: boolean | undefined
  /** A direct write has waited for drafts in vain. */
  readonly isBehindDrafts?: boolean | undefined
  /** `harmonydb/local` has refused a call, an option or a database. */
  readonly needsRooms?: boolean | undefined
  /** No call has failed with this error, so each tab prints it for the developer. */
  readonly isWarning?: boolean | undefined
}

const property = '@harmonydb/details'

export function withDetails<E extends Error>(error: E, details: Details): E {
  if (details.reason !== undefined) Object.assign(error, { reason: details.reason })
  return Object.defineProperty(error, property, { value: details, configurable: true })
}

export const detailsOf = (error: unknown): Details =>
  (error as { readonly [property]?: Details } | undefined)?.[property] ?? {}
