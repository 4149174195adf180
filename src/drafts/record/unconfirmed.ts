/**
 * A member's copy may open before `token` has answered (CLI3), so its user may be another one.
 *
 * D25  The drafts made until then are refused if the token of this opening names another user. No
 *      other tab sends them until the token has come, or the opening has ended.
 */
import type { Cancel, Clock } from '../../platform.ts'
import type { Call } from '../draft.ts'
import type { NewDraft, OpeningLock, Outbox } from '../outbox/outbox.ts'
import type { DraftsElsewhere, Refusal } from '../send/channel.ts'

/** It does not grow, because the refusals are lost if the page ends before they are stored. */
const retryMs = 1000

export class UnconfirmedDrafts {
  /** Undefined once the user is known. */
  private pending: { readonly calls: Call[]; readonly lock: OpeningLock | undefined } | undefined
  /** The next attempt to store the refusals, after the outbox has failed. */
  private retry: { readonly run: () => void; readonly cancel: Cancel } | 'closed' | undefined
  private readonly clock: Clock

  /** @param refuse Resolves when the refusals are stored. */
  constructor(
    outbox: Pick<Outbox, 'openings'>,
    clock: Clock,
    elsewhere: DraftsElsewhere | undefined,
    refuse: (calls: readonly Call[], refusal: Refusal) => Promise<void>,
  ) {
    this.clock = clock
    const confirming = elsewhere?.confirmOwner?.()
    this.pending = confirming && { calls: [], lock: outbox.openings?.lock() }
    void confirming?.then(cause => {
      const { calls, lock } = this.pending!
      this.pending = undefined
      if (cause === undefined || calls.length === 0) lock?.release()
      else this.store(() => refuse(calls, { reason: cause.message, cause }), lock)
    })
  }

  /** Returns a new draft as it is to be stored. */
  mark(draft: NewDraft): NewDraft {
    const lock = this.pending?.lock
    return lock === undefined ? draft : { ...draft, opening: lock.name }
  }

  add(call: Call): void {
    this.pending?.calls.push(call)
  }

  /** Begins a last attempt if the refusals are not stored yet. */
  close(): void {
    const { retry } = this
    if (typeof retry === 'object') {
      retry.cancel()
      retry.run()
    }
    this.retry = 'closed'
  }

  /** Without the refusals, only the lock keeps other tabs from sending. They report their wait. */
  private store(refuse: () => Promise<void>, lock: OpeningLock | undefined): void {
    const run = (): void => {
      this.retry = undefined
      this.store(refuse, lock)
    }
    refuse().then(
      () => lock?.release(),
      () => {
        if (this.retry !== 'closed') this.retry = { run, cancel: this.clock.after(retryMs, run) }
      },
    )
  }
}
