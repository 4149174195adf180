/** Deletes the objects that no moment within the retention needs (SAVE6). */
import type { Bucket } from './bucket.ts'
import { isSameGeneration, nameOf, newestFirst, type Saved } from './names.ts'
import { type Horizon, keptFrom } from './retention.ts'
import { forEachOf } from './waits.ts'

const deletesAtOnce = 4

/** Keeps the newest base from before the retention, and all after it. */
export async function prune(bucket: Bucket, folder: string, horizon: Horizon): Promise<void> {
  let keptFromMs: number | undefined
  let kept: Saved | undefined
  const needless: Saved[] = []
  for await (const saved of newestFirst(bucket, folder)) {
    keptFromMs ??= keptFrom(horizon, saved.timeMs)
    if (keptFromMs === undefined) continue
    if (kept === undefined) {
      if (saved.kind === 'base' && saved.timeMs < keptFromMs) kept = saved
    } else if (!isSameGeneration(saved.generation, kept.generation) || saved.last < kept.last) {
      needless.push(saved)
      if (saved.timeMs < keptFromMs || saved.timeMs > horizon.wallMs) continue
      // The base follows a recent object, so a slow clock may have dated it.
      kept = undefined
      needless.length = 0
    }
  }
  await deleteAll(bucket, needless)
}

/** Deletes the whole backup of a room. */
export const erase = (bucket: Bucket, folder: string): Promise<void> => deleteAll(bucket, newestFirst(bucket, folder))

const deleteAll = (bucket: Bucket, objects: AsyncIterable<Saved> | Iterable<Saved>): Promise<void> =>
  forEachOf(objects, deletesAtOnce, saved => bucket.delete(nameOf(saved)))
