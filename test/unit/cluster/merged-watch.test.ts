/** Watches of several spaces that deliver whole transactions, while a space has no majority. */
import { expect, it } from 'vitest'
import { HarmonyError } from '../../../src/base/errors.ts'
import { timestamp } from '../../../src/base/ids.ts'
import type { Watching } from '../../../src/engine/cluster/clients/clients.ts'
import type { WatchedCommit } from '../../../src/engine/cluster/clients/watchers.ts'
import { type MergedCommit, MergedWatch } from '../../../src/engine/cluster/spaces/merged-watch.ts'
import type { Done } from '../../../src/platform.ts'
import { HandClock } from '../hand-clock.ts'

/** A space whose commits and majority are those that the test wants. */
class Space {
  hasMajority = true
  private at = 0
  private commits: WatchedCommit[] = []
  private asked: Parameters<Watching['next']>[0] | undefined
  readonly watching: Watching = {
    next: done => {
      this.asked = done
      if (this.commits.length > 0) this.answer()
    },
    requestProgress: () => this.answer(),
    close() {},
  }
  readonly clients = {
    whenDecided: (_id: string, _timeoutMs: number, done: Done): void =>
      done(this.hasMajority ? undefined : new HarmonyError('NO_QUORUM', 'no majority')),
  }

  commit(transaction: string | undefined): void {
    this.commits.push({ at: timestamp(++this.at), ops: [], resync: false, ...(transaction && { transaction }) })
    this.answer()
  }

  private answer(): void {
    const { asked, commits } = this
    this.asked = undefined
    if (asked === undefined) return
    this.commits = []
    asked(commits)
  }
}

function watched(...spaces: readonly Space[]) {
  const clock = new HandClock()
  const watch = new MergedWatch(spaces, true, clock)
  const told: string[] = []
  const follow = (): void =>
    watch.next(result => {
      if (result instanceof HarmonyError) return
      const shown = ({ source, at, goesOn }: MergedCommit) => `${source}:${at}${goesOn ? '+' : ''}`
      told.push(result.map(shown).join(' '))
      follow()
    })
  follow()
  return { clock, watch, told }
}

it('MERGE4 the other spaces go on without one that has lost its majority, until it is back', () => {
  const [a, b, c] = [new Space(), new Space(), new Space()]
  const { clock, watch, told } = watched(a, b, c)
  a.commit('first')
  c.commit('first')
  clock.goTo(1)
  expect(told).toEqual(['0:1+ 2:1'])
  c.hasMajority = false
  a.commit('second')
  a.commit(undefined)
  clock.goTo(2000)
  expect(told).toHaveLength(1)
  clock.goTo(5000)
  expect(told.slice(1)).toEqual(['0:2 0:3'])
  // It is left out at once now.
  b.commit('third')
  clock.goTo(5001)
  expect(told.slice(2)).toEqual(['1:1'])
  c.hasMajority = true
  c.commit('second')
  clock.goTo(6000)
  expect(told.slice(3)).toEqual(['2:2'])
  a.commit('fourth')
  expect(told).toHaveLength(4)
  c.commit('fourth')
  clock.goTo(6001)
  expect(told.slice(4)).toEqual(['0:4+ 2:3'])
  watch.close()
})

it('MERGE4 a peer that is cut off from all spaces waits for whole transactions', () => {
  const [a, b] = [new Space(), new Space()]
  const { clock, watch, told } = watched(a, b)
  a.hasMajority = false
  b.hasMajority = false
  a.commit('one')
  clock.goTo(60_000)
  expect(told).toEqual([])
  a.hasMajority = true
  clock.goTo(61_000)
  b.hasMajority = true
  b.commit('one')
  clock.goTo(62_000)
  expect(told).toEqual(['0:1+ 1:1'])
  watch.close()
})
