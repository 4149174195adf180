/** Node peers that meet at Nostr relays on the loopback interface, and link by WebRTC. */
import { expect, onTestFinished, test } from 'vitest'
import { openDatabase } from '../../../platform/node/entry.ts'
import { startRelay } from '../../support/nostr-relay.ts'
import { secret } from '../../support/room-secret.ts'

test('peers meet at the one relay of three that works, and go on without it', async () => {
  const relays = await Promise.all([startRelay(), startRelay(), startRelay()])
  onTestFinished(() => {
    for (const { stop } of relays) stop()
  })
  const [gone, refusing, working] = relays
  gone.stop()
  refusing.relay.refusal = 'blocked: members only'
  await using first = await openDatabase({ name: 'first', storage: 'memory' })
  const link = await first.cluster.share({ via: { nostr: relays.map(({ url }) => url) } })
  await first.put('note', 'from the first')
  await using second = await openDatabase({ name: 'second', storage: 'memory' })
  await second.cluster.join(link)
  expect(await second.get('note')).toBe('from the first')
  expect([working.relay.accepted.length > 1, working.relay.invalid]).toEqual([true, []])

  working.stop()
  await second.put('note', 'from the second')
  expect(await first.get('note')).toBe('from the second')
})

test('REACH6 a peer creates a room only at a relay that takes its signals', async () => {
  const { relay, url, stop } = await startRelay()
  onTestFinished(stop)
  const create = async (room: string, timeoutMs?: number) => {
    await using db = await openDatabase({ name: room, storage: 'memory' })
    await db.cluster.join({ room, secret, signaling: `nostr+${url}`, bootstrap: true, timeoutMs })
  }
  await create('heard')
  relay.refusal = 'rate-limited: slow down'
  await expect(create('unheard', 2500)).rejects.toMatchObject({ code: 'TIMEOUT' })
})
