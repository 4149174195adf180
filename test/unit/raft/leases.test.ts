/**
 * What a leader may conclude from a read round, and the voters' promise that this depends on.
 * `src/engine/raft-group/lease.ts` derives the lease from it.
 */
import { describe, expect, test } from 'vitest'
import { index, term } from '../../../src/base/ids.ts'
import { Group } from './group.ts'
import { idOf } from './model-node.ts'

describe('leases', () => {
  test('pitfall 15: a restarted voter withholds its vote until any lease that it may have confirmed is over', () => {
    const group = new Group({ voters: [1, 2, 3] })
    group.elect(1)
    group.cut(1)
    // 2 crashes and forgets that it heard a leader a moment ago.
    group.node(2).restart()
    group.tick(2, 9)
    group.tick(3, 13)
    group.settle()
    expect(group.status(3).role).toBe('preCandidate')
    group.tick(2)
    group.tick(3, 13)
    group.settle()
    expect(group.status(3).role).toBe('leader')
    group.propose(3, 'x')
    group.settle()
    // The old leader still believes that it leads, but a read needs a majority, which it does not
    // get.
    expect(group.status(1).role).toBe('leader')
    group.node(1).raft.readIndex(1)
    group.tick(1, 9)
    expect(group.reads.get(1)).toEqual([])
    group.tick(1)
    expect(group.reads.get(1)).toEqual([{ context: 1, index: undefined }])
  })

  test("pitfall 15: a later term does not end a voter's promise either", () => {
    const group = new Group({ voters: [1, 2, 3] })
    group.elect(1)
    group.cut(1)
    // A late answer from a former candidate.
    const answer = { type: 'readIndexReply', from: idOf(3), to: idOf(2), context: 1, index: index(0) } as const
    group.receive({ ...answer, term: term(5) })
    expect(group.status(2)).toMatchObject({ term: 5, leader: undefined })
    group.tick(2, 9)
    group.receive({
      type: 'vote',
      from: idOf(3),
      to: idOf(2),
      term: term(6),
      lastIndex: index(9),
      lastTerm: term(5),
      transfer: false,
    })
    expect(group.status(2).term).toBe(5)
  })

  test('pitfall 15: nor does the vote request of a candidate whose term this voter has entered meanwhile', () => {
    const group = new Group({ voters: [1, 2, 3], leases: true })
    group.elect(1)
    group.cut(1)
    group.tick(2, 10)
    // 3 would win. Its disk is slow, so its vote requests leave late.
    group.tick(3, 13)
    group.settleUntil(() => group.status(3).role === 'candidate')
    const [request] = group.take(({ type, to }) => type === 'vote' && to === idOf(2))
    // 2 hears its leader again, which gets a lease from that.
    group.heal()
    group.tick(1)
    for (const type of ['heartbeat', 'heartbeatReply'])
      for (const message of group.take(one => one.type === type && one.from !== idOf(3) && one.to !== idOf(3)))
        group.receive(message)
    expect(group.node(1).raft.leaseRound).toBeGreaterThan(0)
    // The candidate's answer to a question that 2 asked before.
    const { term: of } = request!
    group.receive({ type: 'preVoteReply', from: idOf(3), to: idOf(2), term: of, granted: false })
    group.cut(1)
    group.receive(request!)
    group.settle()
    expect(group.status(2)).toMatchObject({ term: of, vote: undefined })
    expect(group.status(3).role).not.toBe('leader')
    group.tick(2, 10)
    group.tick(3, 20)
    group.settle()
    expect(group.status(3).role).toBe('leader')
  })

  test('a lease needs a round confirmed by a majority of the current configuration, and no transfer in this term', () => {
    const group = new Group({ voters: [1, 2, 3], leases: true })
    group.elect(1)
    const { raft } = group.node(1)
    expect(raft.leaseRound).toBe(0)
    group.tick(1)
    const [toTwo, toThree] = group.take(({ type }) => type === 'heartbeat')
    expect(toTwo).toMatchObject({ to: idOf(2), context: 1 })
    expect(raft.leaseRound).toBe(0)
    group.receive(toTwo!)
    group.settle()
    expect(raft.leaseRound).toBe(1)
    expect(group.change(1, [1, 3])).toBe('ok')
    // 2 is no longer a voter, and 3 has not heard of any round yet.
    expect(raft.leaseRound).toBe(0)
    group.receive(toThree!)
    group.tick(1)
    group.settle()
    expect(raft.leaseRound).toBe(2)
    // The chosen peer may campaign as soon as it gets the request (pitfall 9).
    raft.transferLeadership(idOf(3))
    group.node(1).settle()
    expect(group.take(({ type }) => type === 'timeoutNow')).toHaveLength(1)
    for (let i = 0; i < 10; i++) {
      group.tick(1)
      group.settle()
    }
    expect(group.status(1)).toMatchObject({ role: 'leader', transferee: undefined })
    expect(raft.leaseRound).toBe(0)
  })

  test('reads under a lease are answered without a round, but not before the leader knows what is committed', () => {
    const group = new Group({ voters: [1, 2, 3] })
    group.tick(2, 10)
    group.node(1).raft.campaign()
    group.settleUntil(() => group.status(1).role === 'leader')
    const { raft } = group.node(1)
    raft.readIndex(1)
    raft.confirmReads()
    group.node(1).settle()
    expect(group.reads.get(1)).toEqual([])
    group.settle()
    expect(group.reads.get(1)).toEqual([{ context: 1, index: 1 }])
    group.cut(1)
    raft.readIndex(2)
    raft.confirmReads()
    group.node(1).settle()
    expect(group.reads.get(1)?.at(-1)).toEqual({ context: 2, index: 1 })
    expect(group.network).toEqual([])
  })
})
