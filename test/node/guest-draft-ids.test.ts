/** The random ids that a guest's draft shows are those that its host stores. */

import { afterEach, beforeEach, expect, it } from 'vitest'
import { z } from 'zod'
import { collection, defineRules } from '../../platform/node/entry.ts'
import type { Database, Transaction } from '../../src/api/types.ts'
import { encodeValue } from '../../src/core/encoding/value-encode.ts'
import { decodeRecord, draftIds } from '../../src/sync/protocol/draft-ids.ts'
import { shownBy } from '../unit/drafts/device.ts'
import { startHost, type TestHost } from './guest-kit.ts'

const id = z.uuid().default(() => crypto.randomUUID())
const collections = {
  tasks: collection({
    schema: z.object({ id, link: id, owner: z.string(), title: z.string(), done: z.boolean().default(false) }),
    key: 'id',
    indexes: { byOwner: ['owner'] },
  }),
}
type Tx = Transaction<typeof collections>

const calls = {
  async add(tx: Tx, titles: string[]) {
    for (const title of titles) await tx.collections.tasks.insert({ owner: tx.who.id, title })
  },
  tick: (tx: Tx, task: string) => tx.collections.tasks.update(task, { done: true }),
  give(tx: Tx) {
    for (const owner of ['boss', tx.who.id]) void tx.collections.tasks.insert({ owner, title: `for ${owner}` })
  },
}

let host: TestHost
let letPass = (): void => {}
beforeEach(async () => {
  const passing = new Promise<void>(resolve => (letPass = resolve))
  const read = (who: { id: string }) => [{ tasks: { byOwner: [who.id] } }]
  host = await startHost(defineRules({ version: 1, collections, read, calls: { ...calls, wait: () => passing } }))
})
afterEach(() => host.close())

/** Its drafts wait until `letPass` is called. */
async function openGuest() {
  /** The ids that the page has computed for `give`. */
  const foreseen: string[] = []
  async function give(tx: Tx) {
    for (const owner of ['boss', tx.who.id]) {
      const { id, link } = await tx.collections.tasks.insert({ owner, title: `for ${owner}` })
      foreseen.push(id, link)
    }
  }
  const mutators = { ...calls, give, wait() {} }
  const guest = (await host.guest(mutators as never, collections)) as unknown as Database<
    typeof collections,
    { add: string[]; tick: string; give: undefined; wait: undefined }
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
