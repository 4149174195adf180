/** Large messages that wait for room in the bulk lane. */
import { expect, it } from 'vitest'
import { BulkBacklog } from '../../../src/engine/cluster/network/bulk-backlog.ts'
import { idOf } from '../raft/model-node.ts'

const peer = idOf(1)

/** The lane takes `room` more messages. */
function lane() {
  const state = { room: 0, sent: [] as number[] }
  const backlog = new BulkBacklog((_, bytes) => {
    if (state.room === 0) return 'full'
    state.room--
    state.sent.push(bytes.length)
    return 'sent'
  })
  return { state, backlog }
}

it('keeps the order of messages while the lane is full', () => {
  const { state, backlog } = lane()
  for (const length of [1, 2, 3]) expect(backlog.send(peer, new Uint8Array(length))).toBe(true)
  state.room = 1
  backlog.send(peer, new Uint8Array(4))
  backlog.drained(peer)
  expect([state.sent, backlog.bytes]).toEqual([[1], 9])
  state.room = 9
  backlog.drained(peer)
  expect([state.sent, backlog.bytes]).toEqual([[1, 2, 3, 4], 0])
})

it('holds 64 MiB for a peer at most, and nothing once its link is gone', () => {
  const { backlog } = lane()
  const message = new Uint8Array(2 ** 20)
  const taken = Array.from({ length: 70 }, () => backlog.send(peer, message))
  expect(taken.lastIndexOf(true)).toBe(63)
  backlog.unlinked(peer)
  expect(backlog.bytes).toBe(0)
})
