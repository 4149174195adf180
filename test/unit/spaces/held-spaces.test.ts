/** The steps of a prepared transaction across spaces, when one of them fails or is late. */

import { expect, it, vi } from 'vitest'
import { HarmonyError } from '../../../src/base/errors.ts'
import { clusterId, groupId, timestamp } from '../../../src/base/ids.ts'
import type { WriteResult } from '../../../src/engine/cluster/clients/write-request.ts'
import type { Spaces } from '../../../src/engine/cluster/spaces/spaces.ts'
import { versionOf } from '../../../src/engine/raft-group/versioned.ts'
import { decideAcrossIn, type HeldSpacesDeps, prepareAcrossIn } from '../../../src/kv/peer/writes/held-spaces.ts'

const part = { space: undefined, ops: [], checks: [], ranges: [] }
const cluster = () => clusterId('1'.repeat(32))
const write = { ...part, idempotencyKey: undefined, timeoutMs: 1000 }

it('a part without an answer is dropped, and the error says that nothing was prepared', async () => {
  const asked: string[] = []
  const spaces: Pick<Spaces, 'cluster' | 'writeIn'> = {
    cluster,
    writeIn: (_, { phase }, _timeoutMs, done) => {
      asked.push(phase?.type ?? '')
      done({ error: new HarmonyError('COMMIT_UNKNOWN', 'no answer came in time') })
    },
  }
  const deps = { spaces, clock: { now: () => 0 }, home: undefined } as unknown as HeldSpacesDeps
  const preparing = prepareAcrossIn(deps, write, [part], { id: 'x', holdMs: 1000 }, '7'.repeat(32))
  await expect(preparing).rejects.toMatchObject({ code: 'TIMEOUT', retryable: true, maybeCommitted: false })
  expect(asked).toEqual(['prepare', 'decide'])
})

it('the home prepares before a part can be dropped', async () => {
  let nowMs = 0
  const holds: number[] = []
  const done = { outcome: { type: 'committed', at: timestamp(1) } } as const
  const spaces: Pick<Spaces, 'cluster' | 'writeIn'> = {
    cluster,
    writeIn: (_, { phase }, timeoutMs, answer) => {
      if (phase?.type === 'prepare') holds.push(phase.partOf === undefined ? timeoutMs : phase.holdMs - nowMs)
      nowMs += 400
      answer(done)
    },
  }
  const deps = { spaces, clock: { now: () => nowMs }, home: undefined } as unknown as HeldSpacesDeps
  await prepareAcrossIn(deps, write, [part, part], { id: 'x', holdMs: 1000 }, '7'.repeat(32))
  expect(holds).toEqual([1000, 600, 200])
})

it('all steps of a decision share its time limit', async () => {
  let nowMs = 0
  const limits: number[] = []
  const after =
    <T extends readonly unknown[]>(...answer: T) =>
    (_: unknown, timeoutMs: number, done: (...answer: T) => void): void => {
      limits.push(timeoutMs)
      nowMs += 300
      done(...answer)
    }
  const parts = { id: '7'.repeat(32), others: [groupId(1)], keys: 1 }
  const prepared = { sinceMs: 0, write: { phase: { type: 'prepare', id: 'x', holdMs: 1000, parts } } }
  const deps = {
    clients: { held: after(prepared), write: after({ outcome: { type: 'committed', at: timestamp(1) } }) },
    // A space no longer has its part.
    spaces: { cluster, coordinatorDriver: { commit: after({ outcome: { type: 'unknown' } }, {}) }, writeIn: () => {} },
    clock: { now: () => nowMs },
    home: undefined,
  } as unknown as HeldSpacesDeps
  const deciding = decideAcrossIn(deps, { id: 'x', commit: true, timeoutMs: 1000 })
  await expect(deciding).rejects.toMatchObject({ code: 'CONFLICT' })
  expect(limits).toEqual([1000, 700, 400])
})

/** Each attempt to commit has this outcome in another space. The home gives `answers` in order. */
function depsWith(attempt: object, answers: WriteResult[]) {
  let nowMs = 0
  const parts = { id: '7'.repeat(32), others: [groupId(1)], keys: 1 }
  const prepared = { sinceMs: 0, write: { phase: { type: 'prepare', id: 'x', holdMs: 1000, parts } } }
  const answering = (answer: () => unknown) =>
    vi.fn((_: unknown, _timeoutMs: number, done: (answer: unknown) => void) => done(answer()))
  const [decide, dropPart] = [answering(() => answers.shift()), vi.fn()]
  const after = (ms: number, run: () => void): void => {
    nowMs += ms
    run()
  }
  const deps = {
    clients: { held: answering(() => prepared), write: decide },
    spaces: { cluster, coordinatorDriver: { commit: answering(() => ({ outcome: attempt })) }, writeIn: dropPart },
    clock: { now: () => nowMs, after },
  } as unknown as HeldSpacesDeps
  return { deps, decide, dropPart }
}

it('a commit whose part another client has committed returns that version', async () => {
  const at = timestamp(5)
  const { deps, decide } = depsWith({ type: 'unknown' }, [
    { error: new HarmonyError('CONFLICT', 'it was committed') },
    { outcome: { type: 'committed', at } },
  ])
  expect(await decideAcrossIn(deps, { id: 'x', commit: true, timeoutMs: 1000 })).toEqual({ version: versionOf(at) })
  expect(decide.mock.calls.map(([request]) => request)).toMatchObject([
    { phase: { decision: 'rolledBack' } },
    { phase: { decision: 'committed' } },
  ])
})

it.each(['NO_QUORUM', 'CONFLICT'] as const)('a rollback that fails with %s drops no part', async code => {
  const { deps, dropPart } = depsWith({}, [{ error: new HarmonyError(code, 'refused') }])
  await expect(decideAcrossIn(deps, { id: 'x', commit: false, timeoutMs: 1000 })).rejects.toMatchObject({ code })
  expect(dropPart).not.toHaveBeenCalled()
})

it('a commit in spaces that stay busy times out, and leaves the transaction prepared', async () => {
  const { deps, decide, dropPart } = depsWith({ type: 'held', by: 'y' }, [])
  await expect(decideAcrossIn(deps, { id: 'x', commit: true, timeoutMs: 90 })).rejects.toMatchObject({
    code: 'TIMEOUT',
    retryable: true,
  })
  expect([deps.clock.now(), decide.mock.calls, dropPart.mock.calls]).toEqual([90, [], []])
})
