/** No app chooses the order of a member's merge, so strict rules must not refuse it for that. */
import { cpSync, rmSync } from 'node:fs'
import { expect, onTestFinished, test } from 'vitest'
import { z } from 'zod'
import { collection, type Database, openDatabase } from '../../../platform/node/entry.ts'
import type { RuleRead, Rules, WriteRule } from '../../../src/hosting/sync/rules/rules.ts'
import { temporaryFolder } from '../cli-kit.ts'
import { authenticate, startHosted } from '../hosts/hosted-kit.ts'

const schema = z.object({ id: z.string(), owner: z.string().optional(), parent: z.string().optional() })
type Row = z.infer<typeof schema>
const collections = {
  cards: collection({ schema, key: 'id', references: { parent: 'projects' } }),
  members: collection({ schema, key: 'id', references: { parent: 'projects' } }),
  projects: collection({ schema, key: 'id' }),
  nodes: collection({ schema, key: 'id' }),
}
type App = Database<typeof collections>
type Name = keyof typeof collections
type Allow = (row: Row, rows: Record<Name, RuleRead['collections'][string]>) => Promise<unknown>

const me = 'token:me'
const limits = { writesPerSecond: 1e4, writesBurst: 1e4, requestsPerSecond: 1e4, requestsBurst: 1e4 }

async function start(allows: Partial<Record<Name, Allow>>) {
  const write = Object.entries(allows).map(([collection, allow]): [string, WriteRule] => [
    collection,
    {
      collection,
      allow: async (_, { value, before }, read) =>
        Boolean(await allow((value ?? before) as Row, read.collections as never)),
    },
  ])
  const rules: Rules = {
    version: 1,
    strict: true,
    collections,
    authenticate,
    access: () => 'member',
    write: Object.fromEntries(write),
    members: { limits },
  }
  const [hosted, folder] = [await startHosted(rules), temporaryFolder()]
  onTestFinished(async () => {
    await hosted[Symbol.asyncDispose]()
    folder.remove()
  })
  await hosted.host.rooms.create('a')
  const device = { storage: { dir: folder.in('device') }, collections, onEvent() {} }
  const enter = async (cluster = {}) =>
    (await hosted.guest('a', { token: 'good:me', ...cluster }, device)) as never as App

  /** Merges, and returns the ids that have become conflicts. */
  async function merge(): Promise<unknown[]> {
    await using db = await enter({ onConflict: 'merge' })
    const ids: unknown[] = []
    for await (const conflict of db.cluster.conflicts()) ids.push(conflict.id)
    return ids
  }
  return {
    idsIn: (name: Name) =>
      hosted.host.use('a', async db => (await (db as never as App).collections[name].find()).map(({ id }) => id)),
    /** The device has made these data before it had an account. */
    async mergeOwn(fill: (db: App) => Promise<unknown>) {
      {
        await using db = await openDatabase({ name: 'app', ...device })
        await fill(db)
      }
      return merge()
    },
    /** The host has lost what the member did in `lost`. */
    async mergeLost(kept: (db: App) => Promise<unknown>, lost: (db: App) => Promise<unknown>) {
      await hosted.host.use('a', db => kept(db as never))
      await hosted.restart(async () => cpSync(hosted.dir, folder.in('copy'), { recursive: true }))
      {
        await using db = await enter()
        await lost(db)
      }
      await hosted.restart(async () => {
        rmSync(hosted.dir, { recursive: true })
        cpSync(folder.in('copy'), hosted.dir, { recursive: true })
      })
      return merge()
    },
  }
}

const isMember: Allow = (row, { members }) => members.get(`${row.parent} me`)
const membersOf = (parent: string) => ['ada', 'me', 'zoe'].map(user => ({ id: `${parent} ${user}`, parent }))

test.each<[string, Allow]>([
  [
    'is absent or mine',
    async (row, { projects }) => [undefined, me].includes((await projects.get(row.parent!))?.owner as never),
  ],
  [
    'has me, or no member yet',
    async (row, rows) =>
      (await isMember(row, rows)) || !(await rows.members.count({ where: { parent: row.parent } } as object)),
  ],
])('projects arrive with their cards, if memberships need a project that %s', async (_, members) => {
  const site = await start({ projects: async ({ owner }) => owner === me, members, cards: isMember })
  const conflicts = await site.mergeOwn(async db => {
    for (const id of ['p', 'q', 'r']) {
      await db.collections.projects.put({ id, owner: me })
      await db.collections.members.putMany(membersOf(id))
      await db.collections.cards.put({ id, parent: id })
    }
  })
  expect([conflicts, (await site.idsIn('members')).length, await site.idsIn('cards')]).toEqual([[], 9, ['p', 'q', 'r']])
})

const tree = [
  { id: 'a', parent: 'c' },
  { id: 'b' },
  { id: 'c', parent: 'd' },
  { id: 'd', parent: 'b' },
  { id: 'e', parent: 'a' },
]
const hasParent: Allow = async ({ parent }, { nodes }) => parent === undefined || nodes.get(parent)

test('a tree arrives, whose nodes need their parents', async () => {
  const site = await start({ nodes: hasParent })
  expect(await site.mergeOwn(db => db.collections.nodes.putMany(tree))).toEqual([])
  expect(await site.idsIn('nodes')).toHaveLength(tree.length)
})

test('a quota is filled, and not exceeded', async () => {
  const site = await start({ nodes: async (_, { nodes }) => (await nodes.count()) < 3 })
  const conflicts = await site.mergeOwn(db => db.collections.nodes.putMany([...'abcdefgh'].map(id => ({ id }))))
  expect([conflicts.length, (await site.idsIn('nodes')).length]).toEqual([5, 3])
})

test('the deletion of such a tree is repeated', async () => {
  const site = await start({ nodes: hasParent })
  const conflicts = await site.mergeLost(
    db => db.collections.nodes.putMany(tree),
    async db => {
      for (const id of 'eacdb') await db.collections.nodes.delete(id)
    },
  )
  expect([conflicts, await site.idsIn('nodes')]).toEqual([[], []])
})

test('a member who has removed the others, and then itself, does so again', async () => {
  const site = await start({ members: isMember })
  const conflicts = await site.mergeLost(
    async db => {
      await db.collections.projects.put({ id: 'p' })
      await db.collections.members.putMany([...membersOf('p'), { id: 'p zz', parent: 'p' }])
    },
    async db => {
      for (const user of ['ada', 'zoe', 'zz', 'me']) await db.collections.members.delete(`p ${user}`)
    },
  )
  expect([conflicts, await site.idsIn('members')]).toEqual([[], []])
})
