/**
 * A Directory in memory, which ends with the process: `storage: 'memory'` on every platform. Every
 * call completes before it returns. `sync` has nothing to wait for, because nothing survives the
 * process, so LOG2, LOG3, PAGE2 and DIR2 do not apply. A peer on it may run alone or as a learner,
 * but must never return as a voter: it has forgotten its votes.
 *
 * Appended pieces are kept as they were passed (PORT4), so an append copies nothing and a long log
 * is never moved.
 */

import { assert } from '../../src/base/assert.ts'
import { forEachBlock } from '../../src/base/bytes.ts'
import { HarmonyError } from '../../src/base/errors.ts'
import { partitionPoint } from '../../src/base/search.ts'
import {
  alreadyOpen,
  assertExtent,
  assertFileName,
  openWhenRemoved,
  readOutsideLog,
  wrongKind,
} from '../../src/base/storage-errors.ts'
import type { Completion, Directory, Done, LogFile, PageFile } from '../../src/platform.ts'

const sectorBytes = 512
const extentBytesMax = 1024 * 1024
/** Page files are stored in blocks of this size, so that they grow without being copied. */
const blockBytes = 64 * 1024

interface StoredLog {
  readonly kind: 'log'
  /** Adjacent, in order; the first holds `start`. */
  pieces: { readonly at: number; readonly bytes: Uint8Array }[]
  start: number
  end: number
}

interface StoredPages {
  readonly kind: 'pages'
  /** By block number; a missing block reads as zeros. */
  readonly blocks: Map<number, Uint8Array>
  bytes: number
}

type Stored = StoredLog | StoredPages

/** Files survive their own `close`, but not that of the directory. */
export function createMemoryDirectory(): Directory {
  const files = new Map<string, Stored>()
  const openFiles = new Map<string, { close(done: Done): void }>()
  let closed = false

  function open<F extends LogFile | PageFile, S extends Stored>(
    name: string,
    kind: S['kind'],
    make: () => S,
    wrap: (stored: S, onClosed: () => void, name: string) => F,
    done: Completion<F>,
  ): void {
    assertFileName(name)
    if (closed) return done({ ok: false, error: closedError('directory') })
    if (openFiles.has(name)) return done({ ok: false, error: alreadyOpen(name) })
    const stored = files.get(name) ?? make()
    if (stored.kind !== kind) return done({ ok: false, error: wrongKind(name, stored.kind) })
    files.set(name, stored)
    const file = wrap(stored as S, () => openFiles.delete(name), name)
    openFiles.set(name, file)
    done({ ok: true, value: file })
  }

  return {
    openLog(name, done) {
      open<LogFile, StoredLog>(name, 'log', () => ({ kind: 'log', pieces: [], start: 0, end: 0 }), memoryLog, done)
    },
    openPages(name, done) {
      open<PageFile, StoredPages>(
        name,
        'pages',
        () => ({ kind: 'pages', blocks: new Map(), bytes: 0 }),
        memoryPages,
        done,
      )
    },
    list(done) {
      done(closed ? { ok: false, error: closedError('directory') } : { ok: true, value: [...files.keys()].sort() })
    },
    remove(name, done) {
      if (closed) return done(closedError('directory'))
      if (openFiles.has(name)) return done(openWhenRemoved(name))
      files.delete(name)
      done(undefined)
    },
    close(done) {
      if (closed) return done(closedError('directory'))
      closed = true
      for (const file of [...openFiles.values()]) file.close(() => {})
      files.clear()
      done(undefined)
    },
  }
}

function memoryLog(stored: StoredLog, onClosed: () => void, name: string): LogFile {
  let closed = false
  return {
    get start() {
      return stored.start
    },
    get end() {
      return stored.end
    },
    append(bytes) {
      if (closed || bytes.length === 0) return
      stored.pieces.push({ at: stored.end, bytes })
      stored.end += bytes.length
    },
    sync(done) {
      done(closed ? closedError('log') : undefined)
    },
    read(offset, length, done) {
      if (closed) return done({ ok: false, error: closedError('log') })
      const refusal = readOutsideLog(name, stored, offset, length)
      if (refusal !== undefined) return done({ ok: false, error: refusal })
      done({ ok: true, value: readPieces(stored, offset, length) })
    },
    truncate(end) {
      assert(end >= stored.start && end <= stored.end, 'a log is cut between its start and its end')
      if (closed) return
      const { pieces } = stored
      while (pieces.length > 0 && pieces[pieces.length - 1]!.at >= end) pieces.pop()
      const last = pieces.pop()
      if (last !== undefined) pieces.push({ at: last.at, bytes: last.bytes.subarray(0, end - last.at) })
      stored.end = end
    },
    dropFront(offset) {
      assert(offset >= 0 && offset <= stored.end, 'a log loses no more than it has')
      if (closed || offset <= stored.start) return
      stored.pieces = stored.pieces.slice(offset === stored.end ? stored.pieces.length : pieceAt(stored, offset))
      stored.start = offset
    },
    rewrite() {},
    close(done) {
      if (closed) return done(closedError('log'))
      closed = true
      onClosed()
      done(undefined)
    },
  }
}

/** Index of the piece that holds this byte of the log. */
function pieceAt({ pieces }: StoredLog, offset: number): number {
  return Math.max(0, partitionPoint(pieces, ({ at }) => at <= offset) - 1)
}

function readPieces(stored: StoredLog, offset: number, length: number): Uint8Array {
  const result = new Uint8Array(length)
  let filled = 0
  for (let i = pieceAt(stored, offset); filled < length; i++) {
    const { at, bytes } = stored.pieces[i]!
    const from = offset + filled - at
    const part = bytes.subarray(from, from + length - filled)
    result.set(part, filled)
    filled += part.length
  }
  return result
}

function memoryPages(stored: StoredPages, onClosed: () => void): PageFile {
  let closed = false

  return {
    sectorBytes,
    extentBytesMax,
    pageBytesPreferred: 8192,
    copies: true,
    get bytes() {
      return stored.bytes
    },
    write(offset, bytes) {
      assertExtent(this, offset, bytes.length)
      if (closed) return
      forEachBlock(blockBytes, offset, bytes.length, (number, at, from, to) => {
        const block = stored.blocks.get(number) ?? new Uint8Array(blockBytes)
        stored.blocks.set(number, block)
        block.set(bytes.subarray(from, to), at)
      })
      stored.bytes = Math.max(stored.bytes, offset + bytes.length)
    },
    read(offset, length, done) {
      assertExtent(this, offset, length)
      if (closed) return done({ ok: false, error: closedError('page file') })
      const result = new Uint8Array(length)
      forEachBlock(blockBytes, offset, length, (number, at, from, to) => {
        const block = stored.blocks.get(number)
        if (block !== undefined) result.set(block.subarray(at, at + to - from), from)
      })
      done({ ok: true, value: result })
    },
    sync(done) {
      done(closed ? closedError('page file') : undefined)
    },
    truncate(bytes) {
      assert(bytes >= 0 && bytes % sectorBytes === 0, 'a page file is cut at a sector')
      if (closed || bytes >= stored.bytes) return
      for (const [number, block] of stored.blocks) {
        if (number * blockBytes >= bytes) stored.blocks.delete(number)
        else if ((number + 1) * blockBytes > bytes) block.fill(0, bytes - number * blockBytes)
      }
      stored.bytes = bytes
    },
    rewrite() {},
    close(done) {
      if (closed) return done(closedError('page file'))
      closed = true
      onClosed()
      done(undefined)
    },
  }
}

function closedError(what: string): HarmonyError {
  return new HarmonyError('CLOSED', `the ${what} was closed`)
}
