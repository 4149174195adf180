/**
 * `db.cluster` of a database without the code of rooms. It answers as for any database that is
 * alone, so bindings, devtools and locks work unchanged. Every other call is refused (LOCAL3), in
 * the way in which that call reports its errors.
 */
import type { Cluster } from '../../api/types.ts'
import { needsRooms } from '../options/needs-rooms.ts'
import { ClusterView } from './cluster-view.ts'

export class LoneCluster extends ClusterView implements Cluster {
  private readonly refuse = (): never => {
    this.assertOpen()
    throw needsRooms('this call of db.cluster')
  }
  private readonly reject = async (): Promise<never> => this.refuse()

  readonly share = this.reject
  readonly move = this.reject
  readonly join = this.reject
  readonly leave = this.reject
  readonly adopt = this.reject
  readonly diagnose = this.reject
  readonly promote = this.reject
  readonly remove = this.reject
  readonly recover = this.reject
  readonly setVoters = this.reject
  readonly setWitness = this.reject
  readonly transferLeadership = this.reject
  readonly invite = this.reject
  readonly guestLink = this.reject
  readonly guestLinks = this.reject
  readonly revoke = this.reject
  readonly guests = this.refuse
  readonly partition = this.refuse

  async *conflicts(): AsyncIterableIterator<never, undefined, undefined> {
    yield this.refuse()
  }
}
