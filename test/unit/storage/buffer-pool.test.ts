/**
 * Compares the buffer pool and its policies with a model: the content of pages and of checkpoints,
 * and the number of frames.
 */
// @vitest-environment-options { "isolated": "storage/buffer-pool" }
import * as fc from 'fast-check'
import { describe, expect, it, vi } from 'vitest'
import { HarmonyError } from '../../../src/base/errors.ts'
import { type SeededRandom, seededRandom } from '../../../src/base/random.ts'
import { BufferPool, framesMin } from '../../../src/engine/storage/buffer-pool/buffer-pool.ts'
import type { PageId, PageSource } from '../../../src/engine/storage/buffer-pool/page-source.ts'
import { PageTable } from '../../../src/engine/storage/buffer-pool/page-table.ts'
import { poolMemory } from '../../../src/engine/storage/buffer-pool/pool-memory.ts'
import type { Done } from '../../../src/platform.ts'

const pageBytes = 512

/** Two epochs of pages in memory; reads wait for `settle` unless it is eager. */
class FakeSource implements PageSource {
  readonly pageBytes = pageBytes
  readonly current = new Map<PageId, Uint8Array>()
  readonly closing = new Map<PageId, Uint8Array>()
  eager = true
  failing: PageId | undefined
  private next = 1
  private waiting: (() => void)[] = []

  read(page: PageId, into: Uint8Array, done: Done): void {
    const run = (): void => {
      const bytes = this.current.get(page)
      if (page === this.failing || bytes === undefined) return done(new HarmonyError('CORRUPT', `page ${page}`))
      into.set(bytes)
      done(undefined)
    }
    if (this.eager) run()
    else this.waiting.push(run)
  }
  write(page: PageId, bytes: Uint8Array, epoch: 'closing' | 'current'): void {
    if (epoch === 'closing') this.closing.set(page, bytes.slice())
    this.current.set(page, bytes.slice())
  }
  allocate(): PageId {
    return this.next++ as PageId
  }
  free(): void {}
  settle(): void {
    for (let run = this.waiting.shift(); run !== undefined; run = this.waiting.shift()) run()
  }
}

function frameOf(pool: BufferPool, source: FakeSource, page: PageId): number {
  for (let tries = 0; tries < 3; tries++) {
    try {
      return pool.frameOf(page)
    } catch (error) {
      if (error !== pool.miss) throw error
      pool.load(pool.miss.page, failure => {
        if (failure !== undefined) throw failure
      })
      source.settle()
    }
  }
  throw new Error('the page does not come')
}

const fill = (bytes: Uint8Array, value: number): void => {
  new DataView(bytes.buffer, bytes.byteOffset, bytes.length).setUint32(8, value)
}
const stampOf = (bytes: Uint8Array): number => new DataView(bytes.buffer, bytes.byteOffset, bytes.length).getUint32(8)

describe('buffer pool', () => {
  it('pages hold the last content, and a closing epoch that of its start, within the given frames', async () => {
    await fc.assert(
      fc.property(fc.nat(), fc.boolean(), (seed, eager) => {
        const random = seededRandom(seed)
        const source = new FakeSource()
        source.eager = eager
        const pool = new BufferPool({ source, frames: framesMin + random.below(8), shared: random.chance(0.5) })
        const model = new Map<PageId, number>()
        let closing: Map<PageId, number> | undefined
        let written = new Map<PageId, number>()
        const finish = (): void => {
          if (closing === undefined) return
          for (const [page, value] of closing) {
            const bytes = source.closing.get(page)
            if (bytes !== undefined) written.set(page, stampOf(bytes))
            expect([page, written.get(page)]).toEqual([page, value])
          }
          closing = undefined
          source.closing.clear()
        }
        for (let step = 0; step < 400; step++) {
          const pages = [...model.keys()]
          const action = random.unit()
          if (pages.length === 0 || action < 0.15) {
            const page = source.allocate()
            const frame = pool.create(page)
            fill(pool.bytes(frame), step)
            model.set(page, step)
          } else if (action < 0.2) {
            const page = random.pick(pages)
            pool.discard(page)
            source.free()
            model.delete(page)
          } else if (action < 0.5) {
            const page = random.pick(pages)
            const frame = frameOf(pool, source, page)
            pool.beginWrite(frame)
            fill(pool.bytes(frame), step)
            pool.endWrite(frame)
            model.set(page, step)
          } else if (action < 0.55 && closing === undefined) {
            // The file has the same content for clean pages.
            closing = new Map(model)
            written = new Map([...source.current].map(([page, bytes]) => [page, stampOf(bytes)]))
            if (pool.beginCheckpoint() === 0) finish()
          } else if (action < 0.65 && closing !== undefined) {
            if (pool.writeSome(random.below(4)) === 0) finish()
          } else {
            const page = random.pick(pages)
            expect(stampOf(pool.bytes(frameOf(pool, source, page)))).toBe(model.get(page))
          }
          const { resident, frames, dirty } = pool.status()
          expect(resident).toBeLessThanOrEqual(frames)
          expect(dirty).toBeLessThanOrEqual(resident)
        }
        for (const [page, value] of model) expect(stampOf(pool.bytes(frameOf(pool, source, page)))).toBe(value)
      }),
      { numRuns: 60 },
    )
  })

  it('pinned frames are never evicted; if all are pinned, loading fails instead of hanging', () => {
    const source = new FakeSource()
    const pool = new BufferPool({ source, frames: framesMin })
    const first = source.allocate()
    const held = pool.create(first)
    pool.pin(held)
    fill(pool.bytes(held), 7)
    for (let i = 0; i < 100; i++) pool.create(source.allocate())
    expect(pool.find(first)).toBe(held)
    expect(stampOf(pool.bytes(held))).toBe(7)
    const pinned: number[] = []
    while (pinned.length < framesMin - 1) {
      const frame = pool.create(source.allocate())
      pool.pin(frame)
      pinned.push(frame)
    }
    expect(() => pool.create(source.allocate())).toThrow(/cacheBytes/)
    expect(pool.reserve(1)).toBe(false)
    for (const frame of pinned) pool.unpin(frame)
    expect(pool.reserve(5)).toBe(true)
  })

  it('takes as much memory as the host provides', () => {
    // Real hosts provide gigabytes, which take seconds to fill.
    const providedBytes = 2 ** 24
    const Provided = class extends ArrayBuffer {
      constructor(bytes: number) {
        if (bytes > providedBytes) throw new RangeError('Array buffer allocation failed')
        super(bytes)
      }
    }
    vi.stubGlobal('ArrayBuffer', Provided)
    try {
      const source = new FakeSource()
      const pool = new BufferPool({ source, frames: 2 ** 44 / pageBytes })
      while (pool.status().evictions === 0) pool.create(source.allocate())
      expect(pool.frames).toBeGreaterThanOrEqual(1024)
      expect(pool.status().frames * pageBytes).toBeLessThan(providedBytes)
    } finally {
      vi.unstubAllGlobals()
    }
  })

  it('starts small, and a page that is being read arrives in the memory that it has moved to', () => {
    const source = new FakeSource()
    const pool = new BufferPool({ source, frames: 1_000_000 })
    expect(pool.arena.length).toBe(8 * pageBytes)
    const page = source.allocate()
    source.current.set(page, new Uint8Array(pageBytes).fill(7))
    source.eager = false
    pool.load(page, () => {})
    for (let i = 0; i < 100; i++) pool.create(source.allocate())
    source.settle()
    expect([pool.capacity, pool.status().evictions]).toEqual([128, 0])
    expect(pool.bytes(pool.frameOf(page))).toEqual(source.current.get(page))
  })

  it('memory of another thread is mapped as that thread laid it out, or not at all', () => {
    const { memory } = poolMemory(1100, 512, 'shared')
    expect(() => poolMemory(2200, 512, memory as SharedArrayBuffer)).toThrow(RangeError)
  })

  it('an unreadable page fails each time and takes no frame; concurrent loads share one read', () => {
    const source = new FakeSource()
    const pool = new BufferPool({ source, frames: framesMin })
    const page = source.allocate()
    source.current.set(page, new Uint8Array(pageBytes))
    source.failing = page
    for (let i = 0; i < 3 * framesMin; i++) expect(() => pool.frameOf(page)).toThrow(/page 1/)
    source.failing = undefined
    source.eager = false
    let done = 0
    for (let i = 0; i < 5; i++) pool.load(page, error => void (error === undefined && done++))
    expect(() => pool.frameOf(page)).toThrow()
    source.settle()
    expect(done).toBe(5)
    expect(pool.find(page)).toBeGreaterThanOrEqual(0)
    expect(pool.status().misses).toBe(3 * framesMin + 1)
  })

  it('operations that miss different pages at once can all wait for them', () => {
    const source = new FakeSource()
    source.eager = false
    const pool = new BufferPool({ source, frames: framesMin })
    const pages = Array.from({ length: 3 * framesMin }, () => source.allocate())
    for (const page of pages) source.current.set(page, new Uint8Array(pageBytes))
    for (const page of pages) {
      let thrown: unknown
      try {
        pool.frameOf(page)
      } catch (error) {
        thrown = error
      }
      expect(thrown).toBe(pool.miss)
      expect(pool.miss.page).toBe(page)
    }
    for (const page of pages) expect(frameOf(pool, source, page)).toBeGreaterThanOrEqual(0)
  })

  it.each(['growing', 'shared'])(
    'a %s page table equals a map for any order of insertions and deletions',
    async kind => {
      await fc.assert(
        fc.property(fc.nat(), seed => {
          const random = seededRandom(seed)
          const most = 1 + random.below(150)
          const memory = kind === 'shared' ? new SharedArrayBuffer(PageTable.bytesFor(most)) : undefined
          const table = new PageTable(most, memory)
          // Another thread maps a shared table once, and must find every later entry.
          const mapped = memory === undefined ? table : new PageTable(most, memory)
          const model = new Map<PageId, number>()
          for (let step = 0; step < 500; step++) {
            const page = (1 + random.below(200)) as PageId
            const known = model.get(page)
            expect(table.find(page)).toBe(known ?? -1)
            if (known !== undefined) {
              table.delete(page)
              model.delete(page)
            } else if (model.size < most) {
              table.insert(page, step)
              model.set(page, step)
            }
          }
          for (const [page, frame] of model) expect(mapped.find(page)).toBe(frame)
        }),
      )
    },
  )
})

describe('replacement', () => {
  /** The share of accesses that found their page in memory. */
  function hitRate(pages: number, next: (random: SeededRandom, turn: number) => number): number {
    const source = new FakeSource()
    for (let page = 1; page <= pages; page++) source.current.set(page as PageId, new Uint8Array(pageBytes))
    const pool = new BufferPool({ source, frames: 100 })
    const random = seededRandom(1)
    for (let turn = 0; turn < 20_000; turn++) pool.frameOf((1 + next(random, turn)) as PageId)
    const { hits, misses } = pool.status()
    return hits / (hits + misses)
  }

  /** Rank 1 is the most frequent. Inverts an approximation of the harmonic sums. */
  const zipf = (random: SeededRandom, pages: number): number =>
    Math.min(pages - 1, Math.floor(pages ** random.unit()) - 1)

  it('on uniform accesses, the hit rate is the share of frames', () => {
    expect(Math.abs(hitRate(1000, random => random.below(1000)) - 0.1)).toBeLessThan(0.02)
  })

  it('on Zipf accesses, the hit rate is good (at best two thirds)', () => {
    expect(hitRate(1000, random => zipf(random, 1000))).toBeGreaterThan(0.5)
  })
})
