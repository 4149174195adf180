/**
 * Every kind of call that takes an idempotency key. A call that ran a second time would write other
 * values, return another result, or fail.
 */
import { increment, patch } from '../../../src/app/collections/operators.ts'
import type { Ability } from './abilities.ts'
import { type App, type AppTransaction, mine, owner, taskOf } from './app.ts'
import { lacksOf, type Way } from './ways.ts'

interface Use {
  readonly db: App
  /** Of this call alone. It is also its idempotency key. */
  readonly id: string
  readonly key: readonly string[]
  /** Differs in each repetition, as a time stamp would. */
  readonly stamp: number
  readonly options: { readonly idempotencyKey: string }
}

interface KeyedCall {
  readonly needs?: Ability
  /** It needs a task with its id, and with that id as its title. */
  readonly hasTask?: true
  call(use: Use): Promise<unknown>
}

const countUp = async (tx: Pick<AppTransaction, 'get' | 'put'>, key: Use['key']): Promise<number> => {
  const count = ((await tx.get<number>(key)) ?? 0) + 1
  tx.put(key, count)
  return count
}

/** @param onTaken What a second run does. */
const taking = (onTaken: (tx: AppTransaction) => string): KeyedCall => ({
  call: ({ db, key, options }) =>
    db.transaction(async tx => {
      if ((await tx.get(key)) !== undefined) return onTaken(tx)
      tx.put(key, 'mine')
      return 'mine'
    }, options),
})

const withTitle = (title: string) => ({ ...mine, where: { title } })
const vote = { votes: patch({ ada: increment(1) }) }

const calls: Readonly<Record<string, KeyedCall>> = {
  put: { call: ({ db, key, stamp, options }) => db.put(key, stamp, options) },
  'put if absent': { call: ({ db, key, stamp, options }) => db.put(key, stamp, { ...options, ifVersion: null }) },
  delete: { call: ({ db, key, options }) => db.delete(key, options) },
  add: {
    async call({ db, key, options }) {
      // Only the leader knows the sum, so a repetition may lack it.
      const { value = 5, version } = await db.add(key, 5, { ...options, max: 5 })
      return { value, version }
    },
  },
  batch: {
    call: ({ db, key, stamp, options }) =>
      db.batch(
        [
          { type: 'put', key, value: stamp },
          { type: 'delete', key: [...key, 'gone'] },
        ],
        options,
      ),
  },
  'transaction that counts': {
    call: ({ db, key, stamp, options }) =>
      db.transaction(
        async tx => ({ count: await countUp(tx, key), at: new Date(stamp), set: new Set([7n]), none: undefined }),
        options,
      ),
  },
  'transaction that then writes nothing': taking(() => 'taken'),
  'transaction that then throws': taking(() => {
    throw new Error('taken')
  }),
  'transaction that then aborts': taking(tx => {
    throw tx.abort('taken')
  }),
  'transaction without a time limit': {
    call: ({ db, key, options }) => db.transaction(tx => countUp(tx, key), { ...options, timeoutMs: Infinity }),
  },
  'transaction that inserts': {
    call: ({ db, options }) => db.transaction(tx => tx.collections.tickets.insert({ owner }), options),
  },
  'begin and commit': {
    async call({ db, key, stamp, options }) {
      const tx = await db.begin(options)
      tx.put(key, stamp)
      return tx.commit()
    },
  },
  'insert with a generated id': { call: ({ db, options }) => db.collections.tickets.insert({ owner }, options) },
  'insert with a chosen id': {
    call: ({ db, id, stamp, options }) => db.collections.tasks.insert(taskOf(id, stamp), options),
  },
  'put of a document': { call: ({ db, id, stamp, options }) => db.collections.tasks.put(taskOf(id, stamp), options) },
  insertMany: { call: ({ db, options }) => db.collections.tickets.insertMany([{ owner }, { owner }], options) },
  putMany: {
    call: ({ db, id, stamp, options }) =>
      db.collections.tasks.putMany([taskOf(id, stamp), taskOf(`${id} too`, stamp)], options),
  },
  update: {
    hasTask: true,
    call: ({ db, id, stamp, options }) => db.collections.tasks.update(id, { rank: stamp }, options),
  },
  'update with operators': {
    hasTask: true,
    call: ({ db, id, options }) => db.collections.tasks.update(id, vote, options),
  },
  'update with a function': {
    hasTask: true,
    call: ({ db, id, options }) => db.collections.tasks.update(id, task => ({ ...task, rank: task.rank + 1 }), options),
  },
  upsert: {
    call: ({ db, id, stamp, options }) => db.collections.tasks.upsert(id, { owner, rank: stamp, ...vote }, options),
  },
  'delete of a document': { hasTask: true, call: ({ db, id, options }) => db.collections.tasks.delete(id, options) },
  updateMany: {
    hasTask: true,
    call: ({ db, id, options }) => db.collections.tasks.updateMany(withTitle(id), { title: 'done', ...vote }, options),
  },
  deleteMany: { hasTask: true, call: ({ db, id, options }) => db.collections.tasks.deleteMany(withTitle(id), options) },
  'put in a space': {
    needs: 'spaces',
    call: ({ db, key, stamp, options }) => db.space('other').put(key, stamp, options),
  },
  'transaction in a space': {
    needs: 'spaces',
    call: ({ db, key, options }) => db.space('other').transaction(tx => countUp(tx, key), options),
  },
  'transaction across spaces': {
    needs: 'transactions across spaces',
    call: ({ db, key, options }) =>
      db.transaction(async tx => [await countUp(tx, key), await countUp(tx.in(db.space('other')), key)], options),
  },
  'db.call': { needs: 'calls', call: ({ db, key, options }) => db.call['countUp']!(key, options) },
}

/** Each of these stores its key in another place or form. The others move as one of them does. */
export const kindsOfRows: readonly string[] = [
  'add',
  'transaction that counts',
  'insert with a generated id',
  'update with operators',
  'put in a space',
  'transaction across spaces',
  'db.call',
]

let stamps = 0

/** One call of each kind that a way offers. Two rounds share no key, id or document. */
export class Round {
  private readonly name: string
  private readonly kinds: readonly string[]

  constructor(way: Way, name: string, kinds: readonly string[] = Object.keys(calls)) {
    this.name = name
    this.kinds = kinds.filter(kind => !((calls[kind]!.needs ?? '') in lacksOf(way)))
  }

  /** Stores the documents that the calls change. */
  async prepare(db: App): Promise<this> {
    const ids = this.kinds.filter(kind => calls[kind]!.hasTask).map(kind => `${this.name} ${kind}`)
    await db.collections.tasks.putMany(ids.map(id => taskOf(id, 0, id)))
    return this
  }

  /** Changes what the calls have written, so that none can derive its result from the data. */
  async disturb(db: App): Promise<void> {
    await db.collections.tasks.deleteMany(mine)
    await db.collections.tickets.deleteMany(mine)
    await db.batch(this.kinds.map(kind => ({ type: 'put', key: ['k', `${this.name} ${kind}`], value: 5 })))
    await this.prepare(db)
  }

  /** Returns the results by the kind of call. An error counts as a result. */
  async make(db: App): Promise<Record<string, unknown>> {
    const results: Record<string, unknown> = {}
    for (const kind of this.kinds) results[kind] = await this.call(db, kind)
    return results
  }

  /** Makes each call on all these handles at the same time. Returns the results of each handle. */
  async overlap(handles: readonly App[]): Promise<Record<string, unknown>[]> {
    const results = handles.map((): Record<string, unknown> => ({}))
    for (const kind of this.kinds)
      await Promise.all(handles.map(async (db, at) => (results[at]![kind] = await this.call(db, kind))))
    return results
  }

  private call(db: App, kind: string): Promise<unknown> {
    const id = `${this.name} ${kind}`
    const use = { db, id, key: ['k', id], stamp: ++stamps, options: { idempotencyKey: id } }
    return calls[kind]!.call(use).catch(error => new Failure(`${error.code}: ${error.message}`))
  }
}

export class Failure {
  readonly text: string

  constructor(text: string) {
    this.text = text
  }
}

/** All that the calls can write. Keys have their versions, so writing the same value shows. */
export async function stateOf(way: Way, db: App) {
  const spaces = 'spaces' in lacksOf(way) ? [db] : [db, db.space('other')]
  return {
    entries: await Promise.all(spaces.map(space => space.scan({ prefix: 'k' }).toArray())),
    tasks: await db.collections.tasks.find(mine),
    tickets: await db.collections.tickets.find(mine),
  }
}
