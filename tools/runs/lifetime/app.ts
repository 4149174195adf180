/**
 * The simulated app: its functions, what its users type, and what it shows. It uses the public API.
 */

import type { Database, Draft, Live, Transaction } from '../../../src/api/types.ts'
import type { SeededRandom } from '../../../src/base/random.ts'
import { type CollectionDefinitions, keepMutators } from '../../../src/index.ts'
import { CardViews, cardMutators, cardsCollection, drawCardEdit } from './cards.ts'
import { diaryCollection } from './diary.ts'
import { bodyOf, essaysCollection } from './essay.ts'
import { formOf, hasItems, type Installation, itemOf, itemsCollection, lastStock, openItems, stock } from './items.ts'
import type { Aim, Item, Values } from './oracle/history.ts'
import { type Note, wrongResults } from './oracle/queries.ts'
import { shipAfterMs } from './oracle/timers.ts'
import type { Trait } from './plan.ts'
import { like, postId, postsCollection, untag, valuesOfPost } from './post.ts'
import { byQuery, drawSelection, liveQueries, type QueryWrite, writeByQuery } from './queries.ts'
import {
  type Column,
  changes,
  columnsOf,
  type Fields,
  notesAndLabels,
  photoOf,
  type Release,
  valuesOf,
  versionsOf,
} from './releases.ts'
import { drawSetting, formOfSetting, settingsCollection, valuesOfSettings } from './settings.ts'
import { numbered, type Versions } from './versions.ts'
import { vouchersCollection } from './vouchers.ts'

type CollectionName = 'notes' | 'labels' | 'items' | 'posts' | 'settings' | 'diary' | 'essays' | 'vouchers'

/** The schemas are made at run time, so the compiler cannot derive this type. */
export interface AppDatabase extends Omit<Database, 'collections' | 'draft' | 'mutate'> {
  readonly collections: Readonly<Record<CollectionName, Documents>>
  readonly draft: Readonly<Record<CollectionName, Writes<Draft>>>
  readonly mutate: Readonly<Record<keyof typeof mutators, (args: object) => Draft>>
}

interface Writes<Result> {
  insert(document: Fields): Result
  put(document: Fields): Result
  update(id: string, change: Fields): Result
  upsert(id: string, change: Fields): Result
  delete(id: string): Result
}

interface Documents extends Writes<Promise<unknown>> {
  insert(document: Fields, options?: object): Promise<unknown>
  insertMany(documents: readonly Fields[]): Promise<unknown>
  putMany(documents: readonly Fields[]): Promise<unknown>
  find(query?: object, options?: object): Promise<readonly Fields[]>
  live(query?: object): Live<readonly Fields[]>
  liveTotal(name: string): Live<number>
}

export function collectionsOf(release: Release, installation: Installation): CollectionDefinitions {
  const { traits } = installation
  const versions = versionsOf(release, traits)
  // No release changes the argument of a mutator.
  const keep = keepMutators(...Object.keys(mutators))
  return {
    ...notesAndLabels(release, versions, keep),
    ...(hasItems(traits) && { items: itemsCollection(installation, versions, keep) }),
    ...(traits.includes('operators') && { posts: postsCollection(versions, keep) }),
    ...(traits.includes('cards') && { cards: cardsCollection }),
    ...(traits.includes('upserts') && { settings: settingsCollection(release, traits, keep) }),
    ...(traits.includes('typists') && { essays: essaysCollection(versions, keep) }),
    ...(traits.includes('diaries') && { diary: diaryCollection }),
    ...(traits.includes('bills') && { vouchers: vouchersCollection(installation) }),
  } as CollectionDefinitions
}

const countUp = async (tx: Transaction, key: readonly string[]): Promise<void> =>
  tx.put(key, ((await tx.get<number>(key)) ?? 0) + 1)

export const mutators = {
  stock,
  byQuery,
  ...cardMutators,
  async book(tx: Transaction, { seat, edit }: { seat: string; edit: number }) {
    if ((await tx.get(['register', seat])) !== undefined) throw new Error('this seat is taken')
    tx.put(['register', seat], edit)
  },
  /** A second run would count 2. */
  async order(tx: Transaction, { order }: { order: string }) {
    await countUp(tx, ['register', order])
    tx.schedule('ship', { order }, { afterMs: shipAfterMs })
  },
}

export const jobsOf = (onStart: (order: string) => void) => ({
  ship(tx: Transaction, { order }: { order: string }) {
    onStart(order)
    return countUp(tx, ['shipped', order])
  },
})

/** All users edit these notes, and none deletes them. */
export const sharedNotes = ['a', 'b'] as const

export interface Typed {
  readonly text: string
  readonly writes: Values
  readonly aim?: Aim
  run(db: AppDatabase): Draft | Promise<unknown>
}

export interface Typist {
  readonly release: Release
  readonly random: SeededRandom
  /** The ids of the notes on the screen. */
  readonly ids: readonly string[]
  readonly items: readonly Item[]
  /** Undefined if the screen has no post. */
  readonly tags: readonly number[] | undefined
  readonly traits: readonly Trait[]
  readonly photoBytes: number
  /** Undefined if the screen has no cards. */
  readonly cards: { readonly isGuest: boolean } | undefined
}

const fieldsOf = (columns: readonly Column[], edit: number, id: string): Fields =>
  Object.fromEntries(columns.map(({ name, write }) => [name, write(edit, id)]))

export function wholeNote(how: 'insert' | 'put', release: Release, edit: number, id = `n${edit}`): Typed {
  const columns = columnsOf(release)
  const note = { id, ...fieldsOf(columns, edit, id) }
  return { text: `${how} ${id}`, writes: valuesOf(columns, id, note), run: db => db.draft.notes[how](note) }
}

/** One edit, so a page that shows one of its notes has to show all. */
export function manyNotes(release: Release, random: SeededRandom, edit: number): Typed {
  const how = random.pick(['insertMany', 'putMany'] as const)
  const columns = columnsOf(release)
  const ids = [`n${edit}`, `m${edit}`, ...(how === 'putMany' ? [random.pick(sharedNotes), `n${edit}`] : [])]
  const notes = ids.map(id => ({ id, ...fieldsOf(columns, edit, id) }))
  return {
    text: `${how} ${ids.join(', ')}`,
    writes: Object.assign({}, ...notes.map(note => valuesOf(columns, note.id, note))),
    run: db => db.collections.notes[how](notes),
  }
}

export function drawEdit(typist: Typist, edit: number): Typed {
  const { release, random, ids, tags, traits, cards } = typist
  if (traits.includes('upserts') && random.chance(0.3)) return drawUpsert(typist, edit)
  if (cards !== undefined && random.chance(0.4)) return drawCardEdit(random, edit, cards.isGuest)
  if (traits.includes('queries') && ids.length > 0 && random.chance(0.2)) return drawQueryWrite(typist, edit)
  if (tags !== undefined && random.chance(0.4)) return drawPostEdit(typist, tags, edit)
  if (hasItems(traits) && random.chance(0.5)) return drawItemEdit(typist, edit)
  const id = ids.length === 0 ? undefined : random.pick(random.chance(0.7) ? ids.slice(0, 2) : ids)
  const kind = random.pick(['update', 'update', 'update', 'update', 'whole', 'insert', 'function', 'label'] as const)
  if (kind === 'function') return call(random, edit)
  if (kind === 'label' && release.includes('adds a collection')) {
    const label = { id: `l${edit % 3}`, label: `${edit}` }
    return { text: `put ${label.id}`, writes: { [`${label.id}.label`]: edit }, run: db => db.draft.labels.put(label) }
  }
  if (kind === 'insert' || id === undefined) return wholeNote('insert', release, edit)
  if (kind !== 'whole') return update(typist, edit, id)
  if (isShared(id)) return wholeNote('put', release, edit, id)
  return { text: `delete ${id}`, writes: deletionOf(id), run: db => db.draft.notes.delete(id) }
}

function deletionOf(id: string): Values {
  const registers = columnsOf(changes).flatMap(column => column.registers)
  return Object.fromEntries(registers.map(register => [`${id}.${register}`, undefined]))
}

const isShared = (id: string): boolean => sharedNotes.some(one => one === id)

export function placeOrder(edit: number): Typed {
  const order = `o${edit}.order`
  return { text: 'order', writes: { [order]: 1 }, run: db => db.mutate.order({ order }) }
}

function call(random: SeededRandom, edit: number): Typed {
  const seat = `s${random.below(4)}.seat`
  return random.chance(0.6)
    ? placeOrder(edit)
    : { text: 'book', writes: { [seat]: edit }, run: db => db.mutate.book({ seat, edit }) }
}

function update({ release, random, photoBytes }: Typist, edit: number, id: string): Typed {
  const editable = columnsOf(release).filter(({ registers }) => registers.length > 0)
  const columns = random.shuffle(editable).slice(0, random.between(1, 3))
  const fields = fieldsOf(columns, edit, id)
  const change = 'photo' in fields ? { ...fields, photo: photoOf(edit, photoBytes) } : fields
  const way = random.chance(0.15) ? 'collections' : 'draft'
  return {
    text: `${way} update of ${Object.keys(change).join(', ')} in ${id}`,
    writes: valuesOf(columns, id, change),
    run: db => db[way].notes.update(id, change),
  }
}

export function attachPhoto(release: Release, id: string, edit: number, bytes: number): Typed {
  const columns = columnsOf(release).filter(({ registers }) => registers.includes('photo'))
  const change = { photo: photoOf(edit, bytes) }
  return {
    text: `draft of a photo in ${id}`,
    writes: valuesOf(columns, id, change),
    run: db => db.draft.notes.update(id, change),
  }
}

/** It updates only shared notes. Another note may be gone, and no refusal would say so. */
function drawQueryWrite({ random, ids: shown }: Typist, edit: number): Typed {
  const isUpdate = isShared(random.pick(shown))
  const ids = random.shuffle(shown.filter(id => isShared(id) === isUpdate)).slice(0, random.pick([1, 2]))
  const write: QueryWrite = { edit, call: isUpdate ? 'updateMany' : 'deleteMany', ids, by: drawSelection(random) }
  // Batches could commit two notes apart, but a page must show all of an edit or nothing.
  const way = random.pick(['draft', 'draft', 'atomic', ids.length === 1 ? 'batched' : 'atomic'])
  return {
    text: `${way} ${write.call} of ${ids.join(', ')} by ${write.by}`,
    writes: Object.assign({}, ...ids.map(id => (isUpdate ? { [`${id}.amount`]: edit } : deletionOf(id)))),
    run: db => (way === 'draft' ? db.mutate.byQuery(write) : writeByQuery(db, write, { atomic: way === 'atomic' })),
  }
}

/** The upsert of a new or shared note meets the migrations. No user deletes a shared one. */
function drawUpsert({ release, random, ids, traits }: Typist, edit: number): Typed {
  const way = random.chance(0.15) ? 'collections' : 'draft'
  if (ids.length > 0 && random.chance(0.25)) {
    const [id, columns] = [random.chance(0.5) ? random.pick(sharedNotes) : `n${edit}`, columnsOf(release)]
    const change = fieldsOf(columns, edit, id)
    return {
      text: `${way} upsert of ${id}`,
      writes: valuesOf(columns, id, change),
      run: db => db[way].notes.upsert(id, change),
    }
  }
  const { text, id, change, writes } = drawSetting(random, edit)
  const fields = formOfSetting(release, traits, change, way)
  return { text: `${way} ${text}`, writes, run: db => db[way].settings.upsert(id, fields) }
}

function drawPostEdit({ release, random, traits }: Typist, tags: readonly number[], edit: number): Typed {
  const { text, change, writes } = tags.length > 0 && random.chance(0.2) ? untag(random.pick(tags)) : like(edit)
  const way = random.chance(0.15) ? 'collections' : 'draft'
  const fields = numbered(versionsOf(release, traits), change)
  return { text: `${way} ${text}`, writes, run: db => db[way].posts.update(postId, fields) }
}

function drawItemEdit({ random, items, traits }: Typist, edit: number): Typed {
  const form = formOf(traits, edit)
  if (items.length > 0 && random.chance(0.55)) {
    // Users mostly go on with what they have just made.
    const recent = items.toSorted((a, b) => b.mark - a.mark || (a.name < b.name ? -1 : 1))
    const { id, name } = random.pick(recent.slice(0, random.pick([1, 3, 20])))
    const type = random.chance(0.7) ? 'update' : 'delete'
    const run: Typed['run'] = db => (type === 'update' ? db.draft.items.update(id, form) : db.draft.items.delete(id))
    return { text: `${type} item ${name} as ${id}`, writes: {}, aim: { type, id, name }, run }
  }
  const isChosen = traits.includes('chosen ids') && (!traits.includes('generated ids') || random.chance(0.4))
  if (!isChosen && random.chance(0.75))
    return { text: 'stock', writes: { [lastStock]: edit }, run: db => db.mutate.stock({ edit }) }
  // Users who type at about the same time choose the same id.
  const item = { name: `${edit}`, ...(isChosen && { id: `topic ${edit >> 4}` }) }
  return {
    text: `insert item ${edit} as ${item.id ?? 'a new id'}`,
    writes: {},
    aim: { type: 'insert', ...item },
    run: db => db.draft.items.insert({ ...item, list: 'open', ...form }),
  }
}

type Rows = readonly { readonly key: readonly unknown[]; readonly value: unknown }[]

function registersOf(columns: readonly Column[], notes: readonly Fields[], labels: readonly Fields[], rows: Rows) {
  const values: Record<string, number> = {}
  for (const note of notes) Object.assign(values, valuesOf(columns, `${note.id}`, note))
  for (const { id, label } of labels) values[`${id}.label`] = Number(label)
  for (const { key, value } of rows) values[`${key[1]}`] = Number(value)
  return values
}

const newest = { consistency: 'linearizable' } as const

/** Reads what is committed. `jobRuns`: as in `End`. */
export async function readRoom(db: AppDatabase, release: Release, traits: readonly Trait[]) {
  const versions = versionsOf(release, traits)
  const { notes, labels } = db.collections
  const rowsOf = (prefix: string): Promise<Rows> => db.scan({ prefix: [prefix] }, newest).toArray()
  const found = release.includes('adds a collection') ? await labels.find({}, newest) : []
  const values = registersOf(columnsOf(release), await notes.find({}, newest), found, await rowsOf('register'))
  if ('posts' in db.collections)
    Object.assign(values, valuesOfPost(versions, await db.collections.posts.find({}, newest)))
  if ('settings' in db.collections)
    Object.assign(values, valuesOfSettings(versions, await db.collections.settings.find({}, newest)))
  const shipped = registersOf([], [], [], await rowsOf('shipped'))
  const unshipped = Object.keys(values).filter(name => name.endsWith('.order') && shipped[name] !== 1)
  return { values, jobRuns: Object.fromEntries(unshipped.map(order => [order, shipped[order] ?? 0])) }
}

/** `stocked`: the names of the items that committed mutators have inserted. */
export async function readItems(db: AppDatabase, traits: readonly Trait[]) {
  if (!hasItems(traits)) return { items: [], stocked: [] }
  const items = (await db.collections.items.find(openItems, newest)).map(itemOf)
  const rows: Rows = await db.scan({ prefix: ['stocked'] }, newest).toArray()
  return { items, stocked: rows.map(({ key }) => `${key[1]}`) }
}

/** The live results of a page. */
export class View {
  readonly cards: CardViews | undefined
  private readonly columns: readonly Column[]
  private readonly versions: Versions
  private readonly results

  constructor(db: AppDatabase, release: Release, traits: readonly Trait[], isGuest: boolean) {
    const { notes, labels } = db.collections
    this.cards = traits.includes('cards') ? new CardViews(db, isGuest) : undefined
    const isWider = release.includes('adds an index')
    this.columns = columnsOf(release)
    this.versions = versionsOf(release, traits)
    this.results = {
      notes: notes.live(),
      sorted: notes.live({ index: isWider ? 'byAmountAndId' : 'byAmount' }),
      amounts: notes.liveTotal('amounts'),
      rows: db.live<Rows>(['registers'], state => state.scan({ prefix: ['register'] }).toArray()),
      ...(isWider && { count: notes.liveTotal('count') }),
      ...(release.includes('adds a collection') && { labels: labels.live() }),
      ...(hasItems(traits) && { items: db.collections.items.live(openItems) }),
      ...(traits.includes('operators') && { posts: db.collections.posts.live() }),
      ...(traits.includes('upserts') && { settings: db.collections.settings.live() }),
      ...(traits.includes('typists') && { essays: db.collections.essays.live() }),
      ...(traits.includes('queries') && liveQueries(db)),
      ...(this.cards && { board: this.cards.board }),
    }
  }

  subscribe(listener: () => void): void {
    for (const result of Object.values(this.results)) result.subscribe(listener)
  }

  get ids(): string[] {
    return this.results.notes.current?.map(({ id }) => `${id}`) ?? []
  }

  get tags(): readonly number[] | undefined {
    return this.results.posts?.current?.[0]?.tags as number[] | undefined
  }

  get essay(): string | undefined {
    return bodyOf(this.versions, this.results.essays?.current)
  }

  get items(): Item[] {
    return this.results.items?.current?.map(itemOf) ?? []
  }

  /** The first result that has failed, or has nothing yet. */
  get missing(): { readonly name: string; readonly error: unknown } | undefined {
    for (const [name, { current, error }] of Object.entries(this.results))
      if (current === undefined || error !== undefined) return { name, error }
    return undefined
  }

  /** A result that contradicts the notes appears as a register that no edit has written. */
  get values(): Values {
    const { notes, sorted, amounts, count, labels, rows } = this.results
    const values = registersOf(this.columns, notes.current!, labels?.current ?? [], rows.current!)
    const amountsIn = (found: Live<readonly Fields[]>) => found.current!.map(({ amount }) => amount as number)
    const wanted = amountsIn(notes).sort((a, b) => a - b)
    if (`${amountsIn(sorted)}` !== `${wanted}`) values['entries of a wrong index'] = sorted.current!.length
    if (amounts.current !== wanted.reduce((a, b) => a + b, 0)) values['a wrong sum'] = amounts.current!
    if (count !== undefined && count.current !== wanted.length) values['a wrong count'] = count.current!
    if ('paged' in this.results) {
      const wrong = wrongResults(notes.current as readonly (Fields & Note)[], name => this.results[name]!.current!)
      Object.assign(values, wrong)
    }
    return {
      ...values,
      ...valuesOfPost(this.versions, this.results.posts?.current),
      ...valuesOfSettings(this.versions, this.results.settings?.current),
    }
  }
}
