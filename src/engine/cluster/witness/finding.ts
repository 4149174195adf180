/**
 * Pure functions that judge the log that a server has under this room's name: whether it belongs to
 * the device's cluster, and whether the device may replace it. The verdict is a *finding*.
 *
 * WIT6  A witness that lacks what a device knows as committed is lost, unless its log is a prefix
 *       of the device's (WIT10). No device replaces that log, or adopts its older state, by itself.
 *
 * A recovery raises the `generation` of the room's request for a witness only by one. So it
 * replaces a tombstone from an old copy, and obeys a later one. It also replaces another cluster's
 * log that had no vote when `recover` was called.
 */
import { HarmonyError } from '../../../base/errors.ts'
import type { ClusterId } from '../../../base/ids.ts'
import { hasWitnessVote } from '../../raft/configuration.ts'
import { electionOf } from '../../raft/random-terms.ts'
import { hasAllCommands, type Position, shareHistory } from '../../raft-group/position.ts'
import type { Replica } from '../../raft-group/replica.ts'
import type { Tombstone } from '../../witness/wire.ts'
import type { ConnectionState, Report, WitnessConnection } from './connection.ts'
import type { Manifest } from './manifest.ts'

export type WitnessStatus = 'joining' | 'ok' | 'unreachable' | 'full' | 'refused' | 'lost'

/**
 * What the server has, or why that is unknown:
 *
 *   own          the log of this cluster, or a later one of it
 *   vacant       no log, or one that this cluster's may replace
 *   removed      no log, because the room has given the votes back to its devices
 *   other        the log of another cluster
 *   damaged      a log whose manifest is not authentic
 *   pending      it has not answered yet
 *   unreachable  the connection is down
 *   refused      it has no witness, or does not serve this device
 *   full         it has refused this device for lack of space
 */
export interface Finding {
  readonly type: 'pending' | 'unreachable' | 'refused' | 'full' | 'own' | 'vacant' | 'removed' | 'other' | 'damaged'
  readonly cause: string
  readonly code?: HarmonyError['code']
}

type Own = Pick<Replica, 'cluster' | 'witness' | 'status' | 'position'>

export const manifestIn = (report: Report | undefined): Manifest | undefined =>
  report?.manifest instanceof HarmonyError ? undefined : report?.manifest

export const pending: Finding = { type: 'pending', cause: 'the witness has not answered yet' }

const tombstones = {
  removed: 'the witness runs on an old copy of its files, without this room',
  expired: 'the room has expired on the witness',
  deleted: 'the operator of the witness has deleted the room',
}

export function findingOf(state: ConnectionState, cluster: ClusterId, own: Own | undefined): Finding {
  if (state.type === 'open') return findingIn(state.report, cluster, own)
  if (state.type === 'none') {
    const cause = 'no signalling server of this room has a witness: start one with --witness-dir'
    return { type: 'refused', code: 'VALIDATION', cause }
  }
  const problem = 'problem' in state ? state.problem : undefined
  if (problem === undefined) return pending
  const { code, message } = problem
  if (code === 'NO_QUORUM') return { type: 'unreachable', cause: `the witness cannot be reached: ${message}` }
  return { type: code === 'QUOTA' ? 'full' : 'refused', code, cause: message }
}

function findingIn(report: Report, cluster: ClusterId, own: Own | undefined): Finding {
  const { state, manifest } = report
  const { id, generation = 0, predecessors = [] } = own?.witness ?? {}
  const isRecovered = predecessors.length > 0
  if (manifest === undefined) {
    const { tombstone } = state
    // A new request for a witness may be from another cluster, so the indexes do not compare.
    const isOver = ({ log, lastIndex }: Tombstone): boolean =>
      id === undefined ||
      id === log ||
      (lastIndex >= generation && (isRecovered || hasWitnessVote(own!.status().configuration)))
    if (tombstone?.why === 'removed' && isOver(tombstone))
      return { type: 'removed', cause: 'the room has given the votes back to its devices, and none of them is there' }
    return { type: 'vacant', cause: tombstone ? tombstones[tombstone.why] : 'the witness has no data of this room' }
  }
  if (manifest instanceof HarmonyError) {
    const { code, message: cause } = manifest
    return { type: code !== 'CORRUPT' ? 'refused' : isRecovered ? 'vacant' : 'damaged', code, cause }
  }
  const isFormer =
    manifest.cluster === cluster
      ? manifest.generation < generation &&
        !(state.log!.votes && state.log!.last.index >= generation) &&
        !hasMissedMove(report, own!)
      : predecessors.includes(manifest.cluster)
  if (isFormer) return { type: 'vacant', cause: 'the witness runs on an old copy of its files' }
  if (manifest.cluster === cluster) return { type: 'own', cause: 'the witness has not elected a leader yet' }
  return {
    type: 'other',
    code: 'ROOM_CONFLICT',
    cause: 'another device has recovered the room, without data of this one',
  }
}

/**
 * The votes have moved to this log of the replica's cluster, and the replica does not know it. The
 * device was off, is a newcomer, or runs on a copy from before the move.
 */
export function hasMissedMove(report: Report, own: Own): boolean {
  const { id, votes, last } = report.state.log!
  const { configuration, lastTerm } = own.status()
  if (!votes || hasWitnessVote(configuration)) return false
  if (configuration.witness?.id === id && !configuration.witness.isLeaving) return true
  // Had this witness been removed since, the replica would have its whole history, with its random
  // terms.
  if (last.term > lastTerm || electionOf(lastTerm) === lastTerm) return true
  const position = own.position()
  return position !== undefined && !shareHistory(position, manifestIn(report)!.position)
}

/**
 * The server that the configuration names. Any other counts only if a later log was created there,
 * or if this device knows no server by that address. Undefined: it has no servers, or must wait.
 */
export function chooseServer<C extends Pick<WitnessConnection, 'url' | 'state' | 'report'>>(
  all: readonly C[],
  own: Own | undefined,
): C | undefined {
  const { address = '', generation = Number.POSITIVE_INFINITY } = own?.witness ?? {}
  const hasLaterLog = ({ url, report }: C): boolean => {
    const log = manifestIn(report)
    return log !== undefined && log.cluster === own?.cluster && log.generation > generation && log.address === url
  }
  const named = all.find(hasLaterLog) ?? all.find(({ url }) => url === address)
  if (named !== undefined) return named
  const silent = all.find(({ url, state }) => url === undefined && state.type === 'unknown')
  if (address !== '' && silent !== undefined) return silent
  const rank = ({ url, state, report }: C): number => {
    const manifest = manifestIn(report)
    if (manifest !== undefined) return 4 + 2 * manifest.generation + Number(manifest.address === url)
    return { none: 0, down: 1, unknown: 2, opening: 2, open: 3, sealed: Number.POSITIVE_INFINITY }[state.type]
  }
  return all.reduce<C | undefined>((best, next) => (best && rank(best) >= rank(next) ? best : next), undefined)
}

/** Whether a recovery has made this log from a state with all commits of the device. */
export function succeeds({ predecessors, position }: Manifest, cluster: ClusterId, own: Position): boolean {
  return predecessors.includes(cluster) && (own.at === 0 || hasAllCommands(position, own))
}
