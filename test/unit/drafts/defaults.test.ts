/** What a schema draws for a draft, such as a random id, is drawn once. */
import { describe, expect, it } from 'vitest'
import { z } from 'zod'
import { createMemoryDirectory } from '../../../platform/memory/directory.ts'
import { nodeRandom } from '../../../platform/node/host.ts'
import type { Transaction } from '../../../src/api/types.ts'
import { collection } from '../../../src/app/collections/define.ts'
import { EncryptedOutbox } from '../../../src/app/drafts/outbox/encrypted-outbox.ts'
import { openFileOutbox } from '../../../src/app/drafts/outbox/file-outbox.ts'
import type { Outbox } from '../../../src/app/drafts/outbox/outbox.ts'
import { encryptionFrom } from '../../../src/kv/database/encryption.ts'
import { offlineDevice, shownBy } from './device.ts'

let drawn = 0
const tasks = collection({
  schema: z.object({
    id: z.string().default(() => `task-${++drawn}`),
    title: z.string(),
    place: z.number().default(0),
    done: z.boolean().default(false),
    steps: z.array(z.object({ id: z.number().default(Math.random), text: z.string() })).default([]),
    share: z.object({ link: z.string().default(() => crypto.randomUUID()) }).prefault({}),
  }),
  key: 'id',
})
type Tx = Transaction<{ tasks: typeof tasks }>

let pause = async (): Promise<void> => {}
const mutators = {
  add: (tx: Tx, title: string) => tx.collections.tasks.insert({ title }),
  async append(tx: Tx, title: string) {
    void tx.collections.tasks.insert({ title, place: (await tx.get<number>('place')) ?? 0 })
  },
  async slow(tx: Tx, title: string) {
    await tx.collections.tasks.insert({ title })
    await pause()
  },
  plan: (tx: Tx, id: string) => tx.collections.tasks.update(id, { steps: [{ text: 'boil' }] } as object),
  tick: (tx: Tx, id: string) => tx.collections.tasks.update(id, { done: true }),
}
const device = () => offlineDevice({ tasks }, mutators)
const encrypted = (outbox: Outbox): Outbox =>
  new EncryptedOutbox(outbox, encryptionFrom(new Uint8Array(32).fill(1), nodeRandom))

describe('the defaults that a draft has shown', () => {
  it.each([
    ['plain', undefined],
    ['encrypted', encrypted],
  ])('stay after a restart, and are committed (%s outbox)', async (_, wrap) => {
    const start = await device()
    const first = await start(wrap)
    first.db.mutate.add('tea')
    first.db.mutate.add('tea')
    const [one, two] = await shownBy(first.db.collections.tasks.live(), ({ length }) => length === 2)
    first.db.mutate.tick(two!.id)
    await first.db.close()

    const { db, connect } = await start(wrap)
    const expected = [one, { ...two, done: true }]
    expect(await db.collections.tasks.live().ready).toEqual(expected)
    connect()
    await db.drafts.current?.at(-1)?.committed
    expect(await db.collections.tasks.find()).toEqual(expected)
  })

  it('stay if another tab has renumbered the draft before they were stored', async () => {
    const start = await device()
    const { db, outbox } = await start()
    await db.mutate.add('tea').kept
    const [renumbered] = await outbox.renumber(1, 0)
    const shown = await shownBy(db.collections.tasks.live(), ({ length }) => length === 1)
    outbox.onChange({ type: 'renumbered', draft: renumbered! })
    await db.close()
    expect(await (await start()).db.collections.tasks.live().ready).toEqual(shown)
  })

  it('stay if the draft runs again with other input', async () => {
    const { db, connect } = await (await device())()
    const list = db.collections.tasks.live()
    const draft = db.mutate.append('tea')
    const [shown] = await shownBy(list, ({ length }) => length === 1)
    await db.put('place', 5)
    expect(await shownBy(list, all => all[0]?.place === 5)).toEqual([{ ...shown, place: 5 }])
    connect()
    await draft.committed
    expect(await db.collections.tasks.find()).toEqual([{ ...shown, place: 5 }])
  })

  it('stay in the new parts of a document that it updates', async () => {
    const { db, connect } = await (await device())()
    await db.collections.tasks.insert({ id: 'a', title: 'tea' })
    const draft = db.mutate.plan('a')
    const shown = await shownBy(db.collections.tasks.live(), all => all[0]?.steps.length === 1)
    connect()
    await draft.committed
    expect(await db.collections.tasks.find()).toEqual(shown)
  })

  it('are committed although the sender had begun before they were shown', async () => {
    const { db, connect } = await (await device())()
    let resume: (() => void) | undefined
    pause = () => (resume === undefined ? new Promise(done => (resume = done)) : Promise.resolve())
    connect()
    const draft = db.mutate.slow('tea')
    await expect.poll(() => resume).toBeDefined()
    const shown = await shownBy(db.collections.tasks.live(), ({ length }) => length === 1)
    resume?.()
    await draft.committed
    expect(await db.collections.tasks.find()).toEqual(shown)
  })

  it('are those of the tab that has stored them first', async () => {
    const start = await device()
    const first = await start()
    first.db.mutate.add('tea')
    const shown = await shownBy(first.db.collections.tasks.live(), ({ length }) => length === 1)
    await first.db.close()
    // This tab has read the draft before the other one stored them.
    const { db } = await start(outbox => {
      const drafts = outbox.drafts.bind(outbox)
      return Object.assign(outbox, { drafts: async () => (await drafts()).map(({ defaults: _, ...draft }) => draft) })
    })
    expect(await db.collections.tasks.live().ready).toEqual(shown)
  })
})

describe('OUT8: defaults in an outbox', () => {
  const draft = { id: 'a', mutator: 'add', args: Uint8Array.of(1) }
  const defaults = (revision: number, byte: number) => ({ revision, bytes: new Uint8Array(20).fill(byte) })

  it('are replaced only by the next revision, and survive a compaction', async () => {
    const directory = createMemoryDirectory()
    const outbox = await openFileOutbox(directory, nodeRandom)
    const stored = await outbox.add(draft)
    const answers = [defaults(1, 1), defaults(1, 2), defaults(2, 3)].map(one => outbox.keepDefaults(stored, one))
    expect(await Promise.all(answers)).toEqual([undefined, defaults(1, 1), undefined])
    await outbox.remove(await outbox.add({ ...draft, args: new Uint8Array(300_000) }), undefined)
    await outbox.noteAttempt(0)
    await outbox.close()
    expect(await (await openFileOutbox(directory, nodeRandom)).drafts()).toEqual([
      { ...stored, defaults: defaults(2, 3) },
    ])
  })

  it('are encrypted', async () => {
    const plain = await openFileOutbox(createMemoryDirectory(), nodeRandom)
    const outbox = encrypted(plain)
    await outbox.keepDefaults(await outbox.add(draft), defaults(1, 7))
    expect((await outbox.drafts())[0]?.defaults).toEqual(defaults(1, 7))
    expect((await plain.drafts())[0]?.defaults?.bytes.join()).not.toContain('7,7,7,7,7')
  })
})

it('a mutator can go on after a write whose default cannot be stored', async () => {
  const schema = z.object({ id: z.number(), mark: z.unknown().default(() => Symbol('mark')) })
  const marks = collection({ schema, key: 'id' })
  const add = (tx: Transaction<{ marks: typeof marks }>) =>
    tx.collections.marks.insert({ id: 1 }).catch(error => tx.put('failure', error.code))
  const { db, connect } = await (await offlineDevice({ marks }, { add }))()
  connect()
  await db.mutate.add().committed
  expect([await db.get('failure'), await db.collections.marks.find()]).toEqual(['INVALID_VALUE', []])
})
