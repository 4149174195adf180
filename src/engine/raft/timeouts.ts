/**
 * How long a peer waits for the others. These times decide only when something is tried, so no
 * value of them can break safety. Leases rely on a voter's promise not to vote for `electionTicks`
 * after it has heard a leader, and that promise does not depend on these times.
 *
 * The *margin* of a connection is the time within which a live member answers, as the caller
 * measures it.
 *
 * WAIT1  A member may be silent for `electionTicks`, or for the margin of its connection if that is
 *       longer. After that a leader no longer counts it, and a follower campaigns. A peer without a
 *       leader uses the largest margin of any voter.
 * WAIT2  From the second term without a leader on, each term doubles the time that its candidates
 *       and voters wait, up to four times. A pre-vote is not slowed down: its late answers count in
 *       the next one, and a peer that was cut off should be back soon.
 * WAIT3  A pre-candidate that grants a pre-vote to a rival with a longer log, or with the same log
 *       and a smaller id, gives up its own. Otherwise all peers whose timeouts end within half a
 *       round trip would split the vote.
 * WAIT4  Bytes of large messages are a sign of life, because heartbeats and their answers share the
 *       connection with them. A follower tells its leader that they arrive. They may belong to
 *       another group, so they keep a follower from campaigning only for a limited time.
 * WAIT5  Browsers slow down the timers of a hidden tab, so a leader there may send heartbeats less
 *       often than a member expects. A member that cannot replace the leader sends it `wake`: a
 *       learner at once, a voter when its pre-vote has found no majority in half a timeout. The
 *       leader answers with a heartbeat at once. With a witness, every device is such a learner.
 */
import type { PeerId } from '../../base/ids.ts'
import type { State } from './state.ts'

/**
 * WAIT4: for how many `electionTicks` arriving bytes may stand in for heartbeats. It is longer than
 * a full bulk lane takes to drain on a slow connection.
 */
const bytesAloneMax = 150

/** For what may take two round trips: a forwarded read, or a leadership transfer. */
export const exchangeTicks = ({ limits, links }: State, id: PeerId): number =>
  Math.max(limits.electionTicks, 2 * links.marginTicks(id))

/**
 * WAIT4, on each tick of a follower: while heartbeats are overdue but large messages from the
 * leader arrive, it does not campaign, and tells the leader that it is alive.
 */
export function hearLeaderBytes(state: State): void {
  const { id, term, leader, limits, promiseElapsed } = state
  if (leader === undefined) return
  const before = state.leaderLargeBytes
  state.leaderLargeBytes = state.links.largeBytesFrom(leader)
  const isOverdue = promiseElapsed > 2 * limits.heartbeatTicks && promiseElapsed < bytesAloneMax * limits.electionTicks
  if (state.leaderLargeBytes <= before || !isOverdue || state.quiesced) return
  state.electionElapsed = 0
  state.messages.push({ type: 'heartbeatReply', from: id, to: leader, term, context: 0 })
}

/** WAIT4, on each tick of a leader: a follower whose large messages arrive counts as heard. */
export function hearFollowerBytes({ peers, links, now }: State): void {
  for (const peer of peers.followers) {
    const before = peer.largeBytes
    peer.largeBytes = links.largeBytesFrom(peer.id)
    if (peer.largeBytes > before) peer.heardTick = now
  }
}
