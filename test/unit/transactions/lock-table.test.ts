import { describe, expect, test } from 'vitest'
import { type DeadlockPolicy, deadlockPolicies, type LockMode } from '../../../src/engine/locks/lock-kinds.ts'
import { type AbortReason, LockTable } from '../../../src/engine/locks/lock-table.ts'
import { overlap, type Span } from '../../../src/engine/locks/spans.ts'
import { seedsOf } from '../../support/seeds.ts'
import { runSchedule } from './schedules.ts'

const key = (from: string): Span => ({ from, to: `${from}\0` })
const range = (from: string, to: string | undefined): Span => ({ from, to })

interface Lock {
  readonly span: Span
  readonly mode: LockMode
}

/**
 * Runs requests and records their results. After each call it checks the rules of the lock table.
 */
class Table {
  readonly held = new Map<string, Lock[]>()
  readonly waiting = new Map<string, Map<number, Lock[]>>()
  readonly gone = new Map<string, AbortReason>()
  readonly table: LockTable
  private next = 1

  constructor() {
    this.table = new LockTable({
      granted: (owner, request) => {
        const locks = this.waiting.get(owner)?.get(request)
        expect(locks, `${owner} waits for request ${request}`).toBeDefined()
        this.waiting.get(owner)!.delete(request)
        for (const lock of locks!) this.add(owner, lock)
      },
      aborted: (owner, why) => {
        this.gone.set(owner, why)
        if (why.type === 'deadlock') this.checkCycle(why.cycle)
        this.forget(owner)
      },
    })
  }

  ask(
    owner: string,
    startOrder: number,
    policy: DeadlockPolicy,
    mode: LockMode,
    ...spans: Span[]
  ): 'has' | 'waits' | 'gone' {
    const id = this.next++
    const locks = spans.map(span => ({ span, mode }))
    if (!this.waiting.has(owner)) this.waiting.set(owner, new Map())
    this.waiting.get(owner)!.set(id, locks)
    this.table.request({ name: owner, startOrder, policy }, { id, mode, spans })
    if (this.gone.has(owner)) return 'gone'
    return this.waiting.get(owner)!.has(id) ? 'waits' : 'has'
  }

  release(owner: string): void {
    this.forget(owner)
    this.table.release(owner)
  }

  isWaiting(owner: string): boolean {
    return (this.waiting.get(owner)?.size ?? 0) > 0
  }

  private add(owner: string, lock: Lock): void {
    for (const [other, locks] of this.held) {
      if (other === owner) continue
      for (const theirs of locks) expect(inConflict(lock, theirs), `${owner} and ${other}`).toBe(false)
    }
    this.held.set(owner, [...(this.held.get(owner) ?? []), lock])
  }

  private forget(owner: string): void {
    this.held.delete(owner)
    this.waiting.delete(owner)
  }

  /** Each owner must wait for a lock that the next one holds or waits for. */
  private checkCycle(cycle: readonly string[]): void {
    expect(new Set(cycle).size).toBe(cycle.length)
    expect(cycle.length).toBeGreaterThan(1)
    for (const [i, owner] of cycle.entries()) {
      const next = cycle[(i + 1) % cycle.length]!
      const wanted = [...(this.waiting.get(owner)?.values() ?? [])].flat()
      const theirs = [...(this.held.get(next) ?? []), ...[...(this.waiting.get(next)?.values() ?? [])].flat()]
      const meets = wanted.some(lock => theirs.some(other => inConflict(lock, other)))
      expect(meets, `${owner} waits for ${next}`).toBe(true)
    }
  }
}

const inConflict = (a: Lock, b: Lock): boolean =>
  (a.mode === 'exclusive' || b.mode === 'exclusive') && overlap(a.span, b.span)

describe('locks', () => {
  test('shared locks are compatible, exclusive ones are not, and the queue is in order of arrival', () => {
    const t = new Table()
    expect(t.ask('a', 1, 'detect', 'shared', key('k'))).toBe('has')
    expect(t.ask('b', 2, 'detect', 'shared', key('k'))).toBe('has')
    expect(t.ask('c', 3, 'detect', 'exclusive', key('k'))).toBe('waits')
    // It queues behind c, which would otherwise wait as long as there are readers.
    expect(t.ask('d', 4, 'detect', 'shared', key('k'))).toBe('waits')
    t.release('a')
    expect(t.isWaiting('c')).toBe(true)
    t.release('b')
    expect(t.isWaiting('c')).toBe(false)
    expect(t.isWaiting('d')).toBe(true)
    t.release('c')
    expect(t.isWaiting('d')).toBe(false)
    t.release('d')
    expect(t.table.size).toBe(0)
  })

  test('ranges conflict with the keys inside them, with and without ends', () => {
    const t = new Table()
    expect(t.ask('a', 1, 'detect', 'exclusive', key('b'))).toBe('has')
    expect(t.ask('b', 2, 'detect', 'shared', range('a', 'b'))).toBe('has')
    expect(t.ask('c', 3, 'detect', 'shared', range('b', undefined))).toBe('waits')
    expect(t.ask('d', 4, 'detect', 'exclusive', key('z'))).toBe('waits')
    expect(t.ask('e', 5, 'detect', 'exclusive', key('aa'))).toBe('waits')
    t.release('b')
    expect(t.isWaiting('e')).toBe(false)
    t.release('a')
    expect(t.isWaiting('c')).toBe(false)
    t.release('c')
    expect(t.isWaiting('d')).toBe(false)
  })

  test('an upgrade passes requests that wait for its owner, and two upgrades are a deadlock', () => {
    const t = new Table()
    expect(t.ask('a', 1, 'detect', 'shared', key('k'))).toBe('has')
    expect(t.ask('b', 2, 'detect', 'exclusive', key('k'))).toBe('waits')
    expect(t.ask('a', 1, 'detect', 'exclusive', key('k'))).toBe('has')
    expect(t.isWaiting('b')).toBe(true)
    t.release('a')
    expect(t.isWaiting('b')).toBe(false)
    expect(t.gone.size).toBe(0)
    t.release('b')
    expect(t.ask('c', 3, 'detect', 'shared', key('k'))).toBe('has')
    expect(t.ask('d', 4, 'detect', 'shared', key('k'))).toBe('has')
    expect(t.ask('d', 4, 'detect', 'exclusive', key('k'))).toBe('waits')
    expect(t.ask('c', 3, 'detect', 'exclusive', key('k'))).toBe('has')
    expect(t.gone.get('d')).toEqual({ type: 'deadlock', cycle: ['d', 'c'] })
  })

  test('pitfall 40: locks and requests of an attempt that has ended close no cycle', () => {
    const t = new Table()
    t.ask('b1', 2, 'detect', 'exclusive', key('y'))
    t.ask('a1', 1, 'detect', 'exclusive', key('x'))
    expect(t.ask('b1', 2, 'detect', 'exclusive', key('x'))).toBe('waits')
    t.release('a1')
    expect(t.isWaiting('b1')).toBe(false)
    // The next attempt of a. b1 waited for the previous one.
    expect(t.ask('a2', 1, 'detect', 'exclusive', key('y'))).toBe('waits')
    expect(t.ask('c1', 3, 'detect', 'exclusive', key('x'))).toBe('waits')
    t.release('b1')
    expect([t.isWaiting('a2'), t.isWaiting('c1')]).toEqual([false, false])
    expect(t.gone.size).toBe(0)
  })

  test('pitfall 40: a deadlock of three names its cycle and aborts the youngest, whichever owner closed it', () => {
    for (const last of ['a', 'b', 'c']) {
      const t = new Table()
      const ages: Record<string, number> = { a: 1, b: 2, c: 3 }
      const wants: Record<string, string> = { a: 'y', b: 'z', c: 'x' }
      t.ask('a', 1, 'detect', 'exclusive', key('x'))
      t.ask('b', 2, 'detect', 'exclusive', key('y'))
      t.ask('c', 3, 'detect', 'exclusive', key('z'))
      for (const owner of ['a', 'b', 'c'].filter(name => name !== last).concat(last)) {
        t.ask(owner, ages[owner]!, 'detect', 'exclusive', key(wants[owner]!))
      }
      expect([...t.gone]).toEqual([['c', { type: 'deadlock', cycle: ['c', 'a', 'b'] }]])
      expect(t.isWaiting('a')).toBe(true)
      expect(t.isWaiting('b')).toBe(false)
    }
  })

  test('a request passes only requests that wait for its owner', () => {
    const t = new Table()
    t.ask('a', 1, 'detect', 'exclusive', key('z'))
    t.ask('b', 2, 'detect', 'exclusive', key('n'))
    expect(t.ask('d', 3, 'detect', 'exclusive', key('n'), key('m'))).toBe('waits')
    expect(t.ask('c', 4, 'detect', 'exclusive', key('z'), key('k'), key('x'))).toBe('waits')
    expect(t.ask('b', 2, 'detect', 'exclusive', key('k'))).toBe('waits')
    // It passes d, which waits for b, but not c, which waits only for a. Granted now, it would make
    // c wait for b, which already waits for c.
    expect(t.ask('b', 2, 'detect', 'exclusive', key('x'), key('m'))).toBe('waits')
    for (const owner of ['a', 'c', 'b', 'd']) {
      expect(t.isWaiting(owner), owner).toBe(false)
      t.release(owner)
    }
    expect(t.gone.size).toBe(0)
  })

  test('an owner without locks can close a cycle if wound-wait has put it before other requests', () => {
    const t = new Table()
    t.ask('f', 5, 'detect', 'shared', key('k'))
    t.ask('d', 4, 'detect', 'shared', range('k', undefined))
    t.ask('a', 1, 'detect', 'exclusive', key('n'))
    t.ask('d', 4, 'detect', 'exclusive', key('k'))
    // It queues behind a and before d: d waits for e, e for a, and a for d.
    t.ask('e', 3, 'wound-wait', 'shared', range('k', undefined))
    expect([...t.gone.keys()]).toEqual(['d'])
  })

  test('an upgrade under wait-die does not abort its owner for a request that waits for it', () => {
    const t = new Table()
    t.ask('young', 9, 'wait-die', 'shared', key('k'))
    expect(t.ask('old', 1, 'wait-die', 'exclusive', key('k'))).toBe('waits')
    expect(t.ask('young', 9, 'wait-die', 'exclusive', key('k'))).toBe('has')
    t.release('young')
    expect(t.isWaiting('old')).toBe(false)
  })

  test('a second request does not close a cycle with requests that wait for the first one', () => {
    const t = new Table()
    t.ask('a', 1, 'detect', 'exclusive', key('k'))
    expect(t.ask('b', 2, 'detect', 'exclusive', key('k'), key('l'))).toBe('waits')
    expect(t.ask('c', 3, 'detect', 'exclusive', key('l'), key('m'))).toBe('waits')
    expect(t.ask('b', 2, 'detect', 'exclusive', key('m'))).toBe('has')
    expect(t.gone.size).toBe(0)
  })

  test('wound-wait: an older owner aborts a younger one, and a younger one waits', () => {
    const t = new Table()
    t.ask('young', 9, 'wound-wait', 'exclusive', key('k'))
    expect(t.ask('old', 1, 'wound-wait', 'exclusive', key('k'))).toBe('has')
    expect(t.gone.get('young')).toEqual({ type: 'wounded', by: 'old' })
    expect(t.ask('middle', 5, 'wound-wait', 'exclusive', key('k'))).toBe('waits')
    expect(t.ask('elder', 3, 'wound-wait', 'exclusive', key('k'))).toBe('waits')
    t.release('old')
    // In order of age, not of arrival.
    expect(t.isWaiting('elder')).toBe(false)
    expect(t.isWaiting('middle')).toBe(true)
  })

  test('wait-die: a younger owner is aborted, and an older one waits', () => {
    const t = new Table()
    t.ask('middle', 5, 'wait-die', 'exclusive', key('k'))
    expect(t.ask('old', 1, 'wait-die', 'exclusive', key('k'))).toBe('waits')
    expect(t.ask('young', 9, 'wait-die', 'exclusive', key('k'))).toBe('gone')
    expect(t.gone.get('young')).toEqual({ type: 'died', for: 'middle' })
    t.release('middle')
    expect(t.isWaiting('old')).toBe(false)
  })
})

describe.each([
  ...deadlockPolicies.map(policy => [policy, [policy]] as const),
  ['all policies at once', deadlockPolicies] as const,
])('random schedules with %s', (_, policies) => {
  test('locks exclude each other, every cycle is broken, and no other owner is aborted', { timeout: 7_200_000 }, () => {
    for (const seed of seedsOf(2000, 1_000_000)) runSchedule(seed, policies)
  })
})
