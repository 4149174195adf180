/** The large transfers of a member, in both directions, and their progress. */
import type { ClusterStatus } from '../../../api/types.ts'
import type { OutgoingWrite } from '../client/pending-requests.ts'
import { Downloads } from './downloads.ts'
import type { StoredReplica } from './stored-replica.ts'
import { type SenderHost, UploadSender } from './upload-sender.ts'

export class Transfers {
  readonly downloads: Downloads
  private readonly host: SenderHost
  /** By `isDraft`. */
  private readonly senders = new Map<boolean, UploadSender>()

  constructor(host: SenderHost, stored: StoredReplica) {
    this.host = host
    this.downloads = new Downloads(host, stored)
  }

  get status(): ClusterStatus['transfers'] {
    const up = { done: 0, total: 0 }
    for (const { connectionId, progress } of this.senders.values()) {
      if (!this.host.link.isOnline(connectionId)) continue
      up.done += progress.done
      up.total += progress.total
    }
    const down = this.downloads.progress
    return up.total === 0 ? down && { down } : { up, ...(down && { down }) }
  }

  /** The connection must be online, and have `About.compact`. */
  send(write: OutgoingWrite): void {
    const { host, senders } = this
    const { isDraft } = write
    if (senders.get(isDraft)?.connectionId !== host.link.connectionId)
      senders.set(isDraft, new UploadSender(host, isDraft))
    this.downloads.expectEcho(write.bytes)
    senders.get(isDraft)!.send(write)
  }
}
