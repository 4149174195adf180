/** RPC16: when the chained runs of a page share a snapshot, and who releases it. */
import { expect, it, onTestFinished, vi } from 'vitest'
import { nodeRandom } from '../../../platform/node/host.ts'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { readDefaults } from '../../../src/kv/options/options.ts'
import type { CoreSnapshot } from '../../../src/kv/ports/ports.ts'
import { connectCore } from '../../../src/kv/rpc/client.ts'
import type { RpcPort } from '../../../src/kv/rpc/protocol.ts'
import { exposeCore } from '../../../src/kv/rpc/service.ts'
import { SharedSnapshots } from '../../../src/kv/rpc/shared-snapshots.ts'
import { openLoneCore } from '../../support/lone-core.ts'
import { nextTurn } from '../../support/waiting.ts'

const chained = { ...readDefaults, consistency: 'local', leadership: 'presume' } as const
const state: CoreSnapshot = { name: 'five', version: '5' }

/** A first run has asked for its snapshot, and has not got it yet. */
function afterRequest() {
  const snapshots = new SharedSnapshots()
  const send = vi.fn(async () => state)
  const taking = snapshots.snapshot('', chained, send)
  const isShared = async (space = '', options = chained as Parameters<SharedSnapshots['snapshot']>[1]) => {
    await taking
    await snapshots.snapshot(space, options, send)
    return send.mock.calls.length === 1
  }
  return { snapshots, taking, isShared }
}

it.each([
  ['a read', 'getMany', {}, true],
  ['a write that it has', 'write', { version: '5' }, true],
  ['a later write', 'write', { version: '6' }, false],
  ['a later snapshot', 'snapshot', { version: '6' }, false],
  ['a lock', 'lock', undefined, false],
  ['a failed read', 'getMany', undefined, false],
] as const)('decides after the answer to %s whether it still shares', async (_, method, result, expected) => {
  // The answer to the snapshot can be overtaken.
  for (const isEarly of [true, false]) {
    const { snapshots, taking, isShared } = afterRequest()
    if (!isEarly) await taking
    snapshots.onAnswer(method, result)
    expect(await isShared()).toBe(expected)
  }
})

it('shares nothing with another space, or with a snapshot that no commit checks', async () => {
  expect(await afterRequest().isShared('other')).toBe(false)
  expect(await afterRequest().isShared('', { ...readDefaults, consistency: 'local' })).toBe(false)
  expect(await afterRequest().isShared('', { ...readDefaults, leadership: 'presume' })).toBe(false)
})

it('releases a snapshot after its last user, and then no longer shares it', async () => {
  const { snapshots, isShared } = afterRequest()
  expect(await isShared()).toBe(true)
  const release = vi.fn(() => undefined)
  snapshots.release('', state.name, release)
  await nextTurn()
  expect(release).toHaveBeenCalledTimes(0)
  snapshots.release('', state.name, release)
  await nextTurn()
  expect(release).toHaveBeenCalledTimes(1)
  expect(await isShared()).toBe(false)
})

it('lets a burst on one key commit over a port without a round trip for each turn', async () => {
  const core = await openLoneCore()
  const { port1, port2 } = new MessageChannel()
  const [snapshot, release] = [vi.spyOn(core, 'snapshot'), vi.spyOn(core, 'release')]
  exposeCore(port2 as unknown as RpcPort, async () => ({ core, about: undefined }))
  const db = createDatabase((await connectCore(port1 as unknown as RpcPort, { clock: core.clock })).core, undefined, {
    random: nodeRandom,
  })
  onTestFinished(() => db.close())
  const calls = 500
  const increment = () =>
    db.transaction(async tx => tx.put('n', ((await tx.get<number>('n')) ?? 0) + 1), { timeoutMs: 100_000 })
  await Promise.all(Array.from({ length: calls }, increment))
  expect(await db.get('n')).toBe(calls)
  // Each first attempt takes one.
  expect(snapshot.mock.calls.length).toBeLessThan(1.2 * calls)
  expect(release.mock.calls.length).toBe(snapshot.mock.calls.length)
})
