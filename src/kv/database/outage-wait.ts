/**
 * The one wait of all calls without a time limit that an outage has stopped (`patience.ts`). One
 * timer looks at the status that the peer has pushed, so a waiting call causes no work or traffic.
 */
import type { AbortSignalLike } from '../../api/types.ts'
import { databaseClosed } from '../../base/errors.ts'
import type { Cancel } from '../../platform.ts'
import { readDefaults } from '../options/options.ts'
import type { Data } from '../ports/ports.ts'
import { unlessAborted } from './abort.ts'

export const lookEveryMs = 250
/** This often, a read is tried all the same, so that the calls meet any other error of the peer. */
const readEveryLooks = 20

export const lacksQuorum = (core: Data): boolean => core.statusSnapshot().cluster.health === 'no-quorum'

/** Resolves with the newest version, once a majority has confirmed that. @throws As a read. */
export async function confirmedVersion(core: Data, options = readDefaults): Promise<string> {
  const { name, version } = await core.snapshot(options)
  core.release(name)
  return version
}

interface Waiter {
  readonly sinceMs: number
  readonly room: string | undefined
  /** A read has had another result than an outage since this call began to wait. */
  mayGoOn: boolean
  readonly resolve: () => void
  readonly reject: (error: Error) => void
}

export class OutageWait {
  private readonly core: Data
  private readonly lasts: () => Promise<boolean>
  private readonly waiters = new Set<Waiter>()
  /** The next look. One is due while a call waits. */
  private cancelLook: Cancel | undefined

  /** @param lasts Finds out by a read whether the outage goes on. It never rejects. */
  constructor(core: Data, lasts: () => Promise<boolean>) {
    this.core = core
    this.lasts = lasts
  }

  /**
   * Resolves when another try may succeed, or the device has another room. That is never before
   * `lookEveryMs`, by when the status shows what has made the call fail.
   * @throws ABORTED, CLOSED
   */
  async until(signal: AbortSignalLike | undefined): Promise<void> {
    const { core, waiters } = this
    const { room } = core.statusSnapshot().cluster
    let waiter!: Waiter
    const waiting = new Promise<void>((resolve, reject) => {
      waiter = { sinceMs: core.clock.now(), room, mayGoOn: false, resolve, reject }
    })
    if (waiters.add(waiter).size === 1) this.lookLater(1)
    try {
      await unlessAborted(waiting, signal, false)
    } finally {
      waiters.delete(waiter)
    }
  }

  private lookLater(looks: number): void {
    const { clock } = this.core
    const dueMs = clock.now()
    const closed = (): void => {
      for (const { reject } of this.waiters) reject(databaseClosed())
      this.waiters.clear()
    }
    this.cancelLook?.()
    this.cancelLook = clock.after(lookEveryMs, () => this.look(looks, dueMs), closed)
  }

  /** @param dueMs The calls that began to wait until then have waited long enough. */
  private look(looks: number, dueMs: number): void {
    const { health, room } = this.core.statusSnapshot().cluster
    for (const waiter of this.waiters) {
      if (waiter.sinceMs > dueMs || (health === 'no-quorum' && !waiter.mayGoOn && waiter.room === room)) continue
      this.waiters.delete(waiter)
      waiter.resolve()
    }
    if (this.waiters.size === 0) return
    this.lookLater(looks + 1)
    if (looks % readEveryLooks === 0) void this.read()
  }

  private async read(): Promise<void> {
    if (!(await this.lasts())) for (const waiter of this.waiters) waiter.mayGoOn = true
  }
}
