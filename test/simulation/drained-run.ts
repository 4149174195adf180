/**
 * `cluster.run` goes on to the next event after a few microtasks, so each `await` costs virtual
 * time. This lets no virtual time pass while promises can still continue.
 */

import type { SimulatedCluster } from '../../platform/simulation/cluster.ts'
import { nextTurn } from '../support/waiting.ts'

export async function runDrained<T>(cluster: SimulatedCluster, work: Promise<T>, untilMs: number): Promise<T> {
  let isOver = false
  const end = (): void => {
    isOver = true
  }
  work.then(end, end)
  await nextTurn()
  while (!isOver) {
    if (cluster.nowMs > untilMs || !cluster.world.step()) throw new Error('a call is never answered')
    await new Promise(process.nextTick)
  }
  return work
}
