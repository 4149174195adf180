/**
 * `Core.peek` for a page whose core runs in a worker. Reads the shared page cache without waiting.
 * Loaded only if memory is shared.
 */

import type { SharedPool } from '../../engine/storage/buffer-pool/pool-memory.ts'
import type { View } from '../../engine/storage/engine.ts'
import { SharedTreeReader } from '../../engine/storage/threads/shared-reader.ts'
import { isWholeView } from '../peer/readable/whole-view.ts'
import { entriesOf, pageOf } from '../peer/reads/page-read.ts'
import { EntryPacker } from '../ports/entries.ts'
import type { Peek } from './client.ts'

/** Retries while a writer is active, for a few microseconds at most. */
const attemptsMax = 16

export function createPeek(pool: SharedPool): Peek {
  const reader = new SharedTreeReader(pool, { attemptsMax, maySleep: false, readyOnly: true })
  const packer = new EntryPacker()
  /**
   * The log index of the last state that was found complete, and not in the middle of an import. So
   * each state is checked only once (WHOLE4).
   */
  let wholeAt = -1
  const read = <T>(operation: (view: View) => T): T | undefined => {
    const answer = reader.read(operation)
    if (answer.state !== 'read') return undefined
    if (answer.applied === wholeAt) return answer.value
    const checked = reader.read(view => (isWholeView(view) ? operation(view) : undefined))
    if (checked.state !== 'read' || checked.value === undefined) return undefined
    wholeAt = checked.applied
    return checked.value
  }
  return { entry: key => read(entriesOf(packer, [key])), page: range => read(pageOf(packer, range)) }
}
