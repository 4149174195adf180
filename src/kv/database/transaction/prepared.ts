/**
 * `Database.prepared`: two-phase commit with the app as the coordinator. `tx.prepare` validates a
 * transaction and stores it durably. Any peer can later commit it or roll it back by its id. This
 * file checks the arguments of those calls, and passes them to the core.
 */

import type {
  Committed,
  DecideOptions,
  PreparedTransaction,
  PreparedTransactions,
  PrepareOptions,
} from '../../../api/types.ts'
import { decideNames, optionsOf, prepareNames } from '../../options/option-names.ts'
import { idOf, invalid, shown, signalOf, timeoutOf } from '../../options/options.ts'
import { asPeer } from '../../ports/peers-only.ts'
import type { CorePrepare, Data, Preparing } from '../../ports/ports.ts'
import { unlessAborted } from '../abort.ts'
import { Handle } from '../handle.ts'
import { refuseInnerWrite } from './inner-writes.ts'

const holdMsDefault = 60_000
const holdMsMax = 24 * 60 * 60_000

/** @throws VALIDATION */
export function prepareOptions(options: PrepareOptions | undefined): CorePrepare {
  const { id, holdMs = holdMsDefault } = optionsOf(options, prepareNames)
  if (typeof holdMs !== 'number' || !(holdMs >= 1 && holdMs <= holdMsMax))
    throw invalid(`holdMs must be 1 to ${holdMsMax} milliseconds (a day), not ${shown(holdMs)}`)
  return { id: id === undefined ? undefined : idOf(id), holdMs: Math.ceil(holdMs) }
}

export class PreparedFacade extends Handle implements PreparedTransactions {
  private readonly core: Data
  private readonly assertOpen: () => void

  constructor(core: Data, assertOpen: () => void) {
    super()
    this.core = core
    this.assertOpen = assertOpen
  }

  /**
   * Lists undecided transactions in the order of their preparation, with a linearizable read.
   * @throws NO_QUORUM, TIMEOUT, ABORTED, CLOSED.
   */
  async list(options?: DecideOptions): Promise<PreparedTransaction[]> {
    this.assertOpen()
    const given = optionsOf(options, decideNames)
    const timeoutMs = timeoutOf(given)
    const signal = signalOf(given)
    const core = asPeer<Preparing>(this.core, 'list prepared transactions')
    const found = await unlessAborted(core.prepared(timeoutMs), signal, false)
    return found.map(({ id, keys, preparedAtMs, holdMs }) => ({ id, keys, preparedAtMs, holdMs }))
  }

  /**
   * Applies all writes of a prepared transaction atomically. Repeating the call has no further
   * effect and returns the same version.
   * @throws CONFLICT (not retryable) if it was rolled back, VALIDATION if the id is unknown, and
   *   the errors of `Database.put`.
   */
  async commit(id: string, options?: DecideOptions): Promise<Committed> {
    return { version: await this.decide(id, true, options) }
  }

  /**
   * Discards the writes of a prepared transaction.
   * @throws CONFLICT (not retryable) if it was committed, and the errors of `commit`.
   */
  async rollback(id: string, options?: DecideOptions): Promise<void> {
    await this.decide(id, false, options)
  }

  private async decide(id: string, commit: boolean, options: DecideOptions | undefined): Promise<string> {
    this.assertOpen()
    refuseInnerWrite(this.core)
    const given = optionsOf(options, decideNames)
    const request = { id: idOf(id), commit, timeoutMs: timeoutOf(given) }
    const signal = signalOf(given)
    const core = asPeer<Preparing>(this.core, 'decide prepared transactions')
    return (await unlessAborted(core.decide(request), signal, true)).version
  }
}
