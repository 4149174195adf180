/**
 * The follower's requests for commits. Several wait at the host, so a commit leaves at once, also
 * while the answer with the one before is on its way. A host of 0.3 gets one at a time.
 */
import { type CoreBatch, unpackBatches } from '../../core/watch-batches.ts'
import type { HostLink } from '../client/host-link.ts'
import type { Position } from '../protocol/ancestry.ts'
import { prefetchBytesMax } from '../protocol/pipelining.ts'
import type { GuestRequest } from '../protocol/requests.ts'

/** All commits up to this position. */
export interface Changes extends Position {
  readonly commits: readonly CoreBatch[]
}

interface Part extends Changes {
  readonly isGap: boolean
  /** The host ends the requests behind it. */
  readonly isLast: boolean
}

interface Asked {
  readonly answer: Promise<Part>
  state: 'waiting' | 'urgent' | 'answered'
}

export const requestsAhead = 6

export class ChangeRequests {
  private readonly link: HostLink
  /** Requests of one connection. The first one goes on after `since`, and each other after that. */
  private chain: { readonly connectionId: number; readonly asked: Asked[]; since: number } | undefined

  constructor(link: HostLink) {
    this.link = link
  }

  /**
   * The commits may begin before `since`. Undefined: there is a gap after it.
   * @param isUrgent The host does not wait for a commit.
   */
  async next(connectionId: number, since: number, isUrgent: boolean): Promise<Changes | undefined> {
    if (this.chain?.connectionId !== connectionId || this.chain.since > since || this.chain.asked.length === 0)
      this.chain = {
        connectionId,
        since,
        asked: [this.ask(connectionId, number => ({ type: 'changes', number, since, isUrgent }))],
      }
    const { chain } = this
    const { asked } = chain
    while (this.link.host?.about?.writeWindow !== undefined && asked.length < requestsAhead)
      asked.push(this.ask(connectionId, number => ({ type: 'moreChanges', number })))
    if (isUrgent) this.flush()
    const commits: CoreBatch[] = []
    for (;;) {
      const part = await asked[0]!.answer.catch(error => {
        this.reset()
        throw error
      })
      asked.splice(0, part.isLast ? asked.length : 1)
      // Another tab may have brought the replica beyond the gap.
      if (part.isGap) return chain.since === since ? undefined : this.next(connectionId, since, isUrgent)
      commits.push(...part.commits)
      chain.since = part.version
      if (asked[0]?.state !== 'answered') return { commits, version: part.version, ancestry: part.ancestry }
    }
  }

  /** Has the host answer the oldest request now. */
  flush(): void {
    const first = this.chain?.asked[0]
    if (first?.state !== 'waiting') return
    first.state = 'urgent'
    this.link.tell({ type: 'flush' }, this.chain!.connectionId)
  }

  /** Ignores the answers that are still to come. */
  reset(): void {
    this.chain = undefined
  }

  private ask(connectionId: number, request: (number: number) => GuestRequest): Asked {
    const answer = this.link.ask('changes', request, { connectionId }).then(({ version, batches }): Part => {
      const commits = unpackBatches(batches)
      const isGap = commits.some(({ resync }) => resync)
      if (!isGap) asked.state = 'answered'
      const isLast = isGap || batches.length >= prefetchBytesMax
      return { commits, version, ancestry: this.link.seen.ancestry, isGap, isLast }
    })
    const asked: Asked = { answer, state: 'waiting' }
    answer.catch(() => {})
    return asked
  }
}
