/**
 * Compares the tree with a sorted map: tiny pages, tiny pools, long keys, huge values, misses that
 * complete later, snapshots, reopening.
 */

import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { concatBytes, keySuccessor } from '../../../src/base/bytes.ts'
import { fnv1a } from '../../../src/base/fnv1a.ts'
import { type SeededRandom, seededRandom } from '../../../src/base/random.ts'
import { kindBranch, kindLeaf, pageHeaderBytes, slotBytes } from '../../../src/engine/storage/btree/page.ts'
import { TreeVerification } from '../../../src/engine/storage/btree/verify.ts'
import { BTree, type BTreeSnapshot } from '../../../src/engine/storage/btree.ts'
import type { BufferPool } from '../../../src/engine/storage/buffer-pool/buffer-pool.ts'
import type { PageId } from '../../../src/engine/storage/buffer-pool/page-source.ts'
import { type Change, type Counted, type LongValue, nothing, type Row } from '../../../src/engine/storage/engine.ts'
import { casesOf } from '../../support/seeds.ts'
import { apply, drive, entriesOf, hex, poolOf, unhex } from './btree-kit.ts'
import { entryOf } from './engine-kit.ts'
import { MemorySource } from './memory-source.ts'

type Model = Map<string, string>

interface World {
  source: MemorySource
  pool: BufferPool
  tree: BTree
  readonly model: Model
}

const sorted = (model: Model): [string, string][] => [...model].sort(([a], [b]) => (a < b ? -1 : a > b ? 1 : 0))

/** Keys of several kinds: dense, with long common prefixes, and longer than a page can hold. */
function makeKey(random: SeededRandom, style: number): Uint8Array {
  const dense = (): string => random.below(400).toString(16).padStart(4, '0')
  if (style === 0) return unhex(dense())
  if (style === 1) return unhex('ab'.repeat(random.pick([0, 1, 3, 60])) + dense())
  if (style === 2)
    return unhex('cd'.repeat(random.pick([90, 100, 104, 105, 130, 300])) + dense() + 'ef'.repeat(random.below(3)))
  return unhex(
    random.pick(['', '00', '61', '6100', '610000', '61000000', '6100000000', 'ff'.repeat(random.below(6)), dense()]),
  )
}

function makeValue(random: SeededRandom, huge: boolean): Uint8Array {
  const length =
    huge && random.chance(0.08) ? random.below(60_000) : random.chance(0.2) ? random.below(700) : random.below(40)
  const value = new Uint8Array(length).fill(random.below(256))
  for (let at = 0; at < length; at += 97) value[at] = at
  return value
}

/** The whole value, read in one of the ways that a visitor can choose. */
function wholeOf(long: LongValue, random: SeededRandom): Uint8Array {
  let first = new Uint8Array(0)
  const wanted = random.pick([0, 1, 13, 64])
  const none = long.read((bytes, from, to, length) => {
    const left = Math.min(length, wanted)
    expect(to - from).toBeGreaterThanOrEqual(left)
    first = bytes.slice(from, from + left)
    return nothing
  })
  if (first.length === 0) return long.read(() => 0)
  const rest = long.read(() => first.length)
  expect([none.length, rest.buffer.byteLength]).toEqual([0, rest.length])
  return concatBytes(first, rest)
}

function verify({ source, pool, tree, model }: World, kept = true): void {
  const verification = new TreeVerification(tree.core)
  const report = drive(tree, pool, source, () => verification.run())
  expect(report.problems).toEqual([])
  expect(report.keys).toBe(model.size)
  let bytes = 0
  for (const [key, value] of model) bytes += (key.length + value.length) / 2
  expect(report.bytes).toBe(bytes)
  const all = new Set<PageId>(report.pages)
  if (kept) {
    for (const page of tree.keptPages()) {
      expect(all.has(page)).toBe(false)
      all.add(page)
    }
    expect(tree.held.pages).toBe(all.size - report.pages.size)
  }
  expect([...source.allocated].sort()).toEqual([...all].sort())
  const hasLeftovers = (page: PageId): boolean => drive(tree, pool, source, () => leftoverBytes(tree, page)) > 0
  expect([...report.pages].filter(hasLeftovers)).toEqual([])
}

/** How many unused bytes of a leaf or branch are not zero. They would take space on disk. */
function leftoverBytes({ core: { pages, pool } }: BTree, page: PageId): number {
  const frame = pool.frameOf(page)
  const base = frame * pool.pageBytes
  if (pages.kind(base) !== kindLeaf && pages.kind(base) !== kindBranch) return 0
  const unused = pool.bytes(frame).slice(0, pool.pageBytes - pages.prefixBytes(base))
  unused.fill(0, 0, pageHeaderBytes + slotBytes * pages.count(base))
  for (let slot = 0; slot < pages.count(base); slot++) {
    const cell = pages.cell(base, slot)
    unused.fill(0, cell - base, cell - base + pages.cellBytes(base, cell))
  }
  return unused.filter(byte => byte !== 0).length
}

function scans({ source, pool, tree, model }: World, random: SeededRandom, style: number): void {
  const from = random.chance(0.3) ? undefined : makeKey(random, style)
  const to = random.chance(0.3) ? undefined : makeKey(random, style)
  const reverse = random.chance(0.5)
  const most = random.chance(0.5) ? 3 : 30
  const leavesLong = random.chance(0.5)
  const expected = sorted(model).filter(
    ([key]) => (from === undefined || key >= hex(from)) && (to === undefined || key < hex(to)),
  )
  if (reverse) expected.reverse()
  const found = drive(tree, pool, source, () => {
    const entries: [string, string][] = []
    const visit = (row: Row): boolean => {
      const [key, value] = entryOf(row)
      entries.push([hex(key), hex(row.long === undefined ? value : wholeOf(row.long, random))])
      return entries.length < most
    }
    tree.scan(from, to, reverse, visit, leavesLong)
    return entries
  })
  expect(found).toEqual(expected.slice(0, most))
}

/** Counts a range in several steps, which together must cover each entry once. */
function counts(
  { source, pool, tree }: World,
  reader: BTree | BTreeSnapshot,
  entries: readonly [string, string][],
  random: SeededRandom,
  style: number,
): void {
  const start = random.chance(0.3) ? unhex('') : makeKey(random, style)
  const to = makeKey(random, style)
  const left = entries.filter(([key]) => key >= hex(start) && key < hex(to))
  const least = random.between(1, 8)
  for (let from: Uint8Array | undefined = start; from !== undefined;) {
    const { count, last, seen } = drive(tree, pool, source, (): Counted & { seen: string[] } => {
      const seen: string[] = []
      const add = (view: DataView, at: number, end: number) =>
        seen.push(hex(new Uint8Array(view.buffer, view.byteOffset + at, end - at)))
      return { ...reader.count(from!, to, { least, most: 3 * least, values: { add } }), seen }
    })
    const covered = left.splice(0, count)
    expect([count, seen]).toEqual([covered.length, covered.map(([, value]) => value)])
    if (last !== undefined) expect([hex(last), count >= least]).toEqual([covered.at(-1)![0], true])
    from = last && keySuccessor(last)
  }
  expect(left).toEqual([])
}

function checkpoint(world: World, random: SeededRandom, style: number, huge: boolean): void {
  const { source, pool, tree, model } = world
  const before = new Map(model)
  const { root } = tree
  const reachable = (() => {
    const verification = new TreeVerification(tree.core)
    return drive(tree, pool, source, () => verification.run()).pages
  })()
  source.beginCheckpoint()
  let left = pool.beginCheckpoint()
  while (left > 0) {
    if (random.chance(0.5)) changeSome(world, random, style, huge)
    left = pool.writeSome(1 + random.below(4))
  }
  const reopenedSource = source.reopened(reachable)
  source.endCheckpoint()
  const reopenedPool = poolOf(reopenedSource, 24)
  const reopened = new BTree({ pool: reopenedPool, source: reopenedSource, root })
  const other: World = { source: reopenedSource, pool: reopenedPool, tree: reopened, model: before }
  verify(other, false)
  if (random.chance(0.5)) {
    model.clear()
    for (const [key, value] of before) model.set(key, value)
    Object.assign(world, other, { model })
  }
}

function changeSome(world: World, random: SeededRandom, style: number, huge: boolean): void {
  const changes: Change[] = []
  const { source, pool, tree, model } = world
  let keys = 0
  let bytes = 0
  const count = random.chance(0.1) ? 60 : random.between(1, 4)
  for (let i = 0; i < count; i++) {
    const existing = model.size > 0 && random.chance(0.5)
    const key = existing ? unhex(random.pick([...model.keys()])) : makeKey(random, style)
    const value = random.chance(deletes(world, random)) ? undefined : makeValue(random, huge)
    changes.push({ key, value })
    const old = model.get(hex(key))
    if (old !== undefined) {
      keys--
      bytes -= key.length + old.length / 2
    }
    if (value === undefined) model.delete(hex(key))
    else {
      model.set(hex(key), hex(value))
      keys++
      bytes += key.length + value.length
    }
  }
  expect(apply(tree, pool, source, changes)).toEqual({ keys, bytes })
}

/** Trees grow and shrink in turn. */
const deletes = ({ model }: World, random: SeededRandom): number =>
  model.size > 150 ? 0.8 : random.chance(0.5) ? 0.2 : 0.45

interface Shape {
  readonly seed: number
  readonly style: number
  readonly frames: number
  readonly eager: boolean
  readonly huge: boolean
  readonly pageBytes: number
}

const shapes = fc.record({
  seed: fc.nat(),
  style: fc.nat(3),
  frames: fc.constantFrom(24, 40, 400),
  eager: fc.boolean(),
  huge: fc.boolean(),
  pageBytes: fc.constantFrom(512, 512, 1024, 4096),
})

function simulate({ seed, style, frames, eager, huge, pageBytes }: Shape, steps: number): void {
  const random = seededRandom(seed)
  const source = new MemorySource(pageBytes)
  source.eager = eager
  const pool = poolOf(source, frames)
  const world: World = { source, pool, tree: new BTree({ pool, source, root: undefined }), model: new Map() }
  const snapshots: { snapshot: BTreeSnapshot; entries: [string, string][] }[] = []
  for (let step = 0; step < steps; step++) {
    const action = random.unit()
    if (action < 0.6) changeSome(world, random, style, huge)
    else if (action < 0.75) {
      const key =
        random.chance(0.7) && world.model.size > 0
          ? unhex(random.pick([...world.model.keys()]))
          : makeKey(random, style)
      const value = drive(world.tree, world.pool, world.source, () => world.tree.get(key))
      expect(value && hex(value)).toBe(world.model.get(hex(key)))
    } else if (action < 0.85) {
      scans(world, random, style)
      counts(world, world.tree, sorted(world.model), random, style)
    } else if (action < 0.9 && snapshots.length < 4) {
      snapshots.push({ snapshot: world.tree.snapshot(), entries: sorted(world.model) })
    } else if (action < 0.96 && snapshots.length > 0) {
      const at = random.below(snapshots.length)
      const { snapshot, entries } = snapshots[at]!
      counts(world, snapshot, entries, random, style)
      if (frames >= 400) {
        expect(drive(world.tree, world.pool, world.source, () => entriesOf(snapshot))).toEqual(entries)
        expect(
          drive(world.tree, world.pool, world.source, () => entriesOf(snapshot, undefined, undefined, true)),
        ).toEqual([...entries].reverse())
      } else {
        for (let i = 0; i < 8 && entries.length > 0; i++) {
          const [key, value] = random.pick(entries)
          const found = drive(world.tree, world.pool, world.source, () => snapshot.get(unhex(key)))
          expect(found && hex(found)).toBe(value)
        }
      }
      if (random.chance(0.6)) {
        snapshot.release()
        snapshots.splice(at, 1)
      }
    } else if (action > 0.98 && snapshots.length === 0) checkpoint(world, random, style, huge)
    if (step % 20 === 0) verify(world)
  }
  for (const { snapshot } of snapshots) snapshot.release()
  verify(world)
  expect([...world.tree.keptPages()]).toEqual([])
  apply(
    world.tree,
    world.pool,
    world.source,
    [...world.model.keys()].map(key => ({ key: unhex(key), value: undefined })),
  )
  world.model.clear()
  verify(world)
  expect(world.source.allocated.size).toBe(1)
}

describe('tree', () => {
  it('equals a sorted map through misses, snapshots, checkpoints and reopening, and leaks no page', async () => {
    await fc.assert(
      fc.property(shapes, shape => simulate(shape, 150)),
      { numRuns: casesOf(20, 1500) },
    )
  }, 600_000)

  it.each([
    ['ascending keys before others', (n: number) => n, 0.9],
    ['ascending keys in three ranges', (n: number) => (n % 3) * 2 ** 20 + n, 0.9],
    ['scattered keys', (n: number) => Math.imul(n * n + 1, 0x9e3779b1) >>> 1, 0.62],
  ])('fills its leaves with %s', (_, numberOf, share) => {
    const source = new MemorySource(4096)
    const tree = new BTree({ pool: poolOf(source, 512), source, root: undefined })
    const value = new Uint8Array(100)
    for (let n = 0; n < 10; n++) tree.set(Uint8Array.of(255, n), value)
    for (let n = 0; n < 6000; n++) {
      const key = new Uint8Array(4)
      new DataView(key.buffer).setUint32(0, numberOf(n))
      tree.set(key, value)
    }
    const report = new TreeVerification(tree.core).run()
    expect([report.problems, report.keys]).toEqual([[], 6010])
    const { pages, pool } = tree.core
    const leaves = [...report.pages].map(page => pool.frameOf(page) * 4096).filter(base => pages.level(base) === 0)
    const used = leaves.reduce((sum, base) => sum + pages.used(base), 0)
    expect(used / (leaves.length * pages.usable)).toBeGreaterThan(share)
  })

  it('tells keys with equal hashes apart that differ only in the shared prefix of a page', () => {
    const [one, other] = sameHash()
    const key = (prefix: Uint8Array, n: number) => concatBytes(prefix, Uint8Array.of(n))
    expect(fnv1a(key(one, 7))).toBe(fnv1a(key(other, 7)))
    const source = new MemorySource(512)
    const tree = new BTree({ pool: poolOf(source, 64), source, root: undefined })
    const [first, second, third] = [1, 2, 3].map(n => Uint8Array.of(n))
    for (let n = 0; n < 100; n++) {
      tree.set(key(one, n), first!)
      expect(tree.get(key(one, n))).toEqual(first)
      expect(tree.get(key(other, n))).toBe(undefined)
    }
    for (let n = 0; n < 100; n++) {
      expect(tree.get(key(one, n))).toEqual(first)
      expect(tree.set(key(other, n), second!)).toBe(undefined)
      expect([tree.get(key(one, n)), tree.get(key(other, n))]).toEqual([first, second])
      expect(tree.set(key(one, n), third!)).toBe(1)
      expect(tree.get(key(other, n))).toEqual(second)
    }
  })
})

/** Two keys with equal hashes, which stay equal with any common suffix. */
function sameHash(): [Uint8Array, Uint8Array] {
  const seen = new Map<number, Uint8Array>()
  for (let n = 0; ; n++) {
    const key = new Uint8Array(8).fill(1)
    new DataView(key.buffer).setUint32(4, Math.imul(n, 0x9e3779b1))
    const hash = fnv1a(key)
    const known = seen.get(hash)
    if (known !== undefined) return [known, key]
    seen.set(hash, key)
  }
}
