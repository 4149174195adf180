/**
 * Turns: pages request one lock of `harmonydb/locks`, and tick a clock while they hold it. A holder
 * ignores its signal, as a careless app would, so `lock.transaction` has to refuse its late ticks.
 */
import { type Lock, locksOf } from '../../../integrations/locks/entry.ts'
import type { Transaction } from '../../../src/api/types.ts'
import { isHarmonyError } from '../../../src/base/errors.ts'
import { type Inside, insideKey } from '../../../src/kv/database/inside.ts'
import type { AppDatabase } from './app.ts'
import { type Caller, roleOf } from './caller.ts'
import type { Context } from './context.ts'
import type { Turn } from './oracle/history.ts'
import type { Page } from './page.ts'

export const ticksPrefix = ['ticks']
export const ticketsPrefix = ['harmonydb/locks']
const countKey = [...ticksPrefix, 'count']
const byPrefix = [...ticksPrefix, 'by']
const ticksInTurn = 3
const pauseMs = 1500

export const hasTurn = ({ history }: Context, { viewer }: Page): boolean =>
  history.turns.some(one => one.viewer === viewer && one.end === undefined)

/** A page has one request at a time. */
export function takeTurn(context: Context, { page, db, isEndedByApp }: Caller): void {
  if (hasTurn(context, page)) return
  const { history } = context
  const { viewer } = page
  const turn: Turn = { viewer }
  const number = history.turns.push(turn) - 1
  context.tell(`${viewer.name} requests turn ${number}`)
  // Unlike the world's timers, this clock stops with a page that is frozen or killed.
  const { clock } = (db as unknown as { [insideKey](): Inside })[insideKey]()
  const tick = async (tx: Transaction): Promise<void> => {
    const place = ((await tx.get<number>(countKey)) ?? 0) + 1
    tx.put(countKey, place)
    tx.put([...byPrefix, place], number)
  }
  const hold = async (lock: Lock<AppDatabase>): Promise<void> => {
    turn.token = lock.token
    context.tell(`  turn ${number} of a ${roleOf(viewer)} begins`)
    for (let done = 0; done < ticksInTurn; done++) {
      if (done > 0) await new Promise<void>(resolve => clock.after(pauseMs, resolve, resolve))
      await lock.transaction(tick, { timeoutMs: Infinity })
    }
  }
  locksOf(db)
    .request('clock', hold)
    .then(
      () => {
        turn.end = { type: 'done' }
      },
      error => {
        if (!isHarmonyError(error)) return context.crash(error)
        const isLost = error.code === 'ABORTED'
        turn.end = isLost ? { type: 'lost', atMs: context.nowMs } : { type: 'failed' }
        if (isLost) context.tell(`  turn ${number} has lost its lock: ${error.message}`)
        else if (!isEndedByApp(error)) context.failure('page', `turn ${number} of ${viewer.name}`)(error)
      },
    )
}

/** The number of the turn that has made each tick, in their order. */
export async function readTicks(db: AppDatabase): Promise<number[]> {
  const rows = await db.scan<number>({ prefix: byPrefix }, { consistency: 'linearizable' }).toArray()
  return rows.map(({ value }) => value)
}
