/** The types of presence. Exported through `types.ts`. */
import type { Who } from './cluster-types.ts'
import type { Live } from './live-types.ts'

/** The type of a state, unless you name one. */
export type PresenceState = Readonly<Record<string, unknown>>

/** One tab, or one open database of a Node process. */
export interface PresenceEntry<S = PresenceState> {
  /** The tab's `Presence.id`. A user with two tabs has two entries. */
  readonly id: string
  /**
   * The user, as the host knows it: no tab can choose it. `claims` has only what the rule
   * `presence` shows. The `id` is `member` for all who know the room's secret.
   */
  readonly who: Pick<Who, 'id' | 'claims'>
  readonly state: S
}

/** Who is online, and messages between their tabs: `db.presence`. Nothing of it is stored. */
export interface Presence {
  /** Names this tab until the database is closed. */
  readonly id: string
  /**
   * Shows this tab to the others with a state, such as a name or a cursor. The value replaces the
   * previous one, and has at most 8 KiB. `null` takes the tab off the list. Call it as often as you
   * like: only the newest state is sent. A state that a server sets in `host.use` lasts until the
   * room sleeps.
   * @throws INVALID_VALUE, TOO_LARGE, FORBIDDEN (the rules have no presence for guests), CLOSED
   * @example
   * ```ts
   * db.presence.set({ name: 'Ada', cursor: [120, 48] })
   * ```
   */
  set(state: unknown): void
  /**
   * Returns a live query of who is online. It has all tabs with a state, also this one, in the
   * order of their ids.
   */
  live<S = PresenceState>(): Live<readonly PresenceEntry<S>[]>
  /**
   * Sends a message to all other tabs that are connected now. It arrives at most once.
   * @throws As `set`; VALIDATION; TIMEOUT above 50 messages a second.
   */
  send(name: string, data?: unknown): void
  /** Calls the listener for each message with this name, until you call the returned function. */
  on<D = unknown, S = PresenceState>(
    name: string,
    listener: (data: D, from: PresenceEntry<S | undefined>) => void,
  ): () => void
}
