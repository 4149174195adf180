/** A database that is open as long as a component exists, as a value with listeners. */
import type { DatabaseEvent } from '../../src/api/types.ts'
import { deletionEndOf } from '../../src/kv/database/deletion-end.ts'
import { type Closable, closeOnceOpen, closeWhenIdle, type Opened, untilFormerClosed } from './closing.ts'
import { followOpenings, offerPlace } from './places.ts'
import { followCalls } from './running-calls.ts'

type HarmonyError = Extract<DatabaseEvent, { type: 'error' }>['error']

/** Calls `openDatabase`, and passes `onEvent` on to it. */
export type Opener<D> = (onEvent: (event: DatabaseEvent) => void) => Promise<D>

/** What `useDatabase` returns. `db` is there only while it can be used. */
export type Opening<D> =
  | { readonly state: 'opening'; readonly db?: undefined }
  | { readonly state: 'open'; readonly db: D }
  /** After a retryable error, it keeps trying. */
  | { readonly state: 'failed'; readonly db?: undefined; readonly error: HarmonyError; readonly reopen: () => void }
  /** Newer code has changed a schema, or needs a newer HarmonyDB. Ask the user to reload. */
  | { readonly state: 'outdated'; readonly db?: undefined }
  /** `deleteDatabase` has removed the data, in any tab. `reopen` begins with an empty database. */
  | { readonly state: 'deleted'; readonly db?: undefined; readonly reopen: () => void }

export interface OpeningStore<D> {
  readonly current: () => Opening<D>
  /**
   * Opens the database. The returned function closes it, unless it is kept. There is one listener
   * at a time.
   */
  readonly subscribe: (listener: () => void) => () => void
  /**
   * Opens nothing, but keeps the database open without a subscription, as while React hides the
   * component. This listener then hears of changes. If another opening needs the handle's place,
   * the state becomes `opening`, until the next subscription opens it again.
   */
  readonly keep: (listener: () => void) => () => void
}

const opening = { state: 'opening' } as const
const retryMs = 2000

/**
 * A remount keeps nothing of a component but its code, so that tells its successor. If unrelated
 * components have the same code, they only wait longer than they must.
 */
export const lineageOf = (open: Opener<unknown>): string => String(open)

export function openingOf<D extends Closable>(
  open: Opener<D>,
  { lineage = lineageOf(open), isCleaningUp = () => false }: Partial<Component> = {},
): OpeningStore<D> {
  let current: Opening<D> = opening
  let run: Run | undefined
  let withdrawOffer: (() => void) | undefined
  const listeners: { subscriber?: () => void; keeper?: () => void } = {}
  const listener = () => listeners.subscriber ?? listeners.keeper
  const show = (next: Opening<D>): void => {
    current = next
    listener()?.()
  }
  const reopen = (): void => {
    withdrawOffer?.()
    run?.end()
    // Without a subscriber, this only ends it. The next subscription opens it again.
    run = listeners.subscriber && keepOpen({ open, show, reopen, lineage, isCleaningUp })
    show(opening)
  }
  const listen = (role: keyof typeof listeners, onChange: () => void): (() => void) => {
    listeners[role] = onChange
    if (role === 'subscriber') {
      withdrawOffer?.()
      if (run === undefined) reopen()
    }
    return () => {
      delete listeners[role]
      if (listeners.subscriber !== undefined) return
      // A hidden component keeps only what it has: no child needs an opening that is under way.
      if (listeners.keeper === undefined || run?.isTrying()) reopen()
      else if (run?.db() !== undefined) withdrawOffer = offerPlace(run.db()!, reopen)
    }
  }
  return {
    current: () => current,
    subscribe: onChange => listen('subscriber', onChange),
    keep: onChange => listen('keeper', onChange),
  }
}

interface Component {
  readonly lineage: string
  /** Whether the clean-up of its children is still to come. */
  readonly isCleaningUp: () => boolean
}

interface Owner<D> extends Component {
  readonly open: Opener<D>
  readonly show: (next: Opening<D>) => void
  readonly reopen: () => void
}

/** From the first attempt to open until the close. */
interface Run {
  /** Whether it opens, or will try that again. */
  readonly isTrying: () => boolean
  readonly db: () => Closable | undefined
  /** After this, it shows nothing more. */
  readonly end: () => void
}

/** What has to be closed at the end. */
type Held =
  | { readonly type: 'nothing' }
  | { readonly type: 'opening'; readonly db: Promise<Closable | undefined> }
  | ({ readonly type: 'open' } & Opened)

const nothing: Held = { type: 'nothing' }

function keepOpen<D extends Closable>({ open, show, reopen, lineage, isCleaningUp }: Owner<D>): Run {
  /** `final`: it has shown a state that only another opening leaves. */
  let phase: 'running' | 'final' | 'ended' = 'running'
  let held = nothing
  const release = (): void => {
    if (held.type === 'opening') closeOnceOpen(lineage, held.db)
    else if (held.type === 'open') closeWhenIdle(lineage, held)
    held = nothing
  }
  const finish = (last: Opening<D>): void => {
    if (phase !== 'running') return
    phase = 'final'
    if (held.type === 'opening') release()
    show(last)
  }
  /** The database is closed already. Until its data are gone, it counts as opening. */
  const followDeletion = (untilEnd: (() => Promise<void>) | undefined): void => {
    const deleted = { state: 'deleted', reopen } as const
    if (untilEnd === undefined || phase !== 'running') return finish(deleted)
    const showLast = (last: Opening<D>): void => void (phase !== 'ended' && show(last))
    untilEnd().then(
      () => showLast(deleted),
      error => showLast({ state: 'failed', error, reopen }),
    )
    finish(opening)
  }
  const onEvent = (event: DatabaseEvent): void => {
    if (event.type === 'deleted') followDeletion(deletionEndOf(event))
    else if (event.type === 'outdated' || (event.type === 'peerOutdated' && event.side === 'self'))
      finish({ state: 'outdated' })
  }
  const onOpen = (db: D): void => {
    if (phase !== 'running') return
    const hadCalls = followCalls(db)
    held = { type: 'open', db, wasBusy: isLate => hadCalls(isLate) || isCleaningUp() }
    show({ state: 'open', db })
  }
  const onFailure = (error: HarmonyError): void => {
    held = nothing
    const failed = { state: 'failed', error, reopen } as const
    if (phase !== 'running' || error?.retryable !== true) return finish(failed)
    setTimeout(attempt, retryMs)
    show(failed)
  }
  const attempt = async (): Promise<void> => {
    if (phase === 'running') await untilFormerClosed(lineage)
    if (phase !== 'running') return
    followOpenings()
    // A microtask later, so that it is held before `open` can tell of an event.
    const db = Promise.resolve(onEvent).then(open)
    held = { type: 'opening', db: db.catch(() => undefined) }
    await db.then(onOpen, onFailure)
  }
  // React's strict mode subscribes, ends that, and subscribes again, all in one turn. And a
  // component that this one replaces may be cleaned up later in this turn.
  queueMicrotask(attempt)
  return {
    isTrying: () => phase === 'running' && held.type !== 'open',
    db: () => (held.type === 'open' ? held.db : undefined),
    end() {
      phase = 'ended'
      release()
    },
  }
}
