/**
 * The law of idempotency keys: a call takes effect once, and its repetition returns a deeply equal
 * result, also after a restart, a restore, a merge and an import. `keyed-calls.ts` has the calls.
 */
import { expect } from 'vitest'
import { codeOf, resultOrError } from '../../support/outcomes.ts'
import { exportedText } from './abilities.ts'
import { type App, type AppTransaction, mine, owner, taskOf } from './app.ts'
import { Failure, kindsOfRows, Round, stateOf } from './keyed-calls.ts'
import { lacksOf, type Way, type WayName, type WayRule } from './ways.ts'

type Format = 'binary' | 'jsonl'
type Results = Record<string, unknown>

const [a, b] = [
  ['k', 'a'],
  ['k', 'b'],
]
const once = (idempotencyKey: string) => ({ idempotencyKey })
const userOf = (db: App) => db.cluster.status().guest?.id

/** A handle whose user is the same in every room of this way. */
const adaOf = async (way: Way): Promise<App> => (await way.signIn?.('ada')) ?? way.db

/** The handle that can import, if any. A new holder discards a file that is half staged. */
function operatorOf(way: Way): App | undefined {
  if (!('import' in lacksOf(way)) && way.name !== 'client whose holder changes') return way.db
  return userOf(way.elsewhere) === undefined ? way.elsewhere : undefined
}

function assertSucceeded(results: Results): Results {
  expect(Object.entries(results).filter(([, result]) => result instanceof Failure)).toEqual([])
  return results
}

async function begin(way: Way, db: App, kinds?: readonly string[]): Promise<[Round, Results]> {
  const round = await new Round(way, 'first', kinds).prepare(db)
  return [round, assertSucceeded(await round.make(db))]
}

async function assertRepeats(way: Way, db: App, [round, first]: readonly [Round, Results]): Promise<void> {
  const before = await stateOf(way, db)
  expect(await round.make(db)).toStrictEqual(first)
  expect(await stateOf(way, db)).toEqual(before)
}

async function fileOf(db: App, format: Format): Promise<Uint8Array[]> {
  const chunks: Uint8Array[] = []
  for await (const chunk of db.export({ format })) chunks.push(chunk)
  return chunks
}

async function* read(file: readonly Uint8Array[]): AsyncGenerator<Uint8Array> {
  yield* file
}

/** A host tells its guests to retry until it has read the collections of an imported file. */
async function untilServed(way: Way, db: App): Promise<void> {
  if (userOf(db) === undefined) return
  const change = () => db.collections.people.put({ id: 'ada', team: owner, name: 'Ada' })
  for (let tries = 0; tries < 2000 && (await codeOf(change())) === 'TIMEOUT'; tries++) await way.pause(5)
}

/** What two runs of a round have in common: all but stamps, versions and generated ids. */
const shapeOf = ({ entries, tasks, tickets }: Awaited<ReturnType<typeof stateOf>>) => ({
  keys: entries.map(found => found.map(({ key }) => key)),
  tasks: Object.fromEntries(tasks.map(({ id, votes }) => [id, votes])),
  tickets: tickets.length,
})

/** Imports a file over the data, and then restores a later one into a new database. */
const afterImports = (imported: Format, restored: Format): WayRule => ({
  title: `WAY11 a key is used exactly if the file has its write: import of ${imported}, restore of ${restored}`,
  async run(way) {
    const [db, operator] = [await adaOf(way), operatorOf(way)]
    if (operator === undefined) return undefined
    const late = await new Round(way, 'late', kindsOfRows).prepare(db)
    const saved = await begin(way, db, kindsOfRows)
    const file = await fileOf(operator, imported)
    assertSucceeded(await late.make(db))
    const whole = shapeOf(await stateOf(way, db))
    await operator.import(read(file), { replace: true })
    await untilServed(way, db)
    await assertRepeats(way, db, saved)
    const replayed = assertSucceeded(await late.make(db))
    expect(shapeOf(await stateOf(way, db))).toEqual(whole)

    // A visitor is another user in each room.
    if (way.name === 'guest by link') return undefined
    // The rows of `saved` move for the second time.
    const later = await fileOf(operator, restored)
    return async empty => {
      // A room that serves guests has the catalog of its collections.
      await operatorOf(empty)!.import(read(later), { replace: userOf(empty.db) !== undefined })
      const user = await adaOf(empty)
      await untilServed(empty, user)
      for (const made of [saved, [late, replayed] as const]) await assertRepeats(empty, user, made)
    }
  },
})

export const repetitionRules: readonly WayRule[] = [
  {
    title: 'WAY11 overlapping calls of a user have one result, which outlasts their data and a restart',
    async run(way) {
      const db = await adaOf(way)
      const other = (await way.signIn?.('ada')) ?? (userOf(way.elsewhere) === userOf(db) ? way.elsewhere : db)
      const round = await new Round(way, 'first').prepare(db)
      const [first, ...others] = await round.overlap([db, db, other])
      expect(others).toStrictEqual([assertSucceeded(first!), first])
      const { entries, tasks, tickets } = await stateOf(way, db)
      const valueFor = (kind: string) => entries[0]!.find(({ key }) => key[1] === `first ${kind}`)?.value
      const counters = ['add', 'transaction that counts', 'transaction without a time limit']
      expect([...counters.map(valueFor), tickets.length]).toEqual([5, 1, 1, 4])
      expect(tasks.flatMap(({ votes }) => (votes ? [votes] : []))).toEqual(Array(3).fill({ ada: 1 }))
      await round.disturb(db)
      await assertRepeats(way, (await way.restart?.(db)) ?? db, [round, first!])
    },
  },
  afterImports('binary', 'jsonl'),
  // All peers share the code that moves their keys, and so do all users of a host.
  { ...afterImports('jsonl', 'binary'), only: 'Node' },
  { ...afterImports('jsonl', 'binary'), only: 'guest' },
  {
    title: 'WAY11 a merge brings the keys along, and the room keeps its own result',
    only: 'follower',
    async run(way) {
      const who = (db: App, name: string) =>
        db.transaction(tx => {
          tx.put(['both', name], true)
          return name
        }, once('both'))
      await who(way.db, 'room')
      const newcomer = await way.newcomer!()
      const made = await begin(way, newcomer.db, kindsOfRows)
      await who(newcomer.db, 'newcomer')
      await newcomer.merge()
      for (const db of [newcomer.db, way.db]) {
        await assertRepeats(way, db, made)
        expect(await who(db, 'third')).toBe('room')
      }
    },
  },
  {
    title: "WAY11 each user has their own keys, and a member's export has none",
    async run(way) {
      const { db, elsewhere } = way
      const others = [await way.signIn?.('bob'), elsewhere].filter(one => one && userOf(one) !== userOf(db)) as App[]
      const buyAll = async (): Promise<string[]> => {
        const ids: string[] = []
        for (const { collections } of [db, ...others])
          ids.push((await collections.tickets.insert({ owner }, once('order 1'))).document.id)
        return ids
      }
      const ids = await buyAll()
      expect(await buyAll()).toEqual(ids)
      expect((await db.collections.tickets.find(mine)).map(({ id }) => id)).toEqual(ids.toSorted())
      if (!('export' in lacksOf(way)))
        expect((await exportedText(db)).includes('order 1')).toBe(userOf(db) === undefined)
    },
  },
  {
    title: 'ONCE3 a key that was used for another target is refused',
    async run(way) {
      const { db } = way
      const { tasks, tickets } = db.collections
      const calls: readonly ((key: string) => Promise<unknown>)[] = [
        key => db.put(a, 1, once(key)),
        key => db.put(b, 1, once(key)),
        key => db.add(b, 1, once(key)),
        key => db.delete(b, once(key)),
        key => db.transaction(tx => tx.put(b, 2), once(key)),
        key => tasks.put(taskOf('a'), once(key)),
        key => tasks.put(taskOf('b'), once(key)),
        key => tasks.update('b', { rank: 1 }, once(key)),
        key => tasks.update('a', { rank: 1 }, once(key)),
        key => tasks.updateMany(mine, { rank: 2 }, once(key)),
        key => tasks.deleteMany(mine, once(key)),
        key => tickets.insert({ owner }, once(key)),
        key => tickets.deleteMany(mine, once(key)),
      ]
      for (const [at, call] of calls.entries()) await call(`${at}`)
      const before = await stateOf(way, db)
      // Each call gets the key of the one that is most like it.
      const errors: unknown[] = []
      for (const [at, call] of calls.entries()) errors.push(await resultOrError(call(`${at === 0 ? 1 : at - 1}`)))
      const refusal = { code: 'VALIDATION', maybeCommitted: false, message: expect.stringContaining('idempotencyKey') }
      expect(errors).toMatchObject(calls.map(() => refusal))
      expect(await stateOf(way, db)).toEqual(before)
    },
  },
  {
    title: 'ONCE1 a call that is refused, or writes nothing, leaves its key unused',
    async run({ db }) {
      const { tasks } = db.collections
      const options = once('unused')
      await db.put(a, 1)
      await tasks.insert({ ...taskOf('a'), slug: 'x' })
      const aborting = (tx: AppTransaction) => {
        tx.put(b, 1)
        throw tx.abort('no')
      }
      const codes = [
        await codeOf(db.put(a, 2, { ...options, ifVersion: null })),
        await codeOf(db.add(a, 1, { ...options, max: 1 })),
        await codeOf(db.transaction(aborting, options)),
        await codeOf(tasks.insert(taskOf('a'), options)),
        await codeOf(tasks.insert({ ...taskOf('b'), slug: 'x' }, options)),
        await codeOf(tasks.update('b', { rank: 1 }, options)),
      ]
      expect(codes).toEqual(['CONFLICT', 'BOUND', 'ABORTED', 'EXISTS', 'UNIQUE', 'ABSENT'])
      expect(await db.transaction(tx => tx.get(a), options)).toBe(1)
      const { version } = await db.put(b, 'stored', options)
      expect(await db.getEntry(b)).toEqual({ key: b, value: 'stored', version })
    },
  },
  {
    title: 'ONCE2 a repetition whose first result was not kept fails with EXISTS, unless it returns nothing',
    async run({ db }) {
      const exists = { code: 'EXISTS', maybeCommitted: false, message: expect.stringContaining('has taken effect') }
      const large = 'x'.repeat(17 * 1024)
      for (const [name, result] of Object.entries({ large, 'no value': () => {} })) {
        const count = (returned: unknown) =>
          db.transaction(tx => {
            tx.add(['k', name], 1)
            return returned
          }, once(name))
        expect(await count(result)).toBe(result)
        expect(await resultOrError(count(result))).toMatchObject(exists)
        expect(await resultOrError(count('small'))).toMatchObject(exists)
        expect([await count(undefined), await db.get(['k', name])]).toEqual([undefined, 1])
      }

      // Large documents are read by their ids instead.
      const insert = () => db.collections.tasks.insert(taskOf('a', 0, large), once('document'))
      const first = await insert()
      expect(await insert()).toEqual(first)
      await db.collections.tasks.delete('a')
      expect(await resultOrError(insert())).toMatchObject(exists)
    },
  },
]

/** These rules make many calls, so the gate runs them over a peer, a follower and a guest only. */
export const isLeftToSoak = (name: WayName, rule: WayRule): boolean =>
  repetitionRules.includes(rule) && !['Node', 'follower', 'guest'].includes(name)
