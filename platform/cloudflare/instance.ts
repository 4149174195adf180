/**
 * What an object has in memory between waking and hibernating: the signalling server, the witness,
 * and the connections that use them.
 *
 * The runtime gives no warning before it drops all this. So each event, and each timer, is followed
 * by a save of the connections. One save covers all events before it:
 *
 *   saved --an event or a timer--> changed --the witness has no work left--> saved
 *
 * For example, a commit arrives in three frames. The first makes the instance `changed`, and the
 * save follows the write.
 *
 * Cloudflare notices a replaced object at the start of an event and at an access to storage, but
 * names no call. In workerd, `storage.get` first checks whether the storage is broken, so a read is
 * confirmed by that call. Local workerd never replaces an object, so the test makes the call fail.
 */
import type { MemoryLimits } from '../../src/hosting/witness/limits.ts'
import { WitnessService } from '../../src/hosting/witness/service.ts'
import type { Rows } from '../../src/hosting/witness/store.ts'
import type { Clock, Random } from '../../src/platform.ts'
import { limitNotices } from '../network/server/limit-notices.ts'
import { Rooms } from '../network/server/rooms.ts'
import type { Account } from './account.ts'
import { Backlog } from './backlog.ts'
import { Connections } from './connections.ts'
import type { WorkerLimits } from './limits.ts'
import type { State } from './workerd.ts'

/** Several objects may share 128 MB, and a message is copied twice on its way to or from a row. */
const memory: MemoryLimits = { heldBytesMax: 24 * 2 ** 20, writeBytesMax: 8 * 2 ** 20 }
const random: Random = { fill: bytes => void crypto.getRandomValues(bytes as Uint8Array<ArrayBuffer>) }

export const onError = (error: unknown): void => console.error('harmonydb:', error)

export class Instance {
  readonly witness: WitnessService
  readonly connections: Connections
  private readonly state: State
  private readonly account: Account
  private stage: 'saved' | 'changed' = 'saved'

  private constructor(state: State, account: Account, witness: WitnessService, connections: Connections) {
    this.state = state
    this.account = account
    this.witness = witness
    this.connections = connections
  }

  static async wake(state: State, limits: WorkerLimits, rows: Rows, account: Account): Promise<Instance> {
    let instance: Instance | undefined
    const clock = clockOf(() => instance?.changed())
    const warn = limitNotices(console.warn)
    await account.load()
    const witness = await WitnessService.open({
      db: rows,
      limits: limits.witness,
      shared: account,
      clock,
      memory,
      // Cloudflare detects a replaced object when it accesses storage. No row has this key.
      confirmCurrent: () => state.storage.get('current'),
      // `Room.delete` takes this name.
      onLimit: (limit, message) =>
        warn(limit, `${message} (limit ${limit}, room ${instance?.connections.roomName ?? 'unknown'})`),
      onError,
    })
    const rooms = new Rooms(limits.signaling, true, { clock, random })
    const backlog = new Backlog(reason => state.abort(reason))
    instance = new Instance(state, account, witness, new Connections({ rooms, witness, backlog, clock, onError }))
    instance.connections.resume(state.getWebSockets())
    return instance
  }

  /** Call it after each event. */
  changed(): void {
    if (this.stage === 'changed') return
    this.stage = 'changed'
    this.state.waitUntil(this.save().catch(onError))
  }

  private async save(): Promise<void> {
    const { witness, account } = this
    // This timer keeps the object in memory, and lets the event's own promises run first.
    await new Promise(resolve => setTimeout(resolve, 0))
    // A busy room may not settle for a long time.
    void account.report(witness)
    await witness.settled()
    this.stage = 'saved'
    this.connections.save()
    await account.report(witness)
  }
}

function clockOf(afterTimer: () => void): Clock {
  return {
    now: Date.now,
    wall: Date.now,
    soon: run => queueMicrotask(run),
    after(delayMs, run) {
      const fire = (): void => {
        afterTimer()
        run()
      }
      const timer = setTimeout(fire, Math.min(Math.ceil(delayMs), 2 ** 31 - 1))
      return () => clearTimeout(timer)
    },
  }
}
