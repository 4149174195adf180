/** The requests that the suites with three nodes send to their processes, and the answers. */
import type { JoinOptions } from '../../src/api/types.ts'
import type { EnduranceRequests, EnduringMember } from './endurance-requests.ts'
import type { Measured, Span } from './measure.ts'
import type { LoadName, ReplicatedStore } from './replication-cases.ts'
import type { TransactionCase, TransactionsMeasured } from './transaction-cases.ts'

/** A member's view of itself. A client has none. */
export interface MemberStatus {
  readonly self: string
  readonly leads: boolean
  readonly voters: number
  readonly connected: number
  readonly lag: number
}

export interface Replica extends ReplicatedStore {
  status(): MemberStatus | undefined
  leave(): Promise<void>
  /** A second set of the records, for `spacesEngine`. */
  readonly inSpaces?: Pick<ReplicatedStore, 'batch' | 'get'>
  /** Only for HarmonyDB. */
  readonly enduring?: EnduringMember
}

export type Opening =
  | {
      readonly engine: 'harmonydb'
      readonly modulePath: string
      readonly dir: string
      readonly join: JoinOptions
      /** `meanwhile`: `open` resolves before the member has joined, which may take long. */
      readonly joins?: 'meanwhile'
    }
  | { readonly engine: 'etcd' | 'etcd-gateway'; readonly host: string }

export interface Loading {
  readonly records: number
}

export interface LoadingFor extends Loading {
  /** `spacesEngine` has records of its own. */
  readonly engine?: string
}

/** One turn of a case. The first one's seed holds for all. */
export interface Turn extends Loading, Span {
  readonly seed: number
}

/** All requests by name. */
export interface Requests extends EnduranceRequests {
  open(opening: Opening): Promise<void>
  status(nothing: null): Promise<MemberStatus | undefined>
  /** The processor time of this process so far, of all threads. */
  cpuMs(nothing: null): Promise<number>
  load(loading: LoadingFor): Promise<void>
  measure(task: Turn & { readonly name: LoadName }): Promise<Measured>
  transact(task: Turn & { readonly name: TransactionCase; readonly engine: string }): Promise<TransactionsMeasured>
  /** @throws Error unless the counters in the records add up to `increments`. */
  checkSum(task: LoadingFor & { readonly increments: number }): Promise<void>
  /** Starts one caller that writes until `endWrites`. */
  beginWrites(loading: Loading): Promise<void>
  /**
   * The longest time between two acknowledged writes since `beginWrites`, and the number of writes
   * since the last call of `gap`.
   */
  gap(nothing: null): Promise<{ readonly longestMs: number; readonly since: number }>
  endWrites(nothing: null): Promise<void>
  leave(nothing: null): Promise<void>
  close(nothing: null): Promise<void>
}
