/**
 * Walks every page of a tree and trusts nothing. It checks the layout of each page, the order of
 * keys and separators, depth, sibling links, overflow chains, and that no page is reached twice. It
 * reports the pages that it reached, so that the store can find leaks. The tree must not change
 * meanwhile.
 *
 * `run` throws the pool's `PageMiss` and continues from there when it is called again; no frames
 * are pinned in between. Damage does not end the walk: it is reported, and unreadable pages are
 * skipped.
 */
import { compareBytes } from '../../../base/bytes.ts'
import { type HarmonyError, isHarmonyError } from '../../../base/errors.ts'
import { hexEncode } from '../../../base/hex.ts'
import type { PageId } from '../buffer-pool/page-source.ts'
import { kindData, kindIndex, ReadMemo } from './overflow.ts'
import { hintOf, kindBranch, kindLeaf, pageHeaderBytes, slotBytes } from './page.ts'
import { levelsMax, type TreeCore } from './tree-core.ts'

export interface TreeReport {
  readonly keys: number
  /** The size of keys and values. */
  readonly bytes: number
  readonly levels: number
  /** All pages that were reached. */
  readonly pages: ReadonlySet<PageId>
  /** Empty if the tree is valid. At most `problemsMax`. */
  readonly problems: readonly string[]
}

const problemsMax = 1000

/** A tree to check instead of the current one: a run of the history (`storage/mvcc/`). */
export interface OtherTree {
  readonly root: PageId
  /** Overflow chains that belong to it, besides those of its own cells. */
  readonly chains: readonly { readonly first: PageId; readonly total: number }[]
  /** What is wrong with a row whose value is value[from, to), if anything. */
  readonly rowProblem?: (key: Uint8Array, value: Uint8Array, from: number, to: number) => string | undefined
}

interface NodeTask {
  readonly kind: 'node'
  readonly page: PageId
  /** The expected level; undefined for the root, which may have any. */
  readonly level: number | undefined
  readonly low: Uint8Array | undefined
  readonly high: Uint8Array | undefined
}
interface ChainTask {
  readonly kind: 'chain'
  page: PageId
  readonly owner: PageId
  /** Bytes still expected. */
  left: number
  /** The data pages of the current index page that are still to be checked, the next one last. */
  ids: PageId[]
  readonly single: boolean
}

export class TreeVerification {
  private readonly core: TreeCore
  private readonly tasks: (NodeTask | ChainTask)[]
  private readonly pages = new Set<PageId>()
  private readonly problems: string[] = []
  private readonly memo = new ReadMemo()
  private keys = 0
  private bytes = 0
  private levels = 0
  private lastLeaf = 0 as PageId
  private lastRight = 0 as PageId

  private readonly rowProblem: OtherTree['rowProblem']

  constructor(core: TreeCore, { root, chains, rowProblem }: OtherTree = { root: core.root, chains: [] }) {
    this.core = core
    this.rowProblem = rowProblem
    this.tasks = []
    for (const { first, total } of chains) this.chain(first, first, total)
    this.tasks.push({ kind: 'node', page: root, level: undefined, low: undefined, high: undefined })
  }

  /** @throws PageMiss */
  run(): TreeReport {
    const { core, tasks } = this
    core.chains.memo = this.memo
    try {
      for (let task = tasks.at(-1); task !== undefined; task = tasks.at(-1)) {
        try {
          this.step(task)
        } catch (error) {
          if (error === core.pool.miss) throw error
          if (tasks.at(-1) === task) tasks.pop()
          if (isHarmonyError(error)) this.report(task.page, (error as HarmonyError).message)
          else if (error instanceof RangeError) this.report(task.page, 'an offset in it leads nowhere')
          else throw error
        }
      }
    } finally {
      core.chains.memo = undefined
    }
    if (this.lastLeaf !== 0 && this.lastRight !== 0) this.report(this.lastLeaf, 'the last leaf has one after it')
    const { keys, bytes, levels, pages, problems } = this
    return { keys, bytes, levels, pages, problems }
  }

  private report(page: PageId, problem: string): void {
    if (this.problems.length < problemsMax) this.problems.push(`page ${page}: ${problem}`)
  }

  private step(task: NodeTask | ChainTask): void {
    if (task.kind === 'chain') return this.stepChain(task)
    const { core, tasks } = this
    const { pages, pool } = core
    if (this.pages.has(task.page)) {
      tasks.pop()
      return this.report(task.page, 'it is reached twice')
    }
    const frame = core.node(task.page)
    const base = frame * pages.pageBytes
    pool.pin(frame)
    try {
      const problem = this.layout(base)
      if (problem !== undefined) {
        tasks.pop()
        this.pages.add(task.page)
        return this.report(task.page, problem)
      }
      // Read everything that can miss before counting anything.
      const keys: Uint8Array[] = []
      for (let slot = 0; slot < pages.count(base); slot++) keys.push(core.keyAt(base, slot))
      tasks.pop()
      this.pages.add(task.page)
      this.memo.rests.clear()
      this.order(task, keys)
      if (task.level !== undefined && pages.level(base) !== task.level) this.report(task.page, 'it is on another level')
      if (task.level === undefined) this.levels = pages.level(base) + 1
      if (pages.kind(base) === kindLeaf) this.leaf(task, base, keys)
      else this.branch(task, base, keys)
    } finally {
      pool.unpin(frame)
    }
  }

  private order(task: NodeTask, keys: readonly Uint8Array[]): void {
    for (let i = 0; i < keys.length; i++) {
      const key = keys[i]!
      const at = hexEncode(key, 0, Math.min(16, key.length))
      if (i > 0 && compareBytes(keys[i - 1]!, key) >= 0) this.report(task.page, `key ${at}… is out of order`)
      if (task.low !== undefined && compareBytes(key, task.low) < 0) this.report(task.page, `key ${at}… belongs before`)
      if (task.high !== undefined && compareBytes(key, task.high) >= 0)
        this.report(task.page, `key ${at}… belongs after`)
    }
  }

  private leaf(task: NodeTask, base: number, keys: readonly Uint8Array[]): void {
    const { pages } = this.core
    if (pages.level(base) !== 0) this.report(task.page, 'a leaf has level 0')
    if (pages.left(base) !== this.lastLeaf) this.report(task.page, 'its link to the leaf before is wrong')
    if (this.lastLeaf !== 0 && this.lastRight !== task.page)
      this.report(this.lastLeaf, 'its link to the next leaf is wrong')
    this.lastLeaf = task.page
    this.lastRight = pages.right(base)
    for (let slot = 0; slot < keys.length; slot++) {
      const cell = pages.cell(base, slot)
      this.keys++
      this.bytes += keys[slot]!.length + pages.valueBytes(cell)
      if (pages.isLong(cell))
        this.chain(task.page, pages.chain(cell), pages.restBytes(base, cell) + pages.valueBytes(cell))
      else if (this.rowProblem !== undefined) {
        const at = pages.inlineValue(cell)
        const problem = this.rowProblem(keys[slot]!, pages.bytes, at, at + pages.valueBytes(cell))
        if (problem !== undefined) this.report(task.page, problem)
      }
    }
  }

  private branch(task: NodeTask, base: number, keys: readonly Uint8Array[]): void {
    const { pages } = this.core
    const level = pages.level(base) - 1
    if (level < 0 || level >= levelsMax) return this.report(task.page, 'a branch has a level above 0')
    if (task.level === undefined && keys.length === 0) this.report(task.page, 'the root has a single child')
    // Depth first, from the left: the last task is the next.
    for (let position = keys.length - 1; position >= -1; position--) {
      this.tasks.push({
        kind: 'node',
        page: pages.child(base, position),
        level,
        low: position < 0 ? task.low : keys[position],
        high: position + 1 < keys.length ? keys[position + 1] : task.high,
      })
    }
    for (let slot = 0; slot < keys.length; slot++) {
      const cell = pages.cell(base, slot)
      if (pages.isLong(cell)) this.chain(task.page, pages.chain(cell), pages.restBytes(base, cell))
    }
  }

  private chain(owner: PageId, first: PageId, left: number): void {
    this.tasks.push({ kind: 'chain', page: first, owner, left, ids: [], single: left <= this.core.chains.dataBytes })
  }

  private stepChain(task: ChainTask): void {
    const { core, tasks } = this
    const { chains, pages, pool } = core
    const data = task.single ? task.page : task.ids.at(-1)
    if (data === undefined) {
      if (task.left === 0 || task.page === 0) {
        tasks.pop()
        if (task.left !== 0 || task.page !== 0) this.report(task.owner, 'an overflow chain has another length')
        return
      }
      const ids = chains.idsOf(task.page)
      const next = chains.nextOf(task.page)
      this.reach(task.page)
      task.ids = ids.reverse()
      task.page = next
      return
    }
    const base = pool.frameOf(data) * pages.pageBytes
    if (pages.kind(base) !== kindData) {
      tasks.pop()
      const what = pages.kind(base) === kindIndex ? 'an index' : 'something else'
      return this.report(data, `it should be overflow data and is ${what}`)
    }
    const length = pages.view.getUint32(base + 4, true)
    const expected = Math.min(task.left, chains.dataBytes)
    if (length !== expected) this.report(data, 'it holds another number of overflow bytes')
    this.reach(data)
    task.left -= expected
    task.ids.pop()
    if (task.single) tasks.pop()
  }

  private reach(page: PageId): void {
    if (this.pages.has(page)) this.report(page, 'it is reached twice')
    this.pages.add(page)
  }

  /** Returns the problem with the page itself, if any. */
  private layout(base: number): string | undefined {
    const { pages } = this.core
    const { pageBytes } = pages
    const count = pages.count(base)
    const slotsEnd = pageHeaderBytes + slotBytes * count
    const heap = pages.heap(base)
    const prefix = pages.prefixBytes(base)
    if (pages.kind(base) === kindBranch && pages.left(base) === 0) return 'it has no first child'
    if (prefix > pages.keyInlineMax || heap > pageBytes - prefix || slotsEnd > heap) return 'its parts overlap'
    const cells: [number, number][] = []
    for (let slot = 0; slot < count; slot++) {
      const cell = pages.cell(base, slot)
      const from = cell - base
      if (from < heap || from + 2 > pageBytes) return `the cell of slot ${slot} is outside`
      const length = pages.cellBytes(base, cell)
      if (from + length > pageBytes - prefix) return `the cell of slot ${slot} is too long`
      const local = pages.localBytes(base, cell)
      if (local > pages.keyInlineMax) return `the key of slot ${slot} is too long`
      if (pages.isLong(cell) && pages.restBytes(base, cell) > 0 && local !== pages.keyInlineMax) {
        return `the key of slot ${slot} is cut at the wrong place`
      }
      const suffix = cell + 2 + pages.fixedBytes(base, pages.isLong(cell))
      const hint = hintOf(pages.bytes, suffix, suffix + local - prefix) >>> 0
      if (pages.view.getUint32(base + pageHeaderBytes + slotBytes * slot, true) !== hint)
        return `the hint of slot ${slot} is wrong`
      cells.push([from, length])
    }
    cells.sort((a, b) => a[0] - b[0])
    let live = 0
    for (let i = 0; i < cells.length; i++) {
      live += cells[i]![1]
      if (i > 0 && cells[i - 1]![0] + cells[i - 1]![1] > cells[i]![0]) return 'two cells overlap'
    }
    if (live + pages.dead(base) !== pageBytes - prefix - heap) return 'its count of dead bytes is wrong'
    return undefined
  }
}
