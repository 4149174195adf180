/**
 * Watches on simulated clusters (pitfall 28). A client that applies every batch it receives, and
 * reads everything again at each `resync`, must always have exactly the state of its replica at
 * that version. And the versions that it receives are those that were acknowledged, each once and
 * in order, unless there is a `resync` between them.
 */
import { describe, expect, it } from 'vitest'
import { World } from '../../../platform/simulation/world.ts'
import { seededRandom } from '../../../src/base/random.ts'
import { encodeText } from '../../../src/base/text.ts'
import type { WatchStart } from '../../../src/engine/cluster/clients/clients.ts'
import type { WatchedCommit, Watcher } from '../../../src/engine/cluster/clients/watchers.ts'
import { payloadOf } from '../../../src/engine/raft-group/versioned.ts'
import { seedsOf } from '../../support/seeds.ts'
import { type Host, hosts } from '../hosts/simulated-host.ts'
import { leftBehind } from '../left-behind.ts'

const everything = [{ from: undefined, to: undefined }]
const text = (bytes: Uint8Array): string => new TextDecoder().decode(bytes)

/** A client that keeps a copy of the data by watching one host. */
class Replica {
  readonly host: Host
  readonly state = new Map<string, string>()
  readonly told: number[] = []
  resyncs = 0
  at = 0
  /** Waits before it asks for more, which takes turns of the world. */
  slow = false
  pauseMs = 50
  private watcher: Watcher | undefined
  private lives = 0

  constructor(host: Host) {
    this.host = host
  }

  /** Starts the watch, or continues after what the copy has. */
  open(anew: boolean): void {
    this.lives++
    const life = this.lives
    const since = anew ? undefined : (this.at as never)
    this.host.peer.clients.watchFrom(since, 60_000, start => {
      if (life !== this.lives) return
      if (start instanceof Error) throw start
      const { at } = start as WatchStart
      this.watcher = this.host.peer.clients.watchers.open(everything, start as WatchStart)
      if (anew) this.readAll(at, () => this.ask(life))
      else this.ask(life)
    })
  }

  close(): void {
    this.lives++
    this.watcher?.close()
    this.watcher = undefined
  }

  private ask(life: number): void {
    if (life !== this.lives) return
    this.watcher?.next(result => {
      if (life !== this.lives || !Array.isArray(result)) return
      let waits = 0
      for (const commit of result as readonly WatchedCommit[]) {
        if (commit.resync) {
          this.resyncs++
          waits++
          this.readAll(commit.at, () => this.ask(life))
        } else this.take(commit)
      }
      if (waits === 0) {
        if (this.slow) this.host.process.platform.clock.after(this.pauseMs, () => this.ask(life))
        else this.ask(life)
      }
    })
  }

  private take({ at, ops }: WatchedCommit): void {
    // A repeated batch, because the watch began before its call.
    if (at <= this.at) return
    this.at = at
    this.told.push(at)
    for (const op of ops) {
      if (op.type === 'put') this.state.set(text(op.key), text(op.value))
      else this.state.delete(text(op.key))
    }
  }

  private readAll(at: number, then: () => void): void {
    const { engine } = this.host.peer['store' as never] as {
      engine: import('../../../src/engine/storage/engine.ts').GroupEngine
    }
    engine.snapshot(taken => {
      if (!taken.ok) throw taken.error
      const version = this.host.peer['replica' as never] as { stateTimestamp: number }
      this.at = Math.max(at, version.stateTimestamp)
      taken.value.read(
        view => {
          const rows: [string, string][] = []
          view.scan(undefined, undefined, false, row => {
            const value = row.value.slice(row.valueFrom, row.valueTo)
            rows.push([text(row.key.slice(0, row.keyBytes)), text(payloadOf(value))])
            return true
          })
          return rows
        },
        rows => {
          taken.value.release()
          if (!rows.ok) throw rows.error
          this.state.clear()
          for (const [key, value] of rows.value) this.state.set(key, value)
          then()
        },
      )
    })
  }
}

function stateOf(host: Host): Map<string, string> {
  const copy = new Replica(host)
  let done = false
  copy['readAll'](0, () => {
    done = true
  })
  expect(host.world.runUntil(() => done, 10_000)).toBe(true)
  return copy.state
}

const isAscending = (numbers: readonly number[]): boolean => numbers.every((n, i) => i === 0 || n > numbers[i - 1]!)

describe('pitfall 28: watches', () => {
  it('a watcher on a follower sees every commit once and in order, through five changes of leader', () => {
    for (let seed = 1; seed <= 4; seed++) {
      const world = new World(seed)
      const all = hosts(world, 3)
      for (const host of all) host.join()
      const leaderOf = () => all.find(host => host.status.raft.role === 'leader')
      expect(
        world.runUntil(() => leaderOf() !== undefined && all.every(host => host.status.health === 'ok'), 60_000),
      ).toBe(true)
      const watched = all.find(host => host !== leaderOf())!
      const copy = new Replica(watched)
      copy.open(true)
      world.run(100)
      const puts: string[] = []
      for (let round = 1; round <= 5; round++) {
        for (let i = 0; i < 8; i++) {
          expect(watched.put(`k${i % 3}`, `${round}.${i}`)).toBe('ok')
          puts.push(`${round}.${i}`)
        }
        const leader = leaderOf()
        if (leader !== undefined && leader !== watched) {
          leader.crash()
          expect(watched.put('k0', `${round} without it`, 60_000)).toBe('ok')
          leader.restart()
          leader.join()
        } else {
          watched.peer.room!.transferLeadership(undefined, () => {})
          world.run(3000)
          expect(watched.put('k0', `${round} elsewhere`, 60_000)).toBe('ok')
        }
      }
      expect(
        world.runUntil(() => copy.told.length === 45, 30_000),
        `seed ${seed}: ${copy.told.length}`,
      ).toBe(true)
      expect(isAscending(copy.told)).toBe(true)
      expect(copy.resyncs).toBe(0)
      expect(copy.state).toEqual(stateOf(watched))
    }
  })

  it('continuing after a restart misses nothing and repeats nothing, even if the log is trimmed', () => {
    let resyncs = 0
    for (const seed of seedsOf(10, 300)) {
      const world = new World(seed)
      const random = seededRandom(seed)
      const [host] = hosts(world, 1, undefined, { checkpointBytes: 3000 }) as [Host]
      const copy = new Replica(host)
      copy.open(true)
      for (let life = 1; life <= 4; life++) {
        copy.slow = random.chance(0.5)
        const writes = random.below(80)
        for (let i = 0; i < writes; i++) {
          const rows = Array.from(
            { length: 1 + random.below(3) },
            () => [`k${random.below(20)}`, `${life}.${i}`] as const,
          )
          expect(host.putAll(rows)).toBe('ok')
          if (random.chance(0.1)) {
            copy.close()
            expect(host.put('unseen', `${life}.${i}`)).toBe('ok')
            copy.open(false)
          }
        }
        copy.close()
        if (random.chance(0.5)) {
          host.close()
          host.crash('kept')
        } else host.crash(random.chance(0.5) ? 'lost' : 'kept')
        host.restart()
        copy.open(false)
      }
      copy.slow = false
      expect(host.put('last', 'one')).toBe('ok')
      expect(
        world.runUntil(() => copy.state.get('last') === 'one', 30_000),
        `seed ${seed}`,
      ).toBe(true)
      expect(isAscending(copy.told)).toBe(true)
      expect(copy.state, `seed ${seed}`).toEqual(stateOf(host))
      resyncs += copy.resyncs
    }
    // The log was cut in front of a slow watcher.
    expect(resyncs).toBeGreaterThan(0)
  })

  it('refused and repeated writes are not reported when the log is read again', () => {
    const world = new World(5)
    const [host] = hosts(world, 1) as [Host]
    const write = (checkAt: number, idempotencyKey?: string): string => {
      let outcome = ''
      const ops = [{ type: 'put', key: encodeText('k'), value: encodeText('v') }] as const
      const checks = checkAt < 0 ? [] : [{ key: encodeText('k'), at: checkAt as never }]
      host.peer.clients.write({ ops, checks, ranges: [], idempotencyKey }, 10_000, result => {
        outcome = 'error' in result ? result.error.code : result.outcome.type
      })
      expect(world.runUntil(() => outcome !== '', 10_000)).toBe(true)
      return outcome
    }
    expect(host.put('k', 'first')).toBe('ok')
    const copy = new Replica(host)
    copy.open(true)
    world.run(10)
    copy.close()
    expect([write(0), write(-1, 'once'), write(-1, 'once'), write(12345), write(-1)]).toEqual([
      'conflict',
      'committed',
      'committed',
      'conflict',
      'committed',
    ])
    copy.open(false)
    world.run(100)
    expect(copy.told).toHaveLength(2)
    copy.close()
    host.close()
    host.crash('kept')
    host.restart()
    const again = new Replica(host)
    again.at = 1
    again.open(false)
    world.run(100)
    // The put and the two executed writes; or a resync, if the log was cut.
    expect(again.resyncs === 1 || again.told.length === 3).toBe(true)
  })

  it('a peer that installs a snapshot reports a resync', () => {
    const { world, all } = leftBehind(2)
    const late = all[2]!
    const copy = new Replica(late)
    copy.open(true)
    world.run(10)
    world.network.heal()
    expect(world.runUntil(() => late.snapshots > 0, 60_000)).toBe(true)
    expect(all[0]!.put('after', 'it')).toBe('ok')
    expect(world.runUntil(() => copy.state.get('after') === 'it', 30_000)).toBe(true)
    expect(copy.resyncs).toBeGreaterThan(0)
    expect(copy.state).toEqual(stateOf(late))
  })

  it('joining another cluster causes a resync, for requests during the change and after it', () => {
    for (const slow of [false, true]) {
      const world = new World(9)
      const [founder, other] = hosts(world, 2) as [Host, Host]
      founder.join()
      for (let i = 0; i < 5; i++) expect(founder.put('there', `before ${i}`)).toBe('ok')
      const copy = new Replica(other)
      copy.slow = slow
      copy.open(true)
      world.run(10)
      if (slow) {
        // After a batch, it does not ask for more at once.
        copy.pauseMs = 20_000
        for (let i = 0; i < 3; i++) expect(other.put('own', `${i}`)).toBe('ok')
      }
      other.join({ onConflict: 'discard-local' })
      expect(world.runUntil(() => copy.state.get('there') === 'before 4', 60_000)).toBe(true)
      expect(copy.resyncs).toBeGreaterThan(0)
      copy.pauseMs = 50
      expect(founder.put('there', 'after')).toBe('ok')
      expect(world.runUntil(() => copy.state.get('there') === 'after', 60_000)).toBe(true)
      expect(copy.state).toEqual(stateOf(other))
    }
  })
})
