/**
 * The data that a peer had before its merge, as a read-only snapshot. A merge drops the store and
 * downloads the room's data, and the user's screen must not go blank meanwhile (STAGE7).
 *
 * The rows are read from sorted pages in the merge's file. Memory holds the first and last key of
 * each page, and a few pages.
 */
import { compareBytes, keySuccessor } from '../../../base/bytes.ts'
import { index, timestamp } from '../../../base/ids.ts'
import { partitionPoint } from '../../../base/search.ts'
import type { Watching } from '../../../engine/cluster/clients/clients.ts'
import { StoredValues } from '../../../engine/raft-group/stored-values.ts'
import { versionOf } from '../../../engine/raft-group/versioned.ts'
import type { EngineSnapshot, Row, View } from '../../../engine/storage/engine.ts'
import type { Completion } from '../../../platform.ts'
import type { Item } from '../../merge/batch.ts'
import type { OwnState } from '../../merge/own-batches.ts'
import { EntryPacker } from '../../ports/entries.ts'
import { readFrom } from '../outcome.ts'
import { entriesOf, pageOf } from '../reads/page-read.ts'
import { FormerWatch, type WatchRoom } from './former-watch.ts'

export interface FormerPage {
  /** The page's offset in the file. */
  readonly at: number
  readonly first: Uint8Array
  readonly last: Uint8Array
}

type Loaded = Map<FormerPage, readonly Row[]>

const cachedPagesMax = 32
/**
 * The version of all former rows. No room writes a row this early, so neither a write's condition
 * nor a cache can mistake a former row for one of the room.
 */
const rowsAt = timestamp(1)

class CacheMiss {
  readonly page: FormerPage

  constructor(page: FormerPage) {
    this.page = page
  }
}

/** The former state of one space. */
export class FormerState implements EngineSnapshot {
  readonly applied = index(0)
  readonly version = versionOf(rowsAt)
  /** The id of the cluster whose data these are. */
  readonly cluster: string
  private readonly pages: readonly FormerPage[]
  private readonly load: (at: number) => Promise<readonly Item[]>
  private readonly cache: Loaded = new Map()
  /** Callbacks for the end of this state. Undefined once reads see the room. */
  onEnd: Set<() => void> | undefined = new Set()

  constructor(cluster: string, pages: readonly FormerPage[], load: (at: number) => Promise<readonly Item[]>) {
    this.cluster = cluster
    this.pages = pages
    this.load = load
  }

  status = () => 'past' as const
  peek = () => undefined
  release(): void {}

  read<T>(operation: (view: View) => T, done: Completion<T>): void {
    this.run(operation).then(
      value => done({ ok: true, value }),
      error => done({ ok: false, error }),
    )
  }

  watch(watchRoom: WatchRoom, forCaller: (room: Watching) => Watching): Watching {
    return new FormerWatch(this, watchRoom, forCaller)
  }

  /** Reads see the room from now on. */
  end(): void {
    const { onEnd = [] } = this
    this.onEnd = undefined
    this.cache.clear()
    for (const listener of onEnd) listener()
  }

  /** As in the engine, an operation starts again after each cache miss. */
  private async run<T>(operation: (view: View) => T): Promise<T> {
    const pinned: Loaded = new Map(this.cache)
    for (;;) {
      try {
        return operation(viewOf(this.pages, pinned))
      } catch (miss) {
        if (!(miss instanceof CacheMiss)) throw miss
        const rows = rowsOf(await this.load(miss.page.at))
        for (const loaded of [pinned, this.cache]) loaded.set(miss.page, rows)
        if (this.cache.size > cachedPagesMax) this.cache.delete(this.cache.keys().next().value!)
      }
    }
  }
}

/** Lets a merge read a former state like a store. It never changes, so its snapshot has no name. */
export function savedStateOf(name: Uint8Array, state: FormerState): OwnState {
  const packer = new EntryPacker()
  return {
    name,
    snapshot: { name: '', version: '' },
    core: {
      getMany: keys => readFrom(state, entriesOf(packer, keys)),
      scan: async request => ({ ...(await readFrom(state, pageOf(packer, request))), snapshot: '' }),
    },
  }
}

function rowsOf(items: readonly Item[]): Row[] {
  const stored = new StoredValues()
  return items.map(({ key, value: plain }) => {
    const value = stored.make(rowsAt, plain)
    return { key, keyBytes: key.length, value, valueFrom: 0, valueTo: value.length }
  })
}

function viewOf(pages: readonly FormerPage[], loaded: Loaded): View {
  const scan: View['scan'] = (from, to, reverse, visit) => {
    const within = <T>(all: readonly T[], firstOf: (one: T) => Uint8Array, lastOf = firstOf): T[] => {
      const start = from && partitionPoint(all, one => compareBytes(lastOf(one), from) < 0)
      const some = all.slice(start, to && partitionPoint(all, one => compareBytes(firstOf(one), to) < 0))
      return reverse ? some.reverse() : some
    }
    for (const page of within(pages, firstKeyOf, lastKeyOf)) {
      const rows = loaded.get(page)
      if (rows === undefined) throw new CacheMiss(page)
      if (!within(rows, row => row.key).every(visit)) return
    }
  }
  const find = (key: Uint8Array): Row | undefined => {
    let found: Row | undefined
    scan(key, keySuccessor(key), false, row => {
      found = row
      return false
    })
    return found
  }
  return { scan, find, get: key => find(key)?.value }
}

/** Returns a function that finds a row. For keys in their order, it loads each page once. */
export function finderIn(pages: readonly FormerPage[], load: (at: number) => Promise<readonly Item[]>) {
  let loaded: { readonly page: FormerPage; readonly items: readonly Item[] } | undefined
  return async (key: Uint8Array): Promise<Item | undefined> => {
    const page = pages[partitionPoint(pages, ({ last }) => compareBytes(last, key) < 0)]
    if (page === undefined) return undefined
    if (loaded?.page !== page) loaded = { page, items: await load(page.at) }
    return loaded.items.find(item => compareBytes(item.key, key) === 0)
  }
}

const firstKeyOf = ({ first }: FormerPage): Uint8Array => first
const lastKeyOf = ({ last }: FormerPage): Uint8Array => last
