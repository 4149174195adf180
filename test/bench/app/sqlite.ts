/**
 * The notes in sqlite-wasm, called from the page with one message and one answer for each call.
 * They travel as JSON, and are not validated. A live list repeats its query after each write.
 */
import type { Note, Notes } from './notes.ts'
import { notesOf, rowOf, type StatementName } from './sql.ts'
import type { SqlAnswer, SqlRequest } from './sqlite-worker.ts'

export function openSqliteNotes(worker: Worker): Notes {
  const waiting: ((answer: SqlAnswer) => void)[] = []
  worker.onmessage = ({ data }) => waiting.shift()?.(data as SqlAnswer)
  worker.onerror = ({ message }) => waiting.shift()?.({ error: `the worker failed: ${message}` })
  const send = (request: SqlRequest): Promise<readonly unknown[]> =>
    new Promise((resolve, reject) => {
      waiting.push(answer => ('error' in answer ? reject(new Error(answer.error)) : resolve(answer.column)))
      worker.postMessage(request)
    })
  const read = (name: StatementName, ...values: unknown[]) => send({ name, values: [values] })
  let onNewest: ((notes: readonly Note[]) => void) | undefined
  const write = (name: StatementName, values: SqlRequest['values']): Promise<unknown> => {
    const written = send({ name, values })
    if (onNewest !== undefined) void read('newest').then(notesOf).then(onNewest)
    return written
  }
  return {
    insertAll: all => write('insert', all.map(rowOf)),
    insert: note => write('insert', [rowOf(note)]),
    rename: (id, title) => write('rename', [[title, id]]),
    get: async id => notesOf(await read('get', id))[0],
    all: async () => notesOf(await read('all')),
    page: async list => notesOf(await read('page', list)),
    firstByTitle: async () => notesOf(await read('firstByTitle')),
    deleteBetween: (from, to) => write('deleteBetween', [[from, to]]),
    count: async () => Number((await read('count'))[0]),
    countBefore: async at => Number((await read('countBefore', at))[0]),
    search: async text => notesOf(await read('search', text)),
    followNewest(onNotes) {
      onNewest = onNotes
      return () => (onNewest = undefined)
    },
  }
}
