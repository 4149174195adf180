/**
 * `harmonydb/react`: live results in React components, for React 18 and newer.
 *
 * React is imported as a whole, because version 18 has no `use`, and bundlers refuse to import a
 * name that does not exist.
 */
import React from 'react'
import type { Key, Live, PresenceEntry, PresenceState } from '../../src/api/types.ts'
import type { Closable } from './closing.ts'
import { type ClusterView, clusterStoreOf, type ViewedCluster } from './cluster-view.ts'
import { type CommonProps, FieldDriver, type FieldOf, type FieldOptions, nameOfKey, type SaveText } from './field.ts'
import {
  arrivalOf,
  failureOf,
  type LiveSource,
  liveValueIfAny,
  permanentErrorOf,
  type Skipped,
  viewOf,
  whenSettled,
} from './live-value.ts'
import { lineageOf, type Opener, type Opening, openingOf } from './opening.ts'
import { noEntries, type PresenceSource, publish, unpublish } from './presence-state.ts'

export type { ClusterView } from './cluster-view.ts'
export type { FieldOptions, SaveText } from './field.ts'
export type { LiveSource, Skipped } from './live-value.ts'
export type { Opener, Opening } from './opening.ts'

export interface LiveOptions {
  /**
   * Suspends the component until there is a result, so that the next `Suspense` shows its fallback.
   * Needs React 19.
   *
   * React shows a fallback for at least 0.3 seconds. To avoid that, await `ready` first, or use a
   * transition.
   */
  readonly suspend?: boolean
  /**
   * While the component's new query has no result yet, it keeps that of its previous one, and does
   * not suspend. A query that is skipped forgets it.
   */
  readonly keepPrevious?: boolean
}

/** What `useField` gives an `input` or a `textarea`. */
export interface InputProps extends CommonProps {
  /** Shows and saves the text of the element. */
  readonly onChange: (event: { readonly target: unknown }) => void
  /** Keeps other texts from replacing that of an input method. */
  readonly onCompositionStart: (event: { readonly target: unknown }) => void
  /** Lets other texts show again. */
  readonly onCompositionEnd: () => void
}

/** What `useField` returns. */
export type Field = FieldOf<InputProps>

/** Missing in React 18. */
const wait: typeof React.use =
  React.use ??
  (() => {
    throw new Error('useLive: { suspend: true } needs React 19')
  })

const noWait = Object.assign(Promise.resolve(), { status: 'fulfilled' as const, value: undefined })

const skipped = { current: undefined, error: undefined, subscribe: () => () => {} }

/** Stands for the result on a server, and on the page until React has taken over its HTML. */
const onServer = Symbol('on the server')

/**
 * Returns the result of a live query, and suspends the component until there is one. Needs
 * React 19.
 */
export function useLive<T>(live: Live<T>, options: LiveOptions & { readonly suspend: true }): T
/**
 * Returns the result of a live query, and renders the component again when it changes. It is
 * `undefined` while loading, and for a query that is skipped. Permanent errors go to the next error
 * boundary.
 * @example
 * ```tsx
 * import { useLive } from 'harmonydb/react'
 *
 * function Tasks() {
 *   const tasks = useLive(db.collections.tasks.live({ orderBy: 'due' }))
 *   return <ul>{tasks?.map(task => <li key={task.id}>{task.title}</li>)}</ul>
 * }
 * ```
 */
export function useLive<T>(live: Live<T> | Skipped, options?: LiveOptions): T | undefined
export function useLive<T>(given: Live<T> | Skipped, options: LiveOptions = {}): T | undefined {
  const { suspend = false, keepPrevious = false } = options
  const live: Omit<Live<T>, 'ready'> = given || skipped
  const view = viewOf(live)
  const shown = React.useSyncExternalStore<T | typeof onServer | undefined>(
    view.subscribe,
    // An error is a change, too.
    () => (failureOf(live) === undefined ? view.current() : (live.error as T)),
    () => onServer,
  )
  const previous = React.useRef<T | undefined>(undefined)
  const isWaiting = keepPrevious && given && shown === undefined && permanentErrorOf(live) === undefined
  const kept = isWaiting ? previous.current : undefined
  let first: T | undefined
  // React wants `use` in every rendering of a component that suspends.
  if (suspend && given && kept === undefined) first = wait(fulfilled(given))
  else if (suspend) React.use?.(noWait)
  const value = shown === onServer ? first : kept === undefined ? shown : kept
  const [, render] = React.useReducer((count: number) => count + 1, 0)
  // In an effect, because React may discard a rendering.
  React.useEffect(() => {
    previous.current = value
    if (kept === undefined || !given) return undefined
    return whenSettled(given, () => {
      if (given.current !== undefined) return
      fulfilled(given, given.error === undefined)
      previous.current = undefined
      render()
    })
  }, [given, value, kept])
  if (failureOf(live) !== undefined) throw live.error
  return value
}

/**
 * Returns the value of a key, and renders the component again when it changes. `undefined` if the
 * key is absent, until it has been read, or while `key` is `undefined` or `null`.
 */
export function useValue<V = unknown>(
  db: LiveSource,
  key: Key | undefined | null,
  options?: LiveOptions,
): V | undefined {
  return useLive(liveValueIfAny<V>(db, key), options)
}

/**
 * Binds a text input to a stored value. It saves each keystroke at once, and shows the typed text
 * until the value has caught up.
 * @param key Names the document. With another key, the input shows that document's text.
 * @param value The stored text. `undefined` means loading, and makes the input read-only.
 * @example
 * ```tsx
 * import { useField } from 'harmonydb/react'
 *
 * function Title({ id, title }: { id: string; title: string }) {
 *   const field = useField([id], title, title => db.draft.tasks.update(id, { title }))
 *   return <input {...field.input} />
 * }
 * ```
 */
export function useField(key: Key, value: string | undefined, save: SaveText, options: FieldOptions = {}): Field {
  const name = nameOfKey(key)
  // Not `useMemo`: React may drop its value, and the typed text with it.
  let [field, hold] = React.useState(() => new FieldDriver(value, save, options, name))
  if (field.name !== name) {
    field = field.forKey(name, value, save, options)
    hold(field)
  }
  const view = React.useSyncExternalStore(field.subscribe, field.current, field.current)
  // On a server, React 18 warns of a layout effect.
  const useEarlyEffect = typeof document === 'undefined' ? React.useEffect : React.useLayoutEffect
  useEarlyEffect(() => field.receive(value, save, options))
  const { set, reset, onInput: onChange, onCompositionStart, onCompositionEnd } = field
  const input = { ...field.propsOf(view, value), onChange, onCompositionStart, onCompositionEnd }
  return { input, error: view.error, set, reset }
}

/**
 * Returns the state of the connection and the members, and renders the component again when they
 * change.
 * @example
 * ```tsx
 * import { useCluster } from 'harmonydb/react'
 *
 * function OfflineBanner() {
 *   return useCluster(db).health === 'no-quorum' ? <p>You are offline</p> : null
 * }
 * ```
 */
export function useCluster(db: { readonly cluster: ViewedCluster }): ClusterView {
  const { subscribe, current } = clusterStoreOf(db.cluster)
  return React.useSyncExternalStore(subscribe, current, current)
}

/**
 * Returns who is online, and renders the component again when that changes. Each tab with a state
 * is one entry. The list is empty until it is known, and for a user who may not take part.
 * @param state This tab's state for as long as the component is mounted. If several components pass
 * one, the tab has that of the one that came last.
 * @example
 * ```tsx
 * import { usePresence } from 'harmonydb/react'
 *
 * function Online({ name }: { name: string }) {
 *   const tabs = usePresence(db, name)
 *   return <p>{tabs.map(tab => tab.state).join(', ')}</p>
 * }
 * ```
 */
export function usePresence<S = PresenceState>(db: PresenceSource, state?: S | null): readonly PresenceEntry<S>[] {
  const live = db.presence.live<S>()
  const hasState = state !== undefined
  const [owner] = React.useState({})
  React.useEffect(() => (hasState ? () => unpublish(db, owner) : undefined), [db, owner, hasState])
  React.useEffect(() => (hasState ? publish(db, owner, state) : undefined), [db, owner, hasState, state])
  return React.useSyncExternalStore(
    live.subscribe,
    () => live.current ?? noEntries,
    () => noEntries,
  )
}

/**
 * Keeps a database open while the component is mounted, also if it is hidden, and returns it with
 * its loading state. `key` has all values that `open` uses, such as the user: when one changes, the
 * database is closed and opened again. Pass `onEvent` on to `openDatabase`, for the states
 * `outdated` and `deleted`.
 *
 * It closes after the clean-up of the children, and gives running calls up to ten seconds.
 * While hidden, it also closes for an opening that cannot share the database, as with separate
 * tabs, and opens again when it is shown.
 * @example
 * ```tsx
 * import { openDatabase } from 'harmonydb'
 * import { useDatabase } from 'harmonydb/react'
 *
 * function App({ user }: { user: string }) {
 *   const { db, state } = useDatabase([user], onEvent =>
 *     openDatabase({ name: `notes-${user}`, onEvent }),
 *   )
 *   return <p>{db ? 'Ready' : state}</p>
 * }
 * ```
 */
export function useDatabase<D extends Closable>(key: readonly unknown[], open: Opener<D>): Opening<D> {
  const [lineage] = React.useState(() => lineageOf(open))
  // React compares only the parts that both keys have.
  // biome-ignore lint/correctness/useExhaustiveDependencies: the key stands for the function
  const { subscribe, keep, current } = React.useMemo(() => openingOf(open, { lineage }), [key.length, ...key])
  const [, render] = React.useReducer((count: number) => count + 1, 0)
  // `Activity` ends all other effects while it hides a component. Versions without it may skip this
  // clean-up, if `Suspense` hides the component when it unmounts.
  React.useInsertionEffect(() => (React.Activity === undefined ? undefined : keep(render)), [keep])
  return React.useSyncExternalStore(subscribe, current, current)
}

/**
 * Returns an object URL of a `Blob` for `src` or `href`, and revokes it when it is no longer shown.
 * @example
 * ```tsx
 * import { useObjectUrl } from 'harmonydb/react'
 *
 * const Photo = ({ file }: { file: Blob }) => <img src={useObjectUrl(file)} alt="" />
 * ```
 */
export function useObjectUrl(blob: Blob | undefined | null): string | undefined {
  const [made, setMade] = React.useState<{ readonly blob: Blob; readonly url: string }>()
  // Before the browser paints, so that no frame lacks the picture.
  React.useLayoutEffect(() => {
    if (!blob) return
    const url = URL.createObjectURL(blob)
    setMade({ blob, url })
    return () => {
      URL.revokeObjectURL(url)
      setMade(undefined)
    }
  }, [blob])
  return made?.blob === blob ? made?.url : undefined
}

/** With these fields, React reads a result that is there at once, without showing a fallback. */
function fulfilled<T>(live: Live<T>, isThere = live.current !== undefined): Promise<T> {
  const [ready, { current }] = [arrivalOf(live), live]
  if (isThere && !('status' in ready)) Object.assign(ready, { status: 'fulfilled', value: current })
  return ready
}
