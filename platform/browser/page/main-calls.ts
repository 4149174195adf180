/** `openDatabase` and `openRoom` of the main entry, which load the code of rooms and guests too. */

import type {
  CallsOf,
  CollectionDefinitions,
  Database,
  DatabaseOf,
  NoNames,
  OpenedWith,
  OpenOptions,
  RoomOptions,
  TypeOfRules,
  UntypedCalls,
} from '../../../src/api/types.ts'
import { loadPart } from '../../../src/kv/database/layers/load-part.ts'
import { inOrder } from './call-order.ts'
import { withRooms } from './launch.ts'
import {
  deleteDatabase,
  type EntryScripts,
  hasDrafts,
  isClient,
  loadOpening,
  openInTurn,
  openWith,
  requestHashing,
} from './open-on-demand.ts'
import { Opening } from './opening.ts'

const scripts: EntryScripts = {
  async worker() {
    const [store, rooms] = await Promise.all([
      loadPart(() => import('./inlined-store.ts'), 'workerScript'),
      loadPart(() => import('./inlined-rooms.ts'), 'workerScript'),
    ])
    return { workerScript: withRooms(store.workerScript, rooms.workerScript) }
  },
  core: () => loadPart(() => import('../worker/open-core.ts'), 'openBrowserCore'),
  rooms(options) {
    const loading = loadPart(() => import('./with-rooms.ts'), 'pageRooms')
    const [drafts, client] = [hasDrafts(options), isClient(options)]
    void Promise.allSettled([
      client && import('./guest.ts'),
      client && drafts && import('./guest-drafts.ts'),
      drafts && import('../../../src/app/drafts/record/room-checks.ts'),
      (client || drafts) && requestHashing(),
    ])
    return loading
  },
}

/**
 * Opens a database, and creates it if it does not exist. In a browser, all tabs of your origin
 * share it. In Node, it is stored in the directory `./<name>.harmony` by default. Pass a name, or
 * {@link OpenOptions}.
 * @throws HarmonyError VALIDATION, LOCKED (in Node, another process has it open), UNAUTHORIZED
 *   (such as a wrong `encryptionKey`), CORRUPT, QUOTA, STORAGE_LOST, VERSION_MISMATCH, TIMEOUT (a
 *   script could not be loaded, or the browser does not answer).
 * @example
 * ```ts
 * import { openDatabase } from 'harmonydb'
 *
 * const db = await openDatabase('notes')
 * await db.put('greeting', 'Hello')
 * console.log(await db.get('greeting')) // Hello
 * ```
 */
export function openDatabase<const C extends CollectionDefinitions = NoNames, M = NoNames, Results = unknown>(
  nameOrOptions: string | OpenOptions<C, M, Results>,
): Promise<Database<C, M, UntypedCalls, Results>>
/** Opens a room on your server, with the types of its rules: `openDatabase<typeof rules>(…)`. */
export function openDatabase<R extends TypeOfRules = never>(...given: OpenedWith<R>): Promise<DatabaseOf<R>>
export function openDatabase(given: unknown, second?: unknown): Promise<unknown> {
  return openWith(scripts, given as OpenOptions, second)
}

/** Opens or creates a room, with the types of `db.call` and `db.collections` from its rules. */
export function openRoom<
  R extends TypeOfRules,
  const C extends CollectionDefinitions = NoNames,
  M = NoNames,
  Results = unknown,
>(
  options: RoomOptions<C, M, Results> & { rules: R & { readonly collections?: C } },
): Promise<Database<C, M, CallsOf<R>, Results> & { readonly name: string }>
/**
 * Opens the room that `link` leads to, and joins it in the background. Without a link, it creates a
 * room, whose link `db.cluster.share()` returns. The database commits nothing outside its room.
 * @returns This device's database of the room. Its `name` is for `deleteDatabase`.
 * @throws The errors of `openDatabase`. For a new room also VALIDATION (`witness` is missing), what
 *   `create` throws, and with `witness: true`: TIMEOUT (it cannot be reached), FORBIDDEN, QUOTA,
 *   VALIDATION (the server has none). Nothing stays stored then.
 * @example
 * ```ts
 * import { openRoom } from 'harmonydb'
 *
 * const via = 'wss://app.example/signal'
 * const db = await openRoom({ via, witness: false, create: tx => tx.put('seats', 40) })
 * console.log((await db.cluster.share()).startsWith('hl1_')) // true
 * await db.close()
 * ```
 */
export function openRoom<const C extends CollectionDefinitions = NoNames, M = NoNames, Results = unknown>(
  options: RoomOptions<C, M, Results>,
): Promise<Database<C, M, UntypedCalls, Results> & { readonly name: string }>
export async function openRoom(given: unknown, second?: unknown): Promise<unknown> {
  // The name is known only once this part has arrived, so the other scripts are requested with it.
  const options: OpenOptions = Object(given)
  if ((options.worker ?? 'auto') === 'auto') scripts.worker().catch(() => {})
  loadOpening(scripts, options).catch(() => {})
  // It keeps its order with all deletions, as a listing does, because it has no name yet.
  return inOrder({ type: 'list' }, async letPass => {
    const part = await new Opening().run(() => loadPart(() => import('./rooms.ts'), 'openRoomInPage'))
    const open = (named: OpenOptions) => openInTurn(scripts, named, undefined, letPass)
    return part.openRoomInPage({ open, remove: deleteDatabase }, given as RoomOptions, second)
  })
}
