/**
 * Lets a transaction read back a Blob that it has just written. Reading a Blob is asynchronous, so
 * the buffered value may still have a gap in place of its content (`encoding/blobs.ts`).
 */
import { equalBytes } from '../../../base/bytes.ts'
import { filled, gapsIn } from '../../encoding/blobs.ts'
import { EntryReader, type PackedEntries } from '../../ports/entries.ts'
import type { CoreOp, CorePage } from '../../ports/ports.ts'

/**
 * Runs a read, which copies buffered values with their gaps, and then fills the gaps in the copies.
 * @param own The transaction's writes, as that read sees them.
 */
export function withOwnBlobs<T extends PackedEntries | CorePage>(
  own: readonly (CoreOp | undefined)[],
  read: () => T | Promise<T>,
): T | Promise<T> {
  const unread = own.flatMap(op => (op?.type === 'put' && gapsIn(op.value) !== undefined ? op : []))
  if (unread.length === 0) return read()
  const fill = async (): Promise<T> => {
    const found: PackedEntries | CorePage = await read()
    const reader = new EntryReader('entries' in found ? found.entries : found)
    while (reader.next()) {
      // An empty value comes from a scan with `keysOnly`.
      if (!reader.present || reader.valueFrom === reader.valueTo) continue
      const op = unread.find(({ key }) => equalBytes(key, reader.key()))
      if (op === undefined) continue
      await filled(op.value)
      reader.bytes.set(op.value, reader.valueFrom)
    }
    return found as T
  }
  return fill()
}
