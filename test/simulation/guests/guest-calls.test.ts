/** Calls of guests whose answer is late, or never comes: what their outbox is told. */
import { expect, test } from 'vitest'
import { type SimulatedPeer, simulate } from '../../../platform/simulation/cluster.ts'
import type { Transaction } from '../../../src/api/types.ts'
import { encodeArgument } from '../../../src/app/drafts/format/arguments.ts'
import { isHarmonyError } from '../../../src/base/errors.ts'
import type { GuestCore } from '../../../src/hosting/sync/client/guest-core.ts'
import { refusesDraft } from '../../../src/hosting/sync/protocol/pipelining.ts'
import { defineRules } from '../../../src/hosting/sync/rules/typed-rules.ts'
import { strict } from '../../support/open-rules.ts'
import { GuestWorld } from './guest-world.ts'

const rules = defineRules({
  ...strict,
  version: 1,
  guests: { limits: { bytesPerDay: 1000 } },
  calls: {
    count: { args: null, run: async (tx: Transaction) => tx.put('n', ((await tx.get<number>('n')) ?? 0) + 1) },
    hang: { args: null, run: () => new Promise<void>(() => {}) },
    fill: { args: null, run: (tx: Transaction) => tx.put('all', 'x'.repeat(2000)) },
  },
})

/** A host in a room with others, and a guest of it. */
async function served(seed: string) {
  const cluster = simulate(seed)
  const [host, other] = (await cluster.peers(3)) as [SimulatedPeer, SimulatedPeer]
  const world = new GuestWorld(cluster, seed)
  await cluster.run(world.serve(host, rules))
  const guest = await cluster.run(world.guest())
  const { core } = guest.db as unknown as { readonly core: GuestCore }
  let serial = 0
  const call = (name: string, again = false) => {
    if (!again) serial++
    return core.writes.call(
      { run: '1'.repeat(32), serial, startVersion: 1, name, args: encodeArgument(undefined) },
      guest.id,
      { acknowledged: serial - 1, predecessor: 0, isRepeated: again },
    )
  }
  return { cluster, other, core, call, host: host.name }
}

test('a host that has lost the majority does not call a draft refused, and it takes effect once', async () => {
  let unanswered = 0
  for (let ms = 10; unanswered === 0 && ms < 40; ms += 4) {
    const { cluster, other, core, call, host } = await served('calls without a majority')
    const { connection } = core
    const first = call('count').catch((error: unknown) => error)
    await cluster.advance(ms)
    cluster.isolate(host)
    const answer = await cluster.run(first)
    if (isHarmonyError(answer)) {
      expect(refusesDraft(answer), answer.message).toBe(false)
      // ORDER2: a host that cannot tell whether the draft has run ends the connection.
      if (core.connection !== connection) unanswered++
      else expect(answer.retryable, answer.message).toBe(true)
    }
    cluster.heal()
    await cluster.advance(10_000)
    await cluster.run(call('count', true))
    expect(await cluster.run(other.db.get('n'))).toBe(1)
  }
  expect(unanswered).toBeGreaterThan(0)
})

test('a function that never returns, or writes more than a day allows, is refused, so that others can follow', async () => {
  const { cluster, other, call } = await served('calls that cannot succeed')
  await expect(cluster.run(call('hang'))).rejects.toMatchObject({ code: 'REFUSED', message: 'hang does not return' })
  await expect(cluster.run(call('fill'))).rejects.toMatchObject({ code: 'TOO_LARGE' })
  await cluster.run(call('count'))
  expect(await cluster.run(other.db.get('n'))).toBe(1)
})
