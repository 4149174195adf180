/** The notes in HarmonyDB, which validates each with the schema. The caller chooses the build. */
import type * as harmonydb from '../../../platform/node/entry.ts'
import { type Notes, pageLength, sortedLength } from './notes.ts'
import { noteSchema } from './schema.ts'

export async function openHarmonyNotes(
  { collection, openDatabase }: Pick<typeof harmonydb, 'collection' | 'openDatabase'>,
  {
    offline,
    ...options
  }: { readonly tabs?: 'shared'; readonly offline?: string | boolean; readonly storage?: { readonly dir: string } },
): Promise<Notes & { close(): Promise<void> }> {
  const indexes = { byList: ['list', 'at'], byAt: ['at'] } as const
  const collections = { notes: collection({ schema: noteSchema, key: 'id', indexes }) }
  const db = await openDatabase({
    tabs: 'separate',
    name: 'app',
    collections,
    ...options,
    ...(offline && { offline: true }),
  })
  const { notes } = db.collections
  const since05: Pick<Notes, 'plannedPage' | 'firstByTitle' | 'deleteBetween'> = {
    plannedPage: list => notes.find({ where: { list }, orderBy: 'at', limit: pageLength }),
    firstByTitle: () => notes.find({ orderBy: 'title', limit: sortedLength }),
    deleteBetween: (gte, lt) => notes.deleteMany({ where: { at: { gte, lt } } }),
  }
  return {
    // The build of `--other` may be that of 0.3.
    ...(notes.explain !== undefined && since05),
    insertAll: all =>
      notes.insertMany?.(all) ?? db.transaction(tx => Promise.all(all.map(note => tx.collections.notes.insert(note)))),
    insert: note => notes.insert(note),
    draft: note => db.draft.notes.insert(note),
    rename: (id, title) => notes.update(id, { title }),
    get: id => notes.get(id),
    all: () => notes.find(),
    page: list => notes.find({ index: 'byList', eq: [list], limit: pageLength }),
    count: () => notes.count(),
    countBefore: at => notes.count({ index: 'byAt', lt: at }),
    search: text => notes.find({ filter: note => note.title.includes(text) }),
    followNewest: onNotes => notes.live({ index: 'byAt', reverse: true, limit: pageLength }).subscribe(onNotes),
    close: () => db.close(),
  }
}
