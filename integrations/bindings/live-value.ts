/** One key as a live result, for the components of all libraries. */
import type { Key, KeySpace, Live } from '../../src/api/types.ts'

/** The database, or one of its spaces. */
export type LiveSource = Pick<KeySpace, 'live'>

/** In place of a live result, it skips the query: `useLive(id && people.liveOne(id))`. */
export type Skipped = undefined | null | false | '' | 0 | 0n

/** Components with the same key share one result. */
export function liveValue<V>(db: LiveSource, given: Key): Live<V | undefined> {
  // The function runs later, when the caller may have changed its array.
  const key = (Array.isArray(given) ? given.map(copyOf) : copyOf(given)) as Key
  return db.live(['harmonydb value', key], state => state.get<V>(key))
}

/** As `liveValue`, but nothing while the key is not known. */
export const liveValueIfAny = <V>(db: LiveSource, key: Key | undefined | null): Live<V | undefined> | undefined =>
  key === undefined || key === null ? undefined : liveValue(db, key)

/** What a component throws. A deletion, as at a log-out, is no failure: the result is only gone. */
export function failureOf(live: Pick<Live<unknown>, 'error'> | undefined): unknown {
  const { code, cause } = Object(live?.error)
  return code === 'CLOSED' && cause === 'deleted' ? undefined : live?.error
}

/**
 * For `keepPrevious`. No listener is called if the first result is `undefined`, as for an absent
 * key. Returns the function that cancels.
 */
export function whenSettled(live: Live<unknown>, then: () => void): () => void {
  let isWanted = true
  const settled = (): void => {
    if (isWanted) then()
  }
  live.ready.then(settled, settled)
  return () => {
    isWanted = false
  }
}

const copyOf = (part: unknown): unknown =>
  part instanceof Uint8Array ? new Uint8Array(part) : part instanceof Date ? new Date(part) : part
