/**
 * Holds the uploads and downloads of a *member*: a user who may read the whole room, and keeps a
 * replica of it. They may be large and travel in parts, so this file sums up their progress for the
 * database's status.
 */
import type { ClusterStatus } from '../../../api/types.ts'
import type { OutgoingWrite } from '../client/pending-requests.ts'
import { Downloads } from './downloads.ts'
import type { StoredReplica } from './stored-replica.ts'
import { type SenderDeps, UploadSender } from './upload-sender.ts'

export class Transfers {
  readonly downloads: Downloads
  private readonly deps: SenderDeps
  /** One sender for drafts (`true`), and one for other writes (`false`). */
  private readonly senders = new Map<boolean, UploadSender>()

  constructor(deps: SenderDeps, stored: StoredReplica) {
    this.deps = deps
    this.downloads = new Downloads(deps, stored)
  }

  get status(): ClusterStatus['transfers'] {
    const up = { done: 0, total: 0 }
    for (const { connectionId, progress } of this.senders.values()) {
      if (!this.deps.link.isOnline(connectionId)) continue
      up.done += progress.done
      up.total += progress.total
    }
    const down = this.downloads.progress
    return up.total === 0 ? down && { down } : { up, ...(down && { down }) }
  }

  /** The connection must be online, and that of a member. */
  send(write: OutgoingWrite): void {
    const { deps, senders } = this
    const { isDraft } = write
    if (senders.get(isDraft)?.connectionId !== deps.link.connectionId)
      senders.set(isDraft, new UploadSender(deps, isDraft))
    this.downloads.expectEcho(write.bytes)
    senders.get(isDraft)!.send(write)
  }
}
