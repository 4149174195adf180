/** A guest key is public, and the name of its room is not: peers meet under that name. */
import { expect, onTestFinished, test } from 'vitest'
import { openDatabase } from '../../../platform/node/entry.ts'
import type { Transaction } from '../../../src/api/types.ts'
import type { HandshakeOptions } from '../../../src/hosting/sync/protocol/handshake-options.ts'
import { strict } from '../../support/open-rules.ts'
import { startHost } from './guest-kit.ts'
import { RawGuest } from './raw-guest.ts'

/** The room of `startHost`. */
const room = 'shop'
const where = (tx: Transaction) => tx.who.room

async function hosted(access: 'guest' | 'member' | false) {
  const host = await startHost({
    ...strict,
    version: 1,
    read: () => [['seat']],
    access: () => access,
    calls: { where: { args: null, run: where } },
  })
  onTestFinished(() => host.close())
  return host
}

test.each<[string, 'guest' | 'member' | false, HandshakeOptions, object]>([
  ['is admitted', 'guest', {}, { type: 'welcome' }],
  ['is a member', 'member', {}, { type: 'welcome' }],
  ['has no access', false, {}, { code: 'FORBIDDEN' }],
  ['asks for a former room', 'guest', { roomId: 'former' }, { code: 'ABSENT' }],
])('a visitor with the guest key who %s is not told the name', async (_, access, options, outcome) => {
  const guest = await RawGuest.in((await hosted(access)).address, 'greeted')
  onTestFinished(() => guest.end())
  guest.send(guest.proof(undefined, options))
  await guest.until(() => guest.received.length === 2)
  expect(guest.received[1]).toMatchObject(outcome)
  expect(Buffer.concat(guest.bytes).includes(room)).toBe(false)
})

test('a mutator sees the name on the host, and in a page only if that has named the room', async () => {
  const { address } = await hosted('guest')
  const seen = []
  for (const cluster of [{ guest: address }, { host: address.replace(/\/guest#.*/, ''), room }]) {
    const inPage = new Set<unknown>()
    const mutators = { where: (tx: Transaction) => void inPage.add(where(tx)) }
    const db = await openDatabase({ name: 'page', storage: 'memory', cluster, mutators })
    onTestFinished(() => db.close())
    // A draft runs in the page only if something shows it.
    const live = db.live(['seat'], state => state.get(['seat']))
    live.subscribe(() => {})
    await live.ready
    await db.mutate.where().committed
    seen.push([[...inPage], await db.call.where!(), db.cluster.status().room])
  }
  expect(seen).toEqual([
    [[undefined], room, undefined],
    [[room], room, undefined],
  ])
})
