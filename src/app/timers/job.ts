/**
 * Runs one try of a *job*: a scheduled function of the app that only changes the database. If it
 * throws, the failure is recorded in its timer's row.
 *
 * TIME2  A job runs in a transaction that reads its row and deletes it. So it takes effect once,
 *       whichever peers run it, and however often.
 */

import type { Database, Transaction, Who } from '../../api/types.ts'
import { inEmptyContext } from '../../base/async-context.ts'
import { failureOf, HarmonyError, isHarmonyError } from '../../base/errors.ts'
import { receiptOf, timerKeys } from '../../kv/database/timers/receipts.ts'
import { calledBy } from '../../kv/database/transaction/callers.ts'
import type { CoreTransaction } from '../../kv/database/transaction/transaction.ts'
import { readDefaults, timeoutMsDefault } from '../../kv/options/options.ts'
import { EntryReader } from '../../kv/ports/entries.ts'
import type { Data } from '../../kv/ports/ports.ts'
import { changeTimer, nextStops, rowsOf, type Stop, timerAt, timerRow } from '../../kv/rows/timer-rows.ts'
import { isListed, type Listed } from './agenda.ts'
import type { DueClock } from './due-clock.ts'
import { afterFailure, failedTry, type Outcome } from './tries.ts'
import type { TimerTurns } from './turns.ts'

/** Only the application knows the type of the arguments. */
export type AnyJob = (tx: Transaction, args: unknown) => unknown

export interface JobDeps {
  readonly db: Pick<Database, 'transaction'>
  readonly core: Data
  readonly stops: readonly Stop[]
  readonly due: Pick<DueClock, 'nowMs'>
  /** Undefined: a peer. */
  readonly who: Who | undefined
  /** The database is about to close. A job that then throws has not failed. */
  isStopped(): boolean
}

/**
 * These errors say nothing about the job, so they count as a failure only if it throws them itself.
 * After CLOSED, another peer or the next start runs it.
 */
const isOfDatabase = (error: unknown): boolean =>
  failureOf(error) !== 'final' || isHarmonyError(error, 'CONFLICT') || isHarmonyError(error, 'CLOSED')

/** @throws What keeps a failure from being recorded. */
export async function tryJob(deps: JobDeps, timer: Listed, job: AnyJob, turns?: TimerTurns): Promise<Outcome> {
  if (turns !== undefined) await turns.take()
  if (deps.isStopped()) return 'postponed'
  const { db, core, stops, who, isStopped } = deps
  const stopRows = rowsOf(stops)
  const key = timerRow(timer.id)
  // The stage of the latest attempt. Earlier ones may still run.
  let attempt = { stage: 'reading' as 'reading' | 'running' | 'thrown' | 'committing', thrown: undefined as unknown }
  try {
    return await db.transaction(async (tx): Promise<Outcome> => {
      attempt = { stage: 'reading', thrown: undefined }
      const own = attempt
      const bytes = tx as CoreTransaction
      bytes.reads.afterWait = turns?.take
      // Whatever has woken the runner, it has not called this job.
      bytes.enclosing = undefined
      const entry = new EntryReader(await bytes.entriesOf([key, ...stopRows], readDefaults, undefined))
      if (turns !== undefined) await turns.take()
      entry.next()
      const row = timerAt(entry)
      if (row === undefined || !isListed(row, timer)) return 'changed'
      if (stops.some(stop => nextStops(entry, stop))) return 'postponed'
      // TIME3. The clock may have been set back since the runner looked.
      if (tx.nowMs < row.atMs) return 'postponed'
      // First, so that the job can schedule the same id again.
      bytes.change({ type: 'delete', key })
      bytes.change(receiptOf(timer, tx.nowMs))
      bytes.defaults.timerKey = timerKeys(row.key)
      bytes.defaults.timerShare = row.share
      own.stage = 'running'
      try {
        await inEmptyContext(() => bytes.runWhole(() => job(calledBy(tx, who), row.args)))
      } catch (error) {
        // After the end of the transaction, each of its calls throws.
        if (!isHarmonyError(bytes.end, 'TIMEOUT')) own.stage = 'thrown'
        own.thrown = error
        throw error
      }
      own.stage = 'committing'
      return 'done'
    })
  } catch (error) {
    const { stage } = attempt
    // PRESUME1: what the job has thrown does not count if its state could not be confirmed.
    const mayBeOurs = stage === 'committing' || (stage === 'thrown' && error !== attempt.thrown)
    if (isStopped() || stage === 'reading' || (mayBeOurs && isOfDatabase(error))) return 'postponed'
    const cause = stage === 'running' && isHarmonyError(error, 'TIMEOUT') ? tooSlow() : error
    // Without a quorum this fails, too. So an outage uses up no tries.
    const tries = timer.tries + 1
    const isRecorded = await changeTimer(core, timer.id, row =>
      isListed(row, timer) ? afterFailure(row, tries, cause, deps.due.nowMs) : undefined,
    )
    return isRecorded ? failedTry(timer, tries, cause) : 'changed'
  }
}

const tooSlow = (): HarmonyError =>
  new HarmonyError(
    'TIMEOUT',
    `the job did not return within ${timeoutMsDefault} ms; make it shorter, or make it an action if it waits for anything but its transaction`,
  )
