/** Writes that come again: after a lost commit, or with a used idempotency key. */
import { expect, test } from 'vitest'
import { z } from 'zod'
import { type SimulatedPeer, simulate } from '../../../platform/simulation/cluster.ts'
import type { Transaction } from '../../../src/api/types.ts'
import { encodeArgument } from '../../../src/app/drafts/format/arguments.ts'
import { outsideScope } from '../../../src/base/async-context.ts'
import type { GuestCore } from '../../../src/hosting/sync/client/guest-core.ts'
import type { Rules } from '../../../src/hosting/sync/rules/rules.ts'
import { collection } from '../../../src/index.ts'
import { strict } from '../../support/open-rules.ts'
import { GuestWorld } from './guest-world.ts'

const schema = z.object({ id: z.string().default(() => crypto.randomUUID()), text: z.string() })
const collections = { notes: collection({ key: 'id', schema }) }

async function served(more: object) {
  const cluster = simulate('repeats')
  const [host] = (await cluster.peers(3, { collections })) as unknown as [SimulatedPeer]
  const world = new GuestWorld(cluster, 'repeats')
  await cluster.run(world.serve(host, { ...strict, version: 1, collections, ...more } as unknown as Rules))
  return { cluster, host, world }
}

test('PRIO2 a function that takes locks does not wait for its own right of way', async () => {
  let runs = 0
  const run = async (tx: Transaction): Promise<void> => {
    const n = (await tx.get<number>('n', { forUpdate: true })) ?? 0
    // A plain write waits for no lock.
    if (++runs <= 2) await outsideScope(() => host.db.put('n', 10 * runs))
    tx.put('n', n + 1)
  }
  const { cluster, host, world } = await served({ calls: { count: { args: null, run } } })
  const guest = await cluster.run(world.guest())
  const { core } = guest.db as unknown as { readonly core: GuestCore }
  const call = { run: '1'.repeat(32), serial: 1, startVersion: 1, name: 'count', args: encodeArgument(undefined) }
  await cluster.run(core.writes.call(call, guest.id, { acknowledged: 0, predecessor: 0, isRepeated: false }))
  expect([runs, await cluster.run(host.db.get('n'))]).toEqual([3, 21])
})

test.each([true, false])(
  'ONCE2 an insert that is repeated in another tab has its first result (may read: %s)',
  async mayRead => {
    const { cluster, world } = await served({
      authenticate: () => ({ sub: 'ada', expiresMs: 1e15 }),
      read: () => (mayRead ? [{ notes: true }] : []),
      write: { notes: { collection: 'notes', allow: () => true } },
    })
    const open = async () => (await cluster.run(world.guest(collections, () => 'token'))).db.collections.notes
    const insert = (notes: Awaited<ReturnType<typeof open>>, idempotencyKey = 'once') =>
      cluster.run(notes.insert({ text: 'tea' }, { idempotencyKey }))
    const [before, beside] = [await open(), await open()]
    const first = await insert(before)
    expect(await insert(before)).toEqual(first)
    expect(await insert(beside)).toEqual(first)
    const afterReload = await open()
    expect(await insert(afterReload)).toEqual(first)
    expect(await insert(afterReload, 'another')).not.toEqual(first)
  },
)

test('ONCE2 a repeated insert also has its first result after a retry that was not sent', async () => {
  const cluster = simulate('repeats')
  const [first, , other] = await cluster.peers(3, { collections })
  const insert = (peer = other) =>
    cluster.run(peer!.db.collections.notes.insert({ text: 'tea' }, { idempotencyKey: 'once' }))
  const inserted = await insert(first)
  cluster.isolate(other!.name)
  await cluster.advance(8000)
  await expect(insert()).rejects.toMatchObject({ code: 'NO_QUORUM', maybeCommitted: false })
  cluster.heal()
  await cluster.advance(8000)
  expect(await insert()).toEqual(inserted)
})

test('ONCE2 overlapping inserts share their id, also with those of another database', async () => {
  const cluster = simulate('repeats')
  const [first, , other] = await cluster.peers(3, { collections })
  async function insertAtOnce(peer: typeof first, calls: number): Promise<string[]> {
    const insert = () =>
      peer!.db.collections.notes.insert({ text: 'tea' }, { idempotencyKey: 'once' }).then(
        ({ document }) => document.id,
        error => error.code,
      )
    return cluster.run(Promise.all(Array.from({ length: calls }, insert)))
  }
  const ids = await insertAtOnce(first, 3)
  const { id } = (await cluster.run(first!.db.collections.notes.find()))[0]!
  expect(ids).toEqual([id, id, id])
  expect(await insertAtOnce(other, 3)).toEqual([id, id, id])
  expect(await insertAtOnce(other, 1)).toEqual([id])
  expect(await insertAtOnce(first, 2)).toEqual([id, id])
})
