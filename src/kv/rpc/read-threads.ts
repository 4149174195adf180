/**
 * Reader threads, both ends: `createReadThreads` sends requests, and `serveReads` answers them in
 * the thread from the shared page cache. The core passes its read barrier first, so a thread only
 * needs to know which log index its state must have reached.
 *
 * Calls go to the thread with the fewest pending calls. They are declined if all threads are busy.
 * A dead thread declines its pending calls and gets no more.
 */

import type { SharedPool } from '../../engine/storage/buffer-pool/pool-memory.ts'
import { SharedTreeReader } from '../../engine/storage/threads/shared-reader.ts'
import { entriesOf, type Page, pageOf } from '../peer/reads/page-read.ts'
import type { ReadThreads } from '../peer/reads/read-threads.ts'
import { EntryPacker, ownEntries, type PackedEntries } from '../ports/entries.ts'
import { packKeys, unpackKeys } from '../ports/pack.ts'
import type { PeekedRange } from '../ports/ports.ts'

export type ReadOrder =
  | { readonly id: number; readonly kind: 'getMany'; readonly keys: Uint8Array; readonly applied: number }
  | { readonly id: number; readonly kind: 'page'; readonly request: PeekedRange; readonly applied: number }

/** `entries` is undefined if the call was declined. */
export interface ReadReply {
  readonly id: number
  readonly entries: PackedEntries | undefined
  readonly done: boolean
}

/** One thread, created by the platform. */
export interface ReadThread {
  post(order: ReadOrder): void
  /**
   * Called once, before the first `post`. `onGone` reports that the thread has ended or failed to
   * start.
   */
  listen(onReply: (reply: ReadReply) => void, onGone: () => void): void
  end(): void
}

const pendingMax = 64
/** Limit for the reader's optimistic attempts, which take a few milliseconds at most. */
const attemptsMax = 24

interface Lane {
  readonly thread: ReadThread
  readonly pending: Map<number, (reply: ReadReply | undefined) => void>
  gone: boolean
}

export function createReadThreads(threads: readonly ReadThread[]): ReadThreads {
  const counts = { answered: 0, declined: 0 }
  let nextId = 1
  const lanes = threads.map(thread => {
    const lane: Lane = { thread, pending: new Map(), gone: false }
    const onGone = (): void => {
      lane.gone = true
      for (const settle of lane.pending.values()) settle(undefined)
      lane.pending.clear()
    }
    thread.listen(reply => {
      const settle = lane.pending.get(reply.id)
      lane.pending.delete(reply.id)
      settle?.(reply)
    }, onGone)
    return { lane, onGone }
  })

  const ask = async (order: (id: number) => ReadOrder): Promise<Page | undefined> => {
    let least: Lane | undefined
    for (const { lane } of lanes) {
      if (!lane.gone && (least === undefined || lane.pending.size < least.pending.size)) least = lane
    }
    const lane = least
    let reply: ReadReply | undefined
    if (lane !== undefined && lane.pending.size < pendingMax) {
      const id = nextId++
      reply = await new Promise<ReadReply | undefined>(resolve => {
        lane.pending.set(id, resolve)
        lane.thread.post(order(id))
      })
    }
    const entries = reply?.entries
    counts[entries === undefined ? 'declined' : 'answered']++
    return entries === undefined ? undefined : { entries, done: reply?.done === true }
  }

  return {
    threads: threads.length,
    counts,
    async getMany(keys, applied) {
      const packed = packKeys(keys)
      const reply = await ask(id => ({ id, kind: 'getMany', keys: packed, applied }))
      return reply?.entries
    },
    page: (request, applied) => ask(id => ({ id, kind: 'page', request, applied })),
    close() {
      for (const { lane, onGone } of lanes) {
        onGone()
        lane.thread.end()
      }
    },
  }
}

/**
 * Runs in the thread and answers one request at a time. Each reply has a buffer of its own, so that
 * it can be transferred.
 */
export function serveReads(
  pool: SharedPool,
  slot: number,
  reply: (reply: ReadReply) => void,
): (order: ReadOrder) => void {
  const reader = new SharedTreeReader(pool, { attemptsMax, maySleep: true, slot })
  const packer = new EntryPacker()
  const answer = (order: ReadOrder): Page | undefined => {
    if (order.kind === 'getMany') {
      const read = reader.read(entriesOf(packer, unpackKeys(order.keys)), order.applied)
      return read.state === 'read' ? { entries: ownEntries(read.value), done: true } : undefined
    }
    const read = reader.read(pageOf(packer, order.request), order.applied)
    if (read.state !== 'read' || read.applied !== order.applied) return undefined
    return { entries: ownEntries(read.value.entries), done: read.value.done }
  }
  return order => {
    const { id } = order
    let page: Page | undefined
    try {
      page = answer(order)
    } catch {
      // Decline on damage: the core then reads the page itself and reports the error.
    }
    reply({ id, entries: page?.entries, done: page?.done === true })
  }
}
