/** Timers in the public interface: how they are scheduled, listed and reported. */
import type { AbortSignalLike } from './call-types.ts'

/** Without `afterMs` and `atMs`, the timer is due at once. */
export interface ScheduleOptions {
  /** Milliseconds after `Transaction.nowMs`, or after the leader's time if that is later. */
  afterMs?: number | undefined
  /** Milliseconds since 1970. */
  atMs?: number | undefined
  /** 1 to 256 characters. A timer with the same id is replaced. Default: a random one. */
  id?: string | undefined
}

/** A job or an action that was scheduled, and is not done yet. */
export interface Timer {
  readonly id: string
  /** Of its job or action. */
  readonly name: string
  readonly args: unknown
  /** When it is due, in milliseconds since 1970. After a failed try: when the next one is. */
  readonly atMs: number
  /** `running`: a peer has begun this action. `failed`: it stays until `retry` or `delete`. */
  readonly state: 'waiting' | 'running' | 'failed'
  /** How many tries have failed, or are running. */
  readonly tries: number
  /** Why the last try has failed. */
  readonly error: string | undefined
}

export interface TimerFilter {
  state?: Timer['state'] | undefined
  name?: string | undefined
  limit?: number | undefined
}

/** The timers of the database. Reads are linearizable. Guests get `FORBIDDEN`. */
export interface Timers {
  /** Lists the scheduled and the failed jobs and actions, the earliest first. */
  list(filter?: TimerFilter): Promise<Timer[]>
  /** Reads the timer with this id. You get `undefined` if there is none. */
  get(id: string): Promise<Timer | undefined>
  /**
   * Makes a timer due now. A failed one gets ten more tries.
   * @returns False if there is no such timer, or if it is running.
   */
  retry(id: string): Promise<boolean>
  /**
   * Cancels a scheduled job or action, or removes a failed one.
   * @returns False if there is no such timer. An action that has begun goes on.
   */
  delete(id: string): Promise<boolean>
  /**
   * Keeps all peers from starting jobs and actions, until you call `resume`. Timers can still be
   * scheduled.
   */
  pause(): Promise<void>
  /** Lets jobs and actions run again after `pause`. */
  resume(): Promise<void>
  /** Tells whether jobs and actions are paused. */
  isPaused(): Promise<boolean>
}

/** The `AbortSignal` of the host, where the program has its type. So `fetch` takes it. */
export type ActionSignal = typeof globalThis extends { AbortSignal: { prototype: infer Signal } }
  ? Signal
  : AbortSignalLike

/** A try of a job or an action has failed on this peer. */
export interface TimerFailure {
  type: 'timerFailed'
  id: string
  name: string
  tries: number
  /** It was the last try. The timer is kept as failed. */
  isFinal: boolean
  message: string
  /** What was thrown. */
  cause: unknown
}
