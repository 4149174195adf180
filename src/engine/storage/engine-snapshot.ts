/**
 * Wraps a snapshot of the tree (`btree/snapshots.ts`) as the `EngineSnapshot` that callers of the
 * paged engine get. Reading it may wait for pages, and fails with SNAPSHOT_TOO_OLD once the engine
 * has been reset.
 */
import { assert } from '../../base/assert.ts'
import { HarmonyError } from '../../base/errors.ts'
import type { Index } from '../../base/ids.ts'
import type { BTreeSnapshot } from './btree.ts'
import type { EngineSnapshot, View } from './engine.ts'
import type { PageWaits } from './page-waits.ts'

export interface SnapshotDeps {
  readonly snapshot: BTreeSnapshot
  readonly view: View
  readonly waits: PageWaits
  /** The engine's newest state. */
  applied(): Index
  /** The engine was emptied, and the snapshot with it. */
  isGone(): boolean
  isMidway(): boolean
  peek<T>(view: View, operation: (view: View) => T): { readonly value: T } | undefined
}

export function engineSnapshot(deps: SnapshotDeps): EngineSnapshot {
  const { snapshot, view, waits } = deps
  const applied = deps.applied()
  const isMidway = (): boolean => deps.isMidway()
  let released = false
  return {
    applied,
    status: () => (deps.isGone() ? 'gone' : applied === deps.applied() ? 'present' : 'past'),
    peek: operation => (deps.isGone() || released || isMidway() ? undefined : deps.peek(view, operation)),
    read: (operation, done) => {
      assert(!released, 'a released snapshot is read')
      const read = () => {
        if (!deps.isGone() && !released) return operation(view)
        const message =
          'this snapshot no longer exists: the peer has discarded its data to join another cluster, or has closed'
        throw new HarmonyError('SNAPSHOT_TOO_OLD', message)
      }
      waits.read(read, done, isMidway)
    },
    release: () => {
      if (released) return
      released = true
      if (!deps.isGone()) snapshot.release()
    },
  }
}
