/** One state of several spaces, when an attempt to take it fails. */
import { expect, it } from 'vitest'
import { HarmonyError } from '../../../src/base/errors.ts'
import { groupId } from '../../../src/base/ids.ts'
import type { Moment } from '../../../src/engine/cluster/spaces/coordinator-driver.ts'
import { type MomentDeps, takeMoment } from '../../../src/kv/peer/reads/moment.ts'
import type { CoreSnapshot } from '../../../src/kv/ports/ports.ts'
import { sleep } from '../../support/waiting.ts'

it('a state that arrives after the moment has failed is released', async () => {
  const error = new HarmonyError('NO_QUORUM', 'a space has no majority')
  const released: string[] = []
  let arrive = (_: CoreSnapshot): void => {}
  const deps = {
    clock: { now: () => 0 },
    spaces: {
      names: (_: number, done: (names: readonly Uint8Array[]) => void) => done([]),
      coordinatorDriver: {
        freeze(_home: unknown, moment: Moment, _timeoutMs: number, done: (result: HarmonyError) => void) {
          moment.look(groupId(0), () => {})
          done(error)
        },
      },
    },
    snapshot: () => new Promise<CoreSnapshot>(resolve => (arrive = resolve)),
    release: (_: unknown, name: string) => released.push(name),
  } as unknown as MomentDeps
  await expect(takeMoment(deps, undefined, 1000)).rejects.toBe(error)
  arrive({ name: 'late', version: '1' })
  await sleep(0)
  expect(released).toEqual(['late'])
})

/** Each attempt takes 400 ms, and a space is created during the first `disturbed` of them. */
function depsWith(disturbed: number) {
  let attempts = 0
  const held = new Set<string>()
  const deps = {
    clock: { now: () => attempts * 400 },
    spaces: {
      names: (_: number, done: (names: readonly Uint8Array[]) => void) =>
        done(Array.from({ length: Math.min(attempts, disturbed) }, (_, n) => Uint8Array.of(n))),
      coordinatorDriver: {
        freeze(_home: unknown, moment: Moment, _timeoutMs: number, done: (isDone: boolean) => void) {
          attempts++
          moment.look(groupId(0), done)
        },
      },
    },
    async snapshot() {
      const name = `attempt ${attempts}`
      held.add(name)
      return { name, version: '1' }
    },
    release: (_: unknown, name: string) => held.delete(name),
  } as unknown as MomentDeps
  return { deps, held }
}

it('a moment is taken again if a space was created meanwhile', async () => {
  const { deps, held } = depsWith(1)
  expect(await takeMoment(deps, [], 1000)).toMatchObject([{ state: { name: 'attempt 2' } }])
  expect([...held]).toEqual(['attempt 2'])
})

it('a moment that is always disturbed times out, and retains no state', async () => {
  const { deps, held } = depsWith(10)
  await expect(takeMoment(deps, [], 1000)).rejects.toMatchObject({ code: 'TIMEOUT', retryable: true })
  expect([...held]).toEqual([])
})

it('a moment fails with the error of its snapshot', async () => {
  const error = new HarmonyError('CORRUPT', 'a page is damaged')
  await expect(takeMoment({ ...depsWith(0).deps, snapshot: () => Promise.reject(error) }, [], 1000)).rejects.toBe(error)
})
