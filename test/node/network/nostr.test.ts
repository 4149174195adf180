/** Node peers that meet at Nostr relays on the loopback interface, and link by WebRTC. */
import { expect, onTestFinished, test } from 'vitest'
import { open } from '../../../platform/node/entry.ts'
import { startRelay } from '../../support/nostr-relay.ts'

test('peers meet at the one relay of three that works, and go on without it', async () => {
  const relays = await Promise.all([startRelay(), startRelay(), startRelay()])
  onTestFinished(() => {
    for (const { stop } of relays) stop()
  })
  const [gone, refusing, working] = relays
  gone.stop()
  refusing.relay.refusal = 'blocked: members only'
  await using first = await open({ name: 'first', storage: 'memory' })
  const link = await first.cluster.share({ via: { nostr: relays.map(({ url }) => url) } })
  await first.put('note', 'from the first')
  await using second = await open({ name: 'second', storage: 'memory' })
  await second.cluster.join(link)
  expect(await second.get('note')).toBe('from the first')
  expect([working.relay.accepted.length > 1, working.relay.invalid]).toEqual([true, []])

  working.stop()
  await second.put('note', 'from the second')
  expect(await first.get('note')).toBe('from the second')
})
