/**
 * What a device makes of the log that a server has under the name of its room: pure functions.
 *
 * WIT6  A witness that lacks what a device knows as committed is lost. No device refills it or
 *       adopts its older state by itself.
 */
import { HarmonyError } from '../../base/errors.ts'
import type { ClusterId } from '../../base/ids.ts'
import type { WitnessConfiguration } from '../../raft/types.ts'
import { hasAllCommands, type Position } from '../../shard/position.ts'
import type { ConnectionState, Report, WitnessConnection } from './connection.ts'
import type { Manifest } from './manifest.ts'

export type WitnessStatus = 'joining' | 'ok' | 'unreachable' | 'full' | 'refused' | 'lost'

/**
 *   own      the log of this cluster, or a later one of it
 *   vacant   none, or one that this cluster's may replace
 *   removed  the room has given the votes back to its devices
 *   other    that of another cluster
 */
export interface Finding {
  readonly type: 'pending' | 'unreachable' | 'refused' | 'full' | 'own' | 'vacant' | 'removed' | 'other' | 'damaged'
  readonly cause: string
  readonly code?: HarmonyError['code']
}

export const manifestIn = (report: Report | undefined): Manifest | undefined =>
  report?.manifest instanceof HarmonyError ? undefined : report?.manifest

export const pending: Finding = { type: 'pending', cause: 'the witness has not answered yet' }

const tombstones = {
  removed: 'the witness runs on an old copy of its files, without this room',
  expired: 'the room has expired on the witness',
  deleted: 'the operator of the witness has deleted the room',
}

export function findingOf(state: ConnectionState, cluster: ClusterId, own: WitnessConfiguration | undefined): Finding {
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

function findingIn({ state, manifest }: Report, cluster: ClusterId, own: WitnessConfiguration | undefined): Finding {
  const { generation = 0, predecessors = [] } = own ?? {}
  const isRecovered = predecessors.length > 0
  if (manifest === undefined) {
    const { tombstone } = state
    if (tombstone?.why === 'removed' && (tombstone.lastIndex >= generation || isRecovered))
      return { type: 'removed', cause: 'the room has given the votes back to its devices, and none of them is there' }
    return { type: 'vacant', cause: tombstone ? tombstones[tombstone.why] : 'the witness has no data of this room' }
  }
  if (manifest instanceof HarmonyError) {
    const { code, message: cause } = manifest
    return { type: code !== 'CORRUPT' ? 'refused' : isRecovered ? 'vacant' : 'damaged', code, cause }
  }
  const isFormer =
    manifest.cluster === cluster
      ? manifest.generation < generation && !(state.log!.votes && state.log!.last.index >= generation)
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
 * The server that the configuration names. Any other counts only if this device knows none by that
 * address, for example after the server has moved. Undefined: it has no servers, or must wait.
 */
export function chooseServer<C extends Pick<WitnessConnection, 'url' | 'state' | 'report'>>(
  all: readonly C[],
  address: string,
): C | undefined {
  const named = all.find(({ url }) => url === address)
  if (named !== undefined) return named
  const silent = all.find(({ url, state }) => url === undefined && state.type === 'unknown')
  if (address !== '' && silent !== undefined) return silent
  const rank = ({ url, state, report }: C): number => {
    const manifest = manifestIn(report)
    if (manifest !== undefined) return 4 + 2 * manifest.generation + Number(manifest.address === url)
    return { none: 0, down: 1, unknown: 2, opening: 2, open: 3 }[state.type]
  }
  return all.reduce<C | undefined>((best, next) => (best && rank(best) >= rank(next) ? best : next), undefined)
}

/** Whether a recovery has made this log from a state with all commits of the device. */
export function succeeds({ predecessors, position }: Manifest, cluster: ClusterId, own: Position): boolean {
  return predecessors.includes(cluster) && (own.at === 0 || hasAllCommands(position, own))
}
