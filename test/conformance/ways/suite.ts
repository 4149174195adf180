/**
 * The public `Database`, alike over every way in (`ways.ts`). The other suites of this folder have
 * the finer rules of each call.
 *
 *  WAY1  Keys are read and written alike, and errors keep their code.
 *  WAY2  A transaction is serializable: it runs again if a key, a range or a query that it has read
 *        changes before its commit.
 *  WAY3  A watch reports each commit once, in order, wherever it was made.
 *  WAY4  Documents are validated, indexed and unique.
 *  WAY5  Calls on one document take effect in the order in which they were made.
 *  WAY6  A live result shows only states that there have been, and ends at the newest. It shows
 *        a write, a draft or an import that was awaited.
 *  WAY7  A draft takes effect once, in order, or is refused with its reason. Its result is that of
 *        the run that has committed.
 *  WAY8  What a way does not offer is refused with the listed code. All else works.
 *  WAY9  Any sequence of calls has the results of a plain model (`random-calls.ts`).
 *  WAY10 A lock of `harmonydb/locks` has one holder, and a former holder cannot commit.
 *  WAY11 A call with an idempotency key takes effect once, and its repetition returns a deeply
 *        equal result, also after a restart, a restore, a merge and an import (`repetitions.ts`).
 */

import { expect } from 'vitest'
import type { Key, OpenTransaction } from '../../../src/api/types.ts'
import { outsideScope } from '../../../src/base/async-context.ts'
import { type Ability, abilities, exportedText } from './abilities.ts'
import { additionRules } from './additions.ts'
import { type App, type AppTransaction, type collections, mine, owner, type Task, taskOf } from './app.ts'
import { argumentRules } from './arguments.ts'
import { blobsInDocuments, blobsInDrafts, blobsInKeys } from './blobs.ts'
import { throughDevtools } from './devtools.ts'
import { manyRules } from './many.ts'
import { operatorRules } from './operators.ts'
import { burstInOrder, cancelledBeforeItsTurn, joinsInOrder, sharesInOrder } from './order.ts'
import { presenceRules } from './presence.ts'
import { queryRules } from './queries.ts'
import { randomCalls } from './random-calls.ts'
import { repetitionRules } from './repetitions.ts'
import { resultRules } from './results.ts'
import { roomLockRules } from './room-locks.ts'
import { totalRules } from './totals.ts'
import { updateRules } from './updates.ts'
import { upsertRules } from './upserts.ts'
import { waitingRules } from './waiting.ts'
import { eventually, lacksOf, type Sequel, type Way, type WayName, type WayRule, ways } from './ways.ts'
import { wholeRules } from './whole.ts'

const failure = (call: Promise<unknown>): Promise<unknown> =>
  call.then(
    () => 'no error',
    (error: unknown) => error,
  )

/** Takes the last place if it is free. A rival takes it between the read and the commit. */
const race =
  (taken: (tx: AppTransaction) => Promise<number>, take: (by: AppTransaction, n: number) => unknown): WayRule['run'] =>
  async ({ db, elsewhere }) => {
    // The first write of a collection changes the catalog, which is a conflict by itself.
    await db.collections.tasks.put(taskOf('first'))
    await db.collections.tasks.delete('first')
    const found: number[] = []
    await db.transaction(async tx => {
      found.push(await taken(tx))
      if (found.length === 1) await outsideScope(() => elsewhere.transaction(rival => take(rival, 1)))
      if (found.at(-1) === 0) await take(tx, 2)
    })
    expect(found).toEqual([0, 1])
  }

const place = (n: number): Key => ['k', n]

const rules: readonly WayRule[] = [
  { title: 'WAY4 the devtools page, edit and observe what this way may read', run: throughDevtools },
  {
    title: 'WAY1 every member shows the level, and no guest does',
    async run({ db }) {
      const { guest, level } = db.cluster.status()
      expect(level).toBe(guest === undefined ? 1 : undefined)
    },
  },
  {
    title: 'WAY1 values keep their types, and conditions hold',
    async run({ db, elsewhere }) {
      const value = { when: new Date(5), big: 7n, bytes: Uint8Array.of(1, 2), set: new Set(['a']) }
      const { version } = await db.put(place(1), value, { ifVersion: null })
      expect(await elsewhere.getEntry(place(1))).toEqual({ key: place(1), value, version })
      expect(await db.getMany([place(2), place(1)])).toEqual([undefined, value])
      const conflict = { code: 'CONFLICT', retryable: false, maybeCommitted: false }
      expect(await failure(db.put(place(1), 2, { ifVersion: null }))).toMatchObject(conflict)
      expect(await failure(db.put(place(1), () => {}))).toMatchObject({ code: 'INVALID_VALUE' })
      const once = await db.put(place(2), 'first', { idempotencyKey: 'once' })
      expect(await db.put(place(2), 'second', { idempotencyKey: 'once' })).toEqual(once)
      expect(await db.get(place(2))).toBe('first')
    },
  },
  {
    title: 'WAY1 a cursor and a snapshot keep their state',
    async run({ db, elsewhere }) {
      await db.batch([1, 2, 3].map(n => ({ type: 'put', key: place(n), value: n })))
      const first = db.scan({ prefix: 'k' }, { limit: 1 })
      await first.toArray()
      const snapshot = await db.snapshot()
      await elsewhere.delete(place(2))
      const rest = await db.scan({ prefix: 'k' }, { cursor: first.cursor }).toArray()
      expect([rest.map(({ value }) => value), await snapshot.get(place(2))]).toEqual([[2, 3], 2])
      await snapshot.close()
    },
  },
  {
    title: 'WAY2 a key that was absent',
    run: race(
      async tx => ((await tx.get(place(1))) === undefined ? 0 : 1),
      (tx, n) => tx.put(place(n), n),
    ),
  },
  {
    title: 'WAY2 a range that was empty',
    run: race(
      async tx => (await tx.scan({ prefix: 'k' }).toArray()).length,
      (tx, n) => tx.put(place(n), n),
    ),
  },
  {
    title: 'WAY2 a query that found nothing',
    run: race(
      async tx => (await tx.collections.tasks.find(mine)).length,
      (tx, n) => tx.collections.tasks.insert(taskOf(`${n}`)),
    ),
  },
  {
    title: 'WAY2 a count that was zero',
    run: race(
      tx => tx.collections.tasks.count(mine),
      (tx, n) => tx.collections.tasks.insert(taskOf(`${n}`)),
    ),
  },
  {
    title: 'WAY2 a function may commit by itself',
    async run({ db, elsewhere }) {
      const result = await db.transaction(async tx => {
        await tx.collections.tasks.insert(taskOf('a'))
        await (tx as OpenTransaction<typeof collections>).commit()
        return 'stored'
      })
      expect([result, await elsewhere.collections.tasks.get('a')]).toEqual(['stored', taskOf('a')])
    },
  },
  {
    title: 'WAY7 a mutator that commits by itself is refused, and writes nothing',
    needs: 'drafts',
    async run({ db, elsewhere }) {
      const drafts = [db.mutate.addAndCommit(1), db.mutate.take(-10)]
      const outcomes = await Promise.allSettled(drafts.map(({ committed }) => committed))
      expect(outcomes.map(({ status }) => status)).toEqual(['rejected', 'fulfilled'])
      expect(await elsewhere.get(['k', 'a'])).toBe(10)
    },
  },
  {
    title: 'WAY3 commits from here and from elsewhere',
    async run({ db, elsewhere }) {
      const { version: since } = await db.put(place(0), 0)
      const watch = db.watch({ prefix: 'k' }, { since })
      const next = watch.next()
      const made = [await db.put(place(1), 1), await elsewhere.delete(place(0)), await db.put(place(1), 2)]
      const batches = [(await next).value, (await watch.next()).value, (await watch.next()).value]
      await watch.return?.()
      expect(batches).toMatchObject(made.map(({ version }) => ({ version, resync: false })))
      expect(batches.map(({ events }) => events)).toMatchObject([[{ value: 1 }], [{ type: 'delete' }], [{ value: 2 }]])
    },
  },
  {
    title: 'WAY4 defaults, issues and unique values',
    async run({ db: { collections } }) {
      const { tasks } = collections
      const { document } = await tasks.insert({ id: 'a', owner: 'me', rank: 1, slug: 's' })
      expect(document).toEqual({ ...taskOf('a', 1), slug: 's' })
      for (const [call, code, path] of [
        [() => tasks.insert({ ...taskOf('b'), slug: 's' }), 'UNIQUE', ['slug']],
        [() => tasks.insert(taskOf('a')), 'EXISTS', ['id']],
        [() => tasks.update('a', { rank: 'first' as never }), 'VALIDATION', ['rank']],
      ] as const)
        expect(await failure(call())).toMatchObject({ code, issues: [{ path }] })
      expect(await failure(tasks.update('b', { rank: 1 }))).toMatchObject({ code: 'ABSENT' })
      expect(await tasks.find(mine)).toEqual([document])
    },
  },
  {
    title: 'WAY5 each keystroke is an update',
    async run({ db, pause }) {
      const { tasks } = db.collections
      const calls = [failure(tasks.insert(taskOf('a')))]
      const text = 'hello world'
      for (let length = 1; length <= text.length; length++) {
        calls.push(failure(tasks.update('a', { title: text.slice(0, length) })))
        if (length % 2 === 0) await pause(15)
      }
      expect(new Set(await Promise.all(calls))).toEqual(new Set(['no error']))
      expect(await tasks.get('a')).toEqual(taskOf('a', 0, text))
    },
  },
  {
    title: 'WAY5 a put and then a delete leave nothing',
    async run({ db }) {
      const { tasks } = db.collections
      await Promise.all([tasks.put(taskOf('a')), tasks.delete('a'), tasks.delete('b'), tasks.put(taskOf('b'))])
      expect(await tasks.getMany(['a', 'b'])).toEqual([undefined, taskOf('b')])
    },
  },
  {
    title: 'WAY6 one document, from before it exists until it is gone',
    async run(way) {
      const one = way.db.collections.tasks.liveOne('a')
      const shown: unknown[] = []
      const stop = one.subscribe(task => task !== undefined && shown.push(task))
      expect(await one.ready).toBeNull()
      await way.db.collections.tasks.insert(taskOf('a'))
      expect(one.current).toEqual(taskOf('a'))
      // A guest with narrow rights may read the range of one document.
      expect(await way.db.collections.tasks.find({ gte: 'a', lte: 'a' })).toEqual([taskOf('a')])
      await way.elsewhere.collections.tasks.update('a', { title: 'new' })
      await eventually(way, () => expect(one.current).toEqual(taskOf('a', 0, 'new')))
      await way.elsewhere.collections.tasks.delete('a')
      await eventually(way, () => expect(one.current).toBeNull())
      stop()
      expect(shown).toEqual([null, taskOf('a'), taskOf('a', 0, 'new'), null])
    },
  },
  {
    title: 'WAY6 a write that changes no result does not wait for one',
    async run({ db, pause }) {
      const { tasks } = db.collections
      await tasks.insert(taskOf('a'))
      const list = tasks.live(mine)
      const stop = list.subscribe(() => {})
      await list.ready
      await pause(50)
      // A write that waited would do so for all of its time, and the test would not end.
      const options = { timeoutMs: 3_600_000 }
      await tasks.insert({ ...taskOf('b'), owner: 'another user' }, options)
      await tasks.delete('never there', options)
      expect(list.current).toEqual([taskOf('a')])
      stop()
    },
  },
  {
    title: 'WAY6 a list while drafts change it',
    needs: 'drafts',
    async run(way) {
      const { db } = way
      const list = db.collections.tasks.live(mine)
      const shown: Task[] = []
      const stop = list.subscribe(tasks => shown.push(...(tasks ?? [])))
      await list.ready
      const ids = ['a', 'b', 'c']
      const added = ids.map(id => db.mutate.add(taskOf(id)).committed)
      await way.holdingDrafts?.(() => eventually(way, () => expect(list.current).toHaveLength(ids.length)))
      await Promise.all(added)
      for (const id of ids) await db.mutate.append({ id, text: 'x' }).committed
      await way.elsewhere.collections.tasks.insert(taskOf('d'))
      await eventually(way, () => expect(shown.some(task => !ids.includes(task.id))).toBe(true))
      for (const task of shown) expect([taskOf(task.id), taskOf(task.id, 0, 'x')]).toContainEqual(task)
      expect(list.current).toEqual([...ids.map(id => taskOf(id, 0, 'x')), taskOf('d')])
      stop()
    },
  },
  {
    title: 'WAY6 a draft that was awaited is shown',
    needs: 'drafts',
    async run({ db }) {
      const list = db.collections.tasks.live(mine)
      const stop = list.subscribe(() => {})
      await list.ready
      const made: Task[] = []
      for (const id of ['a', 'b', 'c', 'd']) {
        made.push(taskOf(id))
        await db.mutate.add(taskOf(id)).committed
        expect([list.current, db.drafts.current]).toEqual([made, []])
      }
      stop()
    },
  },
  {
    title: 'WAY6 an import that was awaited is shown',
    needs: 'import',
    async run({ db }) {
      const { tasks } = db.collections
      await tasks.insert(taskOf('a'))
      const file = new Blob([await new Response(db.export({ format: 'jsonl' })).text()])
      await tasks.insert(taskOf('b'))
      const list = tasks.live(mine)
      const stop = list.subscribe(() => {})
      await list.ready
      await db.import(file, { replace: true })
      expect(list.current).toEqual([taskOf('a')])
      stop()
    },
  },
  {
    title: 'WAY7 a refused draft stays listed, and those after it are committed',
    needs: 'drafts',
    async run(way) {
      const { db } = way
      const append = (id: string, text: string) => db.mutate.append({ id, text })
      const drafts = [db.mutate.add(taskOf('a')), append('a', '1'), append('b', '2'), append('a', '3')]
      const outcomes = await Promise.allSettled(drafts.map(({ committed }) => committed))
      expect(outcomes.map(({ status }) => status)).toEqual(['fulfilled', 'fulfilled', 'rejected', 'fulfilled'])
      expect(await way.elsewhere.collections.tasks.get('a')).toEqual(taskOf('a', 0, '13'))
      await eventually(way, () =>
        expect(db.drafts.current).toMatchObject([{ state: 'refused', reason: 'no such task' }]),
      )
      await drafts[2]!.dismiss()
      await eventually(way, () => expect(db.drafts.current).toEqual([]))
    },
  },
  {
    title: 'WAY7 drafts of documents need no mutator',
    needs: 'drafts',
    async run({ db, elsewhere }) {
      const { tasks } = db.draft
      expect(() => tasks.update('a', { rank: 'first' as never })).toThrow(/rank/)
      const first = tasks.insert({ id: 'a', owner, rank: 1, slug: 'x' })
      expect(first.document).toEqual({ ...taskOf('a', 1), slug: 'x' })
      const drafts = [
        first,
        tasks.insert(taskOf('a')),
        tasks.put({ ...taskOf('b'), slug: 'x' }),
        tasks.update('a', { title: 'new', slug: undefined }),
        tasks.update('b', { rank: 2 }),
        tasks.put(taskOf('c')),
        tasks.put(taskOf('c', 3)),
        tasks.insert(taskOf('d')),
        tasks.delete('d'),
        tasks.delete('e'),
      ]
      await Promise.allSettled(drafts.map(({ committed }) => committed))
      const reasons = [/already has a document/, /slug/, /has no document/].map(text => expect.stringMatching(text))
      expect(drafts.flatMap(({ reason }) => reason ?? [])).toEqual(reasons)
      expect(await elsewhere.collections.tasks.find(mine)).toEqual([taskOf('a', 1, 'new'), taskOf('c', 3)])
    },
  },
  ...additionRules,
  { title: 'WRITE6 writes of keys that nobody awaits take effect in the order of their calls', run: burstInOrder },
  { title: 'ENTER1 shares and leaves take effect in the order of their calls', needs: 'sharing', run: sharesInOrder },
  { title: 'ENTER1 a leave ends a join that nobody has awaited', needs: 'joining by link', run: joinsInOrder },
  {
    title: 'ENTER1 after a join that is cancelled before its turn, a leave lets the peer write again',
    only: 'Node',
    run: cancelledBeforeItsTurn,
  },
  ...presenceRules,
  { title: 'WAY1 Blobs are values, and writes keep their order', run: blobsInKeys },
  { title: 'WAY6 a Blob stays the same object while its document changes', run: blobsInDocuments },
  { title: 'WAY7 a Blob in a draft is shown, and committed', needs: 'drafts', run: blobsInDrafts },
  {
    title: 'WAY7 an export has the drafts that were made before it',
    needs: 'drafts',
    async run(way) {
      const { db } = way
      const drafts = [
        db.mutate.add(taskOf('a', 0, 'by a mutator')),
        db.draft.tasks.insert(taskOf('b', 0, 'by a draft')),
      ]
      const exported = exportedText(db)
      const code = lacksOf(way).export
      if (code === undefined) expect(await exported).toMatch(/by a mutator.*by a draft/s)
      else expect(await failure(exported)).toMatchObject({ code })
      await Promise.all(drafts.map(({ committed }) => committed))
    },
  },
  ...operatorRules,
  ...updateRules,
  ...upsertRules,
  ...repetitionRules,
  ...resultRules,
  ...totalRules,
  ...manyRules,
  ...argumentRules,
  ...wholeRules,
  ...queryRules,
  ...waitingRules,
  ...roomLockRules,
  ...(Object.entries(abilities) as [Ability, (db: App) => Promise<void>][]).map(([ability, use]) => ({
    title: `WAY8 ${ability}`,
    async run(way: Way) {
      const code = lacksOf(way)[ability]
      if (code === undefined) await use(way.db)
      else expect(await failure(use(way.db))).toMatchObject({ code, retryable: false, maybeCommitted: false })
    },
  })),
]

/** The rules that apply to this way. */
export function rulesOf(name: WayName, seeds: Iterable<number>): WayRule[] {
  const random = [...seeds].map(seed => ({
    title: `WAY9 random calls, SEED=${seed}`,
    run: (way: Way) => randomCalls(way, seed),
  }))
  const applies = ({ needs, only = name }: WayRule) => only === name && (needs === undefined || !(needs in ways[name]))
  return [...rules.filter(applies), ...random]
}

export async function runOver(open: () => Promise<Way>, { title, run }: WayRule): Promise<void> {
  const way = await open()
  let sequel: unknown
  try {
    await way.run(async () => {
      sequel = await run(way)
    })
  } finally {
    await way.close()
  }
  if (sequel !== undefined) await runOver(open, { title, run: sequel as Sequel })
}

/** For hosts without a test runner. Returns the rules that failed, each with its error. */
export async function failuresOver(open: () => Promise<Way>, chosen: readonly WayRule[]): Promise<string[]> {
  const failures: string[] = []
  for (const rule of chosen) await runOver(open, rule).catch(error => failures.push(`${rule.title}: ${error}`))
  return failures
}
