/**
 * A third application, as its author wrote it for release 0.4. Its schemas generate the ids, and
 * its drafts name ids that they take from the screen.
 */
import { z } from 'zod'
import type { Database, Transaction } from '../../src/api/types.ts'
import { collection } from '../../src/app/collections/define.ts'
import type { Rules } from '../../src/hosting/sync/rules/rules.ts'
import { rules as boardRules } from './board.ts'
import { until } from './board-content.ts'

const id = z.string().default(() => crypto.randomUUID())
const layout = { key: 'id', indexes: { owner: ['owner'] } } as const

const collections = {
  lists: collection({ ...layout, schema: z.object({ id, owner: z.string(), text: z.string() }) }),
  items: collection({
    ...layout,
    schema: z.object({
      id,
      owner: z.string(),
      text: z.string(),
      list: z.string(),
      amount: z.number().default(1),
      isBought: z.boolean().default(false),
      notes: z.array(z.object({ text: z.string(), isUrgent: z.boolean().default(false) })).default([]),
    }),
    references: { list: 'lists' },
  }),
}

/** Under the key `kitchen`. A change of it makes `plan` write other documents. */
export interface Kitchen {
  readonly eaters?: number
  readonly inStock?: readonly string[]
}

interface Meal {
  readonly owner: string
  readonly name: string
  readonly needs: readonly string[]
}

const mutators = {
  async plan(tx: Transaction<typeof collections>, { owner, name, needs }: Meal) {
    const { eaters = 1, inStock = [] } = (await tx.get<Kitchen>('kitchen')) ?? {}
    const list = await tx.collections.lists.insert({ owner, text: name })
    for (const text of needs)
      if (!inStock.includes(text)) await tx.collections.items.insert({ owner, text, list: list.id, amount: eaters })
  },
  async buy(tx: Transaction<typeof collections>, id: string) {
    await tx.collections.items.update(id, { isBought: true })
  },
}

export const shop = { collections, mutators }

export type Shop = Database<typeof collections, { plan: Meal; buy: string }>

export const shopRules: Rules = {
  ...boardRules,
  collections,
  read: () => [['kitchen'], { lists: true, items: true }],
  write: { lists: { collection: 'lists', allow: () => true }, items: { collection: 'items', allow: () => true } },
  calls: {
    plan: { args: z.object({ owner: z.string(), name: z.string(), needs: z.array(z.string()) }), run: mutators.plan },
    buy: { args: z.string(), run: mutators.buy },
  },
  guests: { limits: { writesBurst: 1000, requestsBurst: 1000 } },
}

type Item = Awaited<ReturnType<Shop['collections']['items']['find']>>[number]

/** The lists and items of one user, by their texts. */
export type Rows = Readonly<Record<string, Pick<Item, 'id' | 'text'> & Partial<Item>>>

const ownedBy = (owner: string) => ({ index: 'owner', eq: [owner] }) as const

function byText(documents: readonly Rows[string][]): Rows {
  const rows = Object.fromEntries(documents.map(document => [document.text, document]))
  if (Object.keys(rows).length < documents.length)
    throw new Error(`a text is there twice: ${JSON.stringify(documents)}`)
  return rows
}

export const committedRows = async ({ collections: { lists, items } }: Shop, owner: string): Promise<Rows> =>
  byText([...(await lists.find(ownedBy(owner))), ...(await items.find(ownedBy(owner)))])

/** Keeps live results until the database closes. The returned function says what they show. */
export async function openScreen(db: Shop, owner: string): Promise<() => Rows> {
  const lists = db.collections.lists.live(ownedBy(owner))
  const items = db.collections.items.live(ownedBy(owner))
  // Offline, a guest's mutator can read only what a live result has read.
  for (const live of [lists, items, db.live(['kitchen'], state => state.get('kitchen'))]) {
    live.subscribe(() => {})
    await live.ready
  }
  return () => byText([...lists.current!, ...items.current!])
}

export const draftsOfShopping = 9

/** Makes drafts that generate ids, and drafts of each kind that name them. Returns the screen. */
export async function goShopping(db: Shop, owner: string, screen: () => Rows): Promise<Rows> {
  const { lists, items } = db.draft
  const house = lists.insert({ owner, text: 'house' }).document
  const soap = items.insert({ owner, text: 'soap', list: house.id }).document
  items.update(soap.id, { amount: 3 })
  db.mutate.plan({ owner, name: 'cake', needs: ['flour', 'eggs', 'milk', 'sugar'] })
  await until('the meal is on the screen', () => screen()['cake'] && screen()['sugar'])
  const { cake, flour, eggs, milk, sugar } = screen()
  items.delete(flour!.id)
  items.update(eggs!.id, { notes: [{ text: 'large' }] as Item['notes'] })
  db.mutate.buy(milk!.id)
  items.put({ id: sugar!.id, owner, text: 'honey', list: cake!.id })
  await items.insert({ owner, text: 'candles', list: cake!.id }).kept
  await until('all drafts are on the screen', () => screen()['candles'] && screen()['honey'])
  return screen()
}

/** What `goShopping` means, with the ids that its screen has shown. */
export function meantRows(shown: Rows, owner: string, { eaters = 1 }: Kitchen = {}): Rows {
  const row = (text: string) => ({ id: shown[text]!.id, owner, text })
  const item = (text: string, list: string, fields: Partial<Item> = {}) => ({
    ...row(text),
    ...{ list: row(list).id, amount: 1, isBought: false, notes: [] },
    ...fields,
  })
  return byText([
    row('house'),
    item('soap', 'house', { amount: 3 }),
    row('cake'),
    item('eggs', 'cake', { amount: eaters, notes: [{ text: 'large', isUrgent: false }] }),
    item('milk', 'cake', { amount: eaters, isBought: true }),
    item('honey', 'cake'),
    item('candles', 'cake'),
  ])
}

/** Waits until no draft waits. Returns those that were refused. */
export async function refusals(db: Shop): Promise<string[]> {
  await until('all drafts are decided', () => db.drafts.current?.every(({ state }) => state === 'refused'))
  return db.drafts.current!.map(({ mutator, code }) => `${mutator}: ${code}`)
}
