/**
 * A member's copy may open before `token` has answered (CLI3), so its user may be another one.
 *
 * D25  The drafts made until then are refused if the token of this opening names another user.
 */
import type { HarmonyError } from '../../base/errors.ts'
import type { Call } from '../draft.ts'
import type { DraftsElsewhere } from '../send/channel.ts'

export class UnconfirmedDrafts {
  /** Undefined once the user is known. */
  private calls: Call[] | undefined

  constructor(elsewhere: DraftsElsewhere | undefined, refuse: (calls: readonly Call[], why: HarmonyError) => void) {
    const confirming = elsewhere?.confirmOwner?.()
    this.calls = confirming && []
    void confirming?.then(error => {
      if (error !== undefined && this.calls!.length > 0) refuse(this.calls!, error)
      this.calls = undefined
    })
  }

  add(call: Call): void {
    this.calls?.push(call)
  }
}
