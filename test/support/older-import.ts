/** Leaves a store as a release up to 0.10 did when an import without `replace` was cut off. */
import { expect } from 'vitest'
import type { Database } from '../../src/api/types.ts'
import { openSource } from '../../src/app/backup/open-source.ts'
import { chunksOf } from '../../src/app/backup/streams.ts'
import { ByteWriter } from '../../src/base/byte-codec.ts'
import { takeStream } from '../../src/kv/database/backup/taken-stream.ts'
import { encodeKey } from '../../src/kv/encoding/key.ts'
import { encodeValue } from '../../src/kv/encoding/value-encode.ts'
import type { Core } from '../../src/kv/ports/ports.ts'
import { importRow } from '../../src/kv/rows/backup-rows.ts'

/**
 * The next import of the file continues piece by piece, from its start. The row is that of release
 * 0.4 while it deleted the former data, so the key that it leaves here goes, too.
 */
export async function beginOlderImport(core: Pick<Core, 'write'>, file: Blob): Promise<void> {
  const stream = takeStream(file.stream())
  const source = await openSource(chunksOf(stream), () => {}).finally(stream.cancel)
  const row = new ByteWriter(128).u8(1).bool(true).varint(0)
  const ops = [
    { type: 'put', key: encodeKey('former'), value: encodeValue(1) },
    { type: 'put', key: importRow, value: row.text(source.file ?? '').finish() },
  ] as const
  await core.write({ ops, checks: [], idempotencyKey: undefined, timeoutMs: 60_000 })
}

/** The store has the first batch of the file, and no catalog. */
export async function interruptOlderImport(db: Pick<Database, 'import'>, file: Blob): Promise<void> {
  await beginOlderImport((db as unknown as { core: Core }).core, file)
  const onProgress = (): never => {
    throw new Error('interrupted')
  }
  await expect(db.import(file, { onProgress })).rejects.toThrow('interrupted')
}
