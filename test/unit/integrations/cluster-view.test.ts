/** The state of the cluster as components read it. */
import { expect, it } from 'vitest'
import { clusterStoreOf } from '../../../integrations/bindings/cluster-view.ts'
import type { Cluster } from '../../../src/api/types.ts'

it('a server that never subscribes sees the state of each rendering', async () => {
  let term = 1
  const cluster = { status: () => ({ term }), members: () => [] } as unknown as Cluster
  const { current } = clusterStoreOf(cluster)
  expect(current()).toBe(current())
  expect(current().term).toBe(1)
  await Promise.resolve()
  term = 2
  expect(current().term).toBe(2)
})
