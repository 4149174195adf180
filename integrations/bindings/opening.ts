/** A database that is open as long as a component shows it, as a value with listeners. */
import type { DatabaseEvent } from '../../src/api/types.ts'
import { deletionEndOf } from '../../src/kv/database/deletion-end.ts'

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

export interface Closable {
  close(): Promise<void>
}

export interface OpeningStore<D> {
  readonly current: () => Opening<D>
  /** Opens the database. The returned function closes it. There is one listener at a time. */
  readonly subscribe: (listener: () => void) => () => void
}

const opening = { state: 'opening' } as const
const retryMs = 2000

export function openingOf<D extends Closable>(open: Opener<D>): OpeningStore<D> {
  let current: Opening<D> = opening
  return {
    current: () => current,
    subscribe(listener) {
      let end = (): void => {}
      const show = (next: Opening<D>): void => {
        current = next
        listener()
      }
      const reopen = (): void => {
        end()
        end = keepOpen(open, show, reopen)
        show(opening)
      }
      reopen()
      return () => {
        end()
        current = opening
      }
    },
  }
}

/** Returns the function that ends it, after which it shows nothing more. */
function keepOpen<D extends Closable>(open: Opener<D>, show: (next: Opening<D>) => void, reopen: () => void) {
  /** `final`: it has shown a state that only another opening leaves. */
  let phase: 'running' | 'final' | 'ended' = 'running'
  let db: D | undefined
  const finish = (last: Opening<D>): void => {
    if (phase !== 'running') return
    phase = 'final'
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
  const close = (): void => void db?.close().catch(() => {})
  const attempt = async (): Promise<void> => {
    if (phase !== 'running') return
    try {
      db = await open(onEvent)
    } catch (thrown) {
      const failed = { state: 'failed', error: thrown as HarmonyError, reopen } as const
      if (phase !== 'running' || failed.error?.retryable !== true) return finish(failed)
      setTimeout(attempt, retryMs)
      return show(failed)
    }
    if (phase === 'running') show({ state: 'open', db })
    else close()
  }
  // React's strict mode subscribes, ends that, and subscribes again, all in one turn.
  queueMicrotask(attempt)
  return (): void => {
    phase = 'ended'
    close()
  }
}
