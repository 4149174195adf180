/** The random ids that a guest's draft shows are those that its host stores. */

import { afterEach, beforeEach, expect, it } from 'vitest'
import { z } from 'zod'
import { collection, defineRules } from '../../../platform/node/entry.ts'
import type { Database, Transaction } from '../../../src/api/types.ts'
import { decodeRecord, draftIds } from '../../../src/hosting/sync/protocol/draft-ids.ts'
import { encodeValue } from '../../../src/kv/encoding/value-encode.ts'
import { strict, withAnyArgs } from '../../support/open-rules.ts'
import { shownBy } from '../../unit/drafts/device.ts'
import { startHost, type TestHost } from './guest-kit.ts'

const id = z.uuid().default(() => crypto.randomUUID())
const collections = {
  tasks: collection({
    schema: z.object({ id, link: id, owner: z.string(), title: z.string(), done: z.boolean().default(false) }),
    key: 'id',
    indexes: { byOwner: ['owner'] },
  }),
  notes: collection({ schema: z.object({ id, task: z.string() }), key: 'id', indexes: { byTask: ['task'] } }),
}
type Tx = Transaction<typeof collections>

const calls = {
  async add(tx: Tx, titles: string[]) {
    for (const title of titles) await tx.collections.tasks.insert({ owner: tx.who.id, title })
  },
  tick: (tx: Tx, task: string) => tx.collections.tasks.update(task, { done: true }),
  async annotate(tx: Tx) {
    const task = await tx.collections.tasks.insert({ owner: tx.who.id, title: 'with a note' })
    const own = await tx.collections.notes.insert({ task: task.id })
    return [own.id, (await tx.collections.notes.insert({ task: 'closed' })).id]
  },
  give(tx: Tx) {
    for (const owner of ['boss', tx.who.id]) void tx.collections.tasks.insert({ owner, title: `for ${owner}` })
  },
}

let host: TestHost
let letPass = (): void => {}
beforeEach(async () => {
  const passing = new Promise<void>(resolve => (letPass = resolve))
  const rules = defineRules({
    ...strict,
    version: 1,
    collections,
    async read(who, state) {
      const own = await state.collections.tasks.find({ index: 'byOwner', eq: [who.id] })
      return [{ tasks: { byOwner: [who.id] } }, ...own.map(task => ({ notes: { byTask: [task.id] } }))]
    },
    calls: withAnyArgs({ ...calls, wait: () => passing }),
  })
  host = await startHost(rules)
})
afterEach(() => host.close())

/** Its drafts wait until `letPass` is called. */
async function openGuest() {
  /** The ids that the page has computed for `give` and `annotate`. */
  const foreseen: string[] = []
  async function give(tx: Tx) {
    for (const owner of ['boss', tx.who.id]) {
      const { id, link } = await tx.collections.tasks.insert({ owner, title: `for ${owner}` })
      foreseen.push(id, link)
    }
  }
  const annotate = async (tx: Tx) => foreseen.push(...(await calls.annotate(tx)))
  const mutators = { ...calls, give, annotate, wait() {} }
  const guest = (await host.guest(mutators as never, collections)) as unknown as Database<
    typeof collections,
    { add: string[]; tick: string; give: undefined; annotate: undefined; wait: undefined }
  >
  const me = guest.cluster.status().guest?.id ?? ''
  const mine = guest.collections.tasks.live({ index: 'byOwner', eq: [me] })
  await mine.ready
  guest.mutate.wait(undefined)
  return {
    guest,
    mine,
    foreseen,
    stored: () => (host.db as unknown as Database<typeof collections>).collections.tasks.find(),
  }
}

it('a later draft finds the document by the id that was shown', async () => {
  const { guest, mine, stored } = await openGuest()
  guest.mutate.add(['tea', 'milk'])
  guest.mutate.add(['tea'])
  const shown = await shownBy(mine, ({ length }) => length === 3)
  const ticked = guest.mutate.tick(shown[1]!.id)
  letPass()
  await ticked.committed
  expect(await stored()).toEqual(shown.map((task, i) => ({ ...task, done: i === 1 })))
})

it('a guest cannot foresee the id of a document that is closed to it', async () => {
  const { guest, mine, foreseen, stored } = await openGuest()
  const draft = guest.mutate.give(undefined)
  const [own] = await shownBy(mine, ({ length }) => length === 1)
  letPass()
  await draft.committed
  const tasks = Object.fromEntries((await stored()).map(task => [task.owner, task]))
  expect(tasks[own!.owner]).toEqual(own)
  expect(foreseen).toContain(own!.id)
  for (const secret of [tasks.boss!.id, tasks.boss!.link]) expect(foreseen).not.toContain(secret)
})

it('a document keeps its id if its own call gives the right to read it', async () => {
  const { guest, mine, foreseen } = await openGuest()
  // Before the first call, the whole collection is closed.
  const drafts = [0, 1].map(() => guest.mutate.annotate(undefined))
  await shownBy(mine, ({ length }) => length === 2)
  letPass()
  const commits = await Promise.all(drafts.map(({ committed }) => committed))
  const ids = commits.flatMap(({ result }) => result as string[])
  expect(ids.map(one => foreseen.includes(one))).toEqual([true, false, true, false])
})

it('a record has no values, and a malformed one is not decoded', () => {
  const decoded = (write: unknown) => decodeRecord(encodeValue([true, [write]]))?.writes[0]
  const { fields, ids } = decoded(['tasks', 1, 0, [], [[['id'], 0, 'chosen']], []])!
  expect([fields, ids]).toEqual([[], [{ path: ['id'], seed: 0 }]])
  for (const write of [null, ['tasks'], ['tasks', 1, 0, ['x'], [], []], ['tasks', 1, 0, [], [['id', 0]], []]])
    expect(decoded(write)).toBeUndefined()
})

it('ids differ by user, outbox, draft, collection and seed, and only UUIDs are replaced', () => {
  const ids = [
    draftIds('ada', 'aa', 1, 'content').idOf('tasks', 0),
    draftIds('bob', 'aa', 1, 'content').idOf('tasks', 0),
    draftIds('ada', 'bb', 1, 'content').idOf('tasks', 0),
    draftIds('ada', 'aa', 2, 'content').idOf('tasks', 0),
    draftIds('ada', 'aa', 1, 'content').idOf('notes', 0),
    draftIds('ada', 'aa', 1, 'content').idOf('tasks', 1),
  ]
  expect(new Set(ids.map(one => z.uuidv4().parse(one))).size).toBe(6)
  expect(draftIds('ada', 'aa', 1, 'content').replaces('V1StGXR8_Z5jdHi6B-myT')).toBe(false)
})
