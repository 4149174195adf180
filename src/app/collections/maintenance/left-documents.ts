/**
 * A migration leaves the documents that it cannot rewrite. This file watches them, and resumes the
 * migration once all are deleted or replaced.
 *
 * Any peer or member may repair them, and this device may make no further call that would notice
 * it: the reads of guests do not go through their host's `db.collections`.
 */

import { keySuccessor } from '../../../base/bytes.ts'
import { failureOf, type HarmonyError, isHarmonyError } from '../../../base/errors.ts'
import { readDefaults } from '../../../kv/options/options.ts'
import { EntryReader } from '../../../kv/ports/entries.ts'
import type { Data } from '../../../kv/ports/ports.ts'
import { follow } from '../../../kv/rows/follow.ts'
import type { Cancel } from '../../../platform.ts'
import type { StoredCollection } from '../format/catalog.ts'
import { keyIn } from '../format/layout.ts'
import { isOutdated } from '../format/stored-document.ts'

/** A document that a pass has not rewritten. */
export interface LeftDocument {
  readonly id: Uint8Array
  readonly error: HarmonyError
}

/** Short, because a pending retry keeps a process alive after `close`. */
const backoff = { minMs: 200, maxMs: 1000 } as const

/** @param resume Runs when all are deleted or replaced, and again after a transient error. */
export function whenRepaired(
  core: Data,
  collection: StoredCollection,
  left: readonly LeftDocument[],
  resume: () => Promise<void>,
): Cancel {
  const keys = left.map(({ id }) => keyIn(collection.number, id))
  const check = async (): Promise<void> => {
    for (const row = new EntryReader(await core.getMany(keys, readDefaults)); row.next();)
      if (row.present && isOutdated(row, collection)) return
    await resume()
    stop()
  }
  const stop = follow(core, {
    ranges: keys.map(from => ({ from, to: keySuccessor(from) })),
    backoff,
    load: check,
    apply: check,
    onError(error) {
      if (failureOf(error) === 'final' || isHarmonyError(error, 'CLOSED')) stop()
    },
  })
  return stop
}
