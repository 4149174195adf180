/**
 * Judges the *claims* of connected devices: commits that a device has, and that the log lacks
 * although the witness is the only voter. They show that the witness was restored from an old copy.
 * A device makes its claim with each pull, once a second, until the log has the commit or the
 * application decides.
 *
 * WIT10 While a claim is open, no device with a shorter log gets a vote. So the connected device
 *       with the longest log leads, and sends the missing entries again.
 * WIT11 A claim is *lost* if the log has gone another way, or the device cannot refill it. The
 *       witness then *holds* the room: it takes no Raft message, because a leader would write on a
 *       state without that commit, and sell a seat again.
 */
import { isRandomTerm } from '../../engine/raft/random-terms.ts'
import type { LogPoint } from '../../engine/raft/types.ts'
import { lostSerial, type Request } from '../../engine/witness/wire.ts'
import { hasEntry, type Log, termAt } from './log.ts'

export interface Claim {
  readonly log: Log['id']
  readonly commit: LogPoint
  /** The end of the device's log. */
  readonly last: LogPoint
  /** The device has found itself lost. It can tell more than the witness, as from the manifest. */
  readonly isLost: boolean
  /** By the wall clock. */
  readonly atMs: number
}

/** A device that stops repeating its claim is frozen or gone, although its socket may be open. */
const claimMs = 30_000

function isOpen(claim: Claim, log: Log): boolean {
  // The entries before the snapshot are gone, so only the device knows whether its own were there.
  return (claim.isLost || claim.commit.index >= log.base.index) && !hasEntry(log, claim.commit)
}

/** The claim that a pull makes, if any. Only a random term proves that a witness has voted. */
export function claimOf({ serial, commit, after }: Request<'pull'>, log: Log, atMs: number): Claim | undefined {
  const claim = { log: log.id, commit, last: after, isLost: serial === lostSerial, atMs }
  return (claim.isLost || isRandomTerm(commit.term)) && isOpen(claim, log) ? claim : undefined
}

export class Claims {
  private readonly open: readonly Claim[]
  private readonly log: Log

  constructor(all: readonly Claim[], log: Log, nowMs: number) {
    this.log = log
    this.open = all.filter(
      claim => claim.log === log.id && Math.abs(nowMs - claim.atMs) < claimMs && isOpen(claim, log),
    )
  }

  get isEmpty(): boolean {
    return this.open.length === 0
  }

  /** Whether a candidate whose log ends here may get a vote (WIT10). */
  admit({ index, term }: LogPoint): boolean {
    return this.open.every(claim => {
      const end = this.isLost(claim) ? claim.commit : claim.last
      return term > end.term || (term === end.term && index >= end.index)
    })
  }

  /**
   * Whether the room is held against the device with this claim (WIT11). One that refills the log
   * passes until the log is as long as the lost claim, which it may yet fulfil.
   */
  hold(own: Claim | undefined): boolean {
    const reach =
      own?.log === this.log.id && !own.isLost && !(isOpen(own, this.log) && this.isLost(own)) ? own.last.index : 0
    const mayFulfil = ({ commit }: Claim): boolean => this.log.lastIndex < commit.index && commit.index <= reach
    return this.open.some(claim => this.isLost(claim) && !mayFulfil(claim))
  }

  private isLost({ isLost, commit }: Claim): boolean {
    const { lastIndex } = this.log
    return isLost || commit.index <= lastIndex || commit.term < termAt(this.log, lastIndex)
  }
}
