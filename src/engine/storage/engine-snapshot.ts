/**
 * A retained snapshot of the paged engine. Reading it may wait for pages, and fails once the engine
 * has been emptied.
 */
import { assert } from '../../base/assert.ts'
import { HarmonyError } from '../../base/errors.ts'
import type { Index } from '../../base/ids.ts'
import type { BTreeSnapshot } from './btree.ts'
import type { EngineSnapshot, View } from './engine.ts'
import type { PageWaits } from './page-waits.ts'

export interface SnapshotHost {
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

export function engineSnapshot(host: SnapshotHost): EngineSnapshot {
  const { snapshot, view, waits } = host
  const applied = host.applied()
  const isMidway = (): boolean => host.isMidway()
  let released = false
  return {
    applied,
    standing: () => (host.isGone() ? 'gone' : applied === host.applied() ? 'present' : 'past'),
    peek: operation => (host.isGone() || released || isMidway() ? undefined : host.peek(view, operation)),
    read: (operation, done) => {
      assert(!released, 'a released snapshot is read')
      const read = () => {
        if (!host.isGone() && !released) return operation(view)
        const message =
          'this snapshot no longer exists: the peer has discarded its data to join another cluster, or has closed'
        throw new HarmonyError('SNAPSHOT_TOO_OLD', message)
      }
      waits.read(read, done, isMidway)
    },
    release: () => {
      if (released) return
      released = true
      if (!host.isGone()) snapshot.release()
    },
  }
}
