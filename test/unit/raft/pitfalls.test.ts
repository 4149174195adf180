/**
 * Tests for the pitfalls of consensus (numbers as in docs/internals/pitfalls.md).
 * `test/golden/raft` has them as transcripts.
 */
import { describe, expect, test } from 'vitest'
import { index, term } from '../../../src/base/ids.ts'
import type { Message } from '../../../src/engine/raft/types.ts'
import { Group } from './group.ts'
import { idOf } from './model-node.ts'

const to =
  (n: number) =>
  (message: Message): boolean =>
    message.to === idOf(n)

describe('membership', () => {
  test('pitfall 1: a leader changes nothing before it has committed an entry of its own term', () => {
    const group = new Group({ voters: [1, 2, 3, 4], waiting: [5] })
    group.elect(1)
    // 1 is cut off, and appends a configuration that no other node gets.
    group.cut(1)
    expect(group.change(1, [1, 2, 3, 4, 5])).toBe('ok')
    // 3 and 4 elect 2, but its first entry is not committed yet.
    for (const n of [2, 3, 4]) group.tick(n, 10)
    group.node(2).raft.campaign()
    group.settleUntil(() => group.status(2).role === 'leader')
    expect(group.change(2, [2, 3, 4])).toBe('pending')
    group.settle()
    expect(group.change(2, [2, 3, 4])).toBe('ok')
    group.settle()
    // 1 and 5 were never a majority of 1…5. After healing, 1's change is gone.
    group.heal()
    group.tick(1, 20)
    group.settle()
    expect(group.status(1).commit).toBeLessThanOrEqual(group.status(2).commit)
    expect(group.voters(2)).toBe('2 3 4')
    expect(group.status(2).role).toBe('leader')
  })

  test('pitfall 1: one change at a time, and a joint one lasts until it is left', () => {
    const group = new Group({ voters: [1, 2, 3], waiting: [4, 5] })
    group.elect(1)
    expect(group.change(1, [1, 4, 5])).toBe('ok')
    expect(group.change(1, [1, 2])).toBe('pending')
    expect(group.status(1).changePending).toBe(true)
    // The joint configuration is committed, but the entry that leaves it is not.
    group.settleUntil(() => group.voters(1) === '1 4 5')
    expect(group.status(1).changePending).toBe(true)
    expect(group.change(1, [1, 4])).toBe('pending')
    group.settle()
    expect(group.status(1).changePending).toBe(false)
    expect(group.change(1, [1, 4])).toBe('ok')
  })

  test('pitfall 1: over a pending change, a leader may only take back the promotion of a second voter', () => {
    const changeOver = (committed: number[], pending: number[], next: number[]) => {
      const group = new Group({ voters: committed, waiting: [4, 5] })
      group.elect(1)
      expect(group.change(1, pending)).toBe('ok')
      return group.change(1, next)
    }
    expect(changeOver([1], [1, 4], [1])).toBe('ok')
    expect(changeOver([1], [1, 4], [4])).toBe('pending')
    expect(changeOver([1], [1, 4], [1, 4, 5])).toBe('pending')
    expect(changeOver([1], [1, 4, 5], [1])).toBe('pending')
    expect(changeOver([1], [4, 5], [1])).toBe('pending')
    expect(changeOver([1, 2, 3], [1, 2], [1])).toBe('pending')
  })

  test('pitfall 2: a configuration takes effect when it is appended, and is rolled back when its entry is truncated', () => {
    const group = new Group({ voters: [1, 2, 3], waiting: [4] })
    group.elect(1)
    group.cut(1, 2)
    expect(group.change(1, [1, 2, 3, 4])).toBe('ok')
    expect(group.voters(1)).toBe('1 2 3 4')
    // 2 has the configuration and follows it, although it is not committed: two of four are no
    // majority.
    group.settle()
    expect(group.voters(2)).toBe('1 2 3 4')
    expect(group.status(1).changePending).toBe(true)
    // 1 and 2 crash and lose nothing. 2 has a longer log than 3, so a new leader has to truncate
    // it.
    group.cut(1)
    group.node(2).restart()
    group.node(2).disk.entries.pop()
    group.node(2).restart()
    expect(group.voters(2)).toBe('1 2 3')
    group.tick(2, 10)
    group.tick(3, 10)
    group.node(3).raft.campaign()
    group.settle()
    expect(group.status(3).role).toBe('leader')
    group.heal()
    group.tick(3)
    group.settle()
    expect(group.voters(1)).toBe('1 2 3')
    expect(group.status(1).changePending).toBe(false)
    expect(group.change(3, [1, 2])).toBe('ok')
  })

  test('a follower that has missed a change of the voters learns it from a snapshot', () => {
    const group = new Group({ voters: [1, 2, 3], waiting: [4] })
    group.elect(1)
    group.cut(3)
    expect(group.change(1, [1, 2, 3, 4])).toBe('ok')
    group.tickAll(2)
    expect(group.voters(3)).toBe('1 2 3')
    group.node(3).install(group.node(1))
    expect(group.voters(3)).toBe('1 2 3 4')
  })

  test('pitfall 2: the leader dies right after a change of an even group is committed, and the others continue', () => {
    // With an even number of voters, a change that took effect only when applied could leave a
    // group that can elect no leader.
    const group = new Group({ voters: [1, 2] })
    group.elect(1)
    expect(group.change(1, [2])).toBe('ok')
    for (const message of group.take(to(2))) group.receive(message)
    group.cut(1)
    group.take(() => true)
    // 2 has the configuration in which it is alone, and need not know that it is committed.
    group.tick(2, 1)
    group.settle()
    expect(group.status(2).role).toBe('follower')
    group.tick(2, 12)
    group.settle()
    expect(group.status(2).role).toBe('leader')
    expect(group.status(2).commit).toBe(group.status(2).lastIndex)
  })

  test('thesis 4.2.2: a peer that an uncommitted configuration leaves out still campaigns, without its own vote', () => {
    const group = new Group({ voters: [1, 2] })
    group.elect(1)
    // The removal of 1 is only on 1's disk. 2 has the shorter log, so 1 does not vote for it.
    expect(group.change(1, [2])).toBe('ok')
    group.take(() => true)
    group.node(1).restart()
    group.tick(2, 12)
    group.settle()
    expect(group.status(2).role).not.toBe('leader')
    group.tick(2, 10)
    group.tick(1, 11)
    group.settle()
    group.tickAll(30)
    expect(group.status(2).role).toBe('leader')
    expect(group.voters(2)).toBe('2')
    expect(group.voters(1)).toBe('2')
  })

  test('pitfall 3: the leader is killed after every message of a joint change, and the others finish or undo it', () => {
    let steps = 0
    const outcomes = new Set<string>()
    for (let done = false; !done; steps++) {
      const group = new Group({ voters: [1, 2, 3], waiting: [4, 5] })
      group.elect(1)
      group.propose(1, 'a')
      group.settle()
      expect(group.change(1, [1, 4, 5])).toBe('ok')
      for (let i = 0; i < steps && group.network.length > 0; i++) group.receive(group.network.shift()!)
      done = group.network.length === 0
      group.cut(1)
      group.network = group.network.filter(message => message.from !== idOf(1) && message.to !== idOf(1))
      group.settle()
      group.tickAll(60)
      const leaders = [2, 3, 4, 5].filter(n => group.status(n).role === 'leader')
      // If a majority of 1, 4 and 5 may be needed, and 4 and 5 do not know of the change, there may
      // be no leader. Otherwise there is exactly one.
      expect(leaders.length, `killed after ${steps} messages`).toBe(1)
      const leader = leaders[0]!
      group.propose(leader, 'b')
      group.settle()
      expect(group.status(leader).changePending).toBe(false)
      expect(group.commands(leader)).toEqual(['a', 'b'])
      outcomes.add(group.voters(leader))
      group.heal()
      group.tickAll(60)
      expect(group.voters(1), `killed after ${steps} messages`).toBe(group.voters(leader))
    }
    expect(steps).toBeGreaterThan(10)
    expect([...outcomes].sort()).toEqual(['1 2 3', '1 4 5'])
  })

  test('pitfall 3: a voter that is being demoted counts only in the half in which it votes', () => {
    // Joint: incoming 1 4 5, outgoing 1 2 3. 2 campaigns. It needs 1 or 3 besides itself, and two
    // of 1, 4 and 5, which do not include it.
    const group = new Group({ voters: [1, 2, 3], learners: [4, 5] })
    group.elect(1)
    expect(group.change(1, [1, 4, 5], [2, 3])).toBe('ok')
    for (const message of group.take(({ type }) => type === 'append')) group.receive(message)
    group.take(() => true)
    expect(group.voters(2)).toBe('1 4 5 & 1 2 3')
    group.cut(2, 3, 4)
    for (const n of [3, 4]) group.tick(n, 10)
    group.take(() => true)
    group.node(2).raft.campaign()
    group.settle()
    // 2, 3 and 4 granted their votes: a majority of the old voters, but only one of the three new
    // ones.
    expect(group.status(2).role).toBe('preCandidate')
    group.cut(2, 3, 4, 5)
    group.tick(5, 10)
    group.take(() => true)
    group.node(2).raft.campaign()
    group.settle()
    // It led until the configuration without it was committed.
    group.tickAll(40)
    expect(group.voters(4)).toBe('1 4 5')
    expect(group.status(2).role).toBe('follower')
    expect([4, 5].filter(n => group.status(n).role === 'leader')).toHaveLength(1)
  })

  test('pitfall 4: a removed leader does not count itself, steps down once its removal is committed, and does not return', () => {
    const group = new Group({ voters: [1, 2, 3] })
    group.elect(1)
    expect(group.change(1, [2, 3])).toBe('ok')
    for (const message of group.take(to(2))) group.receive(message)
    for (const message of group.take(to(1))) group.receive(message)
    // 1 and 2 have the entry, but only 2 is one of the new voters.
    expect(group.status(1).commit).toBeLessThan(group.status(1).lastIndex)
    expect(group.status(1).role).toBe('leader')
    group.settle()
    expect(group.status(1).role).toBe('follower')
    expect(group.status(2).role).toBe('leader')
    const before = group.status(2).term
    group.tick(1, 100)
    group.settle()
    expect(group.status(1).role).toBe('follower')
    expect(group.status(2).term).toBe(before)
  })

  test('pitfall 4: a removed peer that does not know it cannot disturb peers that hear a leader', () => {
    const group = new Group({ voters: [1, 2, 3] })
    group.elect(1)
    group.cut(3)
    expect(group.change(1, [1, 2])).toBe('ok')
    group.settle()
    group.heal()
    const { term: before } = group.status(1)
    for (let i = 0; i < 100; i++) {
      group.tick(3)
      group.tick(1)
      group.settle()
    }
    expect(group.status(3).role).toBe('preCandidate')
    expect(group.status(1)).toMatchObject({ role: 'leader', term: before })
    // Not even with a real vote request of a later term.
    group.receive({
      type: 'vote',
      from: idOf(3),
      to: idOf(2),
      term: term(before + 5),
      lastIndex: index(100),
      lastTerm: before,
      transfer: false,
    })
    expect(group.status(2).term).toBe(before)
  })

  test('pitfall 5: a learner answers vote requests, so that a group with a freshly promoted voter is not stuck', () => {
    const group = new Group({ voters: [1, 2, 3], learners: [4] })
    group.elect(1)
    expect(group.change(1, [1, 2, 3, 4])).toBe('ok')
    for (const message of group.take(to(2))) group.receive(message)
    group.take(() => true)
    // 1 dies. 2 needs three of four votes: also that of 3, and that of 4, which believes that it is
    // a learner.
    group.cut(1)
    for (const n of [3, 4]) group.tick(n, 10)
    group.tick(2, 12)
    group.settle()
    expect(group.status(2).role).toBe('leader')
    expect(group.voters(4)).toBe('1 2 3 4')
  })

  test('a learner does not campaign, and its vote does not count', () => {
    const group = new Group({ voters: [1, 2], learners: [3] })
    group.elect(1)
    group.cut(1, 3)
    group.propose(1, 'x')
    group.settle()
    expect(group.status(3).lastIndex).toBe(group.status(1).lastIndex)
    expect(group.commands(1)).toEqual([])
    group.cut(3)
    group.tick(3, 100)
    expect(group.status(3)).toMatchObject({ role: 'follower', leader: undefined })
  })
})

describe('commit', () => {
  test('a joint configuration is not left before it is committed itself', () => {
    const group = new Group({ voters: [1, 2, 3], learners: [4, 5], limits: { messageBytesMax: 1 } })
    group.elect(1)
    group.propose(1, 'x')
    expect(group.change(1, [1, 4, 5])).toBe('ok')
    const { lastIndex } = group.status(1)
    // All nodes have x, but no other node has the change.
    for (const message of group.take(({ type }) => type === 'append')) {
      if (message.type === 'append' && message.prevIndex === lastIndex - 2) group.receive(message)
    }
    for (const message of group.take(to(1))) group.receive(message)
    expect(group.status(1).commit).toBe(lastIndex - 1)
    expect(group.voters(1)).toBe('1 4 5 & 1 2 3')
    group.tick(1)
    group.settle()
    expect(group.voters(1)).toBe('1 4 5')
  })

  test('pitfall 6: an entry of an older term is not committed because a majority has it (figure 8)', () => {
    const group = new Group({ voters: [1, 2, 3], limits: { messageBytesMax: 1 } })
    group.elect(1)
    group.cut(1)
    group.propose(1, 'x')
    const { lastIndex } = group.status(1)
    group.take(() => true)
    // 1 leads again, in a later term. Only its old entry reaches 2.
    group.heal()
    group.tick(1, 10)
    group.tick(2, 10)
    group.tick(3, 10)
    group.take(() => true)
    group.node(1).raft.campaign()
    const held: Message[] = []
    const { term: old } = group.status(1)
    // Nodes without the old entry refuse the newer one. From nodes with the old entry it is held
    // back.
    const isNew = (message: Message): boolean =>
      message.type === 'append' && message.prevIndex === lastIndex && message.entries.length > 0
    for (let rounds = 0; rounds < 20; rounds++) {
      group.node(1).settle()
      for (const message of group.take(to(1))) group.receive(message)
      if (group.status(2).lastIndex === lastIndex) held.push(...group.take(isNew))
      for (const message of group.take(to(2))) group.receive(message)
      group.take(to(3))
    }
    const progress = group.status(1).progress.find(({ id }) => id === idOf(2))
    expect(group.status(1)).toMatchObject({ role: 'leader', term: old + 1 })
    expect(progress?.match).toBe(lastIndex)
    expect(group.status(1).commit).toBe(lastIndex - 1)
    // The leader's own entry commits the old one, too.
    for (const message of held) group.receive(message)
    group.tick(1)
    group.settle()
    expect(group.status(1).commit).toBe(lastIndex + 1)
    expect(group.commands(1)).toEqual(['x'])
  })
})

describe('reads', () => {
  test('pitfall 7: a read right after an election waits for the first commit of the term', () => {
    const group = new Group({ voters: [1, 2, 3] })
    group.elect(1)
    group.propose(1, 'x')
    group.settle()
    // 2 has x, but does not know that it is committed.
    group.propose(1, 'y')
    for (const message of group.take(to(2))) group.receive(message)
    for (const message of group.take(to(1))) group.receive(message)
    const acknowledged = group.status(1).commit
    group.cut(1)
    group.take(() => true)
    group.tick(3, 10)
    group.tick(2, 12)
    group.settleUntil(() => group.status(2).role === 'leader')
    expect(group.status(2).commit).toBeLessThan(acknowledged)
    group.node(2).raft.readIndex(1)
    group.node(2).settle()
    expect(group.reads.get(2)).toEqual([])
    group.settle()
    expect(group.reads.get(2)).toEqual([{ context: 1, index: group.status(2).commit }])
    expect(group.status(2).commit).toBeGreaterThan(acknowledged)
  })

  test('pitfall 7: a leader that is paused in the middle of a round never answers with its old commit index', () => {
    const group = new Group({ voters: [1, 2, 3] })
    group.elect(1)
    group.node(1).raft.readIndex(1)
    group.node(1).settle()
    const round = group.take(() => true)
    // While 1 is paused, 2 is elected and commits.
    group.cut(1)
    group.tick(3, 10)
    group.tick(2, 12)
    group.settle()
    group.propose(2, 'x')
    group.settle()
    group.heal()
    for (const message of round) group.receive(message)
    group.settle()
    expect(group.reads.get(1)).toEqual([{ context: 1, index: undefined }])
  })

  test('pitfall 7: answers to a round confirm no question that was asked after it began', () => {
    const group = new Group({ voters: [1, 2, 3] })
    group.elect(1)
    group.node(1).raft.readIndex(1)
    group.node(1).settle()
    for (const message of group.take(() => true)) group.receive(message)
    const early = group.take(({ type }) => type === 'heartbeatReply')
    expect(early).toHaveLength(2)
    group.node(1).raft.readIndex(2)
    group.node(1).settle()
    const second = group.take(() => true)
    for (const message of early) group.receive(message)
    expect(group.reads.get(1)?.map(({ context }) => context)).toEqual([1])
    for (const message of second) group.receive(message)
    group.settle()
    expect(group.reads.get(1)?.map(({ context }) => context)).toEqual([1, 2])
  })

  test('a batch of questions shares one round', () => {
    const group = new Group({ voters: [1, 2, 3] })
    group.elect(1)
    for (let context = 1; context <= 100; context++) group.node(1).raft.readIndex(context)
    group.node(1).settle()
    expect(group.network).toHaveLength(2)
    group.settle()
    expect(group.reads.get(1)).toHaveLength(100)
  })

  test('questions beyond the limit are refused at once, by the leader and by a follower', () => {
    const group = new Group({ voters: [1, 2, 3] })
    group.elect(1)
    for (const n of [1, 2]) {
      for (let context = 1; context <= 20_000; context++) group.node(n).raft.readIndex(context)
      group.node(n).settle()
      const refused = group.reads.get(n)?.filter(read => read.index === undefined).length ?? 0
      expect(refused).toBe(20_000 - 16_384)
      group.take(() => true)
    }
  })

  test('a round that waits for a peer completes when the configuration no longer needs that peer', () => {
    const group = new Group({ voters: [1, 2] })
    group.elect(1)
    group.cut(2)
    group.node(1).raft.readIndex(1)
    group.node(1).settle()
    expect(group.reads.get(1)).toEqual([])
    expect(group.change(1, [1])).toBe('ok')
    expect(group.reads.get(1)).toEqual([{ context: 1, index: 1 }])
  })
})
