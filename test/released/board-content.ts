/**
 * What the application of `board.ts` has stored. One build writes it, and another one compares and
 * continues it. Functions that compare return what is wrong.
 */
import type { Board } from './board.ts'
import { Findings } from './findings.ts'

type Data = Omit<Board, 'mutate'>

const farMs = Date.UTC(2200, 0)
/** Longer than a page. */
const pixels = 'pixel '.repeat(4000)
const photo = () => new File([pixels], 'café.png', { type: 'image/png', lastModified: 7 })
const card = (list: string, name: string) => ({ id: `${list} ${name}`, title: `${list} ${name}`, list, price: 1 })

export async function until(what: string, isSo: () => unknown): Promise<void> {
  for (const endMs = performance.now() + 60_000; !(await isSo()); await new Promise(done => setTimeout(done, 20)))
    if (performance.now() > endMs) throw new Error(`not within a minute: ${what}`)
}

export async function fillBoard(db: Data): Promise<void> {
  const { cards } = db.collections
  await cards.insert({ id: 'a', title: 'Café with oat milk', list: 'shop', price: 3, grams: 200, photo: photo() })
  await cards.insert({ id: 'b', title: 'Tea', list: 'other', price: 2, grams: 30 })
  await cards.insert({ id: 'c', title: 'Sour milk', list: 'shop', price: 1 })
  await cards.update('b', { title: 'Milky tea', list: 'shop' })
  await cards.delete('c')
  await db.put('blob', new Blob(['bytes'], { type: 'text/plain' }))
  await db.add('stock', 5)
  await db.transaction(tx => {
    tx.schedule('log', { list: 'timers', text: 'job' }, { id: 'job', atMs: farMs })
    tx.schedule('mail', { list: 'timers', text: 'action' }, { id: 'action', atMs: farMs + 1 })
  })
}

const search = async (db: Data, match: string): Promise<string[]> =>
  (await db.collections.cards.find({ index: 'text', match })).map(({ id }) => id)

const totalsOf = ({ collections: { cards } }: Data, list: string) =>
  Promise.all([cards.total('count', [list]), cards.total('weight', [list])])

/** Only reads, and only what a member of a host may read. */
export async function boardDifferences(db: Data): Promise<string[]> {
  const found = new Findings()
  const { cards } = db.collections
  found.compare('the totals', [await totalsOf(db, 'shop'), await totalsOf(db, 'other')].flat(), [2, 230, 0, 0])
  found.compare('by a word', await search(db, 'MILK'), ['a', 'b'])
  found.compare('by two words', await search(db, 'cafe oa'), ['a'])
  found.compare('without case', await cards.count({ index: 'title', eq: ['milky TEA'] }), 1)
  const file = (await cards.get('a'))?.photo as File | undefined
  found.compare('the file', [file?.name, file?.type, file?.lastModified], ['café.png', 'image/png', 7])
  found.compare('its bytes', await file?.text(), pixels)
  const blob = await db.get<Blob>('blob')
  found.compare('the Blob', [blob?.type, await blob?.text()], ['text/plain', 'bytes'])
  found.compare('the stock', await db.get('stock'), 5)
  return found.lines
}

/** Changes the stored documents, whose indexes, totals and bounds must follow. */
export async function changeBoard(db: Data): Promise<string[]> {
  const found = new Findings()
  const { cards } = db.collections
  await found.fails('a taken title', cards.insert({ ...card('shop', 'twin'), title: 'MILKY TEA' }), 'UNIQUE')
  for (const name of ['third', 'fourth']) await cards.insert(card('shop', name))
  await found.fails('a fifth card', cards.insert(card('shop', 'fifth')), 'BOUND')
  await cards.update('a', { title: 'Espresso', grams: 10 })
  await cards.delete('b')
  found.compare('the changed totals', await totalsOf(db, 'shop'), [3, 12])
  found.compare('the changed words', [await search(db, 'milk'), await search(db, 'espr')], [[], ['a']])
  found.compare('the file after an update', await (await cards.get('a'))?.photo?.text(), pixels)
  found.compare('the changed stock', (await db.add('stock', -1)).value, 4)
  return found.lines
}

/** Compares everything, changes it, and runs the timers. */
export async function continueBoard(db: Data): Promise<string[]> {
  const found = new Findings()
  found.lines.push(...(await boardDifferences(db)), ...(await changeBoard(db)))
  const timers = await db.timers.list()
  found.compare(
    'the timers',
    timers.flatMap(({ id, atMs }) => [id, atMs]),
    ['job', farMs, 'action', farMs + 1],
  )
  for (const { id } of timers) await db.timers.retry(id)
  await until('the timers have run', async () => (await db.timers.list()).length === 0)
  found.compare('the job', await db.get(['log', 'timers']), ['job'])
  found.compare('the action', await db.get(['mailed', 'timers']), 'action')
  return found.lines
}

/** Commits the cards that `leaveEdits` changes, and leaves a refused draft. */
export async function decideEdits(db: Board, list: string): Promise<void> {
  for (const name of ['deleted', 'replaced', 'updated']) db.draft.cards.insert(card(list, name))
  db.draft.cards.insert({ ...card(list, 'updated'), id: 'twin' })
  await db.mutate.log({ list, text: 'sent' }).committed
}

/** Makes a draft of each kind. */
export async function leaveEdits(db: Board, list: string): Promise<void> {
  const { cards } = db.draft
  cards.delete(`${list} deleted`)
  cards.insert({ ...card(list, 'inserted'), photo: new Blob(['drawn']) })
  cards.update(`${list} inserted`, { grams: 20 })
  cards.put({ ...card(list, 'replaced'), price: 2 })
  cards.update(`${list} updated`, { isPrivate: true })
  cards.update(`${list} updated`, { price: 6 })
  await db.mutate.log({ list, text: 'waited' }).kept
}

type Card = Awaited<ReturnType<Board['collections']['cards']['find']>>[number] & { readonly cents?: number }

async function compareEdits(
  found: Findings,
  db: Board,
  list: string,
  cards: readonly Card[],
  isPriceRefused = false,
): Promise<void> {
  const rowOf = async ({ id, price, cents = price * 100, grams, isPrivate, photo }: Card) =>
    [id, cents, grams, isPrivate, await photo?.text()].join()
  found.compare('the cards', await Promise.all(cards.map(rowOf)), [
    `${list} inserted,100,20,false,drawn`,
    `${list} replaced,200,1,false,`,
    `${list} updated,${isPriceRefused ? 100 : 600},1,true,`,
  ])
  const refused = db.drafts.current?.filter(({ state }) => state === 'refused')
  found.compare(
    'the refused drafts',
    refused?.map(({ mutator, code }) => `${mutator}: ${code}`),
    ['draft.cards.insert: UNIQUE', ...(isPriceRefused ? ['draft.cards.update: VALIDATION'] : [])],
  )
}

/** After `leaveEdits`, without a quorum: the drafts wait, and live results show them. */
export async function waitingDifferences(db: Board, list: string): Promise<string[]> {
  const found = new Findings()
  await compareEdits(found, db, list, await db.collections.cards.live({ index: 'list', eq: [list] }).ready)
  found.compare('the waiting drafts', db.drafts.current?.filter(({ state }) => state !== 'refused').length, 7)
  return found.lines
}

/** After `leaveEdits`: each draft takes effect once, and before a new one. Takes both schemas. */
export async function sentDifferences(db: Board, list: string, isPriceRefused = false): Promise<string[]> {
  const found = new Findings()
  await db.mutate.log({ list, text: 'new' }).committed
  await compareEdits(found, db, list, await db.collections.cards.find({ index: 'list', eq: [list] }), isPriceRefused)
  found.compare('the log', await db.get(['log', list]), ['sent', 'waited', 'new'])
  found.compare('the totals of the list', await totalsOf(db, list), [3, 22])
  return found.lines
}
