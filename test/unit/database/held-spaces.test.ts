import { expect, it } from 'vitest'
import { HarmonyError } from '../../../src/base/errors.ts'
import { clusterId, groupId, timestamp } from '../../../src/base/ids.ts'
import type { Spaces } from '../../../src/cluster/spaces/spaces.ts'
import { decideAcrossIn, type HeldSpacesHost, prepareAcrossIn } from '../../../src/peer-core/held-spaces.ts'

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
  const host = { spaces, clock: { now: () => 0 }, home: undefined } as unknown as HeldSpacesHost
  const preparing = prepareAcrossIn(host, write, [part], { id: 'x', holdMs: 1000 }, '7'.repeat(32))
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
  const host = { spaces, clock: { now: () => nowMs }, home: undefined } as unknown as HeldSpacesHost
  await prepareAcrossIn(host, write, [part, part], { id: 'x', holdMs: 1000 }, '7'.repeat(32))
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
  const host = {
    clients: { held: after(prepared), write: after({ outcome: { type: 'committed', at: timestamp(1) } }) },
    // A space no longer has its part.
    spaces: { cluster, settlement: { commit: after({ outcome: { type: 'unknown' } }, {}) }, writeIn: () => {} },
    clock: { now: () => nowMs },
    home: undefined,
  } as unknown as HeldSpacesHost
  const deciding = decideAcrossIn(host, { id: 'x', commit: true, timeoutMs: 1000 })
  await expect(deciding).rejects.toMatchObject({ code: 'CONFLICT' })
  expect(limits).toEqual([1000, 700, 400])
})
