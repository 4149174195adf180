/**
 * `import 'harmonydb/local'` in a browser: a store, without the code of rooms, guests and servers.
 * Importing it has no side effects; `openDatabase` loads the rest.
 *
 * LOCAL1  All that works on one device works here, on the same stored data as with the main entry.
 */
import type { CollectionDefinitions, Database, NoNames, OpenOptions } from '../../../src/api/local-types.ts'
import type { HarmonyError as ThrownError } from '../../../src/base/errors.ts'
import { loadPart } from '../../../src/kv/database/layers/load-part.ts'
import { type EntryScripts, openWith } from './open-on-demand.ts'

export type * from '../../../src/api/local-types.ts'
export { collection } from '../../../src/app/collections/define.ts'
export {
  addField,
  convertDocument,
  convertField,
  deriveFields,
  dropField,
  keepMutators,
  renameField,
} from '../../../src/app/collections/migrations/define.ts'
export { arrayRemove, arrayUnion, editText, increment, patch } from '../../../src/app/collections/operators.ts'
export { anyOf } from '../../../src/app/collections/query/any-of.ts'
export { type ErrorCode, type Issue, isHarmonyError } from '../../../src/base/errors.ts'
export {
  batchBytesMax,
  batchOpsMax,
  getManyKeysMax,
  keyBytesMax,
  valueBytesMax,
} from '../../../src/kv/options/limits.ts'
export { deleteDatabase, listDatabases } from './open-on-demand.ts'

const scripts: EntryScripts = {
  worker: () => loadPart(() => import('./inlined-store.ts'), 'workerScript'),
  async core() {
    const { assembleCore, portTo } = await loadPart(() => import('../worker/assemble-core.ts'), 'assembleCore')
    return { openBrowserCore: assembleCore, portTo }
  },
}

/**
 * Opens a database that stays on this device, and creates it if it does not exist. In a browser,
 * all tabs of your origin share it. In Node, it is stored in the directory `./<name>.harmony` by
 * default. Pass a name, or {@link OpenOptions}. To share it with other devices later, import this
 * function from `harmonydb`: the stored data are the same.
 * @throws HarmonyError VALIDATION (also if the database has been in a room), LOCKED (in Node,
 *   another process has it open), UNAUTHORIZED (such as a wrong `encryptionKey`), CORRUPT, QUOTA,
 *   STORAGE_LOST, VERSION_MISMATCH, TIMEOUT (a script could not be loaded, or the browser does not
 *   answer).
 * @example
 * ```ts
 * import { openDatabase } from 'harmonydb/local'
 *
 * const db = await openDatabase('notes')
 * await db.put('greeting', 'Hello')
 * console.log(await db.get('greeting')) // Hello
 * ```
 */
export function openDatabase<const C extends CollectionDefinitions = NoNames, M = NoNames, Results = unknown>(
  nameOrOptions: string | OpenOptions<C, M, Results>,
): Promise<Database<C, M, unknown, Results>>
export function openDatabase(given: unknown, second?: unknown): Promise<unknown> {
  return openWith(scripts, given as OpenOptions, second)
}

/**
 * The type of the errors that HarmonyDB throws. Recognise them with `isHarmonyError`, because
 * `instanceof` fails across workers and copies of the package.
 * @interface
 */
export type HarmonyError = ThrownError
