/**
 * Runs operations over pages. An operation that needs a page which is not in memory throws the
 * pool's miss, and runs again from its start when the page has been loaded. The pages it has waited
 * for stay pinned until it ends, so that operations cannot evict each other's pages forever. The
 * number of operations that wait for pages at a time is limited so that their pins fit into a
 * quarter of the frames; others queue.
 *
 * While the tree is between two states (`midway`), only its change runs, and reads are parked.
 * So a waiting operation is in one of three places: `active` (loading pages), `queue` (waiting for
 * its turn to load) or `parked`.
 */
import { HarmonyError, isHarmonyError } from '../../base/errors.ts'
import { SerialWindow } from '../../base/serial-window.ts'
import type { Completion } from '../../platform.ts'
import type { ReadMemo } from './btree/overflow.ts'
import type { BTree } from './btree.ts'
import type { BufferPool } from './buffer-pool/buffer-pool.ts'
import type { PageId } from './buffer-pool/page-source.ts'

interface Wait {
  /** Runs the operation and completes it if it reaches its end. False: it met `pool.miss`. */
  attempt(): boolean
  fail(error: HarmonyError): void
  /** The operation must wait while this is true. */
  isMidway(): boolean
  page: PageId
  memo: ReadMemo
  readonly pins: number[]
  misses: number
}

interface Parked {
  run(): void
  fail(error: HarmonyError): void
}

const waitsMax = 32
const never = (): boolean => false

/** Wraps a bug or a lack of memory. After a wait, no caller is on the stack to catch it. */
const failedLate = (cause: unknown): HarmonyError =>
  new HarmonyError('STORAGE_LOST', `an operation on the data failed: ${String(cause)}`, { cause })

export class PageWaits {
  private readonly pool: BufferPool
  private tree: BTree
  private readonly isMidway: () => boolean
  private readonly activeMax: number
  private readonly pinsMax: number
  private readonly missesMax: number
  private readonly active = new Set<Wait>()
  /** Operations that met a miss and wait for their turn to load pages. */
  private readonly queue = new SerialWindow<Wait>()
  private lastQueued = 0
  private starting = false
  /** Operations that wait until the tree is no longer midway. */
  private parked: Parked[] = []
  private closed: HarmonyError | undefined

  constructor(pool: BufferPool, tree: BTree, isMidway: () => boolean) {
    this.pool = pool
    this.tree = tree
    this.isMidway = isMidway
    this.activeMax = Math.min(waitsMax, Math.max(1, pool.frames >>> 4))
    this.pinsMax = Math.max(2, Math.floor(pool.frames / 4 / this.activeMax))
    // Far more than any operation that fits needs: one that gets this far keeps evicting its own
    // pages.
    this.missesMax = 10_000 + 64 * pool.frames
  }

  read<T>(operation: () => T, done: Completion<T>, isMidway = this.isMidway): void {
    if (!isMidway()) return this.run(operation, done, isMidway)
    this.park({ run: () => this.read(operation, done, isMidway), fail: error => done({ ok: false, error }) })
  }

  /** Runs at once, before all queued operations. One at a time. */
  write<T>(operation: () => T, done: Completion<T>): void {
    this.run(operation, done, undefined)
  }

  /** The tree is no longer midway. */
  resume(): void {
    if (this.parked.length === 0) return
    const { parked } = this
    this.parked = []
    for (const { run } of parked) run()
  }

  /** Parked operations, present and future, fail with `error`: the tree will stay midway. */
  close(error: HarmonyError): void {
    this.closed ??= error
    const { parked } = this
    this.parked = []
    for (const one of parked) one.fail(error)
  }

  private park(one: Parked): void {
    if (this.closed === undefined) this.parked.push(one)
    else one.fail(this.closed)
  }

  /** A new tree replaces the old one: waiting operations run over the new one. */
  restart(tree: BTree): void {
    for (const wait of [...this.active, ...this.queue]) {
      this.tree.closeMemo(wait.memo)
      wait.memo = tree.openMemo()
    }
    this.tree = tree
    this.resume()
  }

  /** @param isMidway Undefined: the operation changes the tree. */
  private run<T>(operation: () => T, done: Completion<T>, isMidway: (() => boolean) | undefined): void {
    let value: T
    try {
      value = operation()
    } catch (error) {
      if (error === this.pool.miss) return this.wait(operation, done, isMidway)
      if (isHarmonyError(error)) return done({ ok: false, error })
      throw error
    }
    done({ ok: true, value })
  }

  private wait<T>(operation: () => T, done: Completion<T>, isMidway: (() => boolean) | undefined): void {
    const { pool } = this
    const writing = isMidway === undefined
    const wait: Wait = {
      isMidway: isMidway ?? never,
      page: pool.miss.page,
      memo: this.tree.openMemo(),
      pins: [],
      misses: 1,
      attempt: () => {
        let value: T
        try {
          value = this.tree.within(wait.memo, operation)
        } catch (error) {
          if (error === pool.miss) return false
          this.end(wait)
          done({ ok: false, error: isHarmonyError(error) ? error : failedLate(error) })
          return true
        }
        this.end(wait)
        done({ ok: true, value })
        return true
      },
      fail: error => {
        this.end(wait)
        done({ ok: false, error })
      },
    }
    if (!writing && this.active.size >= this.activeMax) this.queue.add(++this.lastQueued, wait)
    else {
      this.active.add(wait)
      this.load(wait)
    }
  }

  /** Loads missing pages until one does not complete at once. */
  private load(wait: Wait): void {
    let looping = true
    let again = true
    while (again) {
      again = false
      const { page } = wait
      this.pool.load(page, error => {
        if (error !== undefined) return wait.fail(error)
        const frame = this.pool.find(page)
        if (frame !== -1) this.pin(wait, frame)
        this.go(wait, () => {
          if (looping) again = true
          else this.load(wait)
        })
      })
    }
    looping = false
  }

  /** Runs the operation again. If it misses another page, calls `loadNext`. */
  private go(wait: Wait, loadNext: () => void): void {
    if (wait.isMidway()) {
      return this.park({ run: () => this.go(wait, () => this.load(wait)), fail: error => wait.fail(error) })
    }
    if (wait.attempt()) return
    wait.page = this.pool.miss.page
    if (++wait.misses < this.missesMax) return loadNext()
    const message = `an operation needs more pages than the ${this.pool.frames} of the cache: read less at a time, or open the database with a larger cacheBytes`
    wait.fail(new HarmonyError('TOO_LARGE', message))
  }

  /** An operation that exceeds its share of pins gives up the older half of them. */
  private pin(wait: Wait, frame: number): void {
    this.pool.pin(frame)
    wait.pins.push(frame)
    if (wait.pins.length <= this.pinsMax) return
    for (const old of wait.pins.splice(0, (wait.pins.length + 1) >>> 1)) this.pool.unpin(old)
  }

  private end(wait: Wait): void {
    for (const frame of wait.pins) this.pool.unpin(frame)
    wait.pins.length = 0
    this.tree.closeMemo(wait.memo)
    if (this.active.delete(wait)) this.startQueued()
  }

  /**
   * Never re-entered: one page may be all that thousands of operations wait for, and each of them
   * then ends at once.
   */
  private startQueued(): void {
    if (this.starting) return
    this.starting = true
    try {
      while (this.active.size < this.activeMax) {
        const { firstSerial } = this.queue
        if (firstSerial === undefined) return
        const next = this.queue.get(firstSerial) as Wait
        this.queue.delete(firstSerial)
        this.active.add(next)
        // Its page may no longer exist.
        this.go(next, () => this.load(next))
      }
    } finally {
      this.starting = false
    }
  }
}
