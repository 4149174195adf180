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
  /** The databases are of `harmonydb/local`, which refuses the calls of rooms (LOCAL3). */
  readonly isLocal?: boolean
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

/** A database with more keys is not emptied. */
const keysMax = 500

/**
 * Starting a worker takes ten times as long as most rules. So a database that a test leaves in good
 * order is emptied and used again.
 */
export function reused(opening: () => Promise<Database>): Opening & { close(): Promise<unknown> } {
  const idle: Database[] = []
  const takeBack = async (db: Database): Promise<boolean> => {
    try {
      if (db.status().transactions.active > 0 || (await db.prepared.list()).length > 0) return false
      const entries = await db.scan({}, { limit: keysMax }).toArray()
      if (entries.length === keysMax) return false
      if (entries.length > 0) await db.batch(entries.map(({ key }) => ({ type: 'delete', key })))
    } catch {
      return false // The test has closed it.
    }
    idle.push(db)
    return true
  }
  return Object.assign(async (unused: boolean) => (unused ? undefined : idle.pop()) ?? opening(), {
    takeBack,
    close: () => Promise.all(idle.map(db => db.close())),
  })
}
