/** `harmonydb/vue`: live results as refs, for Vue 3.3 and newer. */
import {
  getCurrentInstance,
  getCurrentScope,
  isProxy,
  isRef,
  type MaybeRef,
  type MaybeRefOrGetter,
  onActivated,
  onBeforeUnmount,
  onDeactivated,
  onMounted,
  onUnmounted,
  type ShallowRef,
  shallowRef,
  toValue,
  unref,
  watch,
  watchEffect,
} from 'vue'
import type { Key, KeyPart, Live, PresenceEntry, PresenceState } from '../../src/api/types.ts'
import type { Closable } from './closing.ts'
import { type ClusterView, clusterStoreOf, type ViewedCluster } from './cluster-view.ts'
import { type CommonProps, FieldDriver, type FieldOf, type FieldOptions, nameOfKey, type SaveText } from './field.ts'
import {
  failureOf,
  type LiveSource,
  liveValueIfAny,
  permanentErrorOf,
  type Skipped,
  viewOf,
  whenSettled,
} from './live-value.ts'
import { type Opener, type Opening, openingOf } from './opening.ts'
import { noEntries, type PresenceSource, publish, unpublish } from './presence-state.ts'

export type { ClusterView } from './cluster-view.ts'
export type { FieldOptions, SaveText } from './field.ts'
export type { LiveSource, Skipped } from './live-value.ts'
export type { Opener, Opening } from './opening.ts'

export interface LiveOptions {
  /**
   * While a new query has no result yet, the ref keeps that of the previous one. A query that is
   * skipped forgets it.
   */
  readonly keepPrevious?: boolean
}

/** What `useField` gives an `input` or a `textarea`. */
export interface InputProps extends CommonProps {
  /** Shows and saves the text of the element. */
  readonly onInput: (event: { readonly target: unknown }) => void
  /** Keeps other texts from replacing that of an input method. */
  readonly onCompositionstart: (event: { readonly target: unknown }) => void
  /** Lets other texts show again. */
  readonly onCompositionend: () => void
}

/** What `useField` returns. `input` and `error` are reactive getters, so do not destructure it. */
export type Field = FieldOf<InputProps>

/**
 * Returns the result of a live query as a ref, which updates until the component or effect scope
 * ends. `undefined` until there is one, and for a query that is skipped. Pass a function for a
 * query that depends on props or refs. Permanent errors go to `onErrorCaptured` and
 * `app.config.errorHandler`.
 * @example
 * ```ts
 * import { useLive } from 'harmonydb/vue'
 * import { ref } from 'vue'
 *
 * const done = ref(false)
 * const tasks = useLive(() => db.collections.tasks.live({ where: { done: done.value } }))
 * ```
 */
export function useLive<T>(
  live: MaybeRefOrGetter<Live<T> | Skipped>,
  { keepPrevious = false }: LiveOptions = {},
): Readonly<ShallowRef<T | undefined>> {
  const first = toValue(live) || undefined
  const value = shallowRef<T | undefined>(first?.current)
  if (isRenderedOnServer()) {
    if (failureOf(first) !== undefined) throw first?.error
    return value
  }
  const error = shallowRef<unknown>()
  // Vue passes on what a watcher throws. This one runs later, outside the listener of the result.
  watch(error, thrown => {
    if (thrown !== undefined) throw thrown
  })
  watch(
    () => toValue(live) || undefined,
    (now, _, onCleanup) => {
      let isWaiting = keepPrevious && now !== undefined
      const show = (current: T | undefined): void => {
        isWaiting &&= current === undefined && permanentErrorOf(now) === undefined
        if (!isWaiting) value.value = current
        error.value = failureOf(now)
      }
      if (now === undefined) return show(undefined)
      const view = viewOf(now)
      const stop = view.subscribe(() => show(view.current()))
      const settle = (): void => {
        isWaiting = false
        show(view.current())
      }
      const cancel = isWaiting ? whenSettled(now, settle) : undefined
      // Before Vue 3.5, only the last cleanup is called.
      onCleanup(() => {
        stop()
        cancel?.()
      })
    },
    { immediate: true, flush: 'sync' },
  )
  return value
}

/**
 * Returns a ref of the value of a key. `undefined` if it is absent, until it has been read, or
 * while `key` is `undefined` or `null`.
 */
export function useValue<V = unknown>(
  db: MaybeRefOrGetter<LiveSource>,
  key: MaybeRefOrGetter<Key | undefined | null>,
  options?: LiveOptions,
): Readonly<ShallowRef<V | undefined>> {
  return useLive(() => liveValueIfAny<V>(toValue(db), toValue(key)), options)
}

/**
 * Binds a text input to a stored value, as in `<input v-bind="title.input">`. It saves each
 * keystroke at once, and shows the typed text until the value has caught up.
 * @param key Names the document. With another key, the input shows that document's text.
 * @param value The stored text. `undefined` means loading, and makes the input read-only.
 * @example
 * ```ts
 * import { useField, useLive } from 'harmonydb/vue'
 *
 * const task = useLive(db.collections.tasks.liveOne('milk'))
 * const title = useField(
 *   ['milk'],
 *   () => task.value?.title,
 *   title => db.draft.tasks.update('milk', { title }),
 * )
 * ```
 */
export function useField(
  key: MaybeRefOrGetter<Key | readonly MaybeRef<KeyPart>[]>,
  value: MaybeRefOrGetter<string | undefined>,
  save: SaveText,
  options: FieldOptions = {},
): Field {
  const nameNow = (): string => nameOfKey([toValue(key)].flat().map(unref))
  /** `save` names the other document as soon as the key has changed. */
  const saveFor =
    (own: string): SaveText =>
    text => {
      if (nameNow() !== own) throw new Error('the key has changed before this text could be saved')
      return save(text)
    }
  const first = nameNow()
  const field = shallowRef(new FieldDriver(toValue(value), saveFor(first), options, first))
  const view = shallowRef(field.value.current())

  function fieldOfKey(): FieldDriver {
    const now = nameNow()
    if (now !== field.value.name) field.value = field.value.forKey(now, toValue(value), saveFor(now), options)
    return field.value
  }

  if (!isRenderedOnServer()) {
    // Not synchronous, because Vue assigns a component's props one by one.
    watch(nameNow, fieldOfKey)
    watch(
      field,
      ({ subscribe, current }, _, onCleanup) => {
        view.value = current()
        onCleanup(subscribe(() => (view.value = current())))
      },
      { immediate: true, flush: 'sync' },
    )
    watch([field, () => toValue(value)], () => fieldOfKey().receive(toValue(value), saveFor(nameNow()), options))
  }
  return {
    get input() {
      const { onInput, onCompositionStart: onCompositionstart, onCompositionEnd: onCompositionend } = field.value
      return { ...field.value.propsOf(view.value, toValue(value)), onInput, onCompositionstart, onCompositionend }
    },
    get error() {
      return view.value.error
    },
    set: text => fieldOfKey().set(text),
    reset: () => fieldOfKey().reset(),
  }
}

/** Returns a ref of the state of the connection and the members. */
export function useCluster(
  db: MaybeRefOrGetter<{ readonly cluster: ViewedCluster }>,
): Readonly<ShallowRef<ClusterView>> {
  const store = () => clusterStoreOf(toValue(db).cluster)
  const view = shallowRef(store().current())
  if (isRenderedOnServer()) return view
  watch(
    store,
    ({ current, subscribe }, _, onCleanup) => {
      onCleanup(subscribe(() => (view.value = current())))
      view.value = current()
    },
    { immediate: true },
  )
  return view
}

/**
 * Returns a ref of who is online: all tabs that have a state. The list is empty until it is known,
 * and for a user who may not take part.
 * @param state This tab's state until the component or effect scope ends, except while `KeepAlive`
 * hides the component.
 */
export function usePresence<S = PresenceState>(
  db: MaybeRefOrGetter<PresenceSource>,
  state?: MaybeRefOrGetter<S | null>,
): Readonly<ShallowRef<readonly PresenceEntry<S>[]>> {
  const list = shallowRef<readonly PresenceEntry<S>[]>(noEntries)
  if (isRenderedOnServer()) return list
  watch(
    () => toValue(db).presence,
    (presence, _, onCleanup) => {
      const stop = presence.live<S>().subscribe(entries => {
        list.value = entries ?? noEntries
      })
      onCleanup(() => {
        stop()
        unpublish({ presence }, list)
      })
    },
    { immediate: true },
  )
  if (state === undefined) return list
  const isActive = activityOfComponent()
  // Encoding reads every field, so a change deep within a reactive object counts, too.
  watchEffect(() => (isActive.value ? publish(toValue(db), list, toValue(state)) : unpublish(toValue(db), list)))
  return list
}

/**
 * Keeps a database open until the component or effect scope ends, and returns a ref of it with its
 * loading state. `key` has all values that `open` uses, such as `() => [props.user]` or
 * `[userRef]`: when one changes, the database is closed and opened again. Pass `onEvent` on to
 * `openDatabase`, for the states `outdated` and `deleted`.
 *
 * It closes after the clean-up of the children, and gives running calls up to ten seconds.
 */
export function useDatabase<D extends Closable>(
  key: MaybeRefOrGetter<readonly unknown[]>,
  open: Opener<D>,
): Readonly<ShallowRef<Opening<D>>> {
  if (Array.isArray(key) && !isProxy(key) && key.some(mayHideChanges))
    throw new TypeError(
      'useDatabase cannot follow a function or a reactive object in its key; pass a function that returns the values, such as () => [props.user]',
    )
  const opening = shallowRef<Opening<D>>({ state: 'opening' })
  if (isRenderedOnServer()) return opening
  let last: readonly unknown[] = []
  // For Vue, a new array always differs.
  const parts = (): readonly unknown[] => {
    const now = toValue(key).map(unref)
    if (now.length !== last.length || now.some((part, at) => !Object.is(part, last[at]))) last = now
    return last
  }
  const isUnmounting = unmountingOfComponent()
  const keepOpen = (onCleanup: (end: () => void) => void): void => {
    const { subscribe, current } = openingOf(open, { isCleaningUp: isUnmounting })
    onCleanup(
      subscribe(() => {
        opening.value = current()
      }),
    )
  }
  watch(parts, (_, __, onCleanup) => keepOpen(onCleanup), { immediate: true })
  return opening
}

/** Returns a ref of an object URL of a `Blob`, and revokes it when it is no longer shown. */
export function useObjectUrl(
  blob: MaybeRefOrGetter<Blob | undefined | null>,
): Readonly<ShallowRef<string | undefined>> {
  const url = shallowRef<string>()
  if (isRenderedOnServer()) return url
  watch(
    () => toValue(blob),
    (now, _, onCleanup) => {
      const made = now ? URL.createObjectURL(now) : undefined
      url.value = made
      if (made !== undefined) onCleanup(() => URL.revokeObjectURL(made))
    },
    { immediate: true },
  )
  return url
}

/** A getter or a reactive object stays the same part of a key when the user changes. */
function mayHideChanges(part: unknown): boolean {
  if (typeof part !== 'function') return isProxy(part) && !isRef(part)
  // A getter takes no argument, and is not async, as a function for the token may be.
  return part.length === 0 && Object(part)[Symbol.toStringTag] !== 'AsyncFunction'
}

/** False while `KeepAlive` hides the calling component. */
function activityOfComponent(): Readonly<ShallowRef<boolean>> {
  const isActive = shallowRef(true)
  if (isInComponent()) {
    onActivated(() => (isActive.value = true))
    onDeactivated(() => (isActive.value = false))
  }
  return isActive
}

/**
 * Whether the calling component has begun to unmount, and its children's `onUnmounted` is still to
 * come. Within `Suspense`, Vue defers that until the transition to the next page has ended.
 */
function unmountingOfComponent(): () => boolean {
  let phase: 'new' | 'mounted' | 'unmounting' | 'unmounted' = 'new'
  if (isInComponent()) {
    onMounted(() => (phase = 'mounted'))
    onBeforeUnmount(() => (phase = phase === 'mounted' ? 'unmounting' : 'unmounted'))
    onUnmounted(() => (phase = 'unmounted'))
  }
  return () => phase === 'unmounting'
}

/** A store has a scope of its own, and does not follow the component that has used it first. */
function isInComponent(): boolean {
  const component = getCurrentInstance()
  return component !== null && Object(component).scope === getCurrentScope()
}

/** Components on a server are never unmounted, so nothing would end a subscription. */
const isRenderedOnServer = (): boolean => getCurrentInstance() !== null && typeof document === 'undefined'
