/** After a recovery, one side has the room (ROOM17). */
import { expect, test } from 'vitest'
import { coreOf } from '../../../platform/simulation/cluster.ts'
import { simulate } from '../../../platform/simulation/entry.ts'
import { joinOnOpen } from '../../../src/kv/database/cluster/joins.ts'
import { advanceUntil } from '../../support/virtual-time.ts'
import { MixedRoom, thisBuild } from '../releases/mixed-builds.ts'

const decisions = ['merge', 'discard-local'] as const
const merging = { onConflict: 'merge' } as const

/** Ada has the only vote, and is off. Bob has recovered the room, and has sold a seat. */
async function recovered(seed: string) {
  const cluster = simulate(seed)
  const errors: string[] = []
  const device = (name: string) =>
    cluster.peer(name, { onEvent: event => event.type === 'error' && errors.push(`${name} ${event.error.code}`) })
  type Device = ReturnType<typeof device>
  const [ada, bob, cy] = [device('ada'), device('bob'), device('cy')]
  for (const peer of [ada, bob, cy]) await peer.open()
  const sell = ({ db, name }: Device, seat: number): Promise<string> =>
    cluster.run(
      db.put(['seat', seat], name).then(
        () => 'sold',
        error => error.code,
      ),
    )
  const seatsOf = async ({ db }: Device): Promise<string> =>
    (await cluster.run(db.scan({ prefix: 'seat' }, { consistency: 'local' }).toArray())).map(one => one.value).join()
  async function recover({ db }: Device): Promise<void> {
    await advanceUntil(cluster, () => db.cluster.status().health === 'no-quorum')
    await cluster.run(db.cluster.recover({ confirmDataLoss: true }))
  }
  await sell(ada, 1)
  const link = await cluster.run(ada.db.cluster.share({ via: 'wss://app.example/signal' }))
  await cluster.run(bob.db.cluster.join(link))
  await cluster.advance(2000)
  ada.crash()
  await recover(bob)
  await sell(bob, 2)
  async function restart(peer: Device, options?: { onConflict: (typeof decisions)[number] }): Promise<void> {
    peer.crash()
    await peer.open()
    if (options) await cluster.run(joinOnOpen(coreOf(peer), { link, ...options }))
    await cluster.advance(4000)
  }
  /** Ada sells a seat before she meets another device. */
  async function returnWithSale(): Promise<void> {
    await ada.open()
    expect(await sell(ada, 3)).toBe('sold')
  }
  async function expectBeaten(peer: Device): Promise<void> {
    expect(peer.db.cluster.status()).toMatchObject({ health: 'no-quorum', roomConflict: true })
    expect(await sell(peer, 9)).toBe('NO_QUORUM')
  }
  return { cluster, link, ada, bob, cy, errors, sell, seatsOf, recover, restart, returnWithSale, expectBeaten }
}

test.each(decisions)('ROOM17 the old side commits nothing until it joins with %s', async onConflict => {
  const { cluster, link, ada, bob, errors, ...room } = await recovered('old side')
  await room.returnWithSale()
  await cluster.advance(4000)
  await room.expectBeaten(ada)
  expect(errors).toEqual(['ada ROOM_CONFLICT'])
  expect(bob.db.cluster.status().roomConflict).toBeUndefined()

  const { self } = bob.db.cluster.status()
  await cluster.run(bob.db.cluster.join(link, { onConflict }))
  expect([bob.db.cluster.status().self, await room.sell(bob, 4)]).toEqual([self, 'sold'])

  bob.crash()
  await room.restart(ada)
  await room.expectBeaten(ada)
  expect(await room.seatsOf(ada)).toBe('ada,ada')
  await bob.open()
  await cluster.run(ada.db.cluster.join(link, { onConflict }))
  expect(await room.seatsOf(ada)).toBe(onConflict === 'merge' ? 'ada,bob,ada,bob' : 'ada,bob,bob')
  expect(ada.db.cluster.status().roomConflict).toBeUndefined()
})

test.each(decisions)('ROOM17 devices that all open with %s keep the recovery', async onConflict => {
  const { cluster, link, ada, bob, ...room } = await recovered('same code')
  const { clusterId } = bob.db.cluster.status()
  bob.crash()
  await room.returnWithSale()
  await cluster.advance(4000)
  await bob.open()
  await cluster.run(joinOnOpen(coreOf(bob), { link, onConflict }))
  await cluster.advance(4000)
  await room.restart(ada, { onConflict })
  await cluster.advance(4000)
  for (const peer of [ada, bob]) {
    expect(peer.db.cluster.status()).toMatchObject({ clusterId, health: 'ok' })
    expect(await room.seatsOf(peer)).toBe(onConflict === 'merge' ? 'ada,bob,ada' : 'ada,bob')
  }
})

test('ROOM17 a join with merge that is waiting when its peer meets the recovery ends in the room', async () => {
  const { cluster, link, ada, bob, ...room } = await recovered('at once')
  await room.returnWithSale()
  await cluster.run(ada.db.cluster.join(link, merging))
  expect(await cluster.run(bob.db.get(['seat', 3]))).toBe('ada')
})

test('ROOM17 the first cluster loses to the second recovery in a row', async () => {
  const { cluster, link, ada, bob, cy, ...room } = await recovered('twice')
  await cluster.run(cy.db.cluster.join(link))
  await cluster.advance(2000)
  bob.crash()
  await room.recover(cy)
  await room.returnWithSale()
  await bob.open()
  await cluster.advance(4000)
  for (const peer of [ada, bob]) await room.expectBeaten(peer)
  await cluster.run(cy.db.delete(['seat', 1]))
  await cluster.run(ada.db.cluster.join(link, merging))
  expect(await room.seatsOf(ada)).toBe('bob,ada')
})

test('ROOM17 of two recoveries, the one with the lower id has the room', async () => {
  const { cluster, ada, bob, ...room } = await recovered('rivals')
  await ada.open()
  await cluster.advance(4000)
  await room.recover(ada)
  const idOf = ({ db }: typeof ada) => db.cluster.status().clusterId
  const [winner, loser] = idOf(ada) < idOf(bob) ? [ada, bob] : [bob, ada]
  await cluster.advance(4000)
  await room.expectBeaten(loser)
  expect(await room.sell(winner, 4)).toBe('sold')
})

test.each([false, true])('ROOM17 leave and a join undo a recovery (the sides have met: %s)', async haveMet => {
  const { cluster, link, ada, bob, ...room } = await recovered('undone')
  if (!haveMet) await cluster.run(bob.db.cluster.leave())
  await room.returnWithSale()
  await cluster.advance(4000)
  if (haveMet) await cluster.run(bob.db.cluster.leave()).then(() => room.recover(ada))
  await cluster.run(bob.db.cluster.join(link, { onConflict: 'discard-local' }))
  expect([await room.seatsOf(bob), await room.sell(ada, 4)]).toEqual(['ada,ada', 'sold'])
})

test('ROOM17 a device that recovers the room does not stop its server', async () => {
  const room = new MixedRoom(1)
  const { cluster } = room
  const first = await room.device({ role: 'server' }).start(thisBuild)
  await cluster.run(first.db.put('side', 'old'))
  const second = await room.device().start(thisBuild)
  await cluster.advance(2000)
  first.crash()
  await room.until('no quorum', () => second.status.health === 'no-quorum')
  await cluster.run(second.db.cluster.recover({ confirmDataLoss: true }))
  await cluster.run(second.db.put('side', 'new'))
  await first.start(thisBuild)
  await cluster.advance(4000)
  await cluster.run(first.db.put('side', 'server'))
  await expect(cluster.run(second.db.put('side', 'device'))).rejects.toMatchObject({ code: 'NO_QUORUM' })
  await cluster.run(second.enter({ onConflict: 'discard-local' }))
  expect(await cluster.run(second.db.get('side'))).toBe('server')
})
