/**
 * Orders a write by query, such as `deleteMany`, among the drafts (K31). The user has chosen it on
 * a screen that shows the earlier drafts, so it waits for those that may touch its collection.
 * Later ones wait for the write. An export takes its snapshot in the same order.
 */

import { HarmonyError } from '../../../base/errors.ts'
import { endsWithin } from '../../../kv/clocks/pause.ts'
import { timeoutClock } from '../../../kv/clocks/timeout-clock.ts'
import { unlessAborted } from '../../../kv/database/abort.ts'
import type { AmongDrafts } from '../../../kv/database/layers/collection-layer.ts'
import type { BehindDrafts } from '../../../kv/database/layers/transfers.ts'
import { isFullRoom } from '../../../kv/ports/full-room.ts'
import type { Call } from '../lifecycle/call.ts'
import { mayTouch } from '../lifecycle/machine.ts'
import type { Machine, QueryWrite } from '../lifecycle/state.ts'

export class QueryOrder {
  private readonly lifecycle: Machine<Call>
  /** The last draft that a full room has not taken. It holds up all others. */
  private unfit: string | undefined
  private readonly waiters = new Set<() => void>()

  constructor(lifecycle: Machine<Call>) {
    this.lifecycle = lifecycle
  }

  /** Orders a write by query among the drafts that may touch its collection. */
  readonly enter = (space: string, collection: string): AmongDrafts => {
    const query = { space, collection }
    this.lifecycle.dispatch({ type: 'query began', query })
    return {
      earlier: this.untilDecided(query),
      admitLater: () => this.lifecycle.dispatch({ type: 'query ended', query }),
    }
  }

  /**
   * Orders an export, also in a full room. The user has asked for the file on a screen that shows
   * the drafts, and may delete them next. Undefined if no draft is pending.
   */
  readonly enterExport = (space: string): BehindDrafts | undefined => {
    const query = { space, collection: undefined }
    const touching = this.lifecycle.state.undecided.all.filter(call => mayTouch(call, query))
    if (touching.length === 0) return undefined
    this.lifecycle.dispatch({ type: 'query began', query })
    const earlier = Promise.allSettled(touching.map(({ committed }) => committed))
    return {
      async untilDecided(core, timeoutMs, signal) {
        const waiting = unlessAborted(earlier, signal, false)
        if (!(await endsWithin(timeoutClock(core.clock), timeoutMs, waiting)))
          throw new HarmonyError(
            core.statusSnapshot().cluster.health === 'no-quorum' ? 'NO_QUORUM' : 'TIMEOUT',
            "the export would lack pending drafts, which were not committed within timeoutMs; try again when they are sent, or pass consistency: 'local' for a file without them",
          )
        await waiting
      },
      admitLater: () => this.lifecycle.dispatch({ type: 'query ended', query }),
    }
  }

  private untilDecided(query: QueryWrite): Promise<void> | undefined {
    const calls = this.lifecycle.state.undecided.all
    const touching = calls.filter(call => mayTouch(call, query))
    if (touching.length === 0 || calls.some(({ id }) => id === this.unfit)) return undefined
    return new Promise(resolve => {
      const end = (): void => {
        this.waiters.delete(end)
        resolve()
      }
      this.waiters.add(end)
      void Promise.allSettled(touching.map(({ committed }) => committed)).then(end)
    })
  }

  /** Ends all waits if the room is full: a waiting write may be the deletion that frees space. */
  onFailing(id: string, why: unknown): void {
    if (!isFullRoom(why)) return
    this.unfit = id
    for (const end of this.waiters) end()
  }
}
