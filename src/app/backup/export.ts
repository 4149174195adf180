/**
 * `Database.export()`: writes the database as a stream, in binary (`format.ts`) or as lines of JSON
 * (`text.ts`). `import.ts` reads it back.
 *
 * A backup must be consistent, but it may be larger than memory, and writes must go on meanwhile.
 * So the export retains a snapshot of each space, and reads it page by page, as the consumer asks
 * for more. For example, Ada moves money between two accounts when the export has passed only the
 * first. The file still has both balances from before the transfer.
 *
 * An unused snapshot expires, so those of spaces that are still to be read are touched once a
 * minute, as long as the consumer keeps reading. All are released when the stream ends.
 */

import type { ByteRange } from '../../base/bytes.ts'
import { clusterId, timestamp } from '../../base/ids.ts'
import { encodeText } from '../../base/text.ts'
import { parseVersion } from '../../engine/raft-group/versioned.ts'
import type { Chunked } from '../../kv/database/backup/stream-of.ts'
import type { Exporting } from '../../kv/database/layers/transfers.ts'
import { aborted } from '../../kv/options/options.ts'
import { lastKey } from '../../kv/ports/entries.ts'
import type { CorePage, CoreReadOptions, Data } from '../../kv/ports/ports.ts'
import { releaseStates, type SavedState, takeStates } from '../../kv/ports/space-snapshots.ts'
import { headRow } from '../../kv/replacement/rows.ts'
import { dataRanges, savedRanges, savedWithoutKeys, underImport } from '../../kv/rows/backup-rows.ts'
import { onlyOf } from '../../kv/rows/own-row.ts'
import { isKeyedRow, keyedRanges } from '../../kv/rows/result-rows.ts'
import { PieceWriter } from './format.ts'
import { LineWriter } from './text.ts'
import { firstLine, lastLine } from './text-frame.ts'

/** A page ends earlier if its entries are large. Small pages keep a busy peer responsive. */
const pageEntries = 2_000
/** Snapshots that are still to be read are touched this often, so that they do not expire. */
const touchMs = 60_000

interface Saving extends Exporting {
  readonly states: readonly SavedState[]
}

/** Releases the snapshot in the end. @throws CONFLICT while an empty database is being restored. */
export async function chunksOfExport(exporting: Exporting): Promise<Chunked> {
  const { core, whole, snapshot, read, format } = exporting
  const states = await takeStates({ name: new Uint8Array(), core, snapshot }, whole, read)
  try {
    // A host's backup passes its own ranges, and needs no check: it goes on with the later commits.
    if (exporting.ranges === undefined && whole !== undefined && states.length === 1)
      await assertNotImporting(states[0]!, read)
  } catch (error) {
    releaseStates(states)
    throw error
  }
  const saving = { ...exporting, states }
  const chunks = format === 'jsonl' ? textOf(saving) : piecesOf(saving)
  let ended = false
  return {
    next: () => chunks.next(),
    end() {
      if (!ended) releaseStates(states)
      ended = true
    },
  }
}

/** Until an import commits, the export would be empty, and might replace the last good backup. */
async function assertNotImporting({ core, snapshot }: SavedState, read: CoreReadOptions): Promise<void> {
  const options = { ...read, snapshot: snapshot.name }
  if (onlyOf(await core.getMany([headRow], options)) === undefined) return
  for await (const _ of pagesIn(core, snapshot.name, dataRanges, read)) return
  throw underImport()
}

async function* piecesOf(saving: Saving): AsyncGenerator<Uint8Array> {
  const { core, states } = saving
  const cluster = clusterId(core.statusSnapshot().cluster.clusterId)
  const writer = new PieceWriter(await hasKeys(saving))
  const spaces = states.map(({ name, snapshot }) => ({ name, version: parseVersion(snapshot.version) ?? timestamp(0) }))
  const savedAtMs = Math.max(0, Math.floor(core.clock.wall()))
  yield writer.write({ kind: 'head', cluster, savedAtMs, spaces })
  let count = 0
  for await (const { place, entries } of pagesOf(saving)) {
    count += entries.count
    yield writer.write({ kind: 'entries', place, entries })
  }
  yield writer.write({ kind: 'end', entries: count })
}

/** Every release restores a host's backup, which has its own ranges, with any rows. */
async function hasKeys({ states, read, ranges, withKeys }: Saving): Promise<boolean> {
  if (ranges !== undefined || !withKeys) return false
  const { to } = keyedRanges.at(-1)!
  for (const { core, snapshot } of states) {
    const first = { ...read, snapshot: snapshot.name, to, limit: 1, reverse: false, keysOnly: true }
    for (const { from } of keyedRanges) {
      const row = onlyOf((await core.scan({ ...first, from, continuation: undefined })).entries)
      if (row === undefined) break
      if (isKeyedRow(row.key())) return true
    }
  }
  return false
}

async function* textOf(saving: Saving): AsyncGenerator<Uint8Array> {
  const writers = saving.states.map(({ name }) => new LineWriter(name))
  yield encodeText(`${firstLine}\n`)
  for await (const { place, entries } of pagesOf(saving)) {
    const lines = writers[place]?.lines(entries) ?? ''
    if (lines !== '') yield encodeText(lines)
  }
  yield encodeText(`${lastLine}\n`)
}

interface SavedPage extends Pick<CorePage, 'entries'> {
  readonly place: number
}

async function* pagesOf(saving: Saving): AsyncGenerator<SavedPage> {
  const { states, read, signal, withKeys, ranges = withKeys ? savedRanges : savedWithoutKeys } = saving
  let touchedMs = states[0]?.core.clock.now() ?? 0
  for (const [place, { core, snapshot }] of states.entries()) {
    const assertWanted = (): void => {
      if (signal?.aborted === true) throw aborted(signal, false)
    }
    assertWanted()
    for await (const entries of pagesIn(core, snapshot.name, ranges, read)) {
      yield { place, entries }
      assertWanted()
      if (core.clock.now() - touchedMs < touchMs) continue
      touchedMs = core.clock.now()
      // An unused snapshot expires.
      for (const state of states.slice(place + 1))
        await state.core.getMany([], { ...read, snapshot: state.snapshot.name })
    }
  }
}

/** The rows of a snapshot in these ranges. No page is empty. */
export async function* pagesIn(
  core: Data,
  snapshot: string,
  ranges: readonly ByteRange[],
  read: CoreReadOptions,
): AsyncGenerator<CorePage['entries']> {
  const how = { ...read, snapshot, reverse: false, keysOnly: false, limit: pageEntries }
  for (const range of ranges) {
    let after: Uint8Array | undefined
    for (let done = false; !done;) {
      const page = await core.scan({ ...how, ...range, continuation: after && { snapshot, after } })
      done = page.done
      if (page.entries.count === 0) continue
      after = lastKey(page.entries)
      yield page.entries
    }
  }
}
