/**
 * Records that a device was removed from its room, so that it is sent no more data even if it is
 * off now (SEAL3). The record is made twice: in a replicated row for the leaders, and on the
 * witness. `recordReturn` takes the device out of the row when it joins again.
 *
 * With the row alone, the device would pull later commits from the witness together with the news.
 */
import * as advice from '../../../base/advice.ts'
import { HarmonyError, isHarmonyError } from '../../../base/errors.ts'
import type { PeerId } from '../../../base/ids.ts'
import type { Lifecycle } from '../../../engine/cluster/lifecycle/driver.ts'
import { removedRow } from '../../../engine/cluster/revocation/revocation.ts'
import { hasWitnessVote } from '../../../engine/raft/configuration.ts'
import { removedDevicesMax } from '../../../engine/witness/wire.ts'
import { pause } from '../../clocks/pause.ts'
import { changeIds, type Rows } from './rows.ts'
import { lookEveryMs, patienceMs } from './seal.ts'

/** @returns An error if the witness has not recorded the removal, and still serves that device. */
export async function recordRemoval(
  lifecycle: Lifecycle,
  rows: Rows,
  device: PeerId,
): Promise<HarmonyError | undefined> {
  const added = (ids: readonly string[]) => [...ids.filter(id => id !== device), device].slice(-removedDevicesMax)
  await changeIds(rows, removedRow, added).catch(error => {
    // A full witness cannot store the row, but refuses the device all the same.
    if (!isHarmonyError(error, 'QUOTA')) throw error
  })
  const { peer, clientClock: clock } = lifecycle
  if (!hasWitnessVote(peer.progress().raft.configuration)) return undefined
  const asked = new Set<object>()
  for (const endMs = clock.now() + patienceMs; clock.now() < endMs; await pause(clock, lookEveryMs)) {
    if (lifecycle.current.desired.type !== 'room') break
    const { server } = peer.room!.witness
    const report = server?.report
    if (report === undefined) continue
    if (asked.has(report)) {
      if (server!.revocation?.removed.includes(device)) return undefined
    } else {
      asked.add(report)
      server!.send({ type: 'dismiss', device, isRemoved: true })
    }
  }
  const message = `the witness has not recorded the removal of ${device}, which may read once more before it leaves: ${advice.shutOutDevice}`
  return new HarmonyError('TIMEOUT', message)
}

export async function recordReturn({ peer: { id } }: Lifecycle, rows: Rows): Promise<void> {
  await changeIds(rows, removedRow, ids => (ids.includes(id) ? ids.filter(other => other !== id) : undefined))
}
