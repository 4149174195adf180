/** The process that `documents.ts` starts for one turn. Its argument is the task as JSON. */
import { existsSync, mkdirSync } from 'node:fs'
import { pathToFileURL } from 'node:url'
import type * as harmonydb from '../../platform/node/entry.ts'
import { openHarmonyNotes } from './app/harmonydb.ts'
import type { Note, Notes } from './app/notes.ts'
import { isOffline } from './app/offline.ts'
import type { Times } from './app/passes.ts'
import { noteSchema } from './app/schema.ts'
import { createNotes, notesOf, rowOf, statements } from './app/sql.ts'
import { runWork } from './app/work.ts'
import { openSqliteFile } from './stores/peers.ts'
import { NotInstalled, type OpenedFrom } from './stores/store.ts'

export interface DocumentsTask extends OpenedFrom {
  readonly engine: string
  readonly cases: readonly string[]
  readonly records: number
}
export type DocumentsEnding = { readonly times: Times } | { readonly message: string; readonly notInstalled: boolean }

/** In Node, the calls of a case in the suite `app` would take only a few milliseconds. */
const passesMax = 18

async function openHarmony({ modulePath, dir, engine }: DocumentsTask): Promise<Notes & { close(): unknown }> {
  if (!existsSync(modulePath)) throw new NotInstalled(`${modulePath} does not exist; run npm run build`)
  return openHarmonyNotes((await import(pathToFileURL(modulePath).href)) as typeof harmonydb, {
    storage: { dir },
    offline: isOffline(engine),
  })
}

/** Like HarmonyDB, it validates each note that it inserts, and none that it reads. */
function openSqlite(from: OpenedFrom): Notes & { close(): unknown } {
  const db = openSqliteFile(from)
  db.exec(createNotes)
  const adding = db.prepare(statements.insert)
  const insert = (note: Note): unknown => adding.run(...rowOf(noteSchema.parse(note)))
  const query = (sql: string) => {
    const statement = db.prepare(sql).pluck()
    return (...values: unknown[]): unknown[] => statement.all(...values)
  }
  const [get, all, page, count] = [statements.get, statements.all, statements.page, statements.count].map(query)
  const [search, firstByTitle] = [statements.search, statements.firstByTitle].map(query)
  const renaming = db.prepare(statements.rename)
  const notMeasured = (): never => {
    throw new Error('the suite documents does not have this case')
  }
  return {
    insertAll: db.transaction((notes: readonly Note[]) => notes.forEach(insert)),
    insert,
    get: id => notesOf(get!(id))[0],
    all: () => notesOf(all!()),
    page: list => notesOf(page!(list)),
    count: () => Number(count!()[0]),
    rename: (id, title) => renaming.run(title, id),
    search: text => notesOf(search!(text)),
    firstByTitle: () => notesOf(firstByTitle!()),
    countBefore: notMeasured,
    followNewest: notMeasured,
    close: () => db.close(),
  }
}

async function run(task: DocumentsTask): Promise<DocumentsEnding> {
  try {
    mkdirSync(task.dir, { recursive: true })
    const notes = await (task.engine === 'better-sqlite3' ? openSqlite(task) : openHarmony(task))
    // A trial with few notes stays short.
    const passes = Math.min(passesMax, 1 + Math.ceil(task.records / 1000))
    const { times } = await runWork(notes, task.records, task.cases, passes)
    await notes.close()
    return { times }
  } catch (error) {
    if (error instanceof NotInstalled) return { message: error.message, notInstalled: true }
    return { message: (error instanceof Error && error.stack) || String(error), notInstalled: false }
  }
}

// Native modules may keep the process alive.
process.send!(await run(JSON.parse(process.argv[2] ?? '') as DocumentsTask), () => process.exit())
