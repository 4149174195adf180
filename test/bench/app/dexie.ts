/** The notes in Dexie, with strict durability. They are not validated. */
import { type Note, type Notes, pageLength, sortedLength } from './notes.ts'

/** The part of Dexie that is used here. */
interface Selection {
  limit(count: number): Selection
  reverse(): Selection
  toArray(): PromiseLike<Note[]>
  sortBy(field: string): PromiseLike<Note[]>
  delete(): PromiseLike<unknown>
  count(): PromiseLike<number>
}
interface Table extends Selection {
  add(note: Note): PromiseLike<unknown>
  bulkAdd(notes: readonly Note[]): PromiseLike<unknown>
  update(id: number, changes: Partial<Note>): PromiseLike<unknown>
  get(id: number): PromiseLike<Note | undefined>
  where(index: string): { between(from: unknown, to: unknown): Selection; below(value: unknown): Selection }
  filter(test: (note: Note) => boolean): Selection
  toCollection(): Selection
  orderBy(index: string): Selection
}
interface Database {
  version(number: number): { stores(schema: Readonly<Record<string, string>>): void }
  open(): PromiseLike<unknown>
  table(name: string): Table
}
interface Package {
  readonly Dexie: new (name: string, options: { chromeTransactionDurability: 'strict' }) => Database
  liveQuery<T>(query: () => PromiseLike<T>): { subscribe(onResult: (result: T) => void): { unsubscribe(): void } }
}

export async function openDexieNotes({ Dexie, liveQuery }: Package): Promise<Notes> {
  const db = new Dexie('app', { chromeTransactionDurability: 'strict' })
  db.version(1).stores({ notes: 'id,[list+at],at' })
  await db.open()
  const notes = db.table('notes')
  return {
    insertAll: all => notes.bulkAdd(all),
    insert: note => notes.add(note),
    rename: (id, title) => notes.update(id, { title }),
    get: id => notes.get(id),
    all: () => notes.toArray(),
    page: list => notes.where('[list+at]').between([list, -Infinity], [list, Infinity]).limit(pageLength).toArray(),
    firstByTitle: async () => (await notes.toCollection().sortBy('title')).slice(0, sortedLength),
    deleteBetween: (from, to) => notes.where('at').between(from, to).delete(),
    count: () => notes.count(),
    countBefore: at => notes.where('at').below(at).count(),
    search: text => notes.filter(note => note.title.includes(text)).toArray(),
    followNewest(onNotes) {
      const following = liveQuery(() => notes.orderBy('at').reverse().limit(pageLength).toArray()).subscribe(onNotes)
      return () => following.unsubscribe()
    },
  }
}
