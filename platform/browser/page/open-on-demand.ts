/**
 * The calls as pages import them. Everything else is loaded by the first call, so that importing
 * the package costs a page next to nothing.
 */

import type {
  CollectionDefinitions,
  Database,
  DatabaseInfo,
  DatabaseOf,
  DeleteOptions,
  ListOptions,
  NoNames,
  OpenedWith,
  OpenOptions,
  TypeOfRules,
} from '../../../src/api/types.ts'
import { loadPart } from '../../../src/database/load-part.ts'
import { holderLockName } from '../tabs/names.ts'
import { inOrder } from './call-order.ts'
import { EarlyWorker } from './launch.ts'
import { Opening } from './opening.ts'

/**
 * Opens the database with this name, or creates it. All tabs of this origin share it.
 * @throws HarmonyError VALIDATION, UNAUTHORIZED, LOCKED, CORRUPT, QUOTA, STORAGE_LOST,
 *   VERSION_MISMATCH, TIMEOUT (a script could not be loaded, or the browser does not answer).
 */
export function openDatabase<const C extends CollectionDefinitions = NoNames, M = NoNames>(
  nameOrOptions: string | OpenOptions<C, M>,
): Promise<Database<C, M>>
/** Opens a room with the calls and collections of its rules: `openDatabase<typeof rules>(…)`. */
export function openDatabase<R extends TypeOfRules = never>(...given: OpenedWith<R>): Promise<DatabaseOf<R>>
export function openDatabase(given: unknown, _?: unknown): Promise<unknown> {
  return openWith(given as OpenOptions, 'shared')
}

/**
 * As `openDatabase`, with `tabs: 'separate'` as the default: each tab gets a durable copy of its
 * own, which is not shared until it joins a room.
 */
export function open<const C extends CollectionDefinitions = NoNames, M = NoNames>(
  nameOrOptions: string | OpenOptions<C, M>,
): Promise<Database<C, M>>
/** Opens a room with the calls and collections of its rules: `open<typeof rules>(…)`. */
export function open<R extends TypeOfRules = never>(...given: OpenedWith<R>): Promise<DatabaseOf<R>>
export function open(given: unknown, _?: unknown): Promise<unknown> {
  return openWith(given as OpenOptions, 'separate')
}

/**
 * Ends the database in all tabs, leaves its room if a tab is in one, and removes all that it
 * stores.
 * @throws HarmonyError VALIDATION, STORAGE_LOST, TIMEOUT, LOCKED (a frozen tab, or one with an
 *   older version of HarmonyDB, has it open).
 */
export function deleteDatabase(nameOrOptions: string | DeleteOptions): Promise<void>
export async function deleteDatabase(...given: [string | DeleteOptions]): Promise<void> {
  const { name } = optionsIn(given[0])
  return inOrder({ type: 'delete', name }, async () => (await loadStored()).deleteStored(...given))
}

/**
 * The databases of this origin, sorted by name.
 * @throws HarmonyError VALIDATION, STORAGE_LOST, TIMEOUT.
 */
export function listDatabases(options?: ListOptions): Promise<DatabaseInfo[]> {
  return inOrder({ type: 'list' }, async () => (await loadStored()).listStored(options))
}

const loadStored = () => new Opening().run(() => loadPart(() => import('./stored-databases.ts'), 'listStored'))

/** The order of the scripts is not worth more. A prerendered page gets no answer about locks. */
const locksWaitMs = 50

async function openWith<C extends CollectionDefinitions, M>(
  nameOrOptions: string | OpenOptions<C, M>,
  tabs: 'shared' | 'separate',
): Promise<Database<C, M>> {
  const options = optionsIn(nameOrOptions)
  const early = new EarlyWorker()
  return inOrder({ type: 'open', name: options.name }, async letPass => {
    const page = await new Opening().run(async () => {
      // All scripts are requested together, the worker's first. The step that needs one of them
      // reports its failure.
      const requesting = runsOwnWorker(options, tabs).then(runs => {
        if (runs && options.worker instanceof URL) early.start(options.worker)
        else if (runs) import('./inlined-worker.ts').then(part => early.start(part.workerScript)).catch(() => {})
      })
      await Promise.race([requesting.catch(() => {}), new Promise(resolve => setTimeout(resolve, locksWaitMs))])
      if (options.collections) import('../../../src/collections/layer.ts').catch(() => {})
      if (options.collections ?? options.mutators) import('../../../src/live/live-page.ts').catch(() => {})
      return loadPart(() => import('./open.ts'), 'openInPage')
    })
    const db = await page.openInPage(nameOrOptions, tabs, early, letPass)
    // A log-out must also work when the network is gone.
    if (tabs === 'shared') loadStored().catch(() => {})
    return db
  }).finally(() => early.end())
}

/** They are checked later. */
const optionsIn = (given: unknown): OpenOptions => (typeof given === 'string' ? { name: given } : Object(given))

/** Whether the call will probably run the package's own worker. A client runs none. */
async function runsOwnWorker(options: OpenOptions, tabsDefault: OpenOptions['tabs']): Promise<boolean> {
  const { name, worker = 'auto', cluster, storage, tabs = tabsDefault } = options
  if (worker !== 'auto' && !(worker instanceof URL)) return false
  if ('guest' in Object(cluster) || 'host' in Object(cluster)) return false
  if (tabs !== 'shared' || storage === 'memory') return true
  const { held = [] } = await navigator.locks.query()
  return !held.some(lock => lock.name === holderLockName(name))
}
