/** The states of `useDatabase`, and `useObjectUrl`, through Vue. `test/apps` has them in React. */
// @vitest-environment-options { "isolated": "integrations/opening-hook" }
import { resolveObjectURL } from 'node:buffer'
import { expect, it, onTestFinished, vi } from 'vitest'
import { effectScope, nextTick, shallowRef } from 'vue'
import { type Opener, openingOf } from '../../../integrations/bindings/opening.ts'
import { useDatabase, useObjectUrl } from '../../../integrations/bindings/vue.ts'
import { withDeletionEnd } from '../../../src/kv/database/deletion-end.ts'

interface Fake {
  readonly tell: Parameters<Opener<Fake>>[0]
  isClosed: boolean
  close(): Promise<void>
}

/** Each opening waits until the test settles it. */
function openings() {
  vi.useFakeTimers()
  onTestFinished(() => void vi.useRealTimers())
  const calls: { readonly db: Fake; succeed(): Promise<unknown>; fail(error: object): Promise<unknown> }[] = []
  const open: Opener<Fake> = tell =>
    new Promise((resolve, reject) => {
      const db: Fake = { tell, isClosed: false, close: async () => void Object.assign(db, { isClosed: true }) }
      calls.push({ db, succeed: () => pass(0, resolve(db)), fail: error => pass(0, reject(error)) })
    })
  return { calls, open }
}

const pass = (ms = 0, _after?: unknown) => vi.advanceTimersByTimeAsync(ms)

it('opens again for another key, and closes each database, also one that opens too late', async () => {
  const { calls, open } = openings()
  const user = shallowRef({ name: 'ada' })
  const scope = effectScope()
  const opening = scope.run(() => useDatabase(() => [user.value.name], open))!
  await pass()
  await calls[0]!.succeed()
  user.value = { name: 'ada' }
  await pass()
  expect(opening.value.db).toBe(calls[0]!.db)

  user.value = { name: 'bob' }
  await pass()
  expect([opening.value.state, calls.length]).toEqual(['opening', 1])
  await pass(100)
  expect([opening.value.state, calls[0]!.db.isClosed]).toEqual(['opening', true])
  scope.stop()
  await calls[1]!.succeed()
  expect([opening.value.state, calls[1]!.db.isClosed, calls.length]).toEqual(['opening', true, 2])
})

it('waits for a former opening and its close, but not for ever', async () => {
  const { calls, open } = openings()
  const { subscribe } = openingOf(open)
  let stop = subscribe(() => {})
  const remount = (ms: number) => {
    stop()
    stop = subscribe(() => {})
    return pass(ms)
  }
  await pass()
  await remount(2000)
  calls[0]!.db.close = () => new Promise(resolve => setTimeout(resolve, 2500))
  await calls[0]!.succeed()
  await pass(2000)
  expect(calls).toHaveLength(1)
  await pass(500)
  expect(calls).toHaveLength(2)
  await remount(3000)
  expect(calls).toHaveLength(3)
  await calls[1]!.succeed()
  expect(calls[1]!.db.isClosed).toBe(true)
})

it.each(['opens', 'waits to close', 'closes'])('goes on if its timers were dropped while it %s', async phase => {
  const { calls, open } = openings()
  const { subscribe } = openingOf(open)
  const stop = subscribe(() => {})
  await pass()
  if (phase !== 'opens') await calls[0]!.succeed()
  if (phase === 'closes') calls[0]!.db.close = () => new Promise(() => {})
  stop()
  await pass(phase === 'closes' ? 100 : 0)
  vi.clearAllTimers()
  subscribe(() => {})
  await pass(10_000)
  expect([calls.length, calls[0]!.db.isClosed]).toEqual([2, phase === 'waits to close'])
})

it('opens nothing for a component that has gone', async () => {
  const { calls, open } = openings()
  const { subscribe, current } = openingOf(open)
  const stop = subscribe(() => {})
  await pass()
  await calls[0]!.fail({ code: 'FORBIDDEN' })
  const failed = current()
  stop()
  if (failed.state === 'failed') failed.reopen()
  await pass(100)
  expect([failed.state, calls.length]).toEqual(['failed', 1])
})

it('opens once in strict mode, and tries again only after a retryable error', async () => {
  const { calls, open } = openings()
  const { subscribe, current } = openingOf(open)
  subscribe(() => {})()
  subscribe(() => {})
  await pass()
  expect(calls).toHaveLength(1)
  await calls[0]!.fail({ code: 'TIMEOUT', retryable: true })
  expect(current()).toMatchObject({ state: 'failed', error: { code: 'TIMEOUT' } })
  await pass(2000)
  await calls[1]!.fail({ code: 'FORBIDDEN', retryable: false })
  await pass(60_000)
  expect([current(), calls.length]).toMatchObject([{ error: { code: 'FORBIDDEN' } }, 2])
})

it('stays outdated or deleted, also if that is told while it opens, until it is opened again', async () => {
  const { calls, open } = openings()
  const { subscribe, current } = openingOf(open)
  subscribe(() => {})
  await pass()
  calls[0]!.db.tell({ type: 'deleted', message: '' })
  await calls[0]!.fail({ code: 'CLOSED' })
  const deleted = current()
  if (deleted.state !== 'deleted') throw new Error(`it is ${deleted.state}`)
  deleted.reopen()
  await pass()
  calls[1]!.db.tell({ type: 'outdated', collection: 'cards' })
  await calls[1]!.succeed()
  expect([current(), calls[1]!.db.isClosed]).toEqual([{ state: 'outdated' }, true])
})

it.each(['deleted', 'failed'])('says %s only when the deletion has ended', async state => {
  const { calls, open } = openings()
  const { subscribe, current } = openingOf(open)
  subscribe(() => {})
  await pass()
  await calls[0]!.succeed()
  const untilEnd = () => new Promise<void>((resolve, reject) => setTimeout(state === 'deleted' ? resolve : reject, 500))
  calls[0]!.db.tell(withDeletionEnd({ type: 'deleted', message: '' }, untilEnd))
  await pass(499)
  expect(current()).toEqual({ state: 'opening' })
  await pass(1)
  expect(current().state).toBe(state)
})

it('revokes the address of a Blob that is no longer shown', async () => {
  const blob = shallowRef<Blob | undefined>(new Blob(['one']))
  const scope = effectScope()
  const url = scope.run(() => useObjectUrl(blob))!
  const first = url.value!
  expect(resolveObjectURL(first)?.size).toBe(3)
  blob.value = new Blob(['other'])
  await nextTick()
  expect([resolveObjectURL(first), resolveObjectURL(url.value!)?.size]).toEqual([undefined, 5])
  scope.stop()
  expect(resolveObjectURL(url.value!)).toBeUndefined()
})
