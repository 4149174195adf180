/**
 * A short run for each rule of live queries (L) and drafts (D) that has no other test with a
 * control. Each returns what breaks its rule, or undefined. In a file of its own, so that it can
 * also run without the rule.
 */
import { z } from 'zod'
import { createMemoryDirectory } from '../../../platform/memory/directory.ts'
import { nodeRandom } from '../../../platform/node/host.ts'
import { coreOf, type SimulatedPeer, simulate } from '../../../platform/simulation/cluster.ts'
import type { Mutator } from '../../../src/api/types.ts'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { collection } from '../../../src/app/collections/define.ts'
import { encodeArgument } from '../../../src/app/drafts/format/arguments.ts'
import { openDrafts } from '../../../src/app/drafts/open-drafts.ts'
import { openFileOutbox } from '../../../src/app/drafts/outbox/file-outbox.ts'
import { unpackBatches } from '../../../src/kv/ports/watch-batches.ts'
import { openLoneCore } from '../../support/lone-core.ts'

const items = collection({ schema: z.object({ id: z.number(), at: z.number() }), key: 'id', indexes: { at: ['at'] } })
const append: Mutator<number> = async (tx, n) => {
  if (n < 0) throw new Error('negative')
  tx.put('list', [...((await tx.get<number[]>('list')) ?? []), n])
}
const mutators = { append, hang: () => new Promise(() => {}) }

/** `me` has the app. It needs two others to lose the quorum when it is cut off. */
async function room(others = 2) {
  const cluster = simulate('rules')
  const [other] = (await cluster.peers(others)) as [SimulatedPeer]
  const me = cluster.peer('me', { collections: { items }, mutators })
  await me.open()
  await me.join()
  const cutOff = async (): Promise<void> => {
    cluster.isolate('me')
    await cluster.advance(5000)
  }
  return { cluster, other, me, cutOff }
}

const differs = (what: string, actual: unknown, expected: unknown): string | undefined => {
  const [a, b] = [JSON.stringify(actual), JSON.stringify(expected)]
  return a === b ? undefined : `${what}: ${a}, not ${b}`
}

export const runs: Readonly<Record<string, () => Promise<string | undefined>>> = {
  async L1() {
    // With drafts, the core itself has one feed only.
    const { cluster, other } = await room(1)
    const core = coreOf(other)
    const { watch } = core
    let crossed = 0
    core.watch = async request => {
      const cursor = await watch.call(core, request)
      const next = async () => {
        const batches = await cursor.next()
        for (const { ops } of unpackBatches(batches)) crossed += ops.length
        return batches
      }
      return { ...cursor, next }
    }
    const lives = Array.from({ length: 5 }, (_, i) => other.db.live([i], state => state.get('n')))
    for (const live of lives) live.subscribe(() => {})
    await cluster.run(Promise.all(lives.map(({ ready }) => ready)))
    await cluster.run(other.db.put('n', 1))
    await cluster.advance(100)
    return differs('changes that crossed', crossed, 1)
  },

  async L2() {
    const { cluster, me } = await room(1)
    const list = me.db.collections.items
    for (let id = 0; id < 6; id++) await cluster.run(list.insert({ id, at: id }))
    const live = list.live({ index: 'at', limit: 2 })
    live.subscribe(() => {})
    await cluster.run(live.ready)
    const core = coreOf(me)
    const { snapshot } = core
    let reads = 0
    core.snapshot = options => {
      reads++
      return snapshot.call(core, options)
    }
    await cluster.run(list.update(5, { at: -1 }))
    const shown = live.current?.map(({ id }) => id)
    return differs('the result', shown, [5, 0]) ?? differs('results that were read again', reads, 0)
  },

  async L3() {
    const { cluster, me } = await room(1)
    const live = me.db.live(['n'], async state => (await state.get('n')) ?? 0)
    live.subscribe(() => {})
    await cluster.run(live.ready)
    await cluster.run(me.db.put('n', 1))
    await cluster.advance(100)
    return differs('after a commit', live.current, 1)
  },

  async L5() {
    const { cluster, me } = await room(1)
    const live = me.db.live(['n'], state => state.get('n'))
    live.subscribe(() => {})
    await cluster.run(live.ready)
    const shown = await cluster.run(me.db.put('n', 1).then(() => live.current))
    return differs('once the write was awaited', shown, 1)
  },

  async L6() {
    const { cluster, me, cutOff } = await room()
    await cluster.run(me.db.put('n', 1))
    await cutOff()
    const live = me.db.live(['n'], state => state.get('n'))
    live.subscribe(() => {})
    await cluster.advance(1000)
    return differs('without a connection', live.current, 1)
  },

  async D1() {
    const { cluster, me, cutOff } = await room()
    await cutOff()
    // A crash may keep what was not synced.
    for (let n = 0; n < 5; n++) {
      await cluster.run(me.db.mutate.append(n).kept)
      me.crash('lost')
      await me.open()
    }
    return differs('after power failures', me.db.drafts.current?.length, 5)
  },

  async D3() {
    const { cluster, other, me, cutOff } = await room()
    await cutOff()
    const calls = [1, 2, -1, 3].map(n => me.db.mutate.append(n))
    await cluster.run(Promise.all(calls.map(({ kept }) => kept)))
    cluster.heal()
    await cluster.run(Promise.allSettled(calls.map(({ committed }) => committed)))
    return differs('what was appended', await cluster.run(other.db.get('list')), [1, 2, 3])
  },

  async D4() {
    const { cluster, me } = await room()
    me.db.drafts.subscribe(drafts => {
      if (drafts?.[0]?.state === 'refused') me.crash('lost')
    })
    me.db.mutate.append(-1)
    await cluster.advance(1000)
    cluster.isolate('me')
    const { drafts } = await me.open()
    return differs('after it was shown', drafts.current?.[0]?.state, 'refused')
  },

  async D5() {
    const { cluster, me, cutOff } = await room()
    const live = me.db.live(['list'], state => state.get('list'))
    live.subscribe(() => {})
    await cutOff()
    me.db.mutate.append(1)
    await cluster.advance(500)
    return differs('on the screen', live.current, [1])
  },

  async D6() {
    const { cluster, other, me } = await room()
    const live = me.db.live(['list'], state => state.get('list'))
    live.subscribe(() => {})
    // The next draft waits for it.
    me.db.mutate.hang()
    me.db.mutate.append(1)
    await cluster.advance(4000)
    const read = await cluster.run(Promise.all([me, other].map(({ db }) => db.get('list'))))
    return differs('on the screen', live.current, [1]) ?? differs('what others read', read, [undefined, undefined])
  },

  async D7() {
    const directory = createMemoryDirectory()
    const outbox = await openFileOutbox(directory, nodeRandom)
    for (const mutator of ['unknown', 'append']) await outbox.add({ id: mutator, mutator, args: encodeArgument(1) })
    await outbox.close()
    const core = await openLoneCore()
    const db = createDatabase(core)
    const again = await openFileOutbox(directory, nodeRandom)
    await openDrafts(db, { core, outbox: again, mutators: { append }, random: nodeRandom })
    // By then, the draft would have been sent.
    for (let i = 0; i < 50; i++) await db.put('n', i)
    const states = db.drafts.current?.map(({ state }) => state)
    await db.close()
    return differs('drafts behind one that only other code knows', states, ['kept', 'kept'])
  },
}
