import * as fc from 'fast-check'
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import { nodeWebAssembly } from '../../../platform/node/host.ts'
import { equalBytes } from '../../../src/base/bytes.ts'
import { crc32c } from '../../../src/base/checksum.ts'
import { seededRandom } from '../../../src/base/random.ts'
import type { PageId } from '../../../src/engine/storage/buffer-pool/page-source.ts'
import { compact } from '../../../src/engine/storage/page-file/compact.ts'
import { decodeExtent, ExtentEncoder, kinds } from '../../../src/engine/storage/page-file/extent-format.ts'
import { ExtentTable } from '../../../src/engine/storage/page-file/extent-table.ts'
import { decodeRoot } from '../../../src/engine/storage/page-file/load.ts'
import { createPageCodec } from '../../../src/engine/storage/page-file/page-codec.ts'
import type { PageStore } from '../../../src/engine/storage/page-file/page-store.ts'
import type { Finding, VerifySummary } from '../../../src/engine/storage/page-file/verify.ts'
import { verifyFile } from '../../../src/engine/storage/page-file/verify.ts'
import type { Done } from '../../../src/platform.ts'
import { withAndWithoutKey } from '../../support/fixed-key.ts'
import { useKey } from './key-in-use.ts'
import { checkpoint, content, mustOpenStore, openStore, readPage, someMeta, TestPages } from './store-kit.ts'

const pageBytes = 512

/** Three checkpoints, with some pages changed and freed, and two different superblocks. */
function sample(count = 40): {
  readonly pages: TestPages
  readonly store: PageStore
  readonly model: Map<number, number>
} {
  const pages = new TestPages()
  const { store } = mustOpenStore(pages)
  const model = new Map<number, number>()
  const ids = Array.from({ length: count }, () => store.allocate())
  let seed = 1
  for (let round = 1; round <= 3; round++) {
    for (const page of ids) {
      if (round > 1 && (page + round) % 3 !== 0) continue
      store.write(page, content(seed), 'current')
      model.set(page, seed++)
    }
    const freed = ids.splice(round * 3, 2)
    for (const page of freed) {
      store.free(page)
      model.delete(page)
    }
    checkpoint(pages, store, someMeta(round))
  }
  return { pages, store, model }
}

function verify(pages: TestPages, store: PageStore): { readonly findings: Finding[]; readonly summary: VerifySummary } {
  const findings: Finding[] = []
  let summary: VerifySummary | undefined
  verifyFile(
    store.layout,
    finding => findings.push(finding),
    result => {
      if (!result.ok) throw result.error
      summary = result.value
    },
  )
  pages.settle()
  if (summary === undefined) throw new Error('verify did not complete')
  return { findings, summary }
}

/**
 * 'same': every page reads as it should. 'detected': opening or reading a page fails with a typed
 * error, and `verify` finds the damage too.
 */
function look(bytes: Uint8Array, model: ReadonlyMap<number, number>): 'same' | 'detected' | string {
  const pages = TestPages.holding(bytes)
  const opened = openStore(pages)
  if (opened === undefined) return 'hangs'
  if (opened instanceof Error) return opened.code === 'CORRUPT' ? 'detected' : opened.code
  const { store } = opened
  const ids: number[] = []
  store.forEachPage(page => ids.push(page))
  if (ids.join() !== [...model.keys()].sort((a, b) => a - b).join()) return 'other pages'
  let damaged = 0
  for (const [page, seed] of model) {
    const read = readPage(pages, store, page as never)
    if (read instanceof Error) {
      if (read.code !== 'CORRUPT' || !read.message.includes(`page ${page} `)) return `reads ${read.message}`
      damaged++
    } else if (!equalBytes(read, content(seed))) return 'wrong data'
  }
  const found = verify(pages, store).findings.filter(({ kind }) => kind === 'damage').length
  if (found !== damaged) return `verify found ${found} of ${damaged}`
  return damaged === 0 ? 'same' : 'detected'
}

describe.each(withAndWithoutKey)('page store, damage%s', (_, key) => {
  beforeAll(() => useKey(key))
  afterAll(() => useKey(undefined))

  it('verify finds nothing in a valid store and reads everything, even while it changes', () => {
    const { pages, store, model } = sample()
    const { findings, summary } = verify(pages, store)
    expect(findings).toEqual([])
    expect(summary.pages).toBe(model.size)
    expect(summary.bytes).toBe(store.stats.usedBytes - 8192)
    store.write(store.allocate(), content(900), 'current')
    store.beginCheckpoint()
    store.write([...model.keys()][0] as never, content(901), 'current')
    store.write([...model.keys()][0] as never, content(902), 'closing')
    expect(verify(pages, store).findings).toEqual([])
  })

  it('pitfall 44: a flipped bit in any byte of live extents is detected, elsewhere it changes nothing', () => {
    const { pages, store, model } = sample(20)
    const whole = pages.copy()
    let detected = 0
    let tried = 0
    for (let at = 0; at < whole.length; at++) {
      // Tests every byte of superblocks and headers, and some of the content.
      if (at < 8192 ? at % 4096 > 256 : at % 512 > 24 && at % 7 > 0) continue
      tried++
      const bytes = whole.slice()
      bytes[at] = (bytes[at] as number) ^ (1 << ((at * 5) % 8))
      const seen = look(bytes, model)
      if (seen === 'detected') detected++
      expect(['same', 'detected'], `byte ${at}: ${seen}`).toContain(seen)
      // Either superblock may be lost: the other one names the same checkpoint.
      if (at < 8192) expect(seen, `byte ${at}`).toBe('same')
      else if (!store.taken(Math.floor(at / 512))) expect(seen).toBe('same')
      // In taken sectors, only the zeros after an extent's content may change unnoticed.
      else if (seen === 'same') expect(whole.subarray(at, (at | 511) + 1).every(byte => byte === 0)).toBe(true)
    }
    expect(tried).toBeGreaterThan(3000)
    expect(detected).toBeGreaterThan(800)
  })

  it('pitfall 44: truncated at any sector, the store does not open, or is complete', () => {
    const { pages, store, model } = sample()
    const whole = pages.copy()
    let end = whole.length / 512
    while (!store.taken(end - 1)) end--
    for (let sectors = 1; sectors * 512 <= whole.length; sectors++) {
      const seen = look(whole.slice(0, sectors * 512), model)
      expect(seen, `${sectors} sectors`).toBe(sectors < end ? 'detected' : 'same')
    }
  })

  it('detects misdirected and lost writes: extents of another page, and older ones of the same page', () => {
    const { pages, model } = sample()
    const whole = pages.copy()
    const headers: number[] = []
    for (let at = 8192; at + 512 <= whole.length; at += 512) {
      const view = new DataView(whole.buffer, at)
      const stored = view.getUint32(20, true)
      if (
        stored <= 1024 &&
        whole[at + 12] === kinds.page &&
        crc32c(whole, 0, at + 4, at + 24 + stored) === view.getUint32(0, true)
      ) {
        headers.push(at)
      }
    }
    expect(headers.length).toBeGreaterThan(20)
    let detected = 0
    for (const from of headers) {
      for (const to of headers) {
        if (from === to) continue
        const bytes = whole.slice()
        bytes.copyWithin(to, from, from + 512)
        const seen = look(bytes, model)
        expect(['same', 'detected']).toContain(seen)
        if (seen === 'detected') detected++
      }
      if (detected > 300) break
    }
    expect(detected).toBeGreaterThan(100)
  })

  it('verify names each damaged page and its place', () => {
    const { pages, model } = sample()
    const whole = pages.copy()
    const { store } = mustOpenStore(TestPages.holding(whole))
    const places = new Map<number, number>()
    verifyFile(store.layout, () => {}, () => {}) // biome-ignore format: nothing is wrong yet
    for (const page of [...model.keys()].slice(3, 6)) {
      const target = new TestPages({}, pages.stored)
      const seen = new Uint8Array(pageBytes)
      let at = -1
      const read = target.read.bind(target)
      target.read = (offset, length, done) => {
        at = offset
        read(offset, length, done)
      }
      const spied = mustOpenStore(target).store
      spied.read(page as never, seen, () => {})
      places.set(page, at)
    }
    for (const at of places.values()) whole[at + 30] = (whole[at + 30] as number) ^ 4
    const damaged = TestPages.holding(whole)
    const { findings } = verify(damaged, mustOpenStore(damaged).store)
    const found = findings.map(({ kind, page, offset }) => [kind, page, offset])
    expect(found).toEqual([...places].map(([page, at]) => ['damage', page, at]))
  })
})

describe('page store, decoders are total', () => {
  it('extents with a valid checksum and arbitrary content decode to a value or a problem', async () => {
    const codec = createPageCodec(nodeWebAssembly)
    const encoder = new ExtentEncoder({ sectorBytes: 512 }, codec, true)
    await fc.assert(
      fc.property(fc.nat(), seed => {
        const random = seededRandom(seed)
        const { bytes } = encoder.encode(kinds.page, 5, 2, content(1 + random.below(99), 2048))
        for (let i = random.below(6); i >= 0; i--) {
          bytes[random.chance(0.5) ? random.below(24) : random.below(bytes.length)] = random.below(256)
        }
        const view = new DataView(bytes.buffer)
        view.setUint32(4, 5, true)
        view.setUint32(8, 2, true)
        const end = Math.min(bytes.length, 24 + view.getUint32(20, true))
        const crc = crc32c(bytes, 0, 4, end)
        view.setUint32(0, crc, true)
        const extent = { sector: 16, sectors: bytes.length / 512, crc, epoch: 2 }
        const decoded = decodeExtent(bytes, { kind: kinds.page, id: 5, extent }, 2048, codec)
        if (typeof decoded !== 'string') expect(decoded.length).toBeLessThanOrEqual(2048)
      }),
      { numRuns: 500 },
    )
  })

  it('roots and pieces of tables', async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 200 }), bytes => {
        decodeRoot(bytes, 512)
        const padded = new Uint8Array(512)
        padded.set(bytes)
        const table = new ExtentTable(32)
        const sound = table.decodePiece(3, padded, (_, sectors) => sectors < 1000)
        if (sound && table.encodePiece(3) !== undefined) expect(table.encodePiece(3)).toEqual(padded)
        expect(table.decodePiece(0, bytes, () => true)).toBe(false)
      }),
      { numRuns: 500 },
    )
  })
})

describe('page store, compact', () => {
  /** After one checkpoint. Each page has `content` of its own id. */
  function storeWith(count: number) {
    const pages = new TestPages()
    const { store } = mustOpenStore(pages)
    const ids = Array.from({ length: count }, () => store.allocate())
    for (const page of ids) store.write(page, content(page), 'current')
    checkpoint(pages, store, someMeta(1))
    return { pages, store, ids }
  }

  /** @param changed Pages that the first checkpoint writes, as a pool does with its dirty ones. */
  function compacted(pages: TestPages, store: PageStore, pagesPerRoundMax: number, changed: PageId[] = []): void {
    let outcome: unknown
    let metas = 100
    compact(
      store,
      {
        pagesPerRoundMax,
        checkpoint: done => {
          for (const page of changed.splice(0)) store.write(page, content(page), 'current')
          store.beginCheckpoint()
          store.finishCheckpoint(someMeta(metas++), done)
        },
      },
      result => {
        outcome = result
      },
    )
    pages.settle()
    expect(outcome).toMatchObject({ ok: true })
  }

  it.each([{ later: false }, { later: true }])(
    'the file shrinks to what is used, and every page is whole ($later)',
    shape => {
      const pages = new TestPages(shape)
      const { store } = mustOpenStore(pages)
      const model = new Map<number, number>()
      for (let i = 1; i <= 600; i++) {
        const page = store.allocate()
        store.write(page, content(i), 'current')
        model.set(page, i)
      }
      checkpoint(pages, store, someMeta(1))
      for (const page of [...model.keys()]) {
        if (page % 7 === 0 || page > 550) continue
        store.free(page as never)
        model.delete(page)
      }
      checkpoint(pages, store, someMeta(2))
      const before = pages.bytes
      compacted(pages, store, 20)
      expect(pages.bytes).toBeLessThan(before / 2)
      expect(pages.bytes).toBeLessThan(store.stats.usedBytes * 1.1 + 2048)
      for (const at of [store, mustOpenStore(TestPages.holding(pages.copy())).store]) {
        const where = at === store ? pages : new TestPages(shape, pages.stored)
        for (const [page, seed] of model) expect(readPage(where, at, page as never)).toEqual(content(seed))
      }
      expect(verify(pages, store).findings).toEqual([])
    },
  )

  it('also moves the pages that its first checkpoint writes to the end of the file', () => {
    const { pages, store, ids } = storeWith(500)
    compacted(pages, store, 5, [...ids])
    expect(pages.bytes).toBeLessThan(store.stats.usedBytes * 1.1 + 2048)
    for (const page of ids) expect(readPage(pages, store, page)).toEqual(content(page))
  })

  it('does not walk the whole page table in every round', () => {
    const { pages, store, ids } = storeWith(1000)
    for (const page of ids.slice(0, 500)) store.free(page)
    checkpoint(pages, store, someMeta(2))
    const [walks, rounds] = [vi.spyOn(store, 'pagesBeyond'), vi.spyOn(store, 'beginCheckpoint')]
    compacted(pages, store, 5)
    expect(rounds.mock.calls.length).toBeGreaterThan(90)
    expect(walks.mock.calls.length).toBeLessThan(20)
    expect(pages.bytes).toBeLessThan(store.stats.usedBytes * 1.1 + 2048)
    for (const page of ids.slice(500)) expect(readPage(pages, store, page)).toEqual(content(page))
  })

  it('ends after the rounds that its caller allows', () => {
    const { pages, store, ids } = storeWith(60)
    for (const page of ids.slice(0, 30)) store.free(page)
    checkpoint(pages, store, someMeta(2))
    let rounds = 0
    const outcomes: unknown[] = []
    const save = (done: Done): void => {
      store.beginCheckpoint()
      store.finishCheckpoint(someMeta(3 + rounds++), done)
    }
    compact(store, { pagesPerRoundMax: 5, roundsMax: 2, checkpoint: save }, result => outcomes.push(result))
    pages.settle()
    expect(outcomes).toMatchObject([{ ok: true, value: { pagesMoved: 10 } }])
    expect(rounds).toBe(2)
    for (const page of ids.slice(30)) expect(readPage(pages, store, page)).toEqual(content(page))
  })

  it('every page survives a power failure at every write, truncation and sync', () => {
    const prepared = (powerUntil: number): { pages: TestPages; store: PageStore; model: Map<number, number> } => {
      const pages = new TestPages()
      const { store } = mustOpenStore(pages)
      const model = new Map<number, number>()
      for (let i = 1; i <= 60; i++) model.set(store.allocate(), i)
      for (const [page, seed] of model) store.write(page as never, content(seed), 'current')
      checkpoint(pages, store, someMeta(1))
      for (let page = 1; page <= 40; page++) {
        if (page % 4 === 0) continue
        store.free(page as never)
        model.delete(page)
      }
      checkpoint(pages, store, someMeta(2))
      pages.powerUntil = pages.operations + powerUntil
      return { pages, store, model }
    }
    const whole = prepared(1e9)
    const start = whole.pages.operations
    compacted(whole.pages, whole.store, 5)
    const operations = whole.pages.operations - start
    expect(operations).toBeGreaterThan(30)
    const every = process.env.DEEP !== '1' ? 4 : 1
    for (let at = 1; at <= operations; at += every) {
      const { pages, store, model } = prepared(at)
      compact(
        store,
        {
          pagesPerRoundMax: 5,
          checkpoint: done => {
            store.beginCheckpoint()
            store.finishCheckpoint(someMeta(3), done)
          },
        },
        () => {},
      )
      pages.settle()
      const next = pages.crashed(seededRandom(at))
      const again = mustOpenStore(next).store
      for (const [page, seed] of model) expect(readPage(next, again, page as never)).toEqual(content(seed))
      expect(verify(next, again).findings).toEqual([])
    }
  })

  it('pages move only while no checkpoint is running', () => {
    const { pages, store, ids } = storeWith(12)
    for (const page of ids.slice(0, 10)) store.free(page)
    checkpoint(pages, store, someMeta(2))
    const last = ids[11] as PageId
    const move = (): boolean | undefined => {
      let moved: boolean | undefined
      store.moveDown(last, result => {
        moved = result.ok && result.value
      })
      return moved
    }
    store.beginCheckpoint()
    expect(move()).toBe(false)
    let over = false
    store.finishCheckpoint(someMeta(3), () => {
      over = true
    })
    expect(over).toBe(true)
    expect(move()).toBe(true)
    expect(readPage(pages, store, last)).toEqual(content(last))
  })
})
