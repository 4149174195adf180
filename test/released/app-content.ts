/**
 * What the application of `app.ts` has stored: documents, spaces, past versions and drafts. A
 * released build writes it, and the current one compares and continues it. Functions that compare
 * return what is wrong.
 */
import type { App } from './app.ts'
import { Findings } from './findings.ts'

type AppSpace = Pick<App, 'collections'>

const staff = [
  { id: 'ada', mail: 'ada@example.com', team: 'red', skills: ['math', 'tea'], joined: new Date(5), 'room.number': 7 },
  { id: 'bob', mail: 'bob@example.com', team: 'red' },
  { id: 'cleo', mail: 'cleo@example.com', team: 'blue', skills: ['tea'] },
  // Release 0.2 gives this document no entry in the index `byTeam`.
  { id: 'empty', mail: 'empty@example.com', team: 'red', skills: [] },
]
const order = { id: 1, by: 'ada', owner: 'shop', item: 'lamp' }
const annex = ['annex', 1]

const idsOf = (documents: readonly { id: unknown }[]): unknown[] => documents.map(({ id }) => id)

async function fillDocuments({ collections: { people, orders } }: AppSpace): Promise<void> {
  for (const person of staff) await people.insert({ ...person, team: 'none' })
  for (const { id, team } of staff) await people.update(id, { team })
  await people.insert({ id: 'gone', mail: 'gone@example.com', team: 'red' })
  await people.delete('gone')
  await orders.insert(order)
}

export async function fillApp(db: App): Promise<void> {
  await fillDocuments(db)
  await fillDocuments(db.space(annex))
  await db.space('dropped').put('title', 'Dropped')
  await db.space('dropped').drop()
  for (const space of [db, db.space(annex)]) {
    const { version } = await space.put('stock', 3)
    await space.put('stock', 2)
    await space.delete('stock')
    await space.put('stock', 1)
    await space.put('stocked at', version)
  }
  await db.transaction(async tx => {
    tx.put('moved', 'from')
    tx.in(db.space(annex)).put('moved', 'to')
  })
}

/** After a restart, each space elects a leader of its own. Until then its reads may fail. */
export async function untilElected(db: App): Promise<void> {
  const deadline = Date.now() + 60_000
  for (;;) {
    try {
      return void (await Promise.all([db.get('stock'), db.space(annex).get('stock')]))
    } catch (error) {
      if (!(error as { retryable?: boolean }).retryable || Date.now() > deadline) throw error
      await new Promise(resolve => setTimeout(resolve, 50))
    }
  }
}

export async function documentDifferences({ collections: { people, orders } }: AppSpace): Promise<string[]> {
  const found = new Findings()
  const sorted = (document: object | undefined) => Object.entries(document ?? {}).sort()
  for (const person of staff) found.compare(person.id, sorted(await people.get(person.id)), sorted(person))
  found.compare('a deleted document', await people.get('gone'), undefined)
  found.compare('the order', await orders.find({ index: 'byOwner', eq: ['shop'] }), [order])
  found.compare('by mail', idsOf(await people.find({ index: 'mail', eq: ['bob@example.com'] })), ['bob'])
  found.compare('by skill', idsOf(await people.find({ index: 'skills', eq: ['tea'] })), ['ada', 'cleo'])
  found.compare('by date', idsOf(await people.find({ index: 'joined', eq: [new Date(5)] })), ['ada'])
  found.compare('by a name with a dot', idsOf(await people.find({ index: 'room', eq: [7] })), ['ada'])
  found.compare('by team and skill', idsOf(await people.find({ index: 'byTeam', eq: ['red', 'tea'] })), ['ada'])
  // Released code misses a document with an empty array; `stored-apps.test.ts` asks for it.
  const team = idsOf(await people.find({ index: 'byTeam', eq: ['red'] })).filter(id => id !== 'empty')
  found.compare('by team', team.sort(), ['ada', 'bob'])
  return found.lines
}

/** Compares all that a backup holds, too. */
export async function appDifferences(db: App): Promise<string[]> {
  const found = new Findings()
  const names = (await db.spaces()).map(({ name }) => name)
  found.compare('the spaces', names, [annex])
  found.compare('keys', await db.getMany(['stock', 'moved']), [1, 'from'])
  found.compare('keys of the space', await db.space(annex).getMany(['stock', 'moved']), [1, 'to'])
  const ofSpace = (await documentDifferences(db.space(annex))).map(line => `in the space, ${line}`)
  return [...found.lines, ...(await documentDifferences(db)), ...ofSpace]
}

export async function pastDifferences(db: App): Promise<string[]> {
  const found = new Findings()
  for (const space of [db, db.space(annex)]) {
    const changes: unknown[] = []
    for await (const { value } of space.history('stock')) changes.push(value)
    found.compare('the history of a key', changes, [1, undefined, 2, 3])
    const before = await space.at((await space.get<string>('stocked at'))!)
    found.compare('a past value', await before.get('stock'), 3)
    const drinkers = await before.collections.people.find({ index: 'skills', eq: ['tea'] })
    found.compare('past documents', idsOf(drinkers), ['ada', 'cleo'])
  }
  return found.lines
}

/** Changes the stored documents, whose constraints must still hold. */
export async function changeDocuments(db: App): Promise<string[]> {
  const found = new Findings()
  for (const { people, orders } of [db.collections, db.space(annex).collections]) {
    await found.fails('a taken id', people.insert({ id: 'ada', mail: 'other@example.com' }), 'EXISTS')
    await found.fails('a taken address', people.insert({ id: 'twin', mail: 'ada@example.com' }), 'UNIQUE')
    await found.fails('an order by a stranger', orders.insert({ ...order, id: 2, by: 'stranger' }), 'ABSENT')
    await found.fails('deleting a customer', people.delete('ada'), 'REFERENCED')
    await orders.delete(1)
    await people.delete('ada')
    await people.insert({ id: 'heir', mail: 'ada@example.com', team: 'red', skills: [] })
    await people.update('heir', { skills: ['chess'] })
    await people.update('empty', { team: 'blue', skills: ['tea'] })
    found.compare('the first team', idsOf(await people.find({ index: 'byTeam', eq: ['red'] })), ['bob', 'heir'])
    found.compare('its entries', await people.count({ index: 'byTeam', eq: ['red'] }), 2)
    found.compare('the second team', idsOf(await people.find({ index: 'byTeam', eq: ['blue'] })), ['cleo', 'empty'])
  }
  return found.lines
}

/** Commits one draft, and leaves a refused one. */
export async function decideDrafts(db: App, list: string, seat: number): Promise<void> {
  await db.mutate.note({ list, text: 'sent' }).committed
  await db.mutate.book({ seat }).committed
  await db.mutate.book({ seat }).committed.catch(() => {})
}

/** Call it while nothing can be committed. */
export async function leaveDrafts(db: App, list: string): Promise<void> {
  await db.mutate.note({ list, text: 'first' }).kept
  await db.mutate.hire({ id: list, joined: new Date(9) }).kept
  await db.mutate.note({ list, text: 'second' }).kept
  if (db.drafts.current?.filter(({ state }) => state !== 'refused').length !== 3) throw new Error('drafts were sent')
}

/** After `decideDrafts` and `leaveDrafts`: each draft takes effect once, and before a new one. */
export async function draftDifferences(db: App, list: string): Promise<string[]> {
  const found = new Findings()
  await db.mutate.note({ list, text: 'new' }).committed
  found.compare('the notes', await db.get(['notes', list]), ['sent', 'first', 'second', 'new'])
  found.compare('the argument of a draft', (await db.collections.people.get(list))?.joined, new Date(9))
  const refused = db.drafts.current?.filter(({ state }) => state === 'refused')
  const reasons = refused?.map(({ mutator, reason }) => `${mutator}: ${reason}`)
  found.compare('the refused drafts', reasons, ['book: taken'])
  return found.lines
}
