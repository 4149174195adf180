/** Drafts that a host executes. */
// @vitest-environment-options { "isolated": "guests/guest-drafts" }

import { expect, it, vi } from 'vitest'
import { openGuestDrafts } from '../../../platform/browser/page/guest-drafts.ts'
import { createMemoryDirectory } from '../../../platform/memory/directory.ts'
import { nodeRandom } from '../../../platform/node/host.ts'
import type { DatabaseEvent } from '../../../src/api/types.ts'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { openDrafts } from '../../../src/app/drafts/open-drafts.ts'
import { openFileOutbox } from '../../../src/app/drafts/outbox/file-outbox.ts'
import type { Batch } from '../../../src/app/drafts/send/channel.ts'
import { HarmonyError } from '../../../src/base/errors.ts'
import type { GuestCore } from '../../../src/hosting/sync/client/guest-core.ts'
import { draftsOf } from '../../../src/hosting/sync/client/guest-drafts.ts'
import { lost } from '../../../src/hosting/sync/client/link-errors.ts'
import { Opener } from '../../../src/hosting/sync/client/opener.ts'
import { MemoryCore } from '../../conformance/memory-core.ts'
import { holdTimers } from '../held-timers.ts'

const draft = { serial: 1, id: 'a', mutator: 'book', args: new Uint8Array(0), reason: undefined }

const outboxId = new Uint8Array(16)
const batchOf = (one: typeof draft, isRepeated: boolean): Batch => ({
  deliveries: [{ draft: one, isRepeated, record: () => ({ hasMutator: true, writes: [], fields: true }) }],
  predecessor: 0,
  acknowledged: 0,
  attempted: isRepeated ? one.serial : 0,
  note: async () => {},
})

const clientWith = ({ call, ...more }: Record<string, unknown>): GuestCore =>
  ({
    connection: 1,
    opener: new Opener(),
    own(this: GuestCore) {
      return this.who().id
    },
    writes: { call, window: 8, acknowledge() {} },
    untilReadable: async () => {},
    ...more,
  }) as unknown as GuestCore

it('a call without an answer may have taken effect, and one that was not made has not', async () => {
  const silent = () => Promise.reject(new HarmonyError('TIMEOUT', 'no answer'))
  const sentBy = (guest: GuestCore) =>
    draftsOf(guest, { read: () => null, write() {} })
      .open(outboxId)
      .send(batchOf(draft, false))[0]
  const executed = (core: object) => sentBy(clientWith({ who: () => ({ id: 'visitor:a', claims: {} }), ...core }))
  const done = async () => ({ serial: 0, version: 1 })
  const cutOff = (hasLeft: boolean) => {
    const guest = clientWith({
      who: () => ({ id: 'visitor:a', claims: {} }),
      done,
      call({ onLeft }: { onLeft(): void }) {
        if (hasLeft) onLeft()
        Object.assign(guest, { connection: undefined })
        return Promise.reject(lost())
      },
    })
    return sentBy(guest)
  }
  await expect(cutOff(true)).rejects.toMatchObject({ code: 'SNAPSHOT_TOO_OLD', maybeCommitted: true })
  await expect(cutOff(false)).rejects.toMatchObject({ code: 'SNAPSHOT_TOO_OLD', maybeCommitted: false })
  for (const code of ['TIMEOUT', 'QUOTA', 'NO_QUORUM', 'VERSION_MISMATCH'] as const) {
    const call = () => Promise.reject(new HarmonyError(code, 'held'))
    await expect(executed({ done, call })).rejects.toMatchObject({ code, maybeCommitted: false })
  }
  await expect(executed({ done: silent })).rejects.toMatchObject({ retryable: true, maybeCommitted: false })
})

it('a draft is not sent again if this device has lost its note, and not taken for an earlier one', async () => {
  const call = vi.fn(async () => ({ version: 1 }))
  const outcomes = []
  for (const [isRepeated, serial] of [
    [true, 0],
    [false, 1],
    [true, 1],
  ] as const) {
    const guest = {
      who: () => ({ id: 'shop:ada', claims: {} }),
      done: async () => ({ serial, version: 1 }),
      call,
      untilReadable: async () => {},
    }
    const elsewhere = draftsOf(clientWith(guest), { read: () => null, write() {} })
    outcomes.push(await elsewhere.open(outboxId).send(batchOf(draft, isRepeated))[0])
  }
  const unknown = { cause: { code: 'COMMIT_UNKNOWN' } }
  expect(outcomes).toMatchObject([unknown, unknown, { version: expect.any(String) }])
  // Only to fetch the result of the draft that is done. Version 0 keeps it from running.
  expect(call.mock.calls).toMatchObject([[{ startVersion: 0 }, 'shop:ada', {}]])
})

it.each([
  ['with the note of an earlier one', 'shop:ada', 'a', 7],
  ['without a note if the outbox belongs to one visitor', 'visitor:a', undefined, 0],
  ['by no other visitor than before', 'shop:ada', 'b', undefined],
])('a draft is sent again %s', async (_, id, sender, startVersion) => {
  const call = vi.fn(async () => ({ version: 9 }))
  const done = async () => ({ serial: 1, version: 8 })
  const guest = clientWith({ visitor: 'a', who: () => ({ id, claims: {} }), done, call })
  const read = () => (sender === undefined ? null : `${sender}/${'0'.repeat(32)} 7`)
  const outcome = await draftsOf(guest, { read, write() {} })
    .open(outboxId)
    .send(batchOf({ ...draft, serial: 2 }, true))[0]
  expect(outcome).toMatchObject(
    startVersion === undefined ? { cause: { code: 'COMMIT_UNKNOWN' } } : { version: expect.stringMatching(/9$/) },
  )
  expect(call.mock.calls).toMatchObject(startVersion === undefined ? [] : [[{ serial: 2, startVersion }, id, {}]])
})

it('drafts of one user take none of another one, who has signed in since', async () => {
  const core = new MemoryCore()
  let id = 'shop:ada'
  const guest = clientWith({ who: () => ({ id, claims: {} }), done: async () => ({ serial: 0, version: 1 }) })
  const elsewhere = draftsOf(guest, { read: () => null, write() {} })
  core.partition(true)
  const { late, restore } = holdTimers(10_000)
  const errors: unknown[] = []
  const onEvent = (event: DatabaseEvent) => void (event.type === 'error' && errors.push(event.error))
  const db = createDatabase<object, { book: number }>(core)
  const outbox = await openFileOutbox(createMemoryDirectory(), nodeRandom)
  await openDrafts(db, { core, outbox, mutators: { book() {} }, random: nodeRandom, elsewhere, onEvent })
  await db.mutate.book(1).kept
  id = 'shop:bob'
  expect(() => db.mutate.book(2)).toThrow('another user has signed in')
  core.partition(false)
  // The application hears of the draft that waits for the first user.
  const heard = () => {
    for (const run of late.splice(0)) run()
    return errors
  }
  const message = expect.stringContaining('"book" cannot be sent')
  await expect.poll(heard).toMatchObject([{ code: 'UNAUTHORIZED', message }])
  expect(db.drafts.current).toHaveLength(1)
  restore()
  await db.close()
})

it('the drafts of a page for one room are not found by its pages for another one', async () => {
  const names: string[] = []
  vi.stubGlobal('navigator', { locks: { request: async () => {} } })
  vi.stubGlobal('indexedDB', {
    databases: async () => [],
    open(name: string) {
      if (!name.endsWith('/notes')) names.push(name)
      throw new Error('no database')
    },
  })
  try {
    for (const room of ['a', 'b', 'a']) {
      const core = { room, own: () => 'visitor:v', who: () => ({ id: 'visitor:v', claims: {} }) } as GuestCore
      await expect(openGuestDrafts({}, core, 'shop', { mutators: {} }, undefined)).rejects.toThrow('no database')
    }
  } finally {
    vi.unstubAllGlobals()
  }
  expect(names[0]).toBe(names[2])
  expect(names[0]).not.toBe(names[1])
})

it('a draft without an answer is not done twice in another history', async () => {
  const run = '0'.repeat(32)
  const call = vi.fn(async () => ({ version: 9 }))
  const done = async () => ({ serial: 0, version: 8 })
  const repeated = (more: Partial<GuestCore>) => {
    const guest = clientWith({ visitor: 'a', who: () => ({ id: 'shop:ada', claims: {} }), done, call, ...more })
    return draftsOf(guest, { read: () => `a/${run} 700 old`, write() {} })
      .open(outboxId)
      .send(batchOf(draft, true))[0]
  }
  const mergedDrafts = new Map([[run, 1]])
  expect(await repeated({ hostHistory: 'old', mergedDrafts })).toMatchObject({ cause: { code: 'COMMIT_UNKNOWN' } })
  await repeated({ hostHistory: 'restored' })
  expect(call.mock.calls).toMatchObject([[{ startVersion: 0 }, 'shop:ada', {}]])
})
