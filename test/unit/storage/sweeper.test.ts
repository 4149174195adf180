import { describe, expect, it } from 'vitest'
import { groupId, index } from '../../../src/base/ids.ts'
import type { Change, View } from '../../../src/engine/storage/engine.ts'
import { MemoryEngine } from '../../../src/engine/storage/memory-engine.ts'
import { openPagedEngine } from '../../../src/engine/storage/open-paged-engine.ts'
import type { PagedEngine } from '../../../src/engine/storage/paged-engine.ts'
import { PartEngine } from '../../../src/engine/storage/parts.ts'
import { type KeyRange, type SharedTree, Sweeper } from '../../../src/engine/storage/shared-tree.ts'
import type { Done } from '../../../src/platform.ts'
import { entryOf, run } from './engine-kit.ts'
import { mustOpenStore, TestPages } from './store-kit.ts'

const bytesOf = (text: string): Uint8Array => Uint8Array.from(Buffer.from(text))

/** A tree in which each change takes a while. */
function slowTree(keys: readonly string[]): { engine: MemoryEngine; sweeper: Sweeper; finish(): void } {
  const engine = new MemoryEngine()
  const due: (() => void)[] = []
  let applied = 0
  const changes: Change[] = keys.map(key => ({ key: bytesOf(key), value: new Uint8Array(1) }))
  engine.update(
    () => ({ changes, result: undefined }),
    index(++applied),
    () => {},
  )
  const tree = {
    changeRows: (operation, _isLogged, done) =>
      void due.push(() =>
        engine.update(operation, index(++applied), changed =>
          done(changed.ok ? { ok: true, value: { result: changed.value, keys: 0, bytes: 0 } } : changed),
        ),
      ),
    whenIdle: next => next(),
    status: () => ({ pages: { pageBytes: 4096 } }),
  } as Partial<SharedTree> as SharedTree
  const after = (_ms: number, next: () => void): (() => void) => {
    due.push(next)
    return () => {}
  }
  const sweeper = new Sweeper(tree, { after })
  return {
    engine,
    sweeper,
    finish() {
      for (let next = due.shift(); next !== undefined; next = due.shift()) next()
    },
  }
}

function keysOf(view: View): string[] {
  const keys: string[] = []
  view.scan(undefined, undefined, false, row => {
    keys.push(Buffer.from(entryOf(row)[0]).toString())
    return true
  })
  return keys
}

const range = (letter: string): KeyRange => ({ from: bytesOf(letter), to: bytesOf(`${letter}~`) })

it('deletes every range, also those that a caller adds when an earlier one is gone', () => {
  const { engine, sweeper, finish } = slowTree(['a1', 'b1', 'c1', 'd1'])
  sweeper.delete(range('a'))
  sweeper.whenDeleted(range('a').from, () => {
    sweeper.delete(range('b'))
    sweeper.delete(range('c'))
  })
  finish()
  expect(run(engine, keysOf)).toEqual(['d1'])
})

it('deletes ranges that are added after it was stopped, whatever was due then', () => {
  const { engine, sweeper, finish } = slowTree(['a1', 'b1', 'c1'])
  sweeper.delete(range('a'))
  sweeper.stop()
  sweeper.delete(range('b'))
  finish()
  expect(run(engine, keysOf)).toEqual(['a1', 'c1'])
})

describe('a group whose number was in use before', () => {
  const ignore: Done = error => expect(error).toBeUndefined()

  function openStore(): { whole: PagedEngine; begin(): PartEngine; finish(): void } {
    const due: (() => void)[] = []
    const after = (_ms: number, next: () => void): (() => void) => {
      due.push(next)
      return () => {}
    }
    let whole: PagedEngine | undefined
    const pages = new TestPages({ pageBytes: 512 })
    openPagedEngine({ opened: mustOpenStore(pages), cacheBytes: 2 ** 16, clock: { now: () => 0, after } }, opened => {
      if (opened.ok) whole = opened.value
    })
    return {
      whole: whole!,
      begin: () => new PartEngine(groupId(1), whole!, whole!.share(), undefined),
      finish() {
        for (let next = due.shift(); next !== undefined; next = due.shift()) next()
      },
    }
  }

  function put(part: PartEngine, key: string): void {
    const change = { key: bytesOf(key), value: new Uint8Array(1) }
    part.update(
      () => ({ changes: [change], result: undefined }),
      index(part.applied + 1),
      () => {},
    )
  }

  function expectKeys(part: PartEngine, keys: readonly string[]): void {
    expect(run(part, keysOf)).toEqual(keys)
    expect(part.status().keys).toBe(keys.length)
  }

  it('keeps its rows if the peer has returned to a space that it had left', () => {
    const { begin, finish } = openStore()
    const before = begin()
    put(before, 'old')
    before.remove(ignore)
    const again = begin()
    put(again, 'new')
    finish()
    expectKeys(again, ['new'])
  })

  it('keeps its rows if the peer has joined another cluster', () => {
    const { whole, begin, finish } = openStore()
    const before = begin()
    put(before, 'old')
    before.remove(ignore)
    whole.reset()
    const next = begin()
    put(next, 'new')
    finish()
    expectKeys(next, ['new'])
  })
})
