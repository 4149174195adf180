import { expect, it } from 'vitest'
import { timestamp } from '../../../src/base/ids.ts'
import type { Spaces } from '../../../src/engine/cluster/spaces/spaces.ts'
import { commitAcrossIn } from '../../../src/kv/peer/writes/across-spaces.ts'

it('a commit has the time that is left after its spaces were created', async () => {
  let nowMs = 0
  const limits: number[] = []
  const spaces = {
    cluster: () => '',
    clientClock: { now: () => nowMs },
    directory: { find: () => undefined },
    clientsOf: () => ({
      ensure(timeoutMs: number, done: (group: object) => void) {
        limits.push(timeoutMs)
        nowMs += 600
        done({ id: 1 })
      },
    }),
    coordinatorDriver: {
      commit(_: unknown, timeoutMs: number, done: (result: object, part: object) => void) {
        limits.push(timeoutMs)
        done({ outcome: { type: 'committed', at: timestamp(1) } }, {})
      },
    },
  } as unknown as Spaces
  const part = { space: undefined, ops: [], checks: [], ranges: [] }
  const key = Uint8Array.of(40)
  const other = { ...part, space: key, ops: [{ type: 'delete', key } as const] }
  await commitAcrossIn(spaces, { home: part, others: [other], idempotencyKey: undefined, timeoutMs: 1000 })
  expect(limits).toEqual([1000, 400])
})
