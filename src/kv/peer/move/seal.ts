/**
 * The first half of a move: ends the log of the room, and gets all of it. Each step follows from
 * the state of the peer, so it goes on after a restart.
 *
 * SEAL4  Of two seals the first one counts. Without `force`, only its device moves the room.
 * SEAL5  Without `force`, that device has every commit of the room before it goes.
 */
import { HarmonyError, isHarmonyError } from '../../../base/errors.ts'
import type { Lifecycle } from '../../../engine/cluster/lifecycle/driver.ts'
import { closed, leftWhileMoving } from '../../../engine/cluster/lifecycle/messages.ts'
import { stretchedMs } from '../../../engine/cluster/network/margin.ts'
import type { Peer } from '../../../engine/cluster/peer.ts'
import { roomHasMoved, sealRow } from '../../../engine/cluster/revocation/revocation.ts'
import { isWitnessed } from '../../../engine/raft/configuration.ts'
import { pause } from '../../clocks/pause.ts'
import { readDefaults } from '../../options/options.ts'
import { changeIds, type Rows } from './rows.ts'

export const lookEveryMs = 20
/** How long a seal may go without a sign of progress. */
export const patienceMs = 10_000
/** A server of 0.4 closes the pipe at a request that it does not know. */
export const unansweredPipesMax = 2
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
 * @returns False: with `force`, the room goes on, or this peer lacks a part of its log.
 * @throws ROOM_CONFLICT, NO_QUORUM, VERSION_MISMATCH, ABORTED, CLOSED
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
    const { witness } = peer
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

/** @param asked The reports of the pipes on which the request was sent. */
function stepOnWitness(peer: Peer, force: boolean, asked: Set<object>): Step {
  const { server, report: ownReport, finding, isChecked } = peer.witness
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
    if (asked.add(report).size > unansweredPipesMax)
      return notSealed('VERSION_MISMATCH', 'the server of its witness is too old to seal it, and needs an update')
    server.send({ type: 'seal' })
  }
  if (asked.has(report) && server.revocation === undefined) return undefined
  if (ownReport?.outlook === 'never' || log === undefined)
    return notSealed('ROOM_CONFLICT', 'its witness does not have the history of this device')
  if (by === undefined || !isChecked) return undefined
  // The leader of a later term had all entries of the witness that could ever commit.
  return peer.replica?.has(log.last) || peer.progress().raft.lastTerm > log.last.term ? 'done' : undefined
}

async function stepByCommit({ peer, clientClock }: Lifecycle, rows: Rows, force: boolean): Promise<Step> {
  const { id, cluster, revocation, links } = peer
  if (revocation.sealedBy !== undefined) {
    if (revocation.sealedBy !== id && !force) return new HarmonyError('ROOM_CONFLICT', roomHasMoved)
    peer.replica?.wake()
    if (links.adverts.size > 0) await pause(clientClock, stretchedMs(links, links.adverts.keys(), spreadMs))
    return 'done'
  }
  try {
    // A linearizable read also waits for a space that has yet to start here.
    await Promise.all((await rows.spaces(patienceMs)).map(name => rows.space(name).getMany([sealRow], readDefaults)))
    // This device may have slept while the room got a witness.
    if (!isWitnessed(peer.progress().raft.configuration))
      await changeIds(rows, sealRow, ([sealed]) => (sealed === cluster ? undefined : [cluster, id]))
  } catch (error) {
    if (!isHarmonyError(error)) throw error
    // The seal fails all calls under way, and so its own write.
    if (revocation.sealedBy !== undefined || peer.witness.server?.isSealed || error.code === 'CLOSED') return undefined
    return notSealed(error.code === 'TIMEOUT' ? 'NO_QUORUM' : error.code, error.message)
  }
  return undefined
}
