/**
 * What `import 'harmonydb/local'` provides in Node.
 *
 * LOCAL5  It refuses what it refuses in a browser, so that an app's tests behave as its page does.
 *       It shares its code with the main entry, because nothing is downloaded here.
 */
import type { CollectionDefinitions, Database, NoNames, OpenOptions } from '../../src/api/local-types.ts'
import type { HarmonyError as ThrownError } from '../../src/index.ts'
import { openWith } from './open.ts'

export type * from '../../src/api/local-types.ts'
export {
  addField,
  anyOf,
  arrayRemove,
  arrayUnion,
  batchBytesMax,
  batchOpsMax,
  collection,
  convertDocument,
  convertField,
  deriveFields,
  dropField,
  type ErrorCode,
  editText,
  getManyKeysMax,
  type Issue,
  increment,
  isHarmonyError,
  keepMutators,
  keyBytesMax,
  patch,
  renameField,
  valueBytesMax,
} from '../../src/index.ts'
export { deleteDatabase, listDatabases } from './databases.ts'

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
  return openWith(undefined, given as OpenOptions, second)
}

/**
 * The type of the errors that HarmonyDB throws. Recognise them with `isHarmonyError`, because
 * `instanceof` fails across workers and copies of the package.
 * @interface
 */
export type HarmonyError = ThrownError
