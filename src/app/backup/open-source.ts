/**
 * Opens the file of an import. Its first bytes tell whether it is gzip, text (`text.ts`) or binary
 * (`format.ts`). The entries of a binary file are checked here, and turned into batches of writes.
 */

import { equalBytes, isInRange } from '../../base/bytes.ts'
import { HarmonyError } from '../../base/errors.ts'
import { decodeKey } from '../../kv/encoding/key.ts'
import { decodeValue } from '../../kv/encoding/value-decode.ts'
import { EntryReader, type PackedEntries } from '../../kv/ports/entries.ts'
import type { CoreOp } from '../../kv/ports/ports.ts'
import { isSaved, isUsers } from '../../kv/rows/backup-rows.ts'
import { withCallVersion } from '../../kv/rows/result-rows.ts'
import { scheduledRows, timerAt, timerIdOf } from '../../kv/rows/timer-rows.ts'
import { damaged, type Head, magic, PieceReader } from './format.ts'
import type { Batch, Source } from './source.ts'
import { gunzipped, Input } from './streams.ts'
import { TextSource } from './text.ts'

const gzipMagic = Uint8Array.of(0x1f, 0x8b)
/** White space, the first byte of a byte-order mark, and `{`. */
const textStarts: ReadonlySet<number> = new Set([0x20, 0x09, 0x0a, 0x0d, 0xef, 0x7b])

/**
 * @param onBytes Called with the length of each chunk of the stream.
 * @throws CORRUPT, VERSION_MISMATCH.
 */
export async function openSource(
  chunks: AsyncGenerator<Uint8Array>,
  onBytes: (bytes: number) => void,
): Promise<Source> {
  let input = new Input(counted(chunks, onBytes))
  if (equalBytes(await input.peek(2), gzipMagic)) input = new Input(gunzipped(input.rest()))
  const start = await input.peek(magic.length)
  if (start.length === 0) throw new HarmonyError('CORRUPT', 'the file is empty')
  if (textStarts.has(start[0] as number)) return new TextSource(input.rest())
  if (!equalBytes(start, magic.subarray(0, start.length)))
    throw new HarmonyError('CORRUPT', 'this is neither an export nor JSON lines with "key" and "value"')
  const pieces = new PieceReader(input)
  return new BinarySource(await pieces.head(), pieces)
}

async function* counted(
  chunks: AsyncGenerator<Uint8Array>,
  onBytes: (bytes: number) => void,
): AsyncGenerator<Uint8Array> {
  for await (const chunk of chunks) {
    onBytes(chunk.length)
    yield chunk
  }
}

class BinarySource implements Source {
  readonly file: string
  readonly spaces: readonly Uint8Array[]
  readonly savedAtMs: number
  readonly isBlank = false
  readonly isLastLineAlone = false
  private readonly pieces: PieceReader

  constructor({ cluster, spaces, savedAtMs }: Head, pieces: PieceReader) {
    // The same versions of the same cluster have the same content, so another export of this state
    // can continue an import (`resume.ts`), too.
    this.file = [cluster, ...spaces.map(({ version }) => version.toString(36))].join('.')
    this.spaces = spaces.map(({ name }) => name)
    this.savedAtMs = savedAtMs
    this.pieces = pieces
  }

  async *batches(): AsyncGenerator<Batch> {
    let before = 0
    for (;;) {
      const piece = await this.pieces.next()
      if (piece.kind === 'end') {
        if (piece.entries !== before) throw damaged(`it has ${before} of ${piece.entries} entries`)
        return
      }
      const space = this.spaces[piece.place]
      if (space === undefined) throw damaged('it has entries of an unknown space')
      const ops = opsOf(piece.entries)
      yield { space, ops, count: ops.length, absent: [], before, mark: this.file }
      before += ops.length
    }
  }
}

/** A file may have valid checksums and still come from a faulty program. */
function opsOf(entries: PackedEntries): readonly CoreOp[] {
  const ops: CoreOp[] = []
  const reader = new EntryReader(entries)
  const { bytes } = reader
  while (reader.next()) {
    const { keyFrom, keyTo, valueFrom, valueTo } = reader
    const key = bytes.subarray(keyFrom, keyTo)
    const value = isUsers(key) ? decodeValue(bytes, valueFrom, valueTo, true) : undefined
    if (value?.ok === false && value.error.code === 'VERSION_MISMATCH') throw value.error
    const isSound = isSaved(key) && (value === undefined || (value.ok && decodeKey(key, 0, key.length, true).ok))
    const isNoTimer = isInRange(key, scheduledRows) && !(timerIdOf(key) && timerAt(reader))
    if (!isSound || isNoTimer) throw damaged('it has an entry that cannot be stored')
    ops.push({ type: 'put', key, value: withCallVersion(key, bytes.subarray(valueFrom, valueTo), reader.timestamp()) })
  }
  return ops
}
