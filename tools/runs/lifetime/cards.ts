/**
 * The cards of the simulated app. Users write them by queries whose matches other users change, and
 * look at them in views that come and go. One card decides whether guests may read it.
 */
import type { StandardSchemaV1 } from '@standard-schema/spec'
import type { Database, Draft, Live, Transaction } from '../../../src/api/types.ts'
import { isHarmonyError } from '../../../src/base/errors.ts'
import type { SeededRandom } from '../../../src/base/random.ts'
import { type Card, faultsOfClearing, faultsOfSweeps, faultsOfView, type ViewName } from './oracle/cards.ts'
import type { Values } from './oracle/history.ts'

interface Cards {
  get(id: string, options?: object): Promise<Card | undefined>
  find(query: object, options?: object): Promise<readonly Card[]>
  live(query: object): Live<readonly Card[]>
  insertMany(cards: readonly Card[]): Promise<unknown>
  update(id: string, change: Partial<Card>): Promise<unknown>
  updateMany(query: object, change: Partial<Card>): Promise<number>
  deleteMany(query: object, options?: object): Promise<number>
}

/** A database, a transaction or the reader of a rule. */
interface Source {
  readonly collections: object
}

interface Drafting extends Source {
  readonly draft: object
  readonly mutate: Readonly<Record<keyof typeof cardMutators, (args: object) => Draft>>
}

const cardsIn = ({ collections }: Source): Cards => (collections as { cards: Cards }).cards
const draftsIn = ({ draft }: Drafting) =>
  (draft as { cards: { insert(card: Card): Draft; update(id: string, change: Partial<Card>): Draft } }).cards

function validate(input: unknown): StandardSchemaV1.Result<unknown> {
  const { id, board, isDone, toggled, swept } = input as Card
  const isValid =
    `${[id, board, isDone, toggled, swept].map(value => typeof value)}` === 'string,string,boolean,number,number'
  return isValid ? { value: { id, board, isDone, toggled, swept } } : { issues: [{ message: 'invalid' }] }
}

export const cardsCollection = {
  schema: { '~standard': { version: 1, vendor: 'harmonydb', validate } },
  key: 'id',
  indexes: { byBoard: ['board'], byBoardAndToggle: ['board', 'toggled'] },
}

const boardIds = ['c0', 'c1', 'c2']
const secretId = 'secret'
const card = (id: string, board: Card['board']): Card => ({ id, board, isDone: true, toggled: 0, swept: 0 })
const on = (board: Card['board']) => ({ where: { board }, orderBy: 'id' })
const doneOn = (board: Card['board']) => ({ where: { board, isDone: true } })

export const insertCards = (db: Source): Promise<unknown> =>
  cardsIn(db).insertMany([...boardIds.map(id => card(id, 'open')), card(secretId, 'secret')])

/** The entries of the rule `read`. */
export async function readableCards(read: Source): Promise<object[]> {
  const boards = ['open', 'scraps', ...((await cardsIn(read).get(secretId))?.isDone ? ['secret'] : [])]
  return boards.map(board => ({ cards: { byBoard: [board] } }))
}

const sweep = (source: Source, edit: number) => cardsIn(source).updateMany(doneOn('open'), { swept: edit })
const clear = (source: Source, options?: object) => cardsIn(source).deleteMany(doneOn('scraps'), options)

export const cardMutators = {
  sweep: async (tx: Transaction, { edit }: { edit: number }) => void (await sweep(tx, edit)),
  clear: async (tx: Transaction) => void (await clear(tx)),
  /** No edit makes a scrap done again, so one that is kept stays for good. */
  async keep(tx: Transaction, { edit }: { edit: number }) {
    const [scrap] = await cardsIn(tx).find({ ...doneOn('scraps'), limit: 1 })
    if (scrap === undefined) return
    await cardsIn(tx).update(scrap.id, { isDone: false, toggled: edit })
    tx.put(['kept', scrap.id], edit)
  },
}

const editKinds = ['toggle', 'toggle', 'sweep', 'sweep', 'scrap', 'scrap', 'keep', 'clear', 'share', 'share'] as const

export function drawCardEdit(random: SeededRandom, edit: number, isGuest: boolean) {
  const kind = random.pick(editKinds)
  const isDraft = kind === 'scrap' || kind === 'keep' || random.chance(0.6)
  // A guest would see its own draft that closes the secret card.
  const id = kind === 'share' && !isGuest ? secretId : random.pick(boardIds)
  const change = { isDone: random.chance(0.5), toggled: edit, swept: 0 }
  const atomic = random.chance(0.5)
  const run = (db: Drafting): Draft | Promise<unknown> => {
    if (kind === 'scrap') return draftsIn(db).insert(card(`x${edit}`, 'scraps'))
    if (kind === 'toggle' || kind === 'share') return (isDraft ? draftsIn(db) : cardsIn(db)).update(id, change)
    if (isDraft) return db.mutate[kind]({ edit })
    return kind === 'sweep' ? sweep(db, edit) : clear(db, { atomic })
  }
  const what = kind === 'toggle' || kind === 'share' ? `toggle of ${id} to ${change.isDone}` : kind
  return { text: `${isDraft ? 'draft' : 'direct'} ${what}`, writes: {}, run }
}

const newest = { consistency: 'linearizable' } as const

export async function readCards(db: Source & Pick<Database, 'scan'>, isSerial: boolean) {
  const cards = cardsIn(db)
  const kept = (await db.scan({ prefix: ['kept'] }, newest).toArray()).map(({ key }) => `${key[1]}`)
  const [board, scraps] = [await cards.find(on('open'), newest), await cards.find(on('scraps'), newest)]
  const wrong = { ...faultsOfSweeps(board, isSerial), ...(isSerial && faultsOfClearing(scraps, kept)) }
  return { wrong, isShared: (await cards.get(secretId, newest))?.isDone === true }
}

const views: Readonly<Record<ViewName, object>> = {
  done: { ...doneOn('open'), orderBy: { toggled: 'desc' }, limit: 2 },
  both: { where: { or: [{ board: 'open' }, { board: 'scraps' }] } },
  secret: on('secret'),
}
const viewNames = Object.keys(views) as ViewName[]

interface Visit {
  readonly result: Live<readonly Card[]>
  readonly close: () => void
  /** Before `ready`, a result may still have the value of an earlier visit. */
  isReady: boolean
}

/** The board that a page always shows, and the views that its user opens and closes. */
export class CardViews {
  readonly board: Live<readonly Card[]>
  private readonly cards: Cards
  private readonly isGuest: boolean
  private readonly visits = new Map<ViewName, Visit>()

  constructor(db: Source, isGuest: boolean) {
    this.cards = cardsIn(db)
    this.isGuest = isGuest
    this.board = this.cards.live(on('open'))
  }

  /** Opens a view, or closes it. Returns what has happened. */
  toggle(random: SeededRandom, listener: () => void): string {
    const name = this.isGuest && random.chance(0.3) ? 'secret' : random.pick(viewNames)
    const open = this.visits.get(name)
    open?.close()
    if (this.visits.delete(name)) return `closes the view "${name}"`
    const result = this.cards.live(views[name])
    const visit: Visit = { result, close: result.subscribe(listener), isReady: false }
    this.visits.set(name, visit)
    const onReady = (): void => {
      visit.isReady = true
      listener()
    }
    result.ready.then(onReady, onReady)
    return `opens the view "${name}"`
  }

  faults(isSerial: boolean): Values {
    const board = this.board.current!
    const shown = [...this.visits].filter(([, { isReady, result }]) => isReady && result.current && !result.error)
    const wrong = shown.map(([name, { result }]) => faultsOfView(name, result.current!, board, this.isGuest))
    return Object.assign(faultsOfSweeps(board, isSerial), ...wrong)
  }

  /** When all has settled, each view must work, and a guest has the rights of the last state. */
  async faultsAtRest(isShared: boolean): Promise<Values> {
    const wrong: Record<string, number> = {}
    for (const name of viewNames) {
      const isOpen = name !== 'secret' || isShared || !this.isGuest
      const found = await this.cards.live(views[name]).ready.catch(error => {
        if (isOpen || !isHarmonyError(error, 'FORBIDDEN')) throw error
      })
      if (found === undefined) continue
      if (!isOpen) wrong['a view that the rules have closed'] = 1
      Object.assign(wrong, faultsOfView(name, found, this.board.current!, this.isGuest))
    }
    return wrong
  }
}
