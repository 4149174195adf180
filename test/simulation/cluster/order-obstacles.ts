/** What holds up or refuses a peer's writes during a burst (`order-run.ts`). */
import { coreOf } from '../../../platform/simulation/cluster.ts'
import type { SimulatedCluster } from '../../../platform/simulation/entry.ts'
import { assert } from '../../../src/base/assert.ts'
import { isHarmonyError } from '../../../src/base/errors.ts'
import type { SeededRandom } from '../../../src/base/random.ts'
import type { Database } from '../../../src/index.ts'
import type { WriteGate } from '../../../src/kv/peer/writes/write-gate.ts'

type Owner = Pick<Database, 'batch' | 'export' | 'import' | 'begin' | 'prepared'>

export const obstacleKinds = ['import', 'merge', 'prepared'] as const
export type ObstacleKind = (typeof obstacleKinds)[number]

/** A fault may end any of these calls, but only with an error of the database. */
export const ignoreRefusal = (error: unknown): void => assert(isHarmonyError(error), `${error}`)

/** Whether the peer is copying its data for a merge, so that its writes wait. */
export const isStaging = (peer: object): boolean => (coreOf(peer) as unknown as { gate: WriteGate }).gate.isShut

/** Returns a backup with too many rows for one commit, so that its import takes several. */
export async function largeBackup(cluster: SimulatedCluster, name: string): Promise<Blob> {
  const peer = cluster.peer(name)
  await peer.open()
  const chunks: Uint8Array<ArrayBuffer>[] = []
  await cluster.run(async () => {
    for (const part of [0, 1, 2])
      await peer.db.batch(Array.from({ length: 4000 }, (_, n) => ({ type: 'put', key: [part, n], value: n })))
    for await (const chunk of peer.db.export()) chunks.push(Uint8Array.from(chunk))
    await peer.db.close()
  })
  return new Blob(chunks)
}

/** Locks a key by a prepared transaction, and decides that a little later. */
export async function holdKey(cluster: SimulatedCluster, db: Owner, random: SeededRandom): Promise<void> {
  const tx = await db.begin()
  tx.put(random.pick(['sum', 'last']), 0)
  const { id } = await tx.prepare({ holdMs: 5000 })
  const commits = random.chance(0.5)
  const decide = () => void (commits ? db.prepared.commit(id) : db.prepared.rollback(id)).catch(ignoreRefusal)
  cluster.world.after(random.pick([1, 20, 300]), 'decision', decide)
}
