import { expect, it } from 'vitest'
import { HarmonyError } from '../../../src/base/errors.ts'
import { groupId } from '../../../src/base/ids.ts'
import type { Moment } from '../../../src/cluster/spaces/settlement.ts'
import type { CoreSnapshot } from '../../../src/core-ports/ports.ts'
import { type MomentHost, takeMoment } from '../../../src/peer-core/moment.ts'

it('a state that arrives after the moment has failed is released', async () => {
  const error = new HarmonyError('NO_QUORUM', 'a space has no majority')
  const released: string[] = []
  let arrive = (_: CoreSnapshot): void => {}
  const host = {
    clock: { now: () => 0 },
    spaces: {
      names: (_: number, done: (names: readonly Uint8Array[]) => void) => done([]),
      settlement: {
        freeze(_home: unknown, moment: Moment, _timeoutMs: number, done: (result: HarmonyError) => void) {
          moment.look(groupId(0), () => {})
          done(error)
        },
      },
    },
    snapshot: () => new Promise<CoreSnapshot>(resolve => (arrive = resolve)),
    release: (_: unknown, name: string) => released.push(name),
  } as unknown as MomentHost
  await expect(takeMoment(host, undefined, 1000)).rejects.toBe(error)
  arrive({ name: 'late', version: '1' })
  await new Promise(resolve => setTimeout(resolve, 0))
  expect(released).toEqual(['late'])
})
