/** Watches that outlast errors, and changes of their source. */
import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect, it, vi } from 'vitest'
import { nodeClock } from '../../../platform/node/host.ts'
import { HarmonyError } from '../../../src/base/errors.ts'
import { RoutedSource } from '../../../src/hosting/sync/client/routed-source.ts'
import type { Cursor } from '../../../src/kv/ports/ports.ts'
import { ResumingCursor } from '../../../src/kv/ports/resuming-cursor.ts'
import { packBatches, unpackBatches } from '../../../src/kv/ports/watch-batches.ts'
import { follow } from '../../../src/kv/rows/follow.ts'

const busy = new HarmonyError('TIMEOUT', 'busy')

class ScriptedCursor implements Cursor {
  readonly version = '00000000000009'
  readonly flush = vi.fn()
  readonly close = vi.fn()
  commit: (version: number, resync?: boolean) => void = () => {}
  fail: (error: unknown) => void = () => {}

  next(): Promise<Uint8Array> {
    return new Promise((resolve, reject) => {
      this.commit = (version, resync = false) => resolve(packBatches([{ version, resync, ops: [] }]))
      this.fail = reject
    })
  }
}

function manualClock() {
  const timers = new Map<() => void, number>()
  const after = (ms: number, run: () => void) => {
    timers.set(run, ms)
    return () => void timers.delete(run)
  }
  /** Runs the timers that are set, and returns their delays. */
  const fire = async (): Promise<number[]> => {
    await nextTurn()
    const due = [...timers]
    timers.clear()
    for (const [run] of due) run()
    await nextTurn()
    return due.map(([, ms]) => ms)
  }
  return { ...nodeClock, after, fire }
}

function resuming(reopen: () => Promise<Cursor>) {
  const [first, clock] = [new ScriptedCursor(), manualClock()]
  const retryAfterMs = (error: unknown) => (error === busy ? 500 : undefined)
  const cursor = new ResumingCursor(first, { clock, reopen, isStale: () => false, retryAfterMs })
  return { first, clock, cursor, next: cursor.next() }
}

it('a pending call and its flush carry over to the next watch, and a permanent error ends it', async () => {
  const second = new ScriptedCursor()
  const { first, clock, cursor, next } = resuming(async () => second)
  cursor.flush()
  first.fail(busy)
  expect(await clock.fire()).toEqual([500])
  second.commit(10)
  expect(unpackBatches(await next)).toMatchObject([{ version: 10 }])
  const last = cursor.next()
  second.fail(new HarmonyError('FORBIDDEN', 'no'))
  await expect(last).rejects.toMatchObject({ code: 'FORBIDDEN' })
  for (const call of [first.close, second.flush, second.close]) expect(call).toHaveBeenCalledOnce()
})

it.each(['waiting', 'reopening'])('close leaves no call, timer or watch behind while %s', async state => {
  const second = new ScriptedCursor()
  let open = (): void => {}
  const { first, clock, cursor, next } = resuming(() => new Promise(resolve => (open = () => resolve(second))))
  first.fail(busy)
  await (state === 'waiting' ? nextTurn() : clock.fire())
  cursor.close()
  await expect(next).rejects.toMatchObject({ code: 'CLOSED' })
  open()
  expect(await clock.fire()).toEqual([])
  expect(second.close).toHaveBeenCalledTimes(state === 'waiting' ? 0 : 1)
})

it('each change of the source gives a resync, also while the watch starts', async () => {
  const [atHost, atReplica] = [new ScriptedCursor(), new ScriptedCursor()]
  const watch = async (): Promise<Cursor> => {
    replica.view = undefined
    throw new HarmonyError('CLOSED', 'the copy was replaced')
  }
  const replica: { view: object | undefined } = { view: { watches: { watch } } }
  const source = new RoutedSource({} as never, nodeClock, { watch: async () => atHost } as never, replica as never)
  const cursor = await source.watch({ ranges: [], since: undefined, timeoutMs: 1_000 })
  expect(unpackBatches(await cursor.next())).toMatchObject([{ version: 9, resync: true }])
  const next = cursor.next()
  replica.view = { watches: { watch: async () => atReplica } }
  source.reroute()
  atHost.commit(10)
  expect(unpackBatches(await next)).toMatchObject([{ version: 9, resync: true }])
  cursor.close()
  for (const { close } of [atHost, atReplica]) expect(close).toHaveBeenCalledOnce()
})

it('follow loads for each watch and resync, backs off, and closes each watch', async () => {
  const [cursor, clock, apply] = [new ScriptedCursor(), manualClock(), vi.fn()]
  const load = vi
    .fn(async () => {})
    .mockRejectedValueOnce(busy)
    .mockRejectedValueOnce(busy)
  const backoff = { minMs: 100, maxMs: 1_000 }
  const stop = follow({ clock, watch: async () => cursor }, { ranges: [], backoff, load, apply, onError() {} })
  expect([await clock.fire(), await clock.fire()]).toEqual([[100], [200]])
  for (const resync of [false, true]) {
    cursor.commit(10, resync)
    await nextTurn()
  }
  cursor.fail(busy)
  expect(await clock.fire()).toEqual([100])
  stop()
  cursor.commit(11)
  expect(await clock.fire()).toEqual([])
  expect([load, apply, cursor.close].map(({ mock }) => mock.calls.length)).toEqual([5, 1, 4])
})
