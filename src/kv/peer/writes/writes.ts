/**
 * The writes of a local peer: those that commit at once, and the preparing and deciding of prepared
 * transactions. Each function sends one request to the engine, and turns its outcome into a result
 * or an error.
 *
 * Ids of prepared transactions are checked again here, because they may arrive over a socket or a
 * port. A malformed id would become a log entry that no peer can read.
 */

import { HarmonyError, isHarmonyError, withoutStack } from '../../../base/errors.ts'
import type { Timestamp } from '../../../base/ids.ts'
import type { Clients } from '../../../engine/cluster/clients/clients.ts'
import { decisionOf } from '../../../engine/cluster/clients/prepared-deadlines.ts'
import type { WriteRequest, WriteResult } from '../../../engine/cluster/clients/write-request.ts'
import { noRanges } from '../../../engine/raft-group/state-machine/command.ts'
import type { Prepare } from '../../../engine/raft-group/state-machine/phase.ts'
import { fitsAlone } from '../../../engine/raft-group/state-machine/prepared.ts'
import { versionOf } from '../../../engine/raft-group/versioned.ts'
import { idOf } from '../../options/options.ts'
import type { CoreDecide, CorePrepared, CoreWrite, CoreWritten, NamedAnswer } from '../../ports/ports.ts'
import { refusalOf, tooLargeToPrepare } from '../../ports/refusals.ts'
import { putsResult } from '../../rows/result-rows.ts'

type Answered = Exclude<WriteResult, { error: unknown }>
type Way = Pick<Clients, 'write' | 'prepared'>

/**
 * Sends a write. Resolves with its version, or rejects with the reason why it had no effect.
 * @param id Id of the transaction that is prepared or decided.
 */
export function settled(
  clients: Pick<Clients, 'write'>,
  request: WriteRequest,
  timeoutMs: number,
  id?: string,
): Promise<CoreWritten> {
  return new Promise((resolve, reject) => {
    clients.write(request, timeoutMs, result => {
      if ('error' in result) return reject(result.error)
      const { outcome } = result
      if (outcome.type === 'committed') resolve(written(request, outcome.at, result))
      else reject(withoutStack(() => refusalOf(outcome, (request.guard ?? request).checks, id)))
    })
  })
}

/** Like `settled`, for a write that its client has named by a session and a serial (WRITE5). */
export function settledNamed(
  clients: Pick<Clients, 'write'>,
  request: WriteRequest,
  timeoutMs: number,
  id?: string,
): Promise<NamedAnswer> {
  return new Promise((resolve, reject) => {
    clients.write(request, timeoutMs, result => {
      // Only an outcome from the state machine tells what became of an earlier attempt.
      if ('error' in result) return reject(request.name?.isRepeated ? asUnknown(result.error) : result.error)
      const { outcome } = result
      const { type } = outcome
      if (type === 'committed') resolve(id === undefined ? written(request, outcome.at, result) : { id })
      else if (type === 'outdated') resolve({ unexecuted: 'busy' })
      else if (type === 'noSession' || (type === 'busy' && id === undefined)) resolve({ unexecuted: type })
      else reject(withoutStack(() => refusalOf(outcome, (request.guard ?? request).checks, id)))
    })
  })
}

function written(request: WriteRequest, at: Timestamp, { sum: value, isRepeated, isExecuted }: Answered): CoreWritten {
  const version = versionOf(at)
  if (isRepeated) return { version, isRepeated }
  const answer = value === undefined || request.additions?.length !== 1 ? { version } : { value, version }
  return isExecuted && putsResult(request) ? { ...answer, isExecuted } : answer
}

function asUnknown(error: HarmonyError): HarmonyError {
  if (error.maybeCommitted) return error
  const message = `the write was under way when another tab took over the database, and may be committed. Its repetition failed: ${error.message}`
  return new HarmonyError(error.code === 'NO_QUORUM' ? error.code : 'COMMIT_UNKNOWN', message, { maybeCommitted: true })
}

type PrepareAs = Pick<Prepare, 'id' | 'holdMs' | 'parts'>

/** @throws HarmonyError VALIDATION, TOO_LARGE */
export function preparationOf(request: CoreWrite, { id, ...as }: PrepareAs): WriteRequest {
  const { ops, additions, checks, ranges = noRanges } = request
  const phase: Prepare = { type: 'prepare', id: idOf(id), ...as }
  const write = { ops, additions, checks, ranges, idempotencyKey: undefined, phase }
  if (!fitsAlone(write)) throw tooLargeToPrepare()
  return write
}

export async function prepareIn(
  clients: Pick<Clients, 'write'>,
  request: CoreWrite,
  as: PrepareAs,
): Promise<{ readonly id: string }> {
  const { id } = as
  const write = preparationOf(request, as)
  const what = `it may be prepared as ${JSON.stringify(id)}; use prepared.rollback or prepared.commit to decide it`
  await explained(settled(clients, write, request.timeoutMs, id), what)
  return { id }
}

export async function decideIn(
  clients: Way,
  { id: of, commit, timeoutMs }: CoreDecide,
): Promise<{ readonly version: string }> {
  const id = idOf(of)
  const deciding = settled(clients, decisionOf(id, commit ? 'committed' : 'rolledBack'), timeoutMs, id)
  return explained(deciding, 'repeat the call to find out: the first decision counts and is remembered')
}

export function preparedIn(clients: Way, timeoutMs: number, withParts = false): Promise<readonly CorePrepared[]> {
  return new Promise((resolve, reject) => {
    clients.prepared(timeoutMs, found => {
      if (found instanceof HarmonyError) return reject(found)
      const all = found.flatMap(({ sinceMs, write: { ops, phase } }): CorePrepared | [] => {
        const { id, holdMs, parts, partOf } = phase
        // Parts are listed and decided at their home.
        if (partOf !== undefined && !withParts) return []
        return { id: partOf?.id ?? id, keys: ops.length + (parts?.keys ?? 0), preparedAtMs: sinceMs, holdMs }
      })
      resolve(all)
    })
  })
}

/**
 * If the outcome is unknown, adds how to find it out. The caller may not know a random id
 * otherwise.
 */
async function explained<T>(work: Promise<T>, what: string): Promise<T> {
  try {
    return await work
  } catch (error) {
    if (!isHarmonyError(error) || !error.maybeCommitted) throw error
    const { code, retryable, maybeCommitted } = error
    throw new HarmonyError(code, `${error.message}; ${what}`, { retryable, maybeCommitted, cause: error })
  }
}
