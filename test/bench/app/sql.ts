/**
 * The notes in SQLite, for sqlite-wasm and better-sqlite3. A row has the whole note as JSON, and a
 * column for each field of the indexes.
 */
import { type Note, pageLength, sortedLength } from './notes.ts'

export const createNotes = `
  CREATE TABLE IF NOT EXISTS notes (id INTEGER PRIMARY KEY, list INTEGER NOT NULL, at INTEGER NOT NULL, doc TEXT NOT NULL);
  CREATE INDEX IF NOT EXISTS byList ON notes (list, at);
  CREATE INDEX IF NOT EXISTS byAt ON notes (at)`

/** Each query has one column. */
export const statements = {
  insert: 'INSERT INTO notes VALUES (?, ?, ?, ?)',
  rename: "UPDATE notes SET doc = json_set(doc, '$.title', ?) WHERE id = ?",
  get: 'SELECT doc FROM notes WHERE id = ?',
  all: 'SELECT doc FROM notes ORDER BY id',
  page: `SELECT doc FROM notes WHERE list = ? ORDER BY at LIMIT ${pageLength}`,
  firstByTitle: `SELECT doc FROM notes ORDER BY doc ->> 'title' LIMIT ${sortedLength}`,
  deleteBetween: 'DELETE FROM notes WHERE at >= ? AND at < ?',
  count: 'SELECT count(*) FROM notes',
  countBefore: 'SELECT count(*) FROM notes WHERE at < ?',
  search: "SELECT doc FROM notes WHERE instr(doc ->> 'title', ?) > 0",
  newest: `SELECT doc FROM notes ORDER BY at DESC LIMIT ${pageLength}`,
} as const
export type StatementName = keyof typeof statements

export const rowOf = (note: Note): unknown[] => [note.id, note.list, note.at, JSON.stringify(note)]
export const notesOf = (column: readonly unknown[]): Note[] => column.map(doc => JSON.parse(doc as string) as Note)
