/** A host whose tasks code without the indexes can write, and a guest that counts its bytes. */
import { z } from 'zod'
import { createMemoryDirectory } from '../../../platform/memory/directory.ts'
import { coreOf, type SimulatedPeer, simulate } from '../../../platform/simulation/cluster.ts'
import type { Database, Live, Transaction } from '../../../src/api/types.ts'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { collection } from '../../../src/app/collections/define.ts'
import { collectionLayer } from '../../../src/app/collections/layer.ts'
import { openDrafts } from '../../../src/app/drafts/open-drafts.ts'
import { openFileOutbox } from '../../../src/app/drafts/outbox/file-outbox.ts'
import { seededRandom } from '../../../src/base/random.ts'
import type { GuestCore } from '../../../src/hosting/sync/client/guest-core.ts'
import { draftsOf } from '../../../src/hosting/sync/client/guest-drafts.ts'
import { defineRules } from '../../../src/hosting/sync/rules/typed-rules.ts'
import { strict, withAnyArgs } from '../../support/open-rules.ts'
import { advance, GuestWorld } from './guest-world.ts'

const schema = z.object({
  id: z.number(),
  owner: z.string().nullish(),
  readers: z.array(z.string()).optional(),
  rank: z.number().optional(),
  due: z.string().optional(),
  done: z.boolean().optional(),
})
const loose = { tasks: collection({ schema: z.looseObject({ id: z.number() }), key: 'id' }) }
type Loose = typeof loose
const mutators = {
  tick: async (tx: Transaction<Loose>, where: object) =>
    void (await tx.collections.tasks.updateMany({ where }, { done: true })),
}

/** No index holds it. */
export const tooLong = 'z'.repeat(2100)
export const idsOf = (found: readonly { id: number }[] | undefined) => found?.map(({ id }) => id)

export interface Setting {
  readonly indexes: object
  /** What the rule `read` opens of the tasks. */
  readonly opens: true | object
  readonly hasDrafts?: boolean
  readonly seed?: number
}

export async function planScene({ indexes, opens, hasDrafts = false, seed = 0 }: Setting) {
  const collections = { tasks: collection({ schema, key: 'id', indexes: indexes as never }) } as unknown as Loose
  const cluster = simulate(`plans ${seed}`)
  const [host] = (await cluster.peers(1, { collections })) as unknown as [SimulatedPeer]
  const world = new GuestWorld(cluster, `${seed}`)
  const rules = defineRules({
    ...strict,
    version: 1,
    collections,
    calls: withAnyArgs(mutators),
    read: () => [{ tasks: opens as true }, ['note']],
    write: { notes: { prefix: 'note', allow: () => true } },
    guests: { limits: { requestsPerSecond: 1e6, requestsBurst: 1e6 } },
  })
  await cluster.run(world.serve(host, rules))
  const received: Uint8Array[] = []
  world.onBytes = (_guest, bytes) => received.push(bytes)
  world.latencyMs = 5
  const db = (await cluster.run(world.guest(collections))).db as unknown as Database<Loose, { tick: object }>
  if (hasDrafts) {
    const { core } = db as unknown as { readonly core: GuestCore }
    const random = seededRandom(seed)
    const outbox = await cluster.run(openFileOutbox(createMemoryDirectory(), random))
    await cluster.run(openDrafts(db, { core, outbox, mutators, random, elsewhere: draftsOf(core) }))
  }
  const former = createDatabase(coreOf(host), undefined, { collections: collectionLayer(loose) }).collections.tasks
  const pass = (ms = 400) => advance(cluster, ms)
  return {
    ...{ db, world, received, former, pass, tasks: db.collections.tasks },
    run: <T>(work: Promise<T>) => cluster.run(work),
    goOffline: () => world.leave(host),
    async fill(count: number, taskOf: (id: number) => object) {
      for (let at = 0; at < count; at += 1000) {
        const ids = Array.from({ length: Math.min(1000, count - at) }, (_, i) => at + i)
        await cluster.run(former.putMany(ids.map(id => ({ id, ...taskOf(id) }))))
      }
    },
    async shown<T>(live: Live<T>): Promise<Live<T>> {
      live.subscribe(() => {})
      await cluster.run(live.ready)
      return live
    },
    async cost<T>(work: () => Promise<T>): Promise<{ result: T; bytes: number; messages: number }> {
      const from = received.length
      const result = await cluster.run(work())
      const messages = received.slice(from)
      return { result, bytes: messages.reduce((sum, { length }) => sum + length, 0), messages: messages.length }
    },
  }
}
