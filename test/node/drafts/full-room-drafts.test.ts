/** D27: an app that writes only drafts can make space in a full room. */
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { afterEach, describe, expect, it } from 'vitest'
import { z } from 'zod'
import {
  collection,
  generateSecret,
  openDatabase,
  startSignalingServer,
  type Transaction,
} from '../../../platform/node/entry.ts'
import { createHost } from '../../../platform/node/hosting/entry.ts'
import type { Rules } from '../../../src/hosting/sync/rules/rules.ts'
import { withAnyArgs } from '../../support/open-rules.ts'
import { temporaryFolder } from '../cli-kit.ts'
import { closeAll, toClose } from '../network/signaling-kit.ts'

afterEach(closeAll)

const schema = z.object({ id: z.string(), photo: z.string(), title: z.string().optional() })
const collections = { notes: collection({ schema, key: 'id' }) }
const mutators = { remove: (tx: Transaction<typeof collections>, id: string) => tx.collections.notes.delete(id) }
const note = (id: string, size = 30_000) => ({ id, photo: randomBytes(size).toString('base64') })
/** For one note. */
const bytes = 60_000

async function fullRoom(kind: 'witness' | 'member' | 'guest') {
  const folder = temporaryFolder()
  toClose.push(folder.remove)
  const cluster = kind === 'witness' ? undefined : await hosted(folder.in('host'), kind)
  const db = await openDatabase({
    name: 'app',
    storage: { dir: folder.in('app') },
    collections,
    mutators,
    offline: true,
    ...(cluster && { cluster }),
  })
  if (kind === 'witness') {
    const server = await startSignalingServer({
      port: 0,
      witness: { dir: folder.in('witness'), limits: { roomBytesMax: bytes } },
    })
    toClose.push(server.close)
    await db.cluster.share({ via: server.url, witness: true })
    await expect.poll(() => db.cluster.status().witness, { timeout: 20_000 }).toBe('ok')
  }
  toClose.push(() => db.close())
  await db.collections.notes.insert(note('old'))
  return db
}

async function hosted(dir: string, access: 'member' | 'guest') {
  const rules: Rules = {
    version: 1,
    strict: true,
    collections,
    calls: withAnyArgs(mutators),
    authenticate: async sub => ({ sub, expiresMs: Date.now() + 3_600_000 }),
    create: () => true,
    write: { notes: { collection: 'notes', allow: () => true } },
    access: () => access,
    ...(access === 'guest' && { read: () => [{ notes: true }] }),
  }
  const host = await createHost({ dir, key: generateSecret(), rules, roomLimits: { bytes } })
  const server = createServer()
  toClose.push(() => host.close().then(() => void server.close()))
  host.attach(server)
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return {
    host: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    room: 'hall',
    token: 'ada',
    create: true,
  }
}

it('STAGE9: a merge into a full hosted room gives way to a deletion', async () => {
  const folder = temporaryFolder()
  toClose.push(folder.remove)
  const options = { name: 'app', storage: { dir: folder.in('app') }, collections, offline: true }
  const documents = [note('a'), note('b'), note('c'), note('small', 0)]
  const alone = await openDatabase(options)
  await alone.collections.notes.insertMany(documents)
  await alone.close()
  const db = await openDatabase({
    ...options,
    cluster: { ...(await hosted(folder.in('host'), 'member')), onConflict: 'merge' },
  })
  toClose.push(() => db.close())
  expect(db.cluster.status().merge).toBe('adding')
  await Promise.all([db.draft.notes.delete('a').committed, db.draft.notes.update('small', { title: '' }).committed])
  const conflicts = []
  for await (const { code, value } of db.cluster.conflicts()) conflicts.push([code, value])
  expect(conflicts).toEqual(documents.slice(1, 3).map(value => ['QUOTA', value]))
  expect(await db.collections.notes.find()).toEqual([{ ...documents[3], title: '' }])
})

describe.each(['witness', 'member', 'guest'] as const)('%s', kind => {
  it('K31: a write by query does not wait for a draft that does not fit', async () => {
    const db = await fullRoom(kind)
    const draft = db.draft.notes.insert(note('new'))
    expect(await db.collections.notes.deleteMany({ where: { id: 'none' } })).toEqual({ count: 0 })
    expect(await db.collections.notes.deleteMany({})).toEqual({ count: 1 })
    await draft.committed
  })

  it.each(['delete', 'update', 'mutator'] as const)('a later %s frees the room', async how => {
    const db = await fullRoom(kind)
    const { notes } = db.draft
    // Larger than the room, because a host may commit several drafts together if their sum fits.
    const document = note('new', 46_000)
    notes.insert(document)
    notes.update('new', { title: '' })
    notes.insert(note('second', 46_000))
    const small = notes.insert({ id: 'small', photo: '' })
    const freeing = {
      delete: () => notes.delete('old'),
      update: () => notes.update('old', { photo: '' }),
      mutator: () => db.mutate.remove('old'),
    }
    await Promise.all([small.committed, freeing[how]().committed, notes.insert(note('later')).committed])
    await expect
      .poll(() => db.drafts.current)
      .toMatchObject([{ code: 'QUOTA', args: { document } }, { code: 'ABSENT' }, { code: 'QUOTA' }])
  })

  it('a draft waits while no later one frees space', async () => {
    const db = await fullRoom(kind)
    const { notes } = db.draft
    const drafts = [
      notes.insert(note('new')),
      notes.put({ id: 'other', photo: '' }),
      notes.insert({ id: 'brief', photo: '' }),
      notes.delete('brief'),
    ]
    await drafts.at(-1)!.kept
    for (let n = 0; n < 5; n++)
      await expect(db.collections.notes.insert(note('probe'))).rejects.toMatchObject({ code: 'QUOTA' })
    await db.collections.notes.delete('old')
    await Promise.all(drafts.map(({ committed }) => committed))
  })
})
