/** Rules without casts. A comment has a part of the message for the mistake in the next line. */
import { defineRules, type RuleTransaction, type Transaction, testRules } from 'harmonydb'
import { testHost } from 'harmonydb/host'
import { z } from 'zod'
import { base } from './schema.ts'

declare const flag: boolean
declare const remind: (tx: Transaction, args: { id: string }) => void

export const rules = defineRules({
  ...base,
  read: async who => [
    { lists: true, tasks: { byList: [1], totals: { open: true } } },
    { tasks: { byOwner: [who.id] } },
    ['a'],
  ],
  write: {
    tasks: {
      collection: 'tasks',
      allow: (who, { type, value, before }) => (type === 'put' ? value.tags.length < 9 : before?.owner === who.id),
    },
    lists: {
      collection: 'lists',
      async allow(who, { key, all }, read) {
        const list = await read.collections.lists.get(key[0]!)
        return list?.title === '' || all.some(one => one.collection === 'tasks' && one.value?.owner === who.id)
      },
    },
  },
  calls: { later: { args: null, run: tx => tx.schedule('remind', { id: 'a' }) } },
  jobs: { remind, again: (tx, count: number) => tx.schedule('again', count + 1) },
})
defineRules({
  ...rules,
  write: { ...rules.write, more: { collection: 'lists', allow: (_, { value }) => value?.title } },
})
await testRules(rules, { who: 'ada', write: [] })
const bob = await (await testHost(rules)).as('app:bob', { claims: { role: 'owner' } })
await bob.collections.lists.find()
// Property 'lsits' does not exist
await bob.collections.lsits.find()
defineRules({ ...base, read: who => (flag ? { lists: true } : { tasks: { byOwner: [who.id] } }) })

defineRules({
  ...base,
  write: {
    // Property 'ownr' does not exist
    value: { collection: 'tasks', allow: (_, { value }) => value?.ownr },
    // Property 'owner' does not exist
    before: { collection: 'lists', allow: (_, change) => change.before?.owner },
    // 'value' is possibly 'undefined'
    deleted: { collection: 'tasks', allow: (_, { value }) => value.owner },
    // NoSuchCollection
    reader: { prefix: 'a', allow: (_who, _change, read) => read.collections.task?.get('a') },
  },
})
// the rules have no collection 'task'
defineRules({ ...base, write: { a: { collection: 'task', allow: () => true } } })
// the rules have no collection 'task'
defineRules({ ...base, write: { a: { collection: 'task', allow: who => who.id } } })
// 'colection' does not exist
defineRules({ ...base, write: { a: { colection: 'tasks', allow: () => true } } })
// the rules have no collection 'task'
defineRules({ ...base, read: () => ({ lists: true, task: true }) })
// the rules have no collection 'list'
defineRules({ ...base, read: async who => [['a', who.id], { tasks: true }, { list: true }] })
// the collection 'tasks' has no index 'byOwnr'
defineRules({ ...base, read: who => ({ tasks: { byList: [1], byOwnr: [who.id] } }) })
// the collection 'lists' has no index 'byOwner'
defineRules({ ...base, read: async who => (flag ? [] : { lists: { byOwner: [who.id] } }) })
// the collection 'tasks' has no total 'opn'
defineRules({ ...base, read: () => ({ tasks: { totals: { opn: true } } }) })
// 'lists' may be undefined
defineRules({ ...base, read: () => ({ lists: flag ? true : undefined }) })

defineRules({
  ...base,
  // NoSuchCollection
  access: async (who, { collections }) => ((await collections.people?.get(who.id)) ? 'member' : false),
  // byOwnr
  presence: async (who, read) => (await read.collections.tasks.count({ index: 'byOwnr', eq: [who.id] })) > 0,
  jobs: {
    remind,
    // 'number' is not assignable to type 'string'
    expire: (tx, { id }: { id: string }) => tx.schedule('remind', { id: id.length }),
    // Property 'task' does not exist
    clean: tx => tx.collections.task,
  },
  actions: {
    // Expected 2-3 arguments
    mail: (_to: string, { db }) => db.transaction(tx => tx.schedule('remind')),
  },
  // Expected 2-3 arguments
  setUp: tx => tx.schedule('expire'),
  calls: {
    // 'number' is not assignable to type 'string'
    inline: { args: z.number(), run: (tx, id) => tx.schedule('expire', { id }) },
    // 'number' is not assignable to parameter of type 'string'
    action: { args: null, run: tx => tx.schedule('mail', 1) },
    // Expected 2-3 arguments
    missing: { args: null, run: tx => tx.schedule('remind') },
    // Property 'id' is missing
    misspelled: { args: null, run: tx => tx.schedule('remind', { ib: 'a' }) },
  },
})
function later(tx: RuleTransaction<typeof base.collections, { remind: { id: string } }>) {
  // 'number' is not assignable to type 'string'
  tx.schedule('remind', { id: 1 })
}
defineRules({
  ...base,
  jobs: { remind, other: remind },
  calls: { later: { args: null, run: later }, a: { args: null, run: tx => later(tx) } },
})
defineRules({ ...base, jobs: { remind }, setUp: tx => tx.schedule<'remind'>('remind', { id: 'a' }) })
defineRules({
  ...base,
  // 'number' is not assignable to type 'string'
  calls: { a: { args: null, run: tx => tx.schedule('remind', { id: 1 }) } },
  jobs: { remind, b: tx => tx.nowMs },
})
