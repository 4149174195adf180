/** What a replica runs only together with other replicas. The replicas of a store lack it. */
import { fromOthers } from '../raft/messages.ts'
import { loserIn } from './lost-entries.ts'
import { SnapshotExchange, type SnapshotExchangeDeps } from './snapshot/exchange.ts'

export const replicaNetwork = {
  fromOthers,
  loserIn,
  exchangeSnapshots: (replica: SnapshotExchangeDeps): SnapshotExchange => new SnapshotExchange(replica),
}

export type ReplicaNetwork = typeof replicaNetwork
