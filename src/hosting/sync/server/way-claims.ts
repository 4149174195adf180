/**
 * Gives the right of way (`transaction/right-of-way.ts`) to a user who computes a write on the
 * device, as in a transaction. Such a write is valid only if its keys have not changed for some
 * round trips, so beside a busy host it would never commit. The host sees only the lost writes, and
 * keeps a *claim* for their keys:
 *
 *   state   meaning                                 next
 *   lost    one write of the keys has lost          due, if the user loses again with newer reads,
 *                                                   and the rules allow that write
 *   due     it is in the line of each key           held, at a loss when it is first in all lines
 *   held    other writers wait for the next write   over, with that write's outcome
 *
 * PRIO5 A claim ends with its connection, or after twice the time of the user's last attempt, and
 *       at most after `attemptMsMax`. A user holds the way for at most a quarter of the time
 *       (`Quota.way`). No write waits in a line, so others go on until the first one is back.
 */

import { assert } from '../../../base/assert.ts'
import type { Budget } from '../../../base/budget.ts'
import { keyText } from '../../../base/key-map.ts'
import { endsWithin } from '../../../kv/clocks/pause.ts'
import { wayKeysMax } from '../../../kv/database/transaction/right-of-way.ts'
import type { CoreOp } from '../../../kv/ports/ports.ts'
import type { Cancel, Clock } from '../../../platform.ts'
import type { CallRequest, WriteRequest } from '../protocol/requests.ts'
import { type ReadRow, readAndWritten } from '../rules/rewound-rows.ts'
import type { Turn, WriteTurns } from './write-turns.ts'

/** As long as a lock may delay commits on the slowest links (HOLD5). */
export const attemptMsMax = 4_000
/** Covers the random pause between two attempts. */
const pauseMs = 200
const claimsMax = 8

interface Claim {
  keys: readonly string[]
  /** The version that each key had at the first loss. */
  readonly found: ReadonlyMap<string, number>
  /** The newest version that its last write has read of them, and when that write lost. */
  at: number
  lostMs: number
  state:
    | { readonly type: 'lost' | 'due' }
    | { readonly type: 'held'; readonly sinceMs: number; readonly turn: Turn; readonly release: () => void }
  cancel: Cancel | undefined
}

/** The claims of a room that are due or held, by key, the oldest first. */
export type WayLines = Map<string, Set<Claim>>

export interface ClaimsDeps {
  readonly clock: Pick<Clock, 'now' | 'after'>
  readonly lines: WayLines
  readonly turns: WriteTurns
  /** The milliseconds for which the user may still hold others back. */
  readonly budget: Budget
  /** Whether the rules allow the write on the values that it has read. Never rejects. */
  isAllowed(request: WriteRequest): Promise<boolean>
  /** The present versions of these rows. Never rejects. */
  versionsOf(rows: readonly ReadRow[]): Promise<readonly number[] | undefined>
  /** Makes the transactions of peers wait until `ended`. Never rejects. */
  holdBack(ops: readonly CoreOp[], waitMs: number, ended: Promise<void>): Promise<void>
}

/** The claims of one connection, whose writes run one after the other. */
export class WayClaims {
  private readonly deps: ClaimsDeps
  /** Undefined once the connection has ended. */
  private claims: Set<Claim> | undefined = new Set()

  constructor(deps: ClaimsDeps) {
    this.deps = deps
  }

  /** Whether the connection has the right of way, so that its writes need no turns. */
  get isHolding(): boolean {
    return this.held !== undefined
  }

  private get held(): Claim | undefined {
    return [...(this.claims ?? [])].find(({ state }) => state.type === 'held')
  }

  /** Whether this write may be the next attempt of one that has lost. */
  awaits(request: WriteRequest | CallRequest): boolean {
    return this.claimsOn(request).length > 0
  }

  /** The write has its outcome, and that is no conflict. */
  onDecided(request: WriteRequest | CallRequest): void {
    for (const claim of this.claimsOn(request)) this.end(claim)
  }

  /** Call it before the user hears of the conflict. Never rejects. */
  async onLost(request: WriteRequest): Promise<void> {
    const { clock, lines, budget } = this.deps
    const { held } = this
    if (held !== undefined && this.claimsOn(request).includes(held)) this.end(held)
    const read = new Map(readAndWritten(request).map(row => [keyText(row.op.key), row]))
    if (read.size === 0 || read.size > wayKeysMax) return
    const nowMs = clock.now()
    const claim = [...(this.claims ?? [])].find(({ keys }) => keys.some(key => read.has(key)))
    if (claim === undefined) return this.begin([...read.values()], nowMs)
    // A function may choose other rows each time, such as the next seat. The hot ones recur.
    const keys = claim.keys.filter(key => read.has(key))
    if (claim.state.type === 'lost') claim.keys = keys
    else if (keys.length < claim.keys.length) return this.end(claim)
    const rows = keys.map(key => read.get(key)!)
    // Only a retry would use the way, and that has read what its last attempt has lost to.
    const at = newestOf(rows)
    if (at <= claim.at || rows.some(row => row.at < claim.found.get(keyText(row.op.key))!)) return
    const lastsMs = Math.min(attemptMsMax, 2 * (nowMs - claim.lostMs) + pauseMs)
    Object.assign(claim, { at, lostMs: nowMs })
    this.endAfter(claim, lastsMs)
    if (budget.waitMs(nowMs) > 0) return this.end(claim)
    if (claim.state.type === 'lost') {
      if (!(await this.deps.isAllowed(request)) || !this.has(claim)) return
      claim.state = { type: 'due' }
      for (const key of keys) lines.set(key, (lines.get(key) ?? new Set<Claim>()).add(claim))
    }
    if (!this.isHolding && keys.every(key => lines.get(key)!.values().next().value === claim))
      await this.hold(
        claim,
        rows.map(({ op }) => op),
        lastsMs,
      )
  }

  close(): void {
    for (const claim of this.claims ?? []) this.end(claim)
    this.claims = undefined
  }

  private async begin(rows: readonly ReadRow[], lostMs: number): Promise<void> {
    const versions = await this.deps.versionsOf(rows)
    if (versions === undefined || this.claims === undefined || this.claims.size >= claimsMax) return
    const found = new Map(rows.map(({ op }, i) => [keyText(op.key), versions[i]!]))
    const claim: Claim = {
      keys: [...found.keys()],
      found,
      at: newestOf(rows),
      lostMs,
      state: { type: 'lost' },
      cancel: undefined,
    }
    this.claims.add(claim)
    this.endAfter(claim, attemptMsMax)
  }

  private async hold(claim: Claim, ops: readonly CoreOp[], lastsMs: number): Promise<void> {
    const { clock, turns, holdBack } = this.deps
    assert(claim.state.type === 'due', 'PRIO5: only a claim that the rules have allowed is held')
    let release!: () => void
    const ended = new Promise<void>(resolve => (release = resolve))
    const turn = turns.take(new Map(claim.keys.map(key => [key, true])), 2 * lastsMs)
    claim.state = { type: 'held', sinceMs: clock.now(), turn, release }
    // The writes ahead commit first. Otherwise the user's next attempt would read too early.
    if (turn.due !== undefined) await endsWithin(clock, lastsMs / 2, turn.due)
    if (this.has(claim)) await holdBack(ops, lastsMs / 2, ended)
    if (this.has(claim)) this.endAfter(claim, lastsMs)
  }

  private claimsOn(request: WriteRequest | CallRequest): Claim[] {
    if (!this.claims?.size || request.type !== 'write') return []
    const written = new Set(request.ops.map(({ key }) => keyText(key)))
    return [...this.claims].filter(({ keys }) => keys.some(key => written.has(key)))
  }

  private has(claim: Claim): boolean {
    return this.claims?.has(claim) === true
  }

  private endAfter(claim: Claim, ms: number): void {
    claim.cancel?.()
    claim.cancel = this.deps.clock.after(ms, () => this.end(claim))
  }

  private end(claim: Claim): void {
    const { clock, lines, budget } = this.deps
    const { keys, state } = claim
    assert(this.has(claim), 'a claim ends once')
    this.claims!.delete(claim)
    claim.cancel?.()
    for (const key of keys) if (lines.get(key)?.delete(claim) && lines.get(key)!.size === 0) lines.delete(key)
    if (state.type !== 'held') return
    budget.spend(clock.now(), clock.now() - state.sinceMs)
    state.turn.end()
    state.release()
  }
}

const newestOf = (rows: readonly ReadRow[]): number => Math.max(...rows.map(({ at }) => at))
