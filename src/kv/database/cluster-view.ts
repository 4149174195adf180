/**
 * The part of `db.cluster` that only observes, which a store has too. Its calls are synchronous,
 * because they answer from the last status that the core has pushed.
 */
import type { ClusterStatus, Member } from '../../api/types.ts'
import { outsideScope } from '../../base/async-context.ts'
import { invalid, shown } from '../options/options.ts'
import type { Backend, StatusSnapshot } from '../ports/ports.ts'
import { outsideCore } from './callbacks.ts'
import { Handle } from './handle.ts'
import type { DatabaseParts } from './rooms.ts'

export class ClusterView extends Handle {
  protected readonly core: Backend
  protected readonly assertOpen: () => void

  constructor({ core, assertOpen }: DatabaseParts) {
    super()
    this.core = core
    this.assertOpen = assertOpen
  }

  /** The health of the cluster and this peer's role, as far as this peer knows. @throws CLOSED. */
  status(): ClusterStatus {
    this.assertOpen()
    return { ...this.core.statusSnapshot().cluster }
  }

  /** All members, including this peer. @throws CLOSED. */
  members(): Member[] {
    this.assertOpen()
    return this.core.statusSnapshot().members.map(copyOf)
  }

  /**
   * Calls the listener now, then after changes of the status or the members, at most once per
   * event-loop turn.
   * @returns A function that unsubscribes.
   * @throws VALIDATION, CLOSED.
   */
  subscribe(listener: (status: ClusterStatus, members: Member[]) => void): () => void {
    this.assertOpen()
    if (typeof listener !== 'function') throw invalid(`subscribe takes a function, not ${shown(listener)}`)
    // First, so that a listener that throws is not subscribed.
    outsideScope(() => listener(this.status(), this.members()))
    let last = fingerprint(this.core.statusSnapshot())
    let ended = false
    const tell = outsideCore(this.core.clock, ({ cluster, members }: StatusSnapshot) => {
      if (!ended) listener({ ...cluster }, members.map(copyOf))
    })
    const unsubscribe = this.core.subscribe(statusSnapshot => {
      const next = fingerprint(statusSnapshot)
      if (next === last) return
      last = next
      tell(statusSnapshot)
    })
    return () => {
      ended = true
      unsubscribe()
    }
  }
}

const copyOf = (member: Member): Member => ({ ...member })

/** The data is plain and its fields have a fixed order, so equal text means equal state. */
function fingerprint({ cluster, members }: StatusSnapshot): string {
  return JSON.stringify([cluster, members])
}
