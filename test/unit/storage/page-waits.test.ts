/** Reads that begin in one turn, on storage that answers later. */
import { expect, it } from 'vitest'
import { index } from '../../../src/base/ids.ts'
import type { View } from '../../../src/engine/storage/engine.ts'
import { openPagedEngine } from '../../../src/engine/storage/open-paged-engine.ts'
import type { PagedEngine } from '../../../src/engine/storage/paged-engine.ts'
import type { Completion } from '../../../src/platform.ts'
import { mustOpenStore, TestPages } from './store-kit.ts'

const value = new Uint8Array(100)
/** More than a page has room for. */
const changes = Array.from({ length: 10 }, (_, i) => ({ key: Uint8Array.of(0x10, i), value }))
const { key } = changes.at(-1)!

/** An engine with nothing in memory. `settle` lets its storage answer. */
function coldEngine(): { readonly engine: PagedEngine; settle(): void } {
  const clock = {
    now: () => 0,
    after: (_ms: number, run: () => void) => {
      run()
      return () => {}
    },
  }
  const open = (pages: TestPages): PagedEngine => {
    let engine: PagedEngine | undefined
    const opened: Completion<PagedEngine> = result => {
      if (result.ok) engine = result.value
    }
    openPagedEngine({ opened: mustOpenStore(pages), cacheBytes: 2 ** 16, clock }, opened)
    pages.settle()
    return engine!
  }
  const pages = new TestPages({ later: true })
  const written = open(pages)
  written.update(
    () => ({ changes, result: undefined }),
    index(1),
    () => {},
  )
  written.checkpoint(
    Uint8Array.of(1),
    durable => durable(undefined),
    () => {},
  )
  pages.settle()
  const reopened = pages.reopened()
  return { engine: open(reopened), settle: () => reopened.settle() }
}

it('thousands that wait for one page all get their answers when it arrives', () => {
  const { engine, settle } = coldEngine()
  const reads = 10_000
  let answers = 0
  for (let i = 0; i < reads; i++) {
    engine.read(
      view => view.get(key),
      read => {
        if (read.ok && read.value?.length === value.length) answers++
      },
    )
  }
  settle()
  expect(answers).toBe(reads)
})

it('one that throws after its wait gets the error, and keeps no other waiting', () => {
  const { engine, settle } = coldEngine()
  const answers: unknown[] = []
  const failing = new RangeError('Array buffer allocation failed')
  const operations: ((view: View) => unknown)[] = [
    view => {
      view.get(key)
      throw failing
    },
    view => view.get(key)?.length,
  ]
  for (const operation of operations)
    engine.read(operation, read => answers.push(read.ok ? read.value : read.error.cause))
  settle()
  expect(answers).toEqual([failing, value.length])
})
