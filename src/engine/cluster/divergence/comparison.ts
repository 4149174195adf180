/**
 * Detects replicas whose states differ although they have applied the same log. Now and then the
 * leader sends a summary of its state after an entry, and each follower compares its own state
 * after the same entry. A difference means a bug or faulty memory. No peer can tell which replica
 * is right, so the follower stops, and a person decides.
 *
 * The summary holds a fingerprint of everything that was applied with its results, and the number
 * of keys and bytes. A follower makes one comparison at a time.
 */

import { withDetails } from '../../../base/error-details.ts'
import { HarmonyError } from '../../../base/errors.ts'
import type { PeerId } from '../../../base/ids.ts'
import type { Replica } from '../../raft-group/replica.ts'
import type { StateFingerprint } from '../../raft-group/replica-deps.ts'

const everyTicks = 20

export class Comparison {
  private ticks = 0
  private sent: StateFingerprint | undefined
  private waiting = false
  private readonly diverged: (error: HarmonyError) => void

  constructor(diverged: (error: HarmonyError) => void) {
    this.diverged = diverged
  }

  /** On the leader: sends a summary, unless the state is the same as at the last one. */
  tick(replica: Replica, tell: (mark: StateFingerprint) => void): void {
    if (++this.ticks % everyTicks !== 0 || replica.status().role !== 'leader') return
    const mark = replica.mark()
    if (mark === undefined || mark.index === this.sent?.index) return
    this.sent = mark
    tell(mark)
  }

  received(replica: Replica, from: PeerId, theirs: StateFingerprint): void {
    if (this.waiting || replica.applied > theirs.index) return
    this.waiting = true
    replica.whenApplied(theirs.index, () => {
      this.waiting = false
      const ours = replica.mark()
      if (ours?.index !== theirs.index) return
      const { fingerprint, keys, bytes } = ours
      if (fingerprint === theirs.fingerprint && keys === theirs.keys && bytes === theirs.bytes) return
      const message =
        `this replica's state after entry ${theirs.index} (${text(ours)}) differs from that of the leader ${from} (${text(theirs)}): one of the two is wrong. ` +
        'This peer has stopped. Check both stores with harmonydb verify, and give the damaged one a new directory'
      this.diverged(withDetails(new HarmonyError('CORRUPT', message), { isDiverged: true }))
    })
  }

  /** Sends the next summary even if the state is the same. */
  repeat(): void {
    this.sent = undefined
  }

  /** Forgets the comparison in progress, because the replica was replaced. */
  restart(): void {
    this.waiting = false
    this.sent = undefined
  }
}

const text = ({ fingerprint, keys, bytes }: StateFingerprint): string =>
  `${keys} keys, ${bytes} bytes, fingerprint ${fingerprint.toString(16).padStart(8, '0')}`
