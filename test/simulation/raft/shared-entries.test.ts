/** Callers that are answered together write again together: one log entry for all of them. */
import { expect, test } from 'vitest'
import { World } from '../../../platform/simulation/world.ts'
import { encodeText } from '../../../src/base/text.ts'
import { writeOf } from '../../../tools/runs/client.ts'
import { hosts } from '../hosts/simulated-host.ts'

const callers = 64
const rounds = 20

test('callers that write again a few microtasks after their answers share each entry', () => {
  const world = new World(1)
  const all = hosts(world, 3)
  for (const host of all) expect(host.join()).toBeUndefined()
  expect(all[0]!.put('x', '0')).toBe('ok')
  const leader = all.find(({ status }) => status.raft.role === 'leader')!
  const { clock } = leader.process.platform
  const { lastIndex } = leader.status.raft
  let left = callers
  const call = (caller: number, round: number): void => {
    if (round === rounds) return void left--
    const value = encodeText(`${round}`)
    const request = writeOf([{ type: 'put', key: encodeText(`k${caller}`), value }])
    leader.peer.clients.write(request, 10_000, result => {
      expect(result).not.toHaveProperty('error')
      // As many as promises take, and not the same for all.
      const next = (steps: number): void => clock.soon(() => (steps === 0 ? call(caller, round + 1) : next(steps - 1)))
      next(caller % 4)
    })
  }
  for (let caller = 0; caller < callers; caller++) call(caller, 0)
  expect(world.runUntil(() => left === 0, 60_000)).toBe(true)
  expect(leader.status.raft.lastIndex - lastIndex).toBe(rounds)
})
