/** Messages of a member that is broken, or that meet a bug here. */
import { expect, it, vi } from 'vitest'
import { World } from '../../../platform/simulation/world.ts'
import { groupId } from '../../../src/base/ids.ts'
import { Replica } from '../../../src/engine/raft-group/replica.ts'
import { counterKey, rowKey } from '../../../src/engine/raft-group/space-rows.ts'
import { type Command, encodeBody, type WriteOp } from '../../../src/engine/raft-group/state-machine/command.ts'
import { hosts } from '../hosts/simulated-host.ts'

const session = '7'.repeat(32)
const empty = new Uint8Array(0)
const value = Uint8Array.of(1)

const cases: Readonly<Record<string, WriteOp>> = {
  'an empty key': { type: 'put', key: empty, value },
  'a key that no engine takes': { type: 'put', key: new Uint8Array(70_000).fill(40), value },
  'the key of the note of a checkpoint': { type: 'put', key: Uint8Array.of(0), value },
  'the deletion of what other groups have': { type: 'delete', key: Uint8Array.of(2, 0, 0, 0, 1, 0) },
  'a space without a description': { type: 'put', key: rowKey(Uint8Array.of(40)), value: empty },
  'a counter of spaces that cannot be read': { type: 'put', key: counterKey, value: empty },
}

function three() {
  const world = new World(1)
  const all = hosts(world, 3)
  for (const host of all) expect(host.join()).toBeUndefined()
  const leader = all.find(host => host.status.raft.role === 'leader')!
  const other = all.find(host => host !== leader)!
  return { world, all, leader, other }
}

it('commands that no replica could execute are refused by the leader, which goes on', () => {
  const { world, leader, other } = three()
  const send = (command: Command): void => {
    const body = encodeBody(command)
    other.peer.links.send(leader.peer.id, { type: 'forward', group: groupId(0), session, serial: 1, body })
    world.run(500)
  }
  send({ type: 'openSession', session })
  for (const [name, op] of Object.entries(cases)) {
    const before = leader.status.raft.lastIndex
    const write = { serial: 1, idempotencyKey: undefined, checks: [], ranges: [], ops: [op], phase: undefined }
    send({ type: 'writes', session, floor: 1, writes: [write] })
    expect([name, leader.status.raft.lastIndex]).toEqual([name, before])
    expect([name, other.put('key', name)]).toEqual([name, 'ok'])
  }
})

it('an exception stops the peer, and not its process', () => {
  const { world, leader, other } = three()
  const asked = vi.spyOn(Replica.prototype, 'snapshotAsked').mockImplementation(() => {
    throw new Error('a bug')
  })
  other.peer.links.send(leader.peer.id, {
    type: 'snapshotAsk',
    group: groupId(0),
    ask: { snapshot: 0, after: undefined },
  })
  expect(world.runUntil(() => leader.told.length > 0, 5000)).toBe(true)
  asked.mockRestore()
  expect(leader.told).toEqual(['error STORAGE_LOST'])
  expect(other.put('key', 'value')).toBe('ok')
})
