/**
 * One call of a tab that shares its database with other tabs. It lasts until it has an answer, even
 * if the holder (the tab that runs the peer) changes several times. It keeps the call's order, its
 * deadline, and whether an earlier attempt may have committed.
 */
import { HarmonyError } from '../../base/errors.ts'
import { type MethodName, methods } from '../ports/methods.ts'
import type { Connection, SpaceName } from './client.ts'

export class TabCall {
  readonly space: SpaceName
  readonly method: MethodName
  /** The calls of a tab are sent, and sent again, in this order. */
  readonly order: number
  readonly startMs: number
  /** Undefined if the method has no time limit. */
  readonly deadlineMs: number | undefined
  /** It waits in this tab, so no holder enforces its time limit. */
  waitsHere = false
  /** A holder has the call now. */
  isUnderWay = false
  /** An earlier attempt may have been committed. */
  maybeCommitted = false
  /** The temporary error with which a holder has refused the last attempt. */
  refusal: unknown
  /** The caller has its answer, or has got an error. */
  isOver = false
  reject: (error: unknown) => void = () => {}
  readonly args: readonly unknown[]
  private readonly now: () => number

  constructor(space: SpaceName, method: MethodName, args: readonly unknown[], order: number, now: () => number) {
    this.space = space
    this.method = method
    this.args = args
    this.order = order
    this.now = now
    this.startMs = now()
    const { limitAt } = methods[method]
    const limit = limitAt === undefined ? undefined : (args[limitAt] as number | { readonly timeoutMs: number })
    this.deadlineMs = limit === undefined ? limit : this.startMs + (typeof limit === 'number' ? limit : limit.timeoutMs)
  }

  get leftMs(): number {
    return Math.max(1, Math.ceil((this.deadlineMs ?? Number.POSITIVE_INFINITY) - this.now()))
  }

  /** The arguments, with the time that is left as their limit. */
  argsNow(): readonly unknown[] {
    const { limitAt } = methods[this.method]
    if (limitAt === undefined || this.now() - this.startMs < 1) return this.args
    const { leftMs: timeoutMs } = this
    const limited = (arg: unknown): unknown => (typeof arg === 'number' ? timeoutMs : { ...Object(arg), timeoutMs })
    return this.args.map((arg, i) => (i === limitAt ? limited(arg) : arg))
  }

  /** Sends this call, or the one that stands for it on the port. */
  send(connection: Connection, method = this.method, args = this.argsNow()): Promise<unknown> {
    this.waitsHere = false
    this.isUnderWay = true
    this.refusal = undefined
    return Promise.resolve(connection.send(this.space, method, args))
  }
}

/** Inserts an item behind those of earlier calls. Most belong at the end. */
export function insertInOrder<T extends { readonly call: TabCall }>(items: T[], item: T): void {
  items.splice(items.findLastIndex(({ call }) => call.order < item.call.order) + 1, 0, item)
}

/** @param then What has kept the tab from finding out. */
export function unanswered(then?: string): HarmonyError {
  const message = `it is unknown whether this call took effect: the tab that held the database ended before it answered${then === undefined ? '' : `, and ${then}`}. Read the data before you try again`
  return new HarmonyError('COMMIT_UNKNOWN', message)
}
