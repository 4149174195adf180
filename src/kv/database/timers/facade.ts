/**
 * `Database.timers`: lists, retries, deletes and pauses timers. Timers are rows of the database, so
 * any peer can do that, even one without the code of the jobs.
 */

import type { Timer, TimerFilter, Timers } from '../../../api/timer-types.ts'
import { encodeValue } from '../../encoding/value-encode.ts'
import { optionsOf } from '../../options/option-names.ts'
import { limitOf, oneOf, readDefaults, timeoutMsDefault } from '../../options/options.ts'
import { asPeer } from '../../ports/peers-only.ts'
import type { CoreOp, Data } from '../../ports/ports.ts'
import { onlyOf } from '../../rows/own-row.ts'
import { changeTimer, pausedRow, scanTimers, type TimerRow, timerAt, timerRow } from '../../rows/timer-rows.ts'
import { Handle } from '../handle.ts'
import { refuseInnerWrite } from '../transaction/inner-writes.ts'
import { checkedText, leaderAheadMsOf } from './schedule.ts'

const filterNames: { readonly [Name in keyof Required<TimerFilter>]: 1 } = { state: 1, name: 1, limit: 1 }

export class TimersFacade extends Handle implements Timers {
  private readonly data: Data
  private readonly assertOpen: () => void

  constructor(core: Data, assertOpen: () => void) {
    super()
    this.data = core
    this.assertOpen = assertOpen
  }

  /** @throws CLOSED, FORBIDDEN */
  private core(): Data {
    this.assertOpen()
    return asPeer(this.data, 'use timers')
  }

  private writable(): Data {
    refuseInnerWrite(this.data)
    return this.core()
  }

  async list(filter?: TimerFilter): Promise<Timer[]> {
    const core = this.core()
    const given = optionsOf(filter, filterNames)
    const { state, name } = given
    const limit = limitOf(given)
    if (state !== undefined) oneOf(state, ['waiting', 'running', 'failed'], 'state')
    if (name !== undefined) checkedText(name, 'name')
    const found: Timer[] = []
    await scanTimers(core, readDefaults, (id, row) => {
      const timer = timerOf(id, row)
      if ((state ?? timer.state) === timer.state && (name ?? row.name) === row.name) found.push(timer)
    })
    return found.sort((a, b) => a.atMs - b.atMs).slice(0, limit)
  }

  async get(id: string): Promise<Timer | undefined> {
    const entry = onlyOf(await this.core().getMany([timerRow(checkedText(id, 'id'))], readDefaults))
    const row = entry && timerAt(entry)
    return row && timerOf(id, row)
  }

  async retry(id: string): Promise<boolean> {
    const core = this.writable()
    checkedText(id, 'id')
    // TIME12
    const atMs = Math.min(0, await leaderAheadMsOf(core, timeoutMsDefault)) + core.clock.wall()
    return changeTimer(core, id, ({ isFailed, ...row }) =>
      row.claim === undefined ? { ...row, atMs, tries: isFailed ? 0 : row.tries } : undefined,
    )
  }

  async delete(id: string): Promise<boolean> {
    return changeTimer(this.writable(), checkedText(id, 'id'), () => null)
  }

  pause(): Promise<void> {
    return this.write({ type: 'put', key: pausedRow, value: encodeValue(true) })
  }

  resume(): Promise<void> {
    return this.write({ type: 'delete', key: pausedRow })
  }

  async isPaused(): Promise<boolean> {
    return onlyOf(await this.core().getMany([pausedRow], readDefaults)) !== undefined
  }

  private async write(op: CoreOp): Promise<void> {
    await this.writable().write({ ops: [op], checks: [], idempotencyKey: undefined, timeoutMs: timeoutMsDefault })
  }
}

function timerOf(id: string, { name, args, atMs, tries, error, isFailed, claim }: TimerRow): Timer {
  return { id, name, args, atMs, state: isFailed ? 'failed' : claim ? 'running' : 'waiting', tries, error }
}
