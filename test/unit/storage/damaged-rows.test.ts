/** The deletion of rows, and of long values, meets a damaged page. */
import { describe, expect, it, vi } from 'vitest'
import { HarmonyError } from '../../../src/base/errors.ts'
import { groupId, index } from '../../../src/base/ids.ts'
import { kindIndex } from '../../../src/engine/storage/btree/overflow.ts'
import { BTree } from '../../../src/engine/storage/btree.ts'
import { BufferPool } from '../../../src/engine/storage/buffer-pool/buffer-pool.ts'
import type { GroupEngine } from '../../../src/engine/storage/engine.ts'
import { openPagedEngine } from '../../../src/engine/storage/open-paged-engine.ts'
import type { PagedEngine } from '../../../src/engine/storage/paged-engine.ts'
import { PartEngine } from '../../../src/engine/storage/parts.ts'
import { entriesOf } from './btree-kit.ts'
import { MemorySource } from './memory-source.ts'
import { mustOpenStore, TestPages } from './store-kit.ts'

const rows = 400

/** Two spaces, of which the first does not fit into the cache. The second one has a single row. */
function twoSpaces() {
  const due: (() => void)[] = []
  const after = (_ms: number, next: () => void): (() => void) => {
    due.push(next)
    return () => {}
  }
  const pages = new TestPages({ pageBytes: 512 })
  const found: PagedEngine[] = []
  openPagedEngine({ opened: mustOpenStore(pages), cacheBytes: 0, clock: { now: () => 0, after } }, opened => {
    if (opened.ok) found.push(opened.value)
  })
  const whole = found[0]!
  const [large, small] = [1, 2].map(id => new PartEngine(groupId(id), whole, whole.share(), undefined))
  const put = (part: GroupEngine, n: number): void =>
    part.update(
      () => ({ changes: [{ key: Uint8Array.of(n >>> 8, n & 0xff), value: new Uint8Array(40) }], result: undefined }),
      index(part.applied + 1),
      written => expect(written.ok).toBe(true),
    )
  for (let n = 0; n < rows; n++) put(large!, n)
  put(small!, 0)
  const finish = (): void => {
    for (let next = due.shift(); next !== undefined; next = due.shift()) next()
  }
  /** The page that is read after `count` others is damaged. */
  const damage = (count: number): void => {
    const read = pages.read.bind(pages)
    let left = count
    pages.read = (offset, length, done) => {
      if (left-- === 0) done({ ok: true, value: new Uint8Array(length) })
      else read(offset, length, done)
    }
  }
  return { pages, whole, large: large!, small: small!, finish, damage }
}

describe.each([1, 2, 3, 5, 8, 13, 21, 34])('after %i whole pages', count => {
  it('a state that has to wait for the deletion fails with CORRUPT', () => {
    const { large, finish, damage } = twoSpaces()
    const codes: (string | undefined)[] = []
    // As when two snapshots from other peers follow each other.
    const replace = (): void => {
      large.reset(true)
      large.load([{ key: Uint8Array.of(1), value: new Uint8Array(1) }], error => codes.push(error?.code))
      finish()
      large.update(
        () => ({ changes: [], result: undefined }),
        index(large.applied + 1),
        ended => codes.push(ended.ok ? undefined : ended.error.code),
      )
    }
    damage(count)
    replace()
    replace()
    expect(codes).toEqual([undefined, undefined, 'CORRUPT', 'CORRUPT'])
  })

  it('other spaces are still read', () => {
    const { whole, large, small, finish, damage } = twoSpaces()
    damage(count)
    large.remove(() => {})
    finish()
    expect(whole.refusal).toMatchObject({ code: 'CORRUPT' })
    const found: unknown[] = []
    small.read(
      view => view.get(Uint8Array.of(0, 0)),
      read => found.push(read),
    )
    expect(found).toEqual([{ ok: true, value: new Uint8Array(40) }])
  })
})

it('the long values of a space are deleted without being read', () => {
  const { pages, large, small, finish } = twoSpaces()
  for (const [part, bytes] of [
    [small, 50_000],
    [large, 10_000],
  ] as const) {
    const changes = [{ key: Uint8Array.of(255), value: new Uint8Array(bytes) }]
    part.update(
      () => ({ changes, result: undefined }),
      index(part.applied + 1),
      written => expect(written.ok).toBe(true),
    )
  }
  const read = pages.read.bind(pages)
  let reads = 0
  pages.read = (...call) => {
    reads++
    read(...call)
  }
  small.remove(() => {})
  finish()
  expect(reads).toBeLessThan(20)
})

it('rows with long values are deleted several at a time, as others are', () => {
  const { whole, small, finish } = twoSpaces()
  const changes = Array.from({ length: 60 }, (_, n) => ({ key: Uint8Array.of(1, n), value: new Uint8Array(200) }))
  small.update(
    () => ({ changes, result: undefined }),
    index(small.applied + 1),
    written => expect(written.ok).toBe(true),
  )
  const slices = vi.spyOn(whole, 'changeRows')
  small.remove(() => {})
  finish()
  expect(slices.mock.calls.length).toBeLessThan(20)
})

it('a long value with a damaged list of its pages can be replaced and deleted', () => {
  const source = new MemorySource(512)
  const pool = new BufferPool({ source, frames: 16 })
  const tree = new BTree({ pool, source, root: undefined })
  const write = (key: number, value: Uint8Array | undefined): void =>
    void tree.batch([{ key: Uint8Array.of(key), value }]).run()
  for (const key of [1, 2, 3]) write(key, new Uint8Array(10_000))
  const read = source.read.bind(source)
  source.read = (page, into, done) =>
    read(page, into, error =>
      done(into[0] === kindIndex ? new HarmonyError('CORRUPT', `page ${page} is damaged`) : error),
    )
  expect(() => tree.get(Uint8Array.of(1))).toThrow(/damaged/)
  write(1, Uint8Array.of(7))
  write(2, undefined)
  expect(entriesOf(tree, undefined, Uint8Array.of(3))).toEqual([['01', '07']])
  expect([...tree.keptPages()]).toEqual([])
})
