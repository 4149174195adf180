/** The cases that call an open collection, in a page or in Node. Every result is checked. */
import { listCount, type Note, type Notes, noteOf, pageLength, sortedLength } from './notes.ts'
import { coldAndWarm, type Times, timePasses } from './passes.ts'

/** In the order in which they run. Reads come before the writes that change their results. */
export const workCaseNames = [
  'insert-1000',
  'longest-task',
  'get',
  'page-50',
  'count-all',
  'count-half',
  'read-all',
  'filter-all',
  'sort-20',
  'page-named',
  'page-planned',
  'insert-one',
  'update-one',
  'insert-until-live',
  'delete-1000',
] as const
type WorkCase = (typeof workCaseNames)[number]

/** They need a database with `offline`. */
export const draftCaseNames = ['drafts-5000', 'drafts-longest-task']

const batchLength = 1000
const writesPerPass = 250
/** The shortest interval that browsers keep up. */
const tickMs = 4

export function need(isRight: boolean, what: string): void {
  if (!isRight) throw new Error(`wrong result: ${what}`)
}

/** @param count How many notes the collection has at least. */
export function checkPage(page: readonly Note[], list: number, count: number): void {
  const lengthMin = Math.min(pageLength, Math.ceil((count - list) / listCount))
  need(page.length >= lengthMin && page.length <= pageLength, `a page has ${page.length} notes`)
  const isInOrder = page.every((note, i) => note.list === list && (i === 0 || page[i - 1]!.at <= note.at))
  need(isInOrder, 'a page is not in the order of its index')
}

/** Stores the notes from `from` up to `to`, in transactions of 1,000. */
export async function insertRange(notes: Notes, from: number, to: number, count: number): Promise<void> {
  for (let first = from; first < to; first += batchLength) {
    const length = Math.min(batchLength, to - first)
    await notes.insertAll(Array.from({ length }, (_, i) => noteOf(first + i, count)))
  }
}

/**
 * The longest time for which a timer could not run. That is an upper bound of the longest task.
 * The API for long tasks reports none below 50 ms, and Firefox lacks it.
 */
async function longestStallMs(work: () => Promise<void>): Promise<number> {
  let lastMs = performance.now()
  let longestMs = 0
  const tick = (): void => {
    const nowMs = performance.now()
    longestMs = Math.max(longestMs, nowMs - lastMs)
    lastMs = nowMs
  }
  const timer = setInterval(tick, tickMs)
  await work().finally(() => clearInterval(timer))
  tick()
  return longestMs
}

/** Imports into an empty collection as the guide does, while a live list shows the newest notes. */
export async function importDrafts(notes: Notes, count = 5000, atOnce = 250): Promise<Times> {
  let awaited: { readonly id: number | undefined; resolve(): void } | undefined
  const untilFirst = (id: number | undefined) => new Promise<void>(resolve => (awaited = { id, resolve }))
  const empty = untilFirst(undefined)
  const stop = notes.followNewest(newest => void (newest && newest[0]?.id === awaited!.id && awaited!.resolve()))
  await empty
  const startMs = performance.now()
  const longestMs = await longestStallMs(async () => {
    const ends: Promise<unknown>[] = [untilFirst(count - 1)]
    for (let first = 0; first < count; first += atOnce) {
      const ids = Array.from({ length: atOnce }, (_, i) => first + i)
      const drafts = ids.map(id => notes.draft!({ ...noteOf(id, count), at: id }))
      ends.push(Promise.all(drafts.map(draft => draft.committed)))
      await Promise.all(drafts.map(draft => draft.kept))
    }
    await Promise.all(ends)
  })
  const times = { 'drafts-5000': performance.now() - startMs, 'drafts-longest-task': longestMs }
  stop()
  need((await notes.count()) === count, 'the number of notes after their drafts')
  return times
}

/** The same pages in both forms. They take turns, so that neither warms the other up. */
async function timePlanning({ page, plannedPage }: Notes, count: number, passes: number): Promise<Times> {
  if (plannedPage === undefined) return {}
  const named = { read: page, ms: [] as number[] }
  const planned = { read: plannedPage, ms: [] as number[] }
  for (let pass = 0; pass < passes; pass++) {
    for (const { read, ms } of pass % 2 === 0 ? [planned, named] : [named, planned])
      ms.push(...(await timePasses(1, listCount, async list => checkPage(await read(list), list, count))))
  }
  return { ...coldAndWarm('page-named', named.ms), ...coldAndWarm('page-planned', planned.ms) }
}

/**
 * Fills an empty collection with `count` notes, and runs the chosen cases.
 * @returns Their times, and how many notes there are in the end.
 */
export async function runWork(
  notes: Notes,
  count: number,
  cases: readonly string[],
  passes = 6,
): Promise<{ times: Times; stored: number }> {
  const times: Times = {}
  const time = async (name: WorkCase, calls: number, call: (i: number) => Promise<unknown>, length = passes) => {
    if (cases.includes(name)) Object.assign(times, coldAndWarm(name, await timePasses(length, calls, call)))
  }
  const batches = Math.ceil(count / batchLength)
  const load = async (): Promise<void> => {
    const startOf = (batch: number): number => Math.min(count, batch * batchLength)
    const batchesMs = await timePasses(batches, 1, i => insertRange(notes, startOf(i), startOf(i + 1), count))
    const scaled = batchesMs.map((ms, i) => (ms * batchLength) / (startOf(i + 1) - startOf(i)))
    if (cases.includes('insert-1000')) Object.assign(times, coldAndWarm('insert-1000', scaled))
  }
  if (cases.includes('longest-task')) times['longest-task'] = await longestStallMs(load)
  else await load()

  await time('get', 1000, async i => {
    const id = (i * 31) % count
    need((await notes.get(id))?.id === id, 'get')
  })
  await time('page-50', 200, async i => checkPage(await notes.page(i % listCount), i % listCount, count))
  await time('count-all', 5, async () => need((await notes.count()) === count, 'count-all'))
  let early = 0
  for (let id = 0; id < count; id++) if (noteOf(id, count).at < count / 2) early++
  await time('count-half', 5, async () => need((await notes.countBefore(count / 2)) === early, 'count-half'))
  const last = noteOf(count - 1, count)
  await time('read-all', 1, async () => {
    const all = await notes.all()
    need(all.length === count && all.at(-1)?.body === last.body, 'read-all')
  })
  await time('filter-all', 1, async () => {
    const found = await notes.search(last.title)
    need(found.length === 1 && found[0]?.id === last.id, 'filter-all')
  })
  const { firstByTitle, deleteBetween } = notes
  if (firstByTitle !== undefined && cases.includes('sort-20')) {
    const titles = Array.from({ length: count }, (_, id) => noteOf(id, count).title)
    const first = titles.sort().slice(0, sortedLength).join()
    await time('sort-20', 1, async () =>
      need((await firstByTitle()).map(note => note.title).join() === first, 'sort-20'),
    )
  }
  if (cases.includes('page-named') || cases.includes('page-planned'))
    Object.assign(times, await timePlanning(notes, count, passes))

  let stored = count
  await time('insert-one', writesPerPass, async () => notes.insert(noteOf(stored++, count)))
  await time('update-one', writesPerPass, async i => notes.rename(i % count, `changed ${i}`))
  if (cases.includes('update-one')) {
    const i = writesPerPass * passes - 1
    need((await notes.get(i % count))?.title === `changed ${i}`, 'update-one')
  }
  if (cases.includes('insert-until-live')) {
    let onShown = (): void => {}
    const stop = notes.followNewest(newest => {
      if (newest?.[0]?.id === stored - 1) onShown()
    })
    await time('insert-until-live', 50, () => {
      const id = stored++
      const shown = new Promise<void>(resolve => (onShown = resolve))
      return Promise.all([shown, notes.insert({ ...noteOf(id, count), at: id })])
    })
    stop()
  }
  if (deleteBetween !== undefined && cases.includes('delete-1000')) {
    const calls = Math.min(passes, batches)
    stored -= await notes.countBefore(calls * batchLength)
    await time('delete-1000', 1, async i => deleteBetween(i * batchLength, (i + 1) * batchLength), calls)
  }
  need((await notes.count()) === stored, 'the number of notes after all writes')
  return { times, stored }
}
