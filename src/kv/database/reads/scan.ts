/**
 * A scan: async iteration over one state, in pages. The cursor is the position after the last
 * returned entry. Later scans can continue from it, including those of other handles of this peer.
 *
 * The cursor `''` means "from the start" and "finished". A caller who has received a full page, or
 * has left the iteration, cannot know that the range has ended, and passes the cursor on. So that
 * caller gets a real cursor, which leads to an empty page (`behindRange`).
 *
 * Cursor: base64url of
 *   u8 format (1) | text snapshot | bytes key (encoded, the last one returned) | u32 FNV-1a
 * The hash covers everything before it, then a byte for the direction, then both ends of the range
 * (bool, bytes), so damaged cursors and cursors of other ranges or directions are refused. FNV
 * needs no tables, which keeps the page's bundle small.
 */

import type { AbortSignalLike, Entry, Scan } from '../../../api/types.ts'
import { assert } from '../../../base/assert.ts'
import { base64UrlDecode, base64UrlEncode } from '../../../base/base64.ts'
import { ByteReader, ByteWriter } from '../../../base/byte-codec.ts'
import type { ByteRange } from '../../../base/bytes.ts'
import type { HarmonyError } from '../../../base/errors.ts'
import { fnv1a } from '../../../base/fnv1a.ts'
import { isEmptyRange } from '../../encoding/range.ts'
import { aborted, invalid } from '../../options/options.ts'
import { EntryReader, mayShare, ownEntries } from '../../ports/entries.ts'
import type { CorePage, CoreScan } from '../../ports/ports.ts'
import { Handle } from '../handle.ts'

/**
 * The entries in one page. Iterating over pages costs a tenth of an async generator over single
 * entries, and decoding one of this size takes much less than a frame.
 */
export const pageEntries = 256
const cursorFormat = 1
const cursorLengthMax = 8192

export interface ScanRequest {
  readonly range: ByteRange
  readonly limit: number
  readonly signal: AbortSignalLike | undefined
  readonly cursor: string
  /** The options that stay the same for every page. */
  readonly core: Omit<CoreScan, 'from' | 'to' | 'limit' | 'continuation'>
}

export interface ScanSource<V> {
  /** Asks for pages with long values apart, which `decode` expects. */
  readonly apart?: boolean | undefined
  /** Validates the arguments when an iteration starts. @throws HarmonyError */
  prepare(): ScanRequest
  page(request: CoreScan, signal: AbortSignalLike | undefined): CorePage | Promise<CorePage>
  /** Decodes the reader's current entry. `shared`: small byte arrays may be views of the page. */
  decode(reader: EntryReader, shared: boolean): Entry<V>
  /** Undefined while the database is open. */
  closed(): HarmonyError | undefined
}

type Position = CoreScan['continuation']

/** The position after the last entry of a range. It needs no snapshot, and no key is empty. */
const behindRange = { snapshot: '', after: new Uint8Array() }

export class PagedScan<V> extends Handle implements Scan<V> {
  private readonly source: ScanSource<V>
  private place: () => string

  constructor(source: ScanSource<V>, cursor: string) {
    super()
    this.source = source
    this.place = () => cursor
  }

  /** Continues after the last returned entry. It is '' once the scan has run out of entries. */
  get cursor(): string {
    return this.place()
  }

  /** Returns all remaining entries, up to `limit`. */
  async toArray(): Promise<Entry<V>[]> {
    const { source } = this
    const entries: Entry<V>[] = []
    const pages = new Pages(source, false)
    this.place = () => pages.request.cursor
    while (pages.more) {
      const asked = pages.ask()
      const page = asked instanceof Promise ? await asked : asked
      const { entries: packed, snapshot, done } = page
      const shared = mayShare(packed)
      const reader = pages.take({ entries: shared ? ownEntries(packed) : packed, snapshot, done })
      pages.assertNotEnded()
      while (reader.next()) entries.push(source.decode(reader, shared))
      const here = pages.advance(reader)
      if (here !== undefined) this.place = here
    }
    if (pages.hasRunOut) this.place = () => ''
    return entries
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Entry<V>, undefined, undefined> {
    const { source } = this
    const pages = new Pages(source, true)
    this.place = () => pages.request.cursor
    while (pages.more) {
      const asked = pages.ask()
      const page = asked instanceof Promise ? await asked : asked
      const reader = pages.take(page)
      for (let left = page.entries.count; left > 0; left--) {
        reader.next()
        pages.assertNotEnded()
        const decoded = source.decode(reader, false)
        this.place = pages.advance(reader)!
        yield decoded
      }
    }
    if (pages.hasRunOut) this.place = () => ''
    return undefined
  }
}

/** The pages and the position of one iteration. */
class Pages<V> {
  readonly request: ScanRequest
  /** The range has no further entries. */
  private done: boolean
  private readonly source: ScanSource<V>
  private readonly stepwise: boolean
  private position: Position
  private left: number
  private page: CorePage | undefined

  /** @param stepwise The caller gets one entry after the other, and may stop after any. */
  constructor(source: ScanSource<V>, stepwise: boolean) {
    this.source = source
    this.stepwise = stepwise
    this.request = source.prepare()
    this.position = decodeCursor(this.request)
    this.done = isEmptyRange(this.request.range) || this.position?.after.length === 0
    this.left = this.request.limit
  }

  get more(): boolean {
    return this.left > 0 && !this.done
  }

  /** The range has ended before the limit. */
  get hasRunOut(): boolean {
    return this.left > 0 && this.done
  }

  ask(): CorePage | Promise<CorePage> {
    assert(this.more, 'a scan asks for no page after its end')
    const { position } = this
    const { range, signal, core } = this.request
    const { consistency, maxStalenessMs, timeoutMs, snapshot, reverse, keysOnly } = core
    const { from, to } = range
    const limit = Math.min(this.left, pageEntries)
    const last = this.left <= pageEntries
    const resumes = this.page === undefined && position !== undefined
    const { stepwise } = this
    // Fields are written out because a spread costs as much as reading ten entries.
    return this.source.page(
      {
        consistency,
        maxStalenessMs,
        timeoutMs,
        snapshot,
        mayFallBack: core.mayFallBack,
        reverse,
        keysOnly,
        from,
        to,
        limit,
        continuation: position,
        resumes,
        last,
        stepwise,
        apart: this.source.apart,
      },
      signal,
    )
  }

  take(page: CorePage): EntryReader {
    this.page = page
    this.done = page.done
    this.left -= page.entries.count
    assert(page.done || page.entries.count > 0, 'a page without entries is the last one')
    return new EntryReader(page.entries)
  }

  /**
   * Marks the reader's current entry as returned. The result builds the cursor after it; undefined
   * if the page is empty.
   */
  advance(reader: EntryReader): (() => string) | undefined {
    const { request, page } = this
    if (page === undefined || page.entries.count === 0) return undefined
    const { snapshot } = page
    // Copied, so that the position does not retain the page's buffer.
    const here = !reader.finished ? undefined : page.done ? behindRange : { snapshot, after: reader.key() }
    if (here !== undefined) this.position = here
    const { bytes, keyFrom, keyTo } = reader
    return () => encodeCursor(here ?? { snapshot, after: bytes.slice(keyFrom, keyTo) }, request)
  }

  /** @throws CLOSED, ABORTED */
  assertNotEnded(): void {
    const end = this.source.closed()
    if (end !== undefined) throw end
    const { signal } = this.request
    if (signal?.aborted === true) throw aborted(signal, false)
  }
}

function encodeCursor(position: NonNullable<Position>, request: ScanRequest): string {
  const writer = new ByteWriter(64)
  writer.u8(cursorFormat).text(position.snapshot).bytes(position.after)
  writer.u32(cursorHash(writer.peek(), request))
  return base64UrlEncode(writer.finish())
}

/** @throws VALIDATION */
function decodeCursor(request: ScanRequest): Position {
  const { cursor } = request
  if (cursor === '') return undefined
  const bytes = cursor.length <= cursorLengthMax ? base64UrlDecode(cursor) : undefined
  if (bytes !== undefined && bytes.length > 4) {
    const body = bytes.subarray(0, bytes.length - 4)
    const reader = new ByteReader(bytes)
    const format = reader.u8()
    const position = { snapshot: reader.text(), after: reader.bytes().slice() }
    const hash = reader.u32()
    if (reader.done() && format === cursorFormat && hash === cursorHash(body, request)) return position
  }
  throw invalid('cursor must come from a scan of the same range in the same direction')
}

function cursorHash(body: Uint8Array, { range, core }: ScanRequest): number {
  const writer = new ByteWriter(64).raw(body).bool(core.reverse)
  for (const bound of [range.from, range.to]) {
    writer.bool(bound !== undefined)
    if (bound !== undefined) writer.bytes(bound)
  }
  return fnv1a(writer.peek())
}
