/**
 * Linearizable reads of a few small rows that must not wait for this replica to catch up. The
 * holder of a lock needs them: it has seconds to confirm its ticket, and another device's photo may
 * take longer than that to arrive.
 *
 * An ordinary read (`reads.ts`) runs first. While it is late, the peer also asks the leader, which
 * reads the rows linearizably itself. The first answer counts. So a replica that keeps up sends
 * nothing more, and the errors are those of the ordinary read.
 *
 * The answer may be newer than this replica, so a later local read may show an older state.
 */
import { HarmonyError } from '../../../base/errors.ts'
import type { PeerId } from '../../../base/ids.ts'
import type { Cancel, Clock } from '../../../platform.ts'
import type { View } from '../../storage/engine.ts'
import type { ReadMessage } from '../network/wire.ts'

/** A read is late after this time and two round trips. */
const lateMs = 100
/** The same until the question is repeated, because it may be lost, or the leader replaced. */
const repeatMs = 500
/** The leader answers only up to these limits, because its answer overtakes other messages. */
const keysMax = 16
const valueBytesMax = 1024
const leaderTimeoutMs = 10_000
const absent = new Uint8Array(0)

/** The stored values of the keys, in their order. An empty one means that its key is absent. */
export type StoredValues = readonly Uint8Array[]

export interface LeaderReadsDeps {
  /** Random, because the leader may still answer a question from before a restart. */
  readonly firstId: number
  readonly clock: Pick<Clock, 'after'>
  leader(): PeerId | undefined
  /** Whether this peer is linked, and its build knows the question. */
  canAsk(peer: PeerId): boolean
  shortestMs(peer: PeerId): number
  send(to: PeerId, message: ReadMessage): void
  /** A linearizable read of this replica. */
  read<T>(timeoutMs: number, operation: (view: View) => T, done: (result: T | HarmonyError) => void): void
}

export class LeaderReads {
  private readonly deps: LeaderReadsDeps
  private readonly waiting = new Map<number, (values: StoredValues) => void>()
  private nextId: number

  constructor(deps: LeaderReadsDeps) {
    this.deps = deps
    this.nextId = deps.firstId
  }

  /**
   * Call it beside the ordinary read, and cancel it when that has ended.
   * @param done Called at most once.
   */
  begin(keys: readonly Uint8Array[], done: (values: StoredValues) => void): Cancel {
    const { deps, waiting } = this
    const id = this.nextId++
    let cancelTimer: Cancel
    const wait = (ms: number): void => {
      const leader = deps.leader()
      cancelTimer = deps.clock.after(ms + (leader === undefined ? 0 : 2 * deps.shortestMs(leader)), ask)
    }
    const ask = (): void => {
      const leader = deps.leader()
      if (leader !== undefined && deps.canAsk(leader)) deps.send(leader, { type: 'readAsk', id, keys })
      wait(repeatMs)
    }
    const cancel = (): void => {
      waiting.delete(id)
      cancelTimer()
    }
    wait(lateMs)
    waiting.set(id, values => {
      if (values.length !== keys.length) return
      cancel()
      done(values)
    })
    return cancel
  }

  received(from: PeerId, message: ReadMessage): void {
    const { id } = message
    if (message.type === 'rows') return this.waiting.get(id)?.(message.values)
    if (message.keys.length > keysMax) return
    const valuesIn = (view: View): StoredValues => message.keys.map(key => view.get(key) ?? absent)
    this.deps.read(leaderTimeoutMs, valuesIn, values => {
      if (!(values instanceof HarmonyError) && values.every(({ length }) => length <= valueBytesMax))
        this.deps.send(from, { type: 'rows', id, values })
    })
  }
}
