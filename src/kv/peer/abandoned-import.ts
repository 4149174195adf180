/**
 * Cleans up after an import whose caller has crashed or gone offline. Such an import
 * first stores its whole file in the database, and then replaces the data step by step
 * (`kv/replacement/`). Every peer watches the import's progress row, the head. If that stops
 * changing, the peer takes over: it finishes an import whose file is complete, and discards any
 * other once it has expired.
 */
import { backoffMs } from '../../base/backoff.ts'
import { type HarmonyError, isHarmonyError } from '../../base/errors.ts'
import { pause } from '../clocks/pause.ts'
import { readDefaults } from '../options/options.ts'
import type { CrossSpace, Data, Reserving, Spaces } from '../ports/ports.ts'
import { Replacement } from '../replacement/replacement.ts'
import { decodeHead, type Head, headRow, isCommitted } from '../replacement/rows.ts'
import { onlyOf } from '../rows/own-row.ts'

/**
 * How long the head must stand still before a peer takes over. The leader goes first, but followers
 * try too, because the leader may run a release that cannot finish an import.
 */
const stallMs = { leader: 250, follower: 5_000 } as const
/** A staged file is given up if no part has come for this long. */
const expiryMs = { usual: 10 * 60_000, inFullRoom: 60_000 } as const
/** The peer must also have seen no new part for this long itself, because clocks may differ. */
const quietMs = 20_000
const openWaitMs = 30_000
const joinWaitMs = 10_000
const retryPolicy = { minMs: 500, maxMs: 30_000 } as const

export interface AbandonedImportDeps {
  readonly core: Data & Spaces & CrossSpace & Reserving
  /** Undefined while this peer cannot write, and once it is closed. */
  role(): 'alone' | 'leader' | 'follower' | undefined
  report(error: HarmonyError): void
}

export class AbandonedImport {
  private readonly deps: AbandonedImportDeps
  /** Set from the call of `look` until there is no import, or this peer cannot write. */
  private watching: Promise<void> | undefined

  constructor(deps: AbandonedImportDeps) {
    this.deps = deps
  }

  /** Call it after commits, and when the role may have changed. */
  look(): void {
    if (this.watching !== undefined || !this.mayExist()) return
    this.watching = this.watch().finally(() => {
      this.watching = undefined
    })
  }

  /**
   * Ends an import while the database opens. A database without other members can have no running
   * importer at that time, so nothing has to expire. Never rejects.
   */
  endIfAlone(): Promise<void> | undefined {
    return this.deps.role() === 'alone' && this.mayExist() ? this.end() : undefined
  }

  private async end(): Promise<void> {
    if ((await this.localHead()) === undefined) return
    const replacement = this.replacement()
    const { clock } = this.deps.core
    // A step across spaces that a crash has interrupted locks the head until it is rolled back.
    for (const endMs = clock.now() + openWaitMs; clock.now() < endMs; await pause(clock, 100)) {
      try {
        await replacement.read()
        return await replacement.discard()
      } catch (error) {
        if (!isHarmonyError(error, 'CONFLICT') && !isHarmonyError(error, 'TIMEOUT')) return
      }
    }
  }

  /**
   * Waits a while for a committed import, because the app expects complete data after a join. Never
   * rejects.
   */
  async untilFinished(): Promise<void> {
    const { clock } = this.deps.core
    for (const endMs = clock.now() + joinWaitMs; this.mayExist() && clock.now() < endMs; await pause(clock, 50)) {
      const head = await this.localHead()
      if (head === undefined || !isCommitted(head)) return
    }
  }

  private mayExist(): boolean {
    if (this.deps.role() === undefined) return false
    try {
      const row = this.deps.core.peek(headRow)
      return row === undefined || onlyOf(row) !== undefined
    } catch {
      return false
    }
  }

  /** Ignores errors, because the peer itself reports why it cannot be read. */
  private async localHead(): Promise<Head | undefined> {
    try {
      const row = onlyOf(await this.deps.core.getMany([headRow], { ...readDefaults, consistency: 'local' }))
      return row && decodeHead(row.bytes.subarray(row.valueFrom, row.valueTo))
    } catch {
      return undefined
    }
  }

  private async watch(): Promise<void> {
    const { deps } = this
    const { clock } = deps.core
    let seen = { wallMs: -1, sinceMs: 0 }
    for (let failures = 0; deps.role() !== undefined; await pause(clock, backoffMs(retryPolicy, failures))) {
      const head = await this.localHead()
      if (head === undefined) return
      if (head.wallMs !== seen.wallMs) seen = { wallMs: head.wallMs, sinceMs: clock.now() }
      const idleMs = clock.now() - seen.sinceMs
      const limitMs = expiryMs[deps.core.statusSnapshot().cluster.witness === 'full' ? 'inFullRoom' : 'usual']
      const isExpired = idleMs > quietMs && Math.max(idleMs, clock.wall() - head.wallMs) > limitMs
      if (head.phase === 'staging' && !isExpired) continue
      try {
        const replacement = this.replacement()
        await replacement.read()
        await replacement.takeOver(deps.role() === 'follower' ? stallMs.follower : stallMs.leader)
        await (isExpired && replacement.head?.wallMs === head.wallMs ? replacement.discard() : replacement.finish())
      } catch (error) {
        if (!isHarmonyError(error)) throw error
        if (++failures === 3 && deps.role() !== undefined) deps.report(error)
      }
    }
  }

  private replacement(): Replacement {
    return new Replacement(this.deps.core, this.deps.core.timeline?.())
  }
}
