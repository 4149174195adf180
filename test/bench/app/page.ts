/**
 * The script of the app's page. It is inlined in the HTML, and begins at once, as an app does: it
 * imports the engine's bundle, opens the database, and reads a page of notes.
 */
import type { Notes } from './notes.ts'
import { checkPage, importDrafts, insertRange, need, runWork } from './work.ts'

export interface AppBundle {
  /** @param options From the query of the page's address. */
  start(options: Readonly<Record<string, string>>): Notes | Promise<Notes>
}

const firstList = 3

async function showFirstRows() {
  const startMs = performance.now()
  const bundle = (await import(new URL('main.js', location.href).href)) as AppBundle
  const notes = await bundle.start(Object.fromEntries(new URLSearchParams(location.search)))
  const rows = await notes.page(firstList)
  return { notes, rows, ms: performance.now() - startMs }
}

const shown = showFirstRows()

/** The driver gives up a call after three minutes, and much data takes longer. */
const callMsMax = 30_000
let working: ReturnType<typeof runWork> | undefined

const app = {
  /** The time until the first rows. @param stored How many notes the database must have. */
  async firstRowsMs(stored: number): Promise<number> {
    const { notes, rows, ms } = await shown
    checkPage(rows, firstList, stored)
    need(stored === 0 ? rows.length === 0 : (await notes.get(stored - 1)) !== undefined, 'the notes after opening')
    return ms
  },
  /** The first call starts the work. Undefined: it goes on, so call again. */
  work(count: number, cases: readonly string[]) {
    working ??= shown.then(({ notes }) => runWork(notes, count, cases))
    return Promise.race([working, new Promise<undefined>(resolve => setTimeout(resolve, callMsMax))])
  },
  importDrafts: async () => importDrafts((await shown).notes),
  insertRange: async (from: number, to: number, count: number) => insertRange((await shown).notes, from, to, count),
}
Object.assign(globalThis, { app })

export type AppPage = typeof app
