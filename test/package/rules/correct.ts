/** Correct rules in many styles: spread, generic, computed. They have to compile. */
import {
  type Action,
  type ActionContext,
  type Change,
  type CollectionDefinitions,
  collection,
  type Database,
  type Document,
  defineRules,
  type Job,
  type LiveState,
  openDatabase,
  type Referring,
  type RuleCall,
  type RuleRead,
  type RuleState,
  type Rules,
  type Transaction,
  type Who,
  type WhoInRoom,
  type WriteRule,
} from 'harmonydb'
import { z } from 'zod'
import { base, collections } from './schema.ts'

type C = typeof collections
type Task = Document<C['tasks']>
declare const name: string
declare const flag: boolean
declare const parsed: ReturnType<typeof JSON.parse>
declare const allow: (who: Who, change: Change, read: RuleRead) => boolean
declare const inState: (read: RuleState & LiveState<C>) => 'guest'
declare const inTransaction: (tx: Transaction<C>) => void
declare const inAny: (tx: Transaction) => void
declare const same: <Of>(tx: Transaction<Of>) => Transaction<Of>
declare const inAction: (context: ActionContext<C>, db: Database<C>) => void
declare const rule: WriteRule
declare const plain: Rules
declare const job: Job<{ id: string; tags: string[] }, C>
declare const action: Action<string, C>
declare const call: RuleCall<number, C>
declare const withRoom: Transaction<C> & { who: WhoInRoom }
const minimal = { version: 1, strict: true, access: () => 'guest' as const }
const widened = { collection: 'tasks', allow }

export const rules = defineRules({
  ...base,
  claims: z.looseObject({}),
  access: (_, read) => inState(read),
  presence: async (_, read) =>
    (await read.collections[name]?.get(1))?.shown === true && Object.values(read.collections).every(one => one.count()),
  read: who => ({ [name]: true, tasks: { byOwner: [who.claims.team], 'list in lists': [1], search: [who.id] } }),
  write: {
    rule,
    widened,
    named: { collection: 'tasks', allow },
    passed: { collection: 'tasks', allow: (who, change, read) => allow(who, change, read) },
    declared: { collection: 'tasks', allow: (_, { value }: Change) => value },
    cast: {
      collection: 'tasks',
      allow: (_, { value, before, key, all }) => [
        value as Task,
        before as { owner: string } | undefined,
        value as Record<string, unknown>,
        key as [string],
        key as string[],
        all.map(one => one.value as Task),
      ],
    },
    dynamic: { collection: name, allow: (_, { value }) => value as number },
    keys: { prefix: ['a'], allow: (_, { value, key }) => (value as number) > 1 && key[1] === 1 },
    ...(flag && { optional: { prefix: 'b', allow } }),
  },
  setUp: tx => inAny(tx),
  jobs: { job, untyped: (tx, id) => tx.delete(['a', id]), bare: tx => inTransaction(tx) },
  actions: { action, passed: (_, context) => inAction(context, context.db) },
  calls: {
    call,
    inTransaction: { args: null, run: inTransaction },
    inAny: { args: null, run: inAny },
    count: { args: null, run: tx => same(tx).collections.tasks.count() },
    later: {
      args: z.string(),
      run(tx, id) {
        inTransaction(tx)
        tx.schedule(name, 1)
        tx.schedule(parsed, 1)
        tx.schedule(`job${name}`)
        tx.schedule('job', { id, tags: [] }, { afterMs: 1 })
        tx.schedule('job', { id, tags: ['a'] } as const)
        tx.schedule('job', { id, tags: [], note: 'for the list of timers' })
        tx.schedule('job', { id: tx.who.claims.sub, tags: [] as readonly string[], more: 1 })
        tx.schedule('action', flag ? id : undefined)
        tx.schedule('untyped', id)
        tx.schedule('bare', null, { id })
        tx.schedule(flag ? 'bare' : 'passed')
        return tx.who.room
      },
    },
    forward: { args: z.unknown(), run: (tx, args) => tx.schedule('job', args) },
  },
})
rules satisfies Rules
rules.calls?.count.run(withRoom)
const db = await openDatabase<typeof rules>({ name, collections, cluster: { host: name, room: name } })
export const results: [string, number] = [await db.call.later('a'), await db.call.count()]

defineRules(plain)
defineRules(parsed)
defineRules({
  ...minimal,
  collections: { a: collection({ schema: z.object({ id: z.string() }), key: 'id' }) },
  calls: { a: { args: null, run: tx => tx.collections.a.get('a') } },
}) satisfies Rules
defineRules({
  ...plain,
  read: () => ({ tasks: { byOwner: [1], totals: { open: true } } }),
  write: {
    a: {
      collection: 'tasks',
      allow: (_who, { value }, read) => read.collections.lists?.get(value as number).then(list => list?.title),
    },
  },
})
defineRules({ ...rules, jobs: { ...rules.jobs, job }, setUp: tx => tx.schedule('bare') })
defineRules({ ...base, calls: { ...rules.calls! }, jobs: { job }, actions: {} })
defineRules({ ...base, read: () => parsed, write: parsed, jobs: parsed, setUp: tx => tx.schedule('a') })
defineRules({ ...base, read: () => ({ tasks: parsed }), write: { a: parsed, b: { collection: parsed, allow } } })
defineRules({ ...base, read: () => [], write: {}, jobs: undefined })
defineRules({ ...base, read: async who => (flag ? [] : ['a', ['b', who.id], { lists: true }]) })
defineRules({ ...base, read: () => ({ tasks: flag ? true : { [name]: [1] }, ...(flag && { lists: true }) }) })
defineRules({ ...base, write: Object.fromEntries([name].map(collection => [collection, { collection, allow }])) })
defineRules({ ...base, write: flag ? { rule } : {} })
defineRules({ ...base, jobs: flag ? { job } : {}, setUp: tx => tx.schedule('job', parsed) })
defineRules({ ...minimal, setUp: tx => tx.schedule('ofAnotherPeer', 1) })
defineRules({ ...minimal, write: { a: { prefix: flag ? 'a' : 'b', allow: who => who.room } } })
defineRules<C>({
  ...base,
  read: () => ({ tasks: true }),
  write: { a: { collection: 'tasks', allow: (_, { value }) => value as Task } },
  jobs: { job, again: tx => tx.schedule('again') },
})
defineRules<C, { a: number }, object>({
  ...base,
  calls: { a: { args: z.number(), run: (tx, count) => tx.schedule('a', count.toFixed()) } },
})
defineRules({
  ...base,
  write: flag ? { a: { collection: 'tasks', allow: who => who.id } } : { b: { prefix: 'b', allow: who => who.id } },
})
defineRules({
  ...base,
  write: { a: flag ? { collection: 'tasks', allow: who => who.id } : { collection: 'lists', allow } },
})
defineRules({ ...base, write: { ...rules.write, a: { collection: 'tasks', allow: who => who.id } } })
defineRules({ ...base, write: { ...(flag ? { a: { collection: 'tasks', allow: who => who.id } } : {}), rule } })
defineRules({ ...base, write: { [name]: { collection: 'tasks', allow: who => who.id }, rule } })
defineRules({ ...base, jobs: flag ? { job } : { other: tx => tx.schedule('other') } })
defineRules({ ...base, jobs: { job, ...(flag && { other: job }) }, setUp: tx => tx.schedule('other', parsed) })
defineRules({
  ...base,
  async read(who, read) {
    if (await read.get(who.id)) return { tasks: true }
    return [['a']]
  },
})
export const given: Parameters<typeof defineRules>[0] = {
  ...minimal,
  write: { a: { prefix: 'a', allow: who => who.room } },
  read: () => ['a'],
}
export const extended = (more: Partial<Rules>): Rules => defineRules({ ...base, ...more })
export const generic = <Of extends CollectionDefinitions>(of: Of & Referring<Of>): Rules =>
  defineRules<Of>({
    ...minimal,
    collections: of,
    read: () => [['a'], { tasks: true }],
    write: { a: { collection: 'tasks', allow } },
  })
export const forOne = <Name extends keyof C>(one: Name): Rules =>
  defineRules({ ...base, write: { a: { collection: one, allow } } })

declare const shared: Readonly<Record<string, Job<string, C>>>
const jobs = { job, count: (_: Transaction<C>, count: number) => count }
defineRules({ ...base, jobs, setUp: tx => tx.schedule('ofAnotherPeer', 1, { afterMs: 1 }) })
defineRules({ ...base, jobs, setUp: tx => tx.schedule(flag ? 'count' : 'ofAnotherPeer', 1) })
defineRules({ ...base, jobs: { ...shared, job }, setUp: tx => tx.schedule('ofShared', 'a') })
defineRules({ ...plain, jobs: { own: tx => tx.schedule('ofPlain') } })
defineRules({ ...base, actions: { mail: (_, { db }) => db.transaction(tx => tx.schedule('ofAnotherPeer')) } })
defineRules({
  ...base,
  jobs,
  calls: { a: { args: z.custom<[string, unknown]>(), run: (tx, given) => tx.schedule(...given) } },
})
defineRules({
  ...base,
  jobs,
  calls: { a: { args: z.custom<Parameters<Transaction['schedule']>>(), run: (tx, given) => tx.schedule(...given) } },
})
defineRules({
  ...base,
  jobs,
  calls: { a: { args: z.custom<['count', number]>(), run: (tx, given) => tx.schedule(...given) } },
})
export const anyName = <Name extends string>(one: Name): Rules =>
  defineRules({ ...base, jobs, setUp: tx => [tx.schedule(one), tx.schedule(`${one} again`, 1, { id: one })] })
export const withoutJobs = <Name extends string>(one: Name): Rules =>
  defineRules({ ...base, setUp: tx => tx.schedule(one, 1) })
export const ownName = <Name extends keyof typeof jobs>(one: Name, args: Parameters<(typeof jobs)[Name]>[1]): Rules =>
  defineRules({ ...base, jobs, calls: { a: { args: null, run: tx => tx.schedule(one, args) } } })
export const computedName = <Name extends string>(one: Name): Rules =>
  defineRules({ ...base, jobs: { [one]: jobs.count }, setUp: tx => tx.schedule(one, 1) })
export const byNames = <Name extends string>(given: Record<Name, Job<number, C>>, first: Name): Rules =>
  defineRules({
    ...base,
    jobs: given,
    setUp: tx => tx.schedule(first, 1),
    calls: { a: { args: null, run: inTransaction } },
  })
export const givenJobs = <Given extends typeof shared>(given: Given, first: keyof Given & string): Rules =>
  defineRules({ ...base, jobs: given, setUp: tx => tx.schedule(first, 'a') })
export const moreJobs = <More extends typeof shared>(more: More): Rules =>
  defineRules({ ...base, jobs: { ...more, ...jobs }, setUp: tx => [tx.schedule('count', 1), inTransaction(tx)] })
export const besideInline = <More extends typeof shared>(more: More): Rules =>
  defineRules({ ...base, jobs: { ...more, again: tx => tx.schedule('again') } })
export const moreActions = <More extends Record<string, typeof action>>(more: More): Rules =>
  defineRules({
    ...base,
    jobs,
    actions: { ...more, action },
    calls: { a: { args: null, run: tx => tx.schedule('action', 'a') } },
  })
export const anyArgument = <A>(one: Job<A, C>, args: A): Rules =>
  defineRules({ ...base, jobs: { one }, setUp: tx => tx.schedule('one', args) })
