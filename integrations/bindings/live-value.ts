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

export interface View<T> {
  readonly current: () => T | undefined
  readonly subscribe: (listener: () => void) => () => void
}

/** What components render. Results of queries have a view of their own, with optimistic edits. */
export const viewOf = <T>(live: Omit<Live<T>, 'ready'> & { readonly view?: View<T> }): View<T> =>
  live.view ?? { current: () => live.current, subscribe: live.subscribe }

/** After such an error, a result is read again by itself. */
const isTransient = (error: unknown): boolean => Object(error).name === 'HarmonyError' && Object(error).retryable

/** The error of a result, unless it is transient. */
export const permanentErrorOf = (live: Pick<Live<unknown>, 'error'> | undefined): unknown =>
  isTransient(live?.error) ? undefined : live?.error

const arrivals = new WeakMap<Promise<unknown>, Promise<unknown>>()

/** The first result, which outlasts transient errors. Later values do not change the promise. */
export function arrivalOf<T>(live: Live<T> & { readonly arrival?: Promise<T> }): Promise<T> {
  const ready = live.arrival ?? live.ready
  if (!arrivals.has(ready)) {
    const arrival = ready.catch(async error => {
      if (!isTransient(error)) throw error
      let stop = (): void => {}
      await new Promise<void>(resolve => {
        stop = live.subscribe(() => isTransient(live.error) || resolve())
      })
      stop()
      if (live.error !== undefined) throw live.error
      return live.current
    })
    arrival.catch(() => {})
    arrivals.set(ready, arrival)
  }
  return arrivals.get(ready) as Promise<T>
}

/** What a component throws. A deletion, as at a log-out, is no failure: the result is only gone. */
export function failureOf(live: Pick<Live<unknown>, 'error'> | undefined): unknown {
  const { code, cause } = Object(live?.error)
  return code === 'CLOSED' && cause === 'deleted' ? undefined : permanentErrorOf(live)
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
  arrivalOf(live).then(settled, settled)
  return () => {
    isWanted = false
  }
}

const copyOf = (part: unknown): unknown =>
  part instanceof Uint8Array ? new Uint8Array(part) : part instanceof Date ? new Date(part) : part
