/** A guest's long draft travels as a delta against the one before it. */
import { expect, it } from 'vitest'
import { createMemoryDirectory } from '../../../platform/memory/directory.ts'
import { simulate } from '../../../platform/simulation/cluster.ts'
import type { Database, NoNames, Transaction } from '../../../src/api/types.ts'
import { openDrafts } from '../../../src/app/drafts/open-drafts.ts'
import { openFileOutbox } from '../../../src/app/drafts/outbox/file-outbox.ts'
import { hexEncode } from '../../../src/base/hex.ts'
import { randomBytes, seededRandom } from '../../../src/base/random.ts'
import { DeltaSender } from '../../../src/hosting/sync/client/delta-sender.ts'
import type { GuestCore } from '../../../src/hosting/sync/client/guest-core.ts'
import { draftsOf } from '../../../src/hosting/sync/client/guest-drafts.ts'
import { draftBase } from '../../../src/hosting/sync/protocol/draft-deltas.ts'
import { decodeRequest, type UploadRequest } from '../../../src/hosting/sync/protocol/requests.ts'
import { DeltaReceiver } from '../../../src/hosting/sync/server/delta-receiver.ts'
import { strict, withAnyArgs } from '../../support/open-rules.ts'
import { ShapedLine } from '../shaped-line.ts'
import { GuestWorld } from './guest-world.ts'

const noise = (bytes: number) => randomBytes(seededRandom('note'), bytes)

it('a key in 20 kB costs a few hundred bytes, and a new connection starts afresh', async () => {
  const cluster = simulate('draft deltas')
  const host = cluster.peer('host')
  await host.open()
  const world = new GuestWorld(cluster, 'draft deltas')
  const { clock, random } = cluster.world.process('page').platform
  const line = new ShapedLine(world, clock, { bytesPerMs: 60, roundTripMs: 100 })
  const mutators = { save: (tx: Transaction, text: string) => void tx.put('note', text) }
  await cluster.run(async () => {
    await world.serve(host, { ...strict, version: 1, calls: withAnyArgs(mutators) })
    const { db } = await world.guest()
    const { core } = db as unknown as { readonly core: GuestCore }
    const outbox = await openFileOutbox(createMemoryDirectory(), random)
    await openDrafts(db, { core, outbox, mutators, random, elsewhere: draftsOf(core) })
    let note = hexEncode(noise(10_000))
    async function costOfKey(at: number): Promise<number> {
      const before = line.bytes.up
      note = `${note.slice(0, at)}!${note.slice(at)}`
      await (db as unknown as Database<NoNames, { save: string }>).mutate.save(note).committed
      expect(await host.db.get('note')).toBe(note)
      return line.bytes.up - before
    }
    for (const _ of ['first connection', 'second connection']) {
      expect(await costOfKey(5)).toBeGreaterThan(20_000)
      for (const at of [0, 9000, note.length]) expect(await costOfKey(at)).toBeLessThan(500)
      world.cut()
    }
  })
  expect(world.reports).toEqual([])
})

it('guests who have saved long drafts do not fill a small memoryBytes', async () => {
  const cluster = simulate('little memory')
  const host = cluster.peer('host')
  await host.open()
  const world = new GuestWorld(cluster, 'little memory')
  const { random } = cluster.world.process('page').platform
  const mutators = { save: (tx: Transaction, text: string) => void tx.put('note', text) }
  await cluster.run(async () => {
    await world.serve(host, {
      ...strict,
      version: 1,
      read: () => [['a']],
      calls: withAnyArgs(mutators),
      guests: { limits: { memoryBytes: 100_000 } },
    })
    const { db: reader } = await world.guest()
    const { clock } = cluster.world.process('reader').platform
    const startMs = clock.now()
    for (let guests = 0; guests < 8; guests++) {
      const { db } = await world.guest()
      const { core } = db as unknown as { readonly core: GuestCore }
      const outbox = await openFileOutbox(createMemoryDirectory(), random)
      await openDrafts(db, { core, outbox, mutators, random, elsewhere: draftsOf(core) })
      await (db as unknown as Database<NoNames, { save: string }>).mutate.save(hexEncode(noise(10_000))).committed
      expect(await reader.get(['a', 1])).toBeUndefined()
    }
    // In simulated time: no draft has waited for a base to expire.
    expect(clock.now() - startMs).toBeLessThan(draftBase.ms)
  })
})

function ends(messageBytes = 2 ** 18) {
  const memory = {
    bytes: 0,
    add: (bytes: number) => {
      memory.bytes += bytes
    },
    isExhausted: () => false,
  }
  const receiver = new DeltaReceiver({ clock: { after: () => () => {} }, memory }, messageBytes, 0)
  const restore = (message: Uint8Array) => receiver.restore(decodeRequest(message) as UploadRequest, 0)
  return { sender: new DeltaSender({ now: () => 0 }, messageBytes), receiver, restore, memory }
}

it('a burst goes on with whole drafts, and only a guest that ignores its allowance is dropped', () => {
  const { sender, receiver, restore, memory } = ends()
  const draft = noise(100_000)
  const sent = Array.from({ length: 40 }, () => sender.pack(draft))
  for (const message of sent) expect(restore(message)).toEqual(draft)
  expect(sent.filter(({ length }) => length < 200)).toHaveLength(10)
  expect(sent.filter(() => restore(sent[1]!) !== undefined)).toHaveLength(11)
  receiver.close()
  expect(memory.bytes).toBe(0)
})

it('a draft that fills a message is sent as it is, and a delta needs its base', () => {
  const { sender, restore } = ends(4096)
  expect(sender.pack(noise(4096))).toEqual(noise(4096))
  expect(sender.pack(noise(4080)).length).toBeLessThanOrEqual(4096)
  expect(restore(sender.pack(noise(4080)))).toBeUndefined()
})
