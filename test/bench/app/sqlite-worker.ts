/**
 * The worker of sqlite-wasm: VFS opfs-sahpool, WAL in exclusive locking mode, synchronous FULL, and
 * statements that are prepared once.
 */
import { createNotes, type StatementName, statements } from './sql.ts'

/** The statement runs once for each list of values, all in one transaction. */
export interface SqlRequest {
  readonly name: StatementName
  readonly values: readonly (readonly unknown[])[]
}
export type SqlAnswer = { readonly column: readonly unknown[] } | { readonly error: string }

/** The part of sqlite-wasm that is used here. */
interface Statement {
  bind(values: readonly unknown[]): Statement
  step(): boolean
  get(column: number): unknown
  reset(): Statement
}
interface Database {
  exec(sql: string): unknown
  selectValue(sql: string): unknown
  prepare(sql: string): Statement
  transaction(run: () => void): void
}
interface Sqlite {
  installOpfsSAHPoolVfs(options: object): Promise<{ readonly OpfsSAHPoolDb: new (path: string) => Database }>
}

async function openDatabase(loadSqlite: () => Promise<Sqlite>): Promise<Database> {
  // After a reload, the previous page's worker may still have the files. The lock ends with it.
  const locked = new Promise(resolve => void navigator.locks.request('notes', () => new Promise(() => resolve(true))))
  const [sqlite] = await Promise.all([loadSqlite(), locked])
  const db = new (await sqlite.installOpfsSAHPoolVfs({})).OpfsSAHPoolDb('/notes')
  db.exec('PRAGMA locking_mode = EXCLUSIVE; PRAGMA synchronous = FULL')
  const mode = db.selectValue('PRAGMA journal_mode = WAL')
  if (mode !== 'wal') throw new Error(`sqlite-wasm uses the journal mode ${mode} instead of wal`)
  db.exec(createNotes)
  return db
}

/** Answers requests in their order. */
export function serveSqlite(loadSqlite: () => Promise<Sqlite>): void {
  const opening = openDatabase(loadSqlite)
  const prepared: Partial<Record<StatementName, Statement>> = {}
  const execute = (db: Database, { name, values }: SqlRequest): unknown[] => {
    prepared[name] ??= db.prepare(statements[name])
    const statement = prepared[name]
    const column: unknown[] = []
    const runAll = (): void => {
      for (const some of values) {
        if (some.length > 0) statement.bind(some)
        while (statement.step()) column.push(statement.get(0))
        statement.reset()
      }
    }
    if (values.length > 1) db.transaction(runAll)
    else runAll()
    return column
  }
  const answer = (message: SqlAnswer): void => postMessage(message)
  addEventListener('message', async ({ data }) => {
    try {
      answer({ column: execute(await opening, data as SqlRequest) })
    } catch (error) {
      answer({ error: String(error) })
    }
  })
}
