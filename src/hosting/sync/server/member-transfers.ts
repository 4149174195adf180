/**
 * Holds the host's ends of one member's compressed and resumable transfers: one sender for its
 * replica, and a receiver each for its direct writes and its drafts (queued writes). It charges
 * their bytes to the member's quota.
 */
import type { Clock } from '../../../platform.ts'
import type { UploadRequest } from '../protocol/requests.ts'
import type { GuestLimits } from '../rules/limits.ts'
import { CompactAnswers, type CompactDeps } from './compact-answers.ts'
import type { Quota } from './quotas.ts'
import { type ReceiverDeps, UploadReceiver } from './upload-receiver.ts'

export interface TransfersDeps
  extends Pick<CompactDeps, 'memory' | 'queue' | 'recent' | 'dataBytes'>,
    Pick<ReceiverDeps, 'staged'> {
  readonly clock: Pick<Clock, 'now' | 'after'>
  readonly limits: GuestLimits
}

type Member = Pick<ReceiverDeps, 'user' | 'answer' | 'onWrite'> & Pick<CompactDeps, 'compresses' | 'scope'>

export class MemberTransfers {
  readonly answers: CompactAnswers
  private readonly direct: UploadReceiver
  private readonly drafts: UploadReceiver

  constructor(
    { clock, limits, memory, queue, recent, dataBytes, staged }: TransfersDeps,
    quota: Quota,
    member: Member,
  ) {
    const { bytesBurst, messageBytes } = limits
    const shared = { ...member, clock, memory }
    const chargeTo = (budget: Quota['sent']) => (bytes: number) => budget.spend(clock.now(), bytes)
    const receiver = () => new UploadReceiver({ ...shared, staged, messageBytes, charge: chargeTo(quota.inflated) })
    this.answers = new CompactAnswers({ ...shared, queue, recent, dataBytes, bytesBurst, charge: chargeTo(quota.sent) })
    this.direct = receiver()
    this.drafts = receiver()
  }

  /** Returns false if the connection has to end. */
  receive(request: UploadRequest): boolean {
    return (request.isDraft ? this.drafts : this.direct).receive(request)
  }

  close(): void {
    this.direct.close()
    this.drafts.close()
  }
}
