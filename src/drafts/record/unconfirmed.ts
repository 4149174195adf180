/**
 * A member's copy may open before `token` has answered (CLI3), so its user may be another one.
 *
 * D25  The drafts made until then are refused if the token of this opening names another user. No
 *      other tab sends them until the token has come, or the opening has ended.
 */
import type { Call } from '../draft.ts'
import type { NewDraft, OpeningLock, Outbox } from '../outbox/outbox.ts'
import type { DraftsElsewhere, Refusal } from '../send/channel.ts'

export class UnconfirmedDrafts {
  /** Undefined once the user is known. */
  private pending: { readonly calls: Call[]; readonly lock: OpeningLock | undefined } | undefined

  /** @param refuse Resolves when the refusals are stored. */
  constructor(
    outbox: Pick<Outbox, 'openings'>,
    elsewhere: DraftsElsewhere | undefined,
    refuse: (calls: readonly Call[], refusal: Refusal) => Promise<void>,
  ) {
    const confirming = elsewhere?.confirmOwner?.()
    this.pending = confirming && { calls: [], lock: outbox.openings?.lock() }
    confirming
      ?.then(async cause => {
        const { calls, lock } = this.pending!
        this.pending = undefined
        if (cause !== undefined && calls.length > 0) await refuse(calls, { reason: cause.message, cause })
        lock?.release()
      })
      // Without the refusals, only the lock keeps other tabs from sending. They report their wait.
      .catch(() => {})
  }

  /** Returns a new draft as it is to be stored. */
  mark(draft: NewDraft): NewDraft {
    const lock = this.pending?.lock
    return lock === undefined ? draft : { ...draft, opening: lock.name }
  }

  add(call: Call): void {
    this.pending?.calls.push(call)
  }
}
