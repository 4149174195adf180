/**
 * `db.cluster` of a database without the code of rooms. It answers as for any database that is
 * alone, so bindings, devtools and locks work unchanged. Every other call is refused (LOCAL3), in
 * the way in which that call reports its errors.
 */
import type { Cluster } from '../../api/types.ts'
import { needsRooms } from '../options/needs-rooms.ts'
import { ClusterView } from './cluster-view.ts'

function refuse(): never {
  throw needsRooms('this call of db.cluster')
}

const reject = async (): Promise<never> => refuse()

export class LoneCluster extends ClusterView implements Cluster {
  readonly share = reject
  readonly move = reject
  readonly join = reject
  readonly leave = reject
  readonly adopt = reject
  readonly diagnose = reject
  readonly promote = reject
  readonly remove = reject
  readonly recover = reject
  readonly setVoters = reject
  readonly setWitness = reject
  readonly transferLeadership = reject
  readonly invite = reject
  readonly guestLink = reject
  readonly guestLinks = reject
  readonly revoke = reject
  readonly guests = refuse
  readonly partition = refuse

  async *conflicts(): AsyncIterableIterator<never, undefined, undefined> {
    yield refuse()
  }
}
