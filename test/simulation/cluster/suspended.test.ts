/** A process that was suspended: for its clients no time has passed. */
import { describe, expect, it } from 'vitest'
import { simulate } from '../../../platform/simulation/entry.ts'
import { World } from '../../../platform/simulation/world.ts'
import { HarmonyError } from '../../../src/base/errors.ts'
import { encodeText } from '../../../src/base/text.ts'
import { writeOf } from '../../../tools/runs/client.ts'
import { type Host, hosts } from '../hosts/simulated-host.ts'

/** Starts a write and a read with a limit of 1.5 s, and suspends the process `afterMs` later. */
function suspended(host: Host, afterMs: number, forMs: number): unknown[] {
  const { world, process } = host
  const answers: unknown[] = []
  const add = (answer: unknown): void => void answers.push(answer instanceof HarmonyError ? answer.code : 'ok')
  const op = { type: 'put', key: encodeText('k'), value: encodeText('v') } as const
  host.peer.clients.write(writeOf([op]), 1500, result => add('error' in result ? result.error : 'ok'))
  host.peer.clients.read({ consistency: 'linearizable' }, 1500, view => view.get(op.key), add)
  world.run(afterMs)
  process.freeze()
  world.run(forMs)
  process.thaw()
  world.runUntil(() => answers.length === 2, 10_000)
  return answers
}

describe('a process that was suspended longer than the time limit of its calls', () => {
  it.each([0, 0.1, 0.5, 1, 2, 5])('finishes the calls of a solo database, suspended after %f ms', afterMs => {
    const [host] = hosts(new World(1), 1) as [Host]
    expect(host.put('before', '1')).toBe('ok')
    expect(suspended(host, afterMs, 60_000)).toEqual(['ok', 'ok'])
  })

  it('still has time limits afterwards', () => {
    const world = new World(2)
    const [a, b] = hosts(world, 2) as [Host, Host]
    expect(a.join()).toBeUndefined()
    expect(b.join()).toBeUndefined()
    const learner = a.status.raft.role === 'leader' ? b : a
    const leader = learner === a ? b : a
    leader.process.freeze()
    const codes = suspended(learner, 1, 5000)
    expect(codes).toEqual([expect.stringMatching(/NO_QUORUM|TIMEOUT|COMMIT_UNKNOWN/), expect.any(String)])
  })
})

it('a new peer that is suspended for minutes before it is admitted still joins', () => {
  const world = new World(3)
  const [old, next] = hosts(world, 2) as [Host, Host]
  expect(old.join()).toBeUndefined()
  next.startJoin()
  expect(world.runUntil(() => next.status.cluster === old.status.cluster, 20_000)).toBe(true)
  next.process.freeze()
  world.run(70_000)
  next.process.thaw()
  expect(world.runUntil(() => next.joinError !== 'pending', 20_000)).toBe(true)
  expect(next.joinError).toBeUndefined()
})

it('a peer alone is never without a quorum, however long its election takes', async () => {
  const cluster = simulate(1)
  const peer = cluster.peer('alone')
  await cluster.run((await peer.open()).space('notes').put('k', 1))
  peer.crash()
  const db = await peer.open()
  peer.slowSyncMs = 2000
  await cluster.run(db.space('notes').put('k', 2, { timeoutMs: 30_000 }))
  expect(await cluster.run(db.space('notes').get('k'))).toBe(2)
})
