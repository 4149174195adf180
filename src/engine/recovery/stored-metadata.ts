/**
 * Reads and decodes the metadata that the newest checkpoint has of each group
 * (`raft-group/state-machine/checkpoint-metadata.ts`). It tells a start where to replay the log
 * from.
 */
import type { GroupId } from '../../base/ids.ts'
import type { Completion } from '../../platform.ts'
import { type CheckpointMetadata, decodeCheckpointMetadata } from '../raft-group/state-machine/checkpoint-metadata.ts'
import type { GroupEngine } from '../storage/engine.ts'
import { readParts, type StoredPart, type StoredParts } from '../storage/parts.ts'
import type { SharedTree } from '../storage/shared-tree.ts'
import type { StoredMetadata } from './store-replay.ts'

export interface ReadMetadata extends StoredMetadata {
  readonly parts: readonly StoredPart[]
}

const none: StoredParts = { logStart: undefined, parts: [] }

/** @param hasGroups The store has, or had, other groups than group 0. */
export function readStoredMetadata(
  engine: Pick<GroupEngine, 'metadata'> & Pick<SharedTree, 'readRows'>,
  hasGroups: boolean,
  done: Completion<ReadMetadata>,
): void {
  const { metadata } = engine
  const own = metadata === undefined ? undefined : decodeCheckpointMetadata(metadata)
  if (own?.ok === false) return done(own)
  const finish: Completion<StoredParts> = read => {
    if (!read.ok) return done(read)
    const { logStart, parts } = read.value
    const others = new Map<GroupId, CheckpointMetadata>()
    for (const part of parts) {
      const decoded = decodeCheckpointMetadata(part.metadata)
      if (!decoded.ok) return done(decoded)
      others.set(part.group, decoded.value)
    }
    done({ ok: true, value: { own: own?.value, others, logStart, parts } })
  }
  if (hasGroups) readParts(engine, finish)
  else finish({ ok: true, value: none })
}
