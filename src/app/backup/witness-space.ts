/**
 * Checks that the room's witness, a server that stores its log, has the space for an import. If
 * not, the import fails with QUOTA before it has changed anything.
 */

import { HarmonyError } from '../../base/errors.ts'
import { readDefaults, storeReads } from '../../kv/options/options.ts'
import { EntryReader } from '../../kv/ports/entries.ts'
import type { Data, Witnessing } from '../../kv/ports/ports.ts'
import { partRows } from '../../kv/replacement/rows.ts'
import { replacedRanges } from '../../kv/rows/backup-rows.ts'
import { rowOverheadBytes } from './check.ts'
import { pagesIn } from './export.ts'

/** For the import's own row and session, and for the framing of snapshots. */
const marginOf = (bytes: number): number => 2048 + Math.ceil(bytes / 64)

/** Counts the present data and the staged file as free. @throws QUOTA */
export async function assertWitnessSpace(core: Data & Witnessing, peakBytes: number): Promise<void> {
  if (core.statusSnapshot().cluster.witness === undefined) return
  const needed = peakBytes + marginOf(peakBytes)
  // This read waits until the device has heard from the witness.
  const { name } = await core.snapshot(storeReads)
  try {
    let space = await core.witnessFreeBytes?.()
    if (space === undefined || needed <= space) return
    // Sessions and the results of idempotent calls stay, so the room's whole size is not freed.
    for await (const page of pagesIn(core, name, [partRows, ...replacedRanges], readDefaults)) {
      for (const row = new EntryReader(page); row.next();)
        space += row.key().length + row.valueTo - row.valueFrom + rowOverheadBytes
      if (needed <= space) return
    }
    const message = `nothing was changed: the import needs ${needed} bytes, and the witness has space for ${space}; raise the limit of the room`
    throw new HarmonyError('QUOTA', message)
  } finally {
    core.release(name)
  }
}
