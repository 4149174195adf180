/** What each scene of the page "Engine" must say with seed 1, after each suggested action. */
import type { SceneId } from '../../demo/engine/catalog.ts'

export const lessons: Record<SceneId, readonly RegExp[]> = {
  partitions: [/A is cut off/, /A could not confirm x=4.* confirmed x=5.*diverged/, /x=4 was replaced.*A reads x=5/],
  reads: [
    /A is cut off/,
    /confirmed x=4/,
    /x=3, which is stale.*linearizable read is refused/,
    /A is back/,
    /linearizable read gives x=4/,
  ],
  compaction: [/C is cut off/, /which is gone/, /C installed a snapshot/],
  membership: [/5 voters now. Entry \d+ was the joint/, /A transferred leadership.* [B-E] leads in term 2/],
  wal: [/doc 2 confirmed/, /doc 3 is not confirmed/, /2 of 2 confirmed writes survived/],
  btree: [/root has split.*2 levels/, /but no level/, /root has split.*3 levels/],
  'buffer-pool': [/loaded 4 pages. The hand evicted/, /pinned meanwhile, and the hand took none/],
  mvcc: [
    /sees x=1/,
    /Nothing is garbage/,
    /db.at gives x=1/,
    /has been collected/,
    /SNAPSHOT_TOO_OLD. The held snapshot gives x=1\./,
  ],
  filters: [/answered [1-9]\d of 100/, /takes 1 sector/, /takes 2 sectors/],
  'two-phase-commit': [
    /committed: Sun has 490 and Moon 510/,
    /died.*rolled back: Sun has 490 and Moon 510/,
    /died.*committed: Sun has 480 and Moon 520/,
  ],
}
