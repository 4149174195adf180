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
import type { WriteGuard } from '../../../engine/cluster/clients/write-queue.ts'
import type { WriteName, WriteRequest, WriteResult } from '../../../engine/cluster/clients/write-request.ts'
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
type Writer = Pick<Clients, 'write'>
type Named = WriteRequest & { readonly name: WriteName }
type Written = Promise<CoreWritten>

/**
 * Sends a write. Resolves with its version, or rejects with the reason why it had no effect. A
 * client that has named it by a session and a serial may be told to send it again (WRITE5).
 * @param id Id of the transaction that is prepared or decided.
 */
export function settled(to: Writer, request: Named, ms: number, guard?: WriteGuard, id?: string): Promise<NamedAnswer>
export function settled(to: Writer, request: WriteRequest, ms: number, guard?: WriteGuard, id?: string): Written
export function settled(to: Writer, request: WriteRequest, ms: number, guard?: WriteGuard, id?: string) {
  const { name } = request
  return new Promise<NamedAnswer>((resolve, reject) => {
    const done = (result: WriteResult): void => {
      // Only an outcome from the state machine tells what became of an earlier attempt.
      if ('error' in result) return reject(name?.isRepeated ? asUnknown(result.error) : result.error)
      const { outcome, checks = [] } = result
      const { type } = outcome
      if (type === 'committed') resolve(name && id !== undefined ? { id } : written(request, outcome.at, result))
      else if (name && type === 'outdated') resolve({ unexecuted: 'busy' })
      else if (name && (type === 'noSession' || (type === 'busy' && id === undefined))) resolve({ unexecuted: type })
      else reject(withoutStack(() => refusalOf(outcome, checks, id)))
    }
    to.write(request, ms, done, guard)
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

export async function prepareIn(clients: Writer, request: CoreWrite, as: PrepareAs): Promise<{ readonly id: string }> {
  const { id } = as
  const write = preparationOf(request, as)
  const what = `it may be prepared as ${JSON.stringify(id)}; use prepared.rollback or prepared.commit to decide it`
  await explained(settled(clients, write, request.timeoutMs, undefined, id), what)
  return { id }
}

export async function decideIn(
  clients: Way,
  { id: of, commit, timeoutMs }: CoreDecide,
): Promise<{ readonly version: string }> {
  const id = idOf(of)
  const deciding = settled(clients, decisionOf(id, commit ? 'committed' : 'rolledBack'), timeoutMs, undefined, id)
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
