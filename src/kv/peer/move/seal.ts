/**
 * Seals a room: closes it for writes for good, and makes sure that this device has all its commits.
 * This is the first half of a move, which locks out a lost device. The second half founds a new
 * room, with a new secret, from this device's data. Without the seal, other devices could still
 * commit in the old room, and those commits would be left behind.
 *
 * There are two ways to seal:
 *
 *   with a witness   The witness is a server that votes and stores the log. The device asks it to
 *                    seal, and pulls entries until it has the witness's last one.
 *   without one      The device commits a row that names the cluster and itself. No leader appends
 *                    a command after that row.
 *
 * For example, a laptop has the log up to entry 40, and the witness up to 42. The laptop sends
 * `seal`. The witness answers that the laptop has sealed it, and from then on turns the other
 * devices away. The laptop pulls 41 and 42, and `seal` resolves.
 *
 * `seal` stores no progress. It polls the peer, and derives each step from what it finds, so it can
 * simply be called again after a restart.
 *
 * SEAL4  If two devices seal a room, the first one wins. Without `force`, only it moves the room.
 * SEAL5  Without `force`, that device has every commit of the room before it leaves.
 */
import { HarmonyError, isHarmonyError } from '../../../base/errors.ts'
import type { Lifecycle } from '../../../engine/cluster/lifecycle/driver.ts'
import { leftWhileMoving } from '../../../engine/cluster/lifecycle/messages.ts'
import { stretchedMs } from '../../../engine/cluster/network/margin.ts'
import type { Peer } from '../../../engine/cluster/peer.ts'
import { closed } from '../../../engine/cluster/peer-errors.ts'
import { roomHasMoved, sealRow } from '../../../engine/cluster/revocation/revocation.ts'
import { isWitnessed } from '../../../engine/raft/configuration.ts'
import { pause } from '../../clocks/pause.ts'
import { readDefaults } from '../../options/options.ts'
import { changeIds, type Rows } from './rows.ts'

export const lookEveryMs = 20
/** How long a seal may go without a sign of progress. */
export const patienceMs = 10_000
/** A few heartbeats, which tell the followers that the seal is committed. */
const spreadMs = 500
const retryMs = 250

const notSealed = (code: HarmonyError['code'], cause: string): HarmonyError =>
  new HarmonyError(
    code,
    `the room was not moved: ${cause}. Try again, or pass force: true to move with the data of this device alone`,
  )

interface SealOptions {
  readonly force: boolean
  /** False after a restart: no caller could try again, so the move waits for its network. */
  readonly isAwaited: boolean
}

/**
 * @param options A later call may change them. Undefined: the move was given up.
 * @returns False only with `force`: the room is not sealed, or this peer lacks a part of its log.
 * @throws ROOM_CONFLICT, NO_QUORUM, ABORTED, CLOSED
 */
export async function seal(lifecycle: Lifecycle, rows: Rows, options: () => SealOptions | undefined): Promise<boolean> {
  const { clientClock: clock } = lifecycle
  const asked = new Set<object>()
  let progress = { received: 0, sinceMs: clock.now() }
  for (; ; await pause(clock, lookEveryMs)) {
    const { peer, current } = lifecycle
    const wanted = options()
    if (current.desired.type === 'closed') throw closed()
    if (current.phase.type === 'stopped') throw current.phase.why
    if (current.desired.type !== 'room' || wanted === undefined) throw leftWhileMoving()
    const { force, isAwaited } = wanted
    const { witness } = peer.room!
    const isOnWitness =
      witness.server?.isSealed ||
      (isWitnessed(peer.progress().raft.configuration) && witness.finding.type !== 'removed')
    const step = isOnWitness ? stepOnWitness(peer, force, asked) : await stepByCommit(lifecycle, rows, force)
    if (step === 'done') return true
    if (witness.received !== progress.received) progress = { received: witness.received, sinceMs: clock.now() }
    const isLate = clock.now() - progress.sinceMs > patienceMs
    const obstacle = step ?? (isLate ? notSealed('NO_QUORUM', 'its voters do not answer') : undefined)
    if (obstacle === undefined) continue
    if (force) return false
    if (obstacle.code !== 'NO_QUORUM' || isAwaited) throw obstacle
    await pause(clock, retryMs)
  }
}

/** The result of a step. Undefined: the step is under way. */
type Step = 'done' | HarmonyError | undefined

/** @param asked Marks the connections on which `seal` was sent, so that each gets it once. */
function stepOnWitness(peer: Peer, force: boolean, asked: Set<object>): Step {
  const { server, report: ownReport, finding, isChecked } = peer.room!.witness
  const report = server?.report
  const by = server?.revocation?.sealedBy
  if (server?.state.type === 'sealed' && !asked.has(server.state)) {
    asked.add(server.state)
    server.send({ type: 'seal' })
  }
  if (server === undefined || report === undefined) {
    server?.hurry()
    const isCutOff = asked.size === 0 && finding.type !== 'pending' && peer.health() === 'no-quorum'
    return isCutOff ? notSealed('NO_QUORUM', finding.cause) : undefined
  }
  if (by !== undefined && by !== peer.id && !force) return new HarmonyError('ROOM_CONFLICT', roomHasMoved)
  const { log } = report.state
  if (by === undefined && (isChecked || force) && !asked.has(report)) {
    asked.add(report)
    server.send({ type: 'seal' })
  }
  if (asked.has(report) && server.revocation === undefined) return undefined
  if (ownReport?.outlook === 'never' || log === undefined)
    return notSealed('ROOM_CONFLICT', 'its witness does not have the history of this device')
  if (by === undefined || !isChecked) return undefined
  // If this peer's log reaches a later term, that term's leader already had every entry of the
  // witness that could ever commit.
  return peer.replica?.has(log.last) || peer.progress().raft.lastTerm > log.last.term ? 'done' : undefined
}

async function stepByCommit({ peer, clientClock }: Lifecycle, rows: Rows, force: boolean): Promise<Step> {
  const { id, cluster } = peer
  const { revocation, links } = peer.room!
  if (revocation.sealedBy !== undefined) {
    if (revocation.sealedBy !== id && !force) return new HarmonyError('ROOM_CONFLICT', roomHasMoved)
    peer.replica?.wake()
    if (links.adverts.size > 0) await pause(clientClock, stretchedMs(links, links.adverts.keys(), spreadMs))
    return 'done'
  }
  try {
    // Catch up in every space first. A linearizable read also waits for one that has yet to start.
    await Promise.all((await rows.spaces(patienceMs)).map(name => rows.space(name).getMany([sealRow], readDefaults)))
    // Check again: the room may have got a witness while this device was asleep.
    if (!isWitnessed(peer.progress().raft.configuration))
      await changeIds(rows, sealRow, ([sealed]) => (sealed === cluster ? undefined : [cluster, id]))
  } catch (error) {
    if (!isHarmonyError(error)) throw error
    // A seal fails all calls under way, including the write that has made it.
    if (revocation.sealedBy !== undefined || peer.room!.witness.server?.isSealed || error.code === 'CLOSED')
      return undefined
    return notSealed(error.code === 'TIMEOUT' ? 'NO_QUORUM' : error.code, error.message)
  }
  return undefined
}
