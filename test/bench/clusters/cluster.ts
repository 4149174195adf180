/** Three nodes of one system, as the suite `replication` uses them. */

import { sleep } from '../../support/waiting.ts'
import type { FailoverName } from '../replication-cases.ts'
import type { NodeProcess } from './node-process.ts'

/** Milliseconds of processor time, of all threads. */
export interface Spent {
  readonly leader: number
  /** Of one follower, on average. */
  readonly follower: number
}

export interface Cluster {
  /**
   * For each engine name, the process that has the callers: one cluster may be measured from
   * several places.
   */
  callers(): Promise<Readonly<Record<string, NodeProcess>>>
  /** What the processes have spent so far. Undefined if the system does not tell. */
  spent?(): Promise<Spent>
  /** The process that writes while the leader is lost. It is not the leader. */
  writer(): Promise<NodeProcess>
  /**
   * Ways to lose the leader. Each resolves when the leader was told to go, or is dead. A system
   * omits those that it does not have.
   */
  readonly loseLeader: Readonly<Partial<Record<FailoverName, () => Promise<void>>>>
  /** Brings the cluster back to three healthy nodes. */
  restore(): Promise<void>
  end(): Promise<void>
}

export interface ClusterOptions {
  readonly dir: string
  readonly childScript: string
  readonly modulePath: string
}

export async function until(condition: () => Promise<boolean>, what: string, msMax = 30_000): Promise<void> {
  const endMs = performance.now() + msMax
  while (!(await condition())) {
    if (performance.now() > endMs) throw new Error(`timed out after ${msMax} ms waiting for ${what}`)
    await sleep(20)
  }
}
