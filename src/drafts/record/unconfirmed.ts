/**
 * The drafts that only this opening can know to be wrong. They are stored under its lock, and no
 * other tab sends them until they are confirmed, their refusals are stored, or the opening ends.
 *
 * One kind names a lost id that perhaps no other tab has shown (D23). The other kind is made on a
 * member's copy that has opened before `token` answered (CLI3), so its user may be another one.
 *
 * D25  The drafts made until then are refused if the token of this opening names another user.
 */
import type { Cancel, Clock } from '../../platform.ts'
import type { Call } from '../draft.ts'
import type { NewDraft, OpeningLock, Outbox } from '../outbox/outbox.ts'
import type { DraftsElsewhere, Refusal } from '../send/channel.ts'

/** It does not grow, because the refusals are lost if the page ends before they are stored. */
const retryMs = 1000

/** @param refuse Resolves when the refusals are stored. Undefined: there are none. */
type EndHold = (refuse?: () => Promise<void>) => void

export class UnconfirmedDrafts {
  private readonly outbox: Pick<Outbox, 'openings'>
  private readonly clock: Clock
  /** A draft names one lock, so all reasons share it. */
  private held: { readonly lock: OpeningLock | undefined; reasons: number } | undefined
  /** Undefined once the user is known. */
  private beforeToken: Call[] | undefined
  /** The next attempts to store refusals, after the outbox has failed. Undefined: it is closed. */
  private retries: Map<() => void, Cancel> | undefined = new Map()

  /** @param refuse Resolves when the refusals are stored. */
  constructor(
    outbox: Pick<Outbox, 'openings'>,
    clock: Clock,
    elsewhere: DraftsElsewhere | undefined,
    refuse: (calls: readonly Call[], refusal: Refusal) => Promise<void>,
  ) {
    this.outbox = outbox
    this.clock = clock
    const confirming = elsewhere?.confirmOwner?.()
    if (confirming === undefined) return
    const calls: Call[] = []
    const end = this.hold()
    this.beforeToken = calls
    void confirming.then(cause => {
      this.beforeToken = undefined
      if (cause === undefined || calls.length === 0) end()
      else end(() => refuse(calls, { reason: cause.message, cause }))
    })
  }

  /** Holds back the drafts that are marked from now on. Call the result once. */
  hold(): EndHold {
    const held = this.held ?? { lock: this.outbox.openings?.lock(), reasons: 0 }
    this.held = held
    held.reasons++
    const release = (): void => {
      if (--held.reasons > 0) return
      this.held = undefined
      held.lock?.release()
    }
    return refuse => (refuse === undefined ? release() : this.store(refuse, release))
  }

  /** Returns a new draft as it is to be stored. */
  mark(draft: NewDraft): NewDraft {
    const lock = this.held?.lock
    return lock === undefined ? draft : { ...draft, opening: lock.name }
  }

  add(call: Call): void {
    this.beforeToken?.push(call)
  }

  /** Begins a last attempt for the refusals that are not stored yet. */
  close(): void {
    const { retries = [] } = this
    this.retries = undefined
    for (const [retry, cancel] of retries) {
      cancel()
      retry()
    }
  }

  /** Without the refusals, only the lock keeps other tabs from sending. They report their wait. */
  private store(refuse: () => Promise<void>, release: () => void): void {
    const attempt = (): void => {
      this.retries?.delete(attempt)
      refuse().then(release, () => this.retries?.set(attempt, this.clock.after(retryMs, attempt)))
    }
    attempt()
  }
}
