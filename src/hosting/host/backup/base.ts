/**
 * Uploads and reads a *base*: a full copy of a room at one version, from which a restore starts
 * before it replays later commits. It is an ordinary export (`app/backup/format.ts`), cut into
 * objects of about 4 MiB, so that a large room need not fit in memory.
 */

import { chunksOfExport } from '../../../app/backup/export.ts'
import { PieceReader } from '../../../app/backup/format.ts'
import { Input } from '../../../app/backup/streams.ts'
import { concatBytes } from '../../../base/bytes.ts'
import { readDefaults } from '../../../kv/options/options.ts'
import { EntryReader } from '../../../kv/ports/entries.ts'
import type { CoreOp, CoreSnapshot, Data } from '../../../kv/ports/ports.ts'
import { withCallVersion } from '../../../kv/rows/result-rows.ts'
import { roomRanges } from './changes.ts'
import type { EncryptedObjectStore } from './encrypted-object-store.ts'
import type { Base } from './names.ts'
import { partBytes } from './survey.ts'
import type { UploadLimiter } from './upload-limiter.ts'

export interface BaseUpload {
  readonly objectStore: EncryptedObjectStore
  readonly limiter: UploadLimiter
  readonly core: Data
  /** `uploadBase` releases it. */
  readonly snapshot: CoreSnapshot
  readonly named: Omit<Base, 'kind' | 'part'>
  /** Called before each object, with the number of those before it. It may throw. */
  onPart(part: number): void
}

/** Holds one part in memory. Resolves with the size of the base. */
export async function uploadBase({ objectStore, limiter, core, snapshot, named, onPart }: BaseUpload): Promise<number> {
  const rest = { read: readDefaults, format: 'binary', signal: undefined, whole: undefined } as const
  const chunks = await chunksOfExport({ core, snapshot, ranges: roomRanges, ...rest })
  let total = 0
  try {
    for (let part = 0, isWhole = false; !isWhole; part++) {
      await limiter.run(async reserve => {
        onPart(part)
        const gathered: Uint8Array[] = []
        let bytes = 0
        while (!isWhole && bytes < partBytes) {
          const next = await chunks.next()
          if (next.done === true) isWhole = true
          else {
            gathered.push(next.value)
            bytes += next.value.length
            await reserve(bytes)
          }
        }
        total += bytes
        await objectStore.put({ ...named, kind: isWhole ? 'base' : 'part', part }, concatBytes(...gathered))
      })
    }
    return total
  } finally {
    chunks.end()
  }
}

/** The rows of a base, page by page. @throws CORRUPT, and as `EncryptedObjectStore.get`. */
export async function* rowsOfBase(objectStore: EncryptedObjectStore, base: Base): AsyncGenerator<readonly CoreOp[]> {
  async function* parts(): AsyncGenerator<Uint8Array> {
    for (let part = 0; part < base.part; part++) yield await objectStore.get({ ...base, kind: 'part', part })
    yield await objectStore.get(base)
  }
  const reader = new PieceReader(new Input(parts()))
  await reader.head()
  for (let piece = await reader.next(); piece.kind !== 'end'; piece = await reader.next()) {
    const entries = new EntryReader(piece.entries)
    const ops: CoreOp[] = []
    while (entries.next()) {
      const [key, value] = [entries.key(), entries.bytes.subarray(entries.valueFrom, entries.valueTo)]
      ops.push({ type: 'put', key, value: withCallVersion(key, value, entries.timestamp()) })
    }
    yield ops
  }
}
