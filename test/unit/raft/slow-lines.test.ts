/** The rules for slow and narrow lines: WAIT in `timeouts.ts`, and SEND in `leader.ts`. */
import { describe, expect, test } from 'vitest'
import type { Message } from '../../../src/engine/raft/types.ts'
import { Group } from './group.ts'
import { idOf, numberOf } from './model-node.ts'

/** Node 1 leads three voters. `electionTicks` is 10. */
function ledGroup(marginTicks = 0) {
  const arrived = new Map<number, number>()
  const group = new Group({
    voters: [1, 2, 3],
    limits: { largeEntryBytes: 10 },
    links: { marginTicks: () => marginTicks, largeBytesFrom: id => arrived.get(numberOf(id)) ?? 0 },
  })
  group.elect(1)
  /** Ticks node `n` until its role or term changes, and returns how often. */
  const ticksOf = (n: number, before = (): void => {}): number => {
    const { role, term } = group.status(n)
    let ticks = 0
    for (; ticks < 2000 && group.status(n).role === role && group.status(n).term === term; ticks++) {
      before()
      group.tick(n)
    }
    return ticks
  }
  const bytesFrom = (n: number) => (): void => void arrived.set(n, (arrived.get(n) ?? 0) + 1)
  return { group, ticksOf, bytesFrom }
}

describe('times', () => {
  test.each([
    [0, 10, 12],
    [10, 10, 12],
    [40, 40, 44],
  ])(
    'WAIT1: with a margin of %i ticks a leader steps down after %i, and a follower campaigns after %i',
    (margin, leader, follower) => {
      const { ticksOf } = ledGroup(margin)
      expect([ticksOf(1), ticksOf(2)]).toEqual([leader, follower])
    },
  )

  test('WAIT1: the promise to a leader does not grow with the line', () => {
    const { group } = ledGroup(40)
    group.cut(1)
    group.tick(3, 10)
    group.node(2).raft.campaign()
    group.settle()
    expect(group.status(2).role).toBe('leader')
  })

  test('WAIT2: terms without a leader lengthen the next election, until there is one', () => {
    const { group, ticksOf } = ledGroup()
    group.cut(1)
    group.tick(3, 10)
    ticksOf(2)
    const lengths = [1, 2, 3, 4].map(() => {
      group.settleUntil(() => group.status(2).role === 'candidate')
      group.take(() => true)
      return ticksOf(2)
    })
    expect(lengths).toEqual([12, 24, 48, 48])
    group.settle()
    expect([group.status(2).role, ticksOf(3)]).toEqual(['leader', 13])
  })

  test('WAIT4: a leader that only gets bytes of a follower stays', () => {
    const { ticksOf, bytesFrom } = ledGroup()
    expect([ticksOf(1, bytesFrom(2)), ticksOf(1)]).toEqual([2000, 10])
  })

  test('WAIT4: a follower that only gets bytes of its leader says so, and waits within a limit', () => {
    const { group, ticksOf, bytesFrom } = ledGroup()
    expect(ticksOf(3, bytesFrom(2))).toBe(13)
    group.take(() => true)
    for (let tick = 0; tick < 100; tick++) {
      bytesFrom(1)()
      group.tick(2)
      group.tick(1)
      for (const message of group.take(() => true)) if (message.to === idOf(1)) group.receive(message)
    }
    expect([1, 2].map(n => group.status(n).role)).toEqual(['leader', 'follower'])
    expect(ticksOf(2, bytesFrom(1))).toBe(1411)
  })

  test('a forwarded read lives while its answer is on the way, and is repeated over a new link', () => {
    const { group } = ledGroup(40)
    const questions = (): Message[] => group.take(({ type }) => type === 'readIndex')
    group.node(2).raft.readIndex(7)
    group.tick(2, 39)
    const [first, ...more] = questions()
    expect([more, group.reads.get(2)]).toEqual([[], []])
    group.node(2).raft.linksChanged(() => true, idOf(1))
    group.node(2).settle()
    expect(questions()).toEqual([first])
    group.receive(first!)
    group.settle()
    expect(group.reads.get(2)).toEqual([{ context: 7, index: 1 }])
  })
})

describe('large entries', () => {
  const large = 'a large entry'
  const appendsTo = (group: Group, n: number): string[] =>
    group.network.flatMap(message =>
      message.type === 'append' && message.to === idOf(n)
        ? `${message.entries.map(({ index }) => index).join(' ') || 'empty'}${message.isBulk ? ' bulk' : ''}`
        : [],
    )
  /** Heartbeats and their answers overtake all appends. */
  const beat = (group: Group): void => {
    group.tick(1)
    for (const type of ['heartbeat', 'heartbeatReply'])
      for (const message of group.take(one => one.type === type)) group.receive(message)
  }

  test('SEND2: the appends on their way to a follower are all in one lane', () => {
    const { group } = ledGroup()
    group.propose(1, 'small')
    group.propose(1, large)
    expect(appendsTo(group, 2)).toEqual(['2'])
    group.settleUntil(() => group.status(1).commit === 2)
    group.propose(1, 'small')
    beat(group)
    expect(appendsTo(group, 2).filter(one => one !== 'empty bulk')).toEqual(['3 bulk', '4 bulk'])
    group.settle()
    group.propose(1, 'small')
    expect(appendsTo(group, 2)).toEqual(['5'])
  })

  test('SEND2: a large entry that waits for an acknowledgement is not read back again and again', () => {
    const limits = { largeEntryBytes: 10, messageBytesMax: 1, cacheBytesMax: 0 }
    const group = new Group({ voters: [1, 2, 3, 4, 5], limits })
    group.elect(1)
    const { raft } = group.node(1)
    const fetched = raft.fetched.bind(raft)
    let fetches = 0
    raft.fetched = (request, entries) => {
      // Without this bound, the fault would hang the test.
      expect(++fetches).toBeLessThan(200)
      fetched(request, entries)
    }
    // Each silent follower stops before another large entry, so they cannot share what was read.
    for (const silent of [[5], [4, 5]]) {
      group.cut(...silent)
      for (const text of ['small', large, 'small', 'small', 'small', 'small']) group.propose(1, text)
      group.settle()
    }
    group.heal()
    group.tickAll(5)
    for (const n of [4, 5]) expect(group.commands(n)).toEqual(group.commands(1))
    expect(group.commands(1)).toHaveLength(12)
    expect(fetches).toBeGreaterThan(0)
  })

  test.each(['small', large])('SEND1: heartbeats do not repeat a probe with %s', text => {
    const { group } = ledGroup()
    group.cut(2)
    group.propose(1, text)
    group.settle()
    group.heal()
    beat(group)
    group.settleUntil(() => group.status(1).progress[0]!.state === 'probe')
    for (let n = 0; n < 3; n++) beat(group)
    expect(appendsTo(group, 2)).toEqual([text === large ? 'empty' : '2', 'empty', 'empty', 'empty'])
    group.settle()
    expect(group.commands(2)).toEqual([text])
  })
})
