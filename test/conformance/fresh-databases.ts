/** The databases that the tests of a suite open, to be closed after each of them. */
import type { Database } from '../../src/api/types.ts'

export interface Opening {
  /** Opens an empty database. `unused`: one whose counters begin at zero. */
  (unused: boolean): Promise<Database>
  /**
   * Takes a database back for a later test, instead of having it closed. False: it cannot be used
   * again.
   */
  readonly takeBack?: (db: Database) => Promise<boolean>
}

export function freshDatabases(open: Opening): {
  /** With these values. See `Opening` for `unused`. */
  readonly fresh: (values?: Readonly<Record<string, unknown>>, unused?: boolean) => Promise<Database>
  readonly closeAll: () => Promise<void>
} {
  const opened: Database[] = []
  return {
    async fresh(values = {}, unused = false) {
      const db = await open(unused)
      opened.push(db)
      for (const [key, value] of Object.entries(values)) await db.put(key, value)
      return db
    },
    async closeAll() {
      const end = async (db: Database) => {
        if ((await open.takeBack?.(db)) !== true) await db.close()
      }
      await Promise.all(opened.splice(0).map(end))
    },
  }
}
