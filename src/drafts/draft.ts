/**
 * One call of a mutator as its caller sees it. `db.mutate` returns the `Call` itself, whose state
 * changes. Lists have a copy for each state instead (`shown`), so that a view that compares objects
 * notices the change.
 */

import type { Draft, DraftRefusal } from '../api/types.ts'
import { captureContext, type InContext, inEmptyContext, outsideScope } from '../base/async-context.ts'
import { withDetails } from '../base/error-details.ts'
import { type ErrorCode, errorCodes, HarmonyError } from '../base/errors.ts'
import { invalid } from '../core-ports/options.ts'
import type { DraftedArgument } from '../database/collection-layer.ts'
import { unpackOperators } from '../database/drafted-operators.ts'
import type { InnerCall } from '../database/transaction/inner-writes.ts'
import { asPassed, parseBuiltIn } from './built-in.ts'
import type { NewDraft, StoredDraft } from './outbox/outbox.ts'
import { decodeArgument } from './record/arguments.ts'
import { KeptDefaults } from './record/kept-defaults.ts'

/** What the list of drafts does for one of them. */
export interface CallHost {
  dismiss(call: Call): Promise<void>
  withdraw(call: Call): Promise<void>
  /** Stores the base and the creator of a new draft. Undefined if it needs neither. */
  record(call: Call): Promise<void> | undefined
}

export class Call implements Draft {
  readonly id: string
  readonly mutator: string
  readonly args: unknown
  /** Undefined until it is durable. */
  stored: StoredDraft | undefined
  /** The argument, encoded. */
  readonly bytes: Uint8Array
  readonly defaults = new KeptDefaults()
  /** It was made through this database, so no other tab has shown it before. */
  readonly isOwn: boolean
  /** Its mutator runs there. */
  readonly inContext: InContext
  /** If the function of a transaction has made it. */
  inner: InnerCall | undefined
  state: Draft['state'] = 'kept'
  reason: string | undefined
  code: ErrorCode | undefined
  wouldBeRefused: DraftRefusal | undefined
  /** Resolves when the outbox has it, perhaps still without its base. */
  readonly added: Promise<void>
  readonly kept: Promise<void>
  readonly committed: Draft['committed']
  /** What the last preview of an insert or an app's mutator has created. `null`: a draft fails. */
  created: ReadonlySet<string> | null | undefined
  private readonly likelyCreators: readonly string[]
  private readonly host: CallHost
  private copy: Draft | undefined
  /** The version of the draft's commit. The caller gets it only when live results show it. */
  private version: string | undefined
  /** What the host's function has returned, encoded. */
  private result: Uint8Array | undefined
  private resolve: (committed: Awaited<Draft['committed']>) => void = () => {}
  private reject: (error: HarmonyError) => void = () => {}

  /** @param added Undefined: it was found in the outbox. */
  constructor(host: CallHost, { id, mutator, args }: NewDraft, added: Promise<void> | undefined) {
    this.host = host
    this.bytes = args
    this.id = id
    this.mutator = mutator
    const argument = this.argument()
    const builtIn = parseBuiltIn(mutator) && typeof argument === 'object' && (argument as DraftedArgument | null)
    this.args = builtIn ? asPassed(unpackOperators(builtIn)) : argument
    this.likelyCreators = builtIn ? (builtIn.creators ?? []) : []
    this.isOwn = added !== undefined
    this.inContext = this.isOwn ? outsideScope(captureContext) : inEmptyContext
    this.added = added ?? Promise.resolve()
    const base = added && host.record(this)
    this.kept = base === undefined ? this.added : this.added.then(() => base)
    this.committed = new Promise((resolve, reject) => {
      this.resolve = resolve
      this.reject = reject
    })
    // Most callers look at the list instead, and must not be stopped by an unhandled rejection.
    this.kept.catch(() => {})
    this.committed.catch(() => {})
  }

  /** A copy that the app has not seen. Undefined if it cannot be read. */
  argument(): unknown {
    return readable(this.bytes)
  }

  /** The ids of the drafts that may have created its document (`record/creators.ts`). */
  get creators(): readonly string[] {
    return this.defaults.base.creators ?? this.likelyCreators
  }

  get isDecided(): boolean {
    return this.version !== undefined || this.state === 'refused'
  }

  sending(isSending: boolean): void {
    if (!this.isDecided) this.become(isSending ? 'sending' : 'kept')
  }

  commit(version: string, result?: Uint8Array): void {
    if (this.isDecided) return
    this.version = version
    this.result = result
    this.foresee(undefined)
  }

  /** Takes what a preview has found. Returns whether that is new. */
  foresee(found: DraftRefusal | undefined): boolean {
    const refusal = this.isDecided ? undefined : found
    if (refusal?.code === this.wouldBeRefused?.code && refusal?.reason === this.wouldBeRefused?.reason) return false
    this.wouldBeRefused = refusal
    this.copy = undefined
    return true
  }

  /** Tells the caller of the commit, if there was one. */
  announce(): void {
    const { version, result } = this
    if (version === undefined) return
    this.become('committed')
    this.resolve(result === undefined ? { version } : { version, result: readable(result) })
  }

  /**
   * @param given As `StoredDraft.code`.
   * @param thrown What the mutator threw. Undefined if only the reason and the code were stored.
   * @param after `committed` rejects only after this.
   */
  refuse(reason: string, given: string | undefined, thrown?: unknown, after?: Promise<unknown>): void {
    if (this.isDecided) return
    const code = errorCodes.find(known => known === given) ?? 'REFUSED'
    this.reason = reason
    this.code = code
    this.wouldBeRefused = undefined
    this.become('refused')
    const cause = thrown ?? (code === 'REFUSED' ? new Error(reason) : new HarmonyError(code, reason))
    const error = new HarmonyError('REFUSED', `${this.mutator} was refused: ${reason}`, { cause })
    const reject = (): void => this.reject(withDetails(error, { reason }))
    if (after === undefined) reject()
    else void after.then(reject)
  }

  /** The database was closed. An undecided draft stays in the outbox. */
  leave(why?: HarmonyError): void {
    this.announce()
    const message = 'this database was closed before the draft was sent; it is kept, and sent after the next start'
    if (!this.isDecided) this.reject(why ?? new HarmonyError('CLOSED', message))
  }

  /** A function of its own, because views pass it on as a listener. */
  readonly dismiss = async (): Promise<void> => {
    if (this.state === 'kept' || this.state === 'sending')
      throw invalid(
        `${this.mutator} has not been decided yet: only a refused draft can be dismissed. To cancel a pending one, call withdraw()`,
      )
    await this.host.dismiss(this)
  }

  readonly withdraw = async (): Promise<void> => {
    await this.host.withdraw(this)
  }

  /** The same object until the state changes. */
  get shown(): Draft {
    if (this.copy === undefined) {
      const { id, mutator, args, state, reason, code, wouldBeRefused, kept, committed, dismiss, withdraw } = this
      this.copy = { id, mutator, args, state, reason, code, wouldBeRefused, kept, committed, dismiss, withdraw }
    }
    return this.copy
  }

  private become(state: Draft['state']): void {
    this.state = state
    this.copy = undefined
  }
}

/** What cannot be read refuses the draft when it is sent, and must not keep the database closed. */
function readable(args: Uint8Array): unknown {
  try {
    return decodeArgument(args)
  } catch {
    return undefined
  }
}
