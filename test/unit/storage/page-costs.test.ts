/**
 * What long values, and the copies of snapshots, cost: calls to the file, and frames of the pool.
 */
import { describe, expect, it, vi } from 'vitest'
import { equalBytes } from '../../../src/base/bytes.ts'
import { HarmonyError } from '../../../src/base/errors.ts'
import { seededRandom } from '../../../src/base/random.ts'
import { BTree } from '../../../src/engine/storage/btree.ts'
import { BufferPool } from '../../../src/engine/storage/buffer-pool/buffer-pool.ts'
import type { PageId } from '../../../src/engine/storage/buffer-pool/page-source.ts'
import { entryOf } from './engine-kit.ts'
import { checkpoint, content, mustOpenStore, someMeta, TestPages } from './store-kit.ts'

const pageBytes = 4096
const keyOf = (n: number): Uint8Array => Uint8Array.of(9, n)

/** A tree of `count` values, none of whose pages is in the pool. */
function coldTree(count: number, valueBytes: number, frames: number) {
  const pages = new TestPages({ pageBytes })
  const { store } = mustOpenStore(pages)
  const first = new BufferPool({ source: store, frames: 1024 })
  const written = new BTree({ pool: first, source: store, root: undefined })
  for (let n = 0; n < count; n++) written.batch([{ key: keyOf(n), value: content(n, valueBytes) }]).run()
  first.beginCheckpoint()
  store.beginCheckpoint()
  first.writeSome(1024)
  store.finishCheckpoint(someMeta(1), () => {})
  const pool = new BufferPool({ source: store, frames })
  const tree = new BTree({ pool, source: store, root: written.root })
  tree.find(keyOf(count))
  const reads = vi.spyOn(pages, 'read')
  /** Returns the number of calls to the file. */
  const read = (n: number): number => {
    reads.mockClear()
    expect(equalBytes(entryOf(tree.find(keyOf(n))!)[1], content(n, valueBytes))).toBe(true)
    return reads.mock.calls.length
  }
  return { tree, pool, reads, read }
}

describe('a long value that is not in the pool', () => {
  it('is read by one call if it is short, and by one for every 64 KiB otherwise', () => {
    expect(coldTree(3, 10_000, 1024).read(1)).toBe(1)
    // The index page, and 14 pages at a time.
    expect(coldTree(1, 42 * 4088, 1024).read(0)).toBe(1 + 3)
    expect(coldTree(1, 84 * 4088, 1024).read(0)).toBe(1 + 6)
  })

  it('is not read beyond its first page by a scan that wants no more', () => {
    const { tree, reads } = coldTree(1, 100_000, 1024)
    reads.mockClear()
    tree.scan(undefined, undefined, false, row => row.long?.read(() => -1) !== undefined, true)
    expect(reads.mock.calls.map(([, length]) => length <= pageBytes + 512)).toEqual([true, true])
  })

  it('stays in a pool that has room', () => {
    const { read } = coldTree(10, 10_000, 1024)
    for (let n = 0; n < 10; n++) read(n)
    for (let n = 0; n < 10; n++) expect(read(n)).toBe(0)
  })

  it('stays in a full pool from its second read on, and pushes nothing out before', () => {
    const { read } = coldTree(100, 10_000, 64)
    for (let n = 0; n < 20; n++) read(n)
    expect([read(30), read(31), read(30), read(32), read(30)]).toEqual([1, 1, 1, 1, 0])
    for (let n = 33; n < 100; n++) expect(read(n)).toBe(1)
    expect(read(30)).toBe(0)
  })

  it('values that are read in turn all come to stay if they fit', () => {
    const { read } = coldTree(100, 10_000, 64)
    for (let n = 20; n < 100; n++) read(n)
    const rounds = Array.from({ length: 6 }, () => [0, 1, 2, 3, 4, 5, 6, 7, 8, 9].reduce((sum, n) => sum + read(n), 0))
    expect([rounds[0], rounds[5]]).toEqual([10, 0])
  })
})

it('a snapshot takes no frame for the copy of a clean page, until it reads that', () => {
  const { tree, pool } = coldTree(3, 100, 1024)
  const put = (seed: number): void => void tree.batch([{ key: keyOf(1), value: content(seed, 100) }]).run()
  const first = tree.snapshot()
  put(7)
  expect(pool.status()).toMatchObject({ resident: 1, dirty: 1 })
  const second = tree.snapshot()
  put(8)
  expect(pool.status()).toMatchObject({ resident: 2, dirty: 2 })
  expect([first, second, tree].map(one => one.get(keyOf(1)))).toEqual([1, 7, 8].map(seed => content(seed, 100)))
  expect(pool.status()).toMatchObject({ resident: 3, dirty: 2 })
})

describe('reading ahead', () => {
  it.each([false, true])('gives what was last written, whatever happens meanwhile (later: %s)', later => {
    const random = seededRandom(`ahead ${later}`)
    const pages = new TestPages({ later, extentBytesMax: 8192 })
    const { store } = mustOpenStore(pages)
    const seeds = new Map<PageId, number>()
    const write = (page: PageId): void => {
      seeds.set(page, random.below(60_000))
      store.write(page, content(seeds.get(page)!), 'current')
    }
    for (let i = 0; i < 24; i++) write(store.allocate())
    const reads = vi.spyOn(pages, 'read')
    const answers: unknown[] = []
    for (let step = 0; step < 2000; step++) {
      const page = random.between(1, 24) as PageId
      const into = new Uint8Array(512)
      const check = (error: unknown): void => void answers.push(error ?? equalBytes(into, content(seeds.get(page)!)))
      store.read(page, into, check, random.below(25) - 12)
      if (random.chance(0.1)) write(random.between(1, 24) as PageId)
      if (random.chance(0.02)) checkpoint(pages, store, someMeta(step))
      pages.settle(random.below(3))
    }
    pages.settle()
    expect(answers).toEqual(Array(2000).fill(true))
    expect(reads.mock.calls.length).toBeLessThan(1950)
  })

  it('blames a page only for its own sectors', () => {
    const pages = new TestPages()
    const { store } = mustOpenStore(pages)
    const ids = [store.allocate(), store.allocate(), store.allocate()]
    for (const page of ids) store.write(page, content(3 * page), 'current')
    const { at } = pages.written.at(-2)!
    const outcomes = (): unknown[] =>
      ids.map(page => {
        let outcome: unknown
        store.read(page, new Uint8Array(512), error => (outcome = error?.code ?? 'read'), 3 - page)
        return outcome
      })
    const read = pages.read.bind(pages)
    const unreadable = vi.spyOn(pages, 'read').mockImplementation((offset, length, done) => {
      if (offset <= at && at < offset + length)
        done({ ok: false, error: new HarmonyError('STORAGE_LOST', 'bad sector') })
      else read(offset, length, done)
    })
    expect(outcomes()).toEqual(['read', 'STORAGE_LOST', 'read'])
    unreadable.mockRestore()
    pages.write(at + 512, new Uint8Array(512))
    expect(outcomes()).toEqual(['read', 'CORRUPT', 'read'])
  })
})
