/** The scenes about pages: in the tree, in the pool and in the file. */
import type { SimulatedPeer } from '../../../platform/simulation/cluster.ts'
import { checkpoint, poolOf, sectorBytesOf, statusOf, treeOf, watchPool } from '../inside.ts'
import { count, pageList } from '../narration.ts'
import type { Action, Scene, Stage } from '../stage.ts'
import { leavesOf, levelsOf, type PoolView, pagesOf } from '../view.ts'

const keysMax = 150

/** Scattered, and different for each `n` below 997. */
const digitsOf = (n: number): string => String((n * 371) % 997).padStart(3, '0')

/** Padding in the middle makes separators long, too, so that few keys make a deep tree. */
const padded = (digits: string): string => digits.slice(0, 1) + '.'.repeat(100) + digits.slice(1)

async function insert(stage: Stage, peer: SimulatedPeer, keys: number): Promise<void> {
  for (let n = 0; n < keys; n++)
    await stage.finish(peer.db.put(padded(digitsOf(statusOf(peer).keys + 1)), 'v'.repeat(100)))
}

const overfull = (peer: SimulatedPeer, more: number): string | false =>
  statusOf(peer).keys + more > keysMax && `The drawing has room for ${keysMax} keys. Start over.`

export async function btree(stage: Stage): Promise<Scene> {
  const peer = await stage.open('A', { cacheBytes: 256 * 1024 })
  await insert(stage, peer, 3)
  const inserting = (keys: number): Action => ({
    label: `Insert ${count(keys, 'key')}`,
    refusal: overfull(peer, keys),
    async run() {
      const before = treeOf(peer)
      await insert(stage, peer, keys)
      const tree = treeOf(peer)
      const pages = pagesOf(tree).length
      const added = pages - pagesOf(before).length
      const growth =
        levelsOf(tree) > levelsOf(before)
          ? 'The root has split: the tree grows at the top, so all leaves stay equally deep.'
          : added > 0
            ? `Splitting added ${count(added, 'page')}, but no level.`
            : 'There was room, so no page split.'
      return `${growth} ${statusOf(peer).keys} keys lie in ${count(pages, 'page')} on ${count(levelsOf(tree), 'level')}.`
    },
  })
  return {
    opening: `Keys lie sorted in pages of ${statusOf(peer).pages.pageBytes} bytes. These keys are padded, so a few of them fill a page.`,
    tour: ['five', 'many', 'many'],
    view() {
      const tree = treeOf(peer)
      return { tree, facts: { Keys: statusOf(peer).keys, Pages: pagesOf(tree).length, Levels: levelsOf(tree) } }
    },
    actions: () => ({ one: inserting(1), five: inserting(5), many: inserting(40) }),
  }
}

export async function bufferPool(stage: Stage): Promise<Scene> {
  const peer = await stage.open('A')
  await insert(stage, peer, 100)
  const facts = () => {
    const { hits, misses, evictions, writeBacks } = statusOf(peer).cache
    return { Hits: hits, Misses: misses, Evictions: evictions, 'Pages written': writeBacks }
  }
  const evictions: PoolView[] = []
  watchPool(peer, pool => {
    if (pool.victim !== undefined) evictions.push(pool)
    stage.look({ pool, facts: facts() })
  })
  const evicted = (): string => {
    const seen = evictions.splice(0)
    if (seen.length === 0) return 'No page had to leave.'
    const victims = seen.map(({ frames, victim }) => frames[victim!]!)
    const pinnedMax = Math.max(...seen.map(({ frames }) => frames.filter(frame => frame.pins > 0).length))
    const pinned = victims.filter(frame => frame.pins > 0).length
    const pins =
      pinnedMax === 0
        ? ''
        : ` The engine had up to ${count(pinnedMax, 'page')} pinned meanwhile, and the hand took ${pinned || 'none'} of those.`
    return `The hand evicted ${pageList(victims.map(frame => frame.page))}.${pins}`
  }
  const read = async (): Promise<string> => {
    const before = facts().Misses
    for (const { page, keys } of leavesOf(treeOf(peer))
      .filter(leaf => !leaf.isCached && leaf.keys.at(-1))
      .slice(0, 4)) {
      stage.say(`A client reads key ${keys.at(-1)}. Its page ${page} is only on the disk.`)
      await stage.finish(peer.db.get(padded(keys.at(-1)!)))
    }
    return `The reads loaded ${count(facts().Misses - before, 'page')}. ${evicted()}`
  }
  return {
    opening: `The tree has ${pagesOf(treeOf(peer)).length} pages, but memory has ${poolOf(peer).frames.length} frames. A clock hand looks for a page to evict. It skips pinned pages, and gives used ones a second chance.`,
    tour: ['read', 'insert'],
    view: () => ({ pool: poolOf(peer), tree: treeOf(peer), file: pagesOf(treeOf(peer)), facts: facts() }),
    actions: () => ({
      read: { label: 'Read keys from the disk', run: read },
      insert: { label: 'Insert 5 keys', refusal: overfull(peer, 5), run: () => insert(stage, peer, 5).then(evicted) },
      checkpoint: {
        label: 'Make a checkpoint',
        async run() {
          const before = facts()['Pages written']
          await stage.finish(checkpoint(peer))
          return `The pool wrote ${count(facts()['Pages written'] - before, 'dirty page')}. ${evicted()}`
        },
      },
    }),
  }
}

export async function filters(stage: Stage): Promise<Scene> {
  const peer = await stage.open('A')
  await insert(stage, peer, 100)
  await stage.finish(checkpoint(peer))
  const random = stage.cluster.world.random('noise')
  const stored = new Set<string>()
  const ask = async (): Promise<string> => {
    const before = statusOf(peer).cache
    const spared = (): number => statusOf(peer).cache.readsSpared - before.readsSpared
    for (let n = 1; n <= 100; n++) {
      await stage.finish(peer.db.get(padded(digitsOf(keysMax + n))))
      if (n % 20 === 0) stage.say(`After ${n} lookups, filters have answered ${spared()}.`)
    }
    const loaded = statusOf(peer).cache.misses - before.misses
    return `Filters answered ${spared()} of 100 lookups, and each time spared a read of the disk. All lookups together loaded ${count(loaded, 'page')}.`
  }
  const storing = (kind: string, label: string, value: () => unknown): Action => ({
    label,
    refusal: stored.has(kind) && `The ${kind} is stored already.`,
    async run() {
      stored.add(kind)
      for (let n = 0; n < 12; n++) await stage.finish(peer.db.put([kind, n], value()))
      await stage.finish(checkpoint(peer))
      const leaves = leavesOf(treeOf(peer)).filter(leaf => leaf.keys.every(key => key.startsWith(kind)))
      const { page, keys, sectors } = leaves.sort((a, b) => b.keys.length - a.keys.length)[0]!
      const { pageBytes } = statusOf(peer).pages
      const bytes = sectors * sectorBytesOf(peer)
      const saved = bytes < pageBytes ? `${pageBytes - bytes} of its ${pageBytes} bytes` : 'nothing'
      return `Page ${page} holds ${count(keys.length, 'value')} of ${kind}, and takes ${count(sectors, 'sector')} on the disk. Compression saves ${saved}.`
    },
  })
  return {
    opening:
      'An evicted leaf leaves a small Bloom filter in memory, which can tell that a key is not there. On its way to the disk, a page is compressed.',
    tour: ['ask', 'text', 'noise'],
    view() {
      const tree = treeOf(peer)
      const { readsSpared, falsePositives, filterBytes } = statusOf(peer).cache
      return {
        tree,
        file: pagesOf(tree),
        facts: {
          'Reads spared': readsSpared,
          'False positives': falsePositives,
          'Bytes of filters': filterBytes,
          'Bytes in a sector': sectorBytesOf(peer),
        },
      }
    },
    actions: () => ({
      ask: { label: 'Ask for 100 absent keys', run: ask },
      text: storing('text', 'Store repeated text', () => 'text '.repeat(38)),
      noise: storing('noise', 'Store noise', () => Uint8Array.from({ length: 190 }, () => random.below(256))),
    }),
  }
}
