/**
 * The machine of a shared tab, in every order of notices, grants, starts and links, and of what
 * users and browsers do to tabs.
 */
import { describe, expect, it } from 'vitest'
import { newTab, step, type TabEffect, type TabEvent, type TabState } from '../../../platform/browser/tabs/machine.ts'
import type { Notice } from '../../../platform/browser/tabs/notices.ts'

interface Tab {
  state: TabState
  /** Notices that it has not heard yet. */
  inbox: Notice[]
  peer?: 'starting' | 'serving' | undefined
  /** The holder that it links to, or whose client it is. */
  link?: string | undefined
  /** Counts its peers, so that each holder has another name. */
  starts: number
}

interface World {
  tabs: Tab[]
  /** The first one has the lock, or is about to be granted it. */
  queue: number[]
  /** How many more disturbances may happen. */
  budget: number
}

type Machine = typeof step
type Move = (world: World) => void

const holderName = (world: World, at: number): string => `${at}.${world.tabs[at]!.starts}`
const serverOf = (world: World, holder: string | undefined): Tab | undefined =>
  world.tabs.find((tab, at) => tab.peer === 'serving' && holderName(world, at) === holder)
const isRunning = ({ state: { role } }: Tab): boolean => role.is !== 'frozen' && role.is !== 'closed'

const releaseOf = ({ state: { level, oldest } }: Tab) => ({ protocol: 17, level, oldest })

/** In Safari, a hidden tab may have asked while the store's tab was visible. It asks again. */
function isPassedOver({ tabs }: World, { state }: Tab): boolean {
  if (state.announcesFreeze || state.isLocal || state.role.is !== 'seeking') return false
  const isCalm = tabs.every(({ inbox }) => inbox.length === 0)
  return isCalm && tabs.some(({ state: other }) => other.role.is === 'holder' && other.isLocal && !other.isVisible)
}

function must(holds: boolean, rule: string): void {
  if (!holds) throw new Error(rule)
}

/** Equal notices that wait for one tab count as one. */
function broadcast(world: World, notice: Notice, from?: number): void {
  const text = JSON.stringify(notice)
  for (const [at, tab] of world.tabs.entries()) {
    if (at !== from && isRunning(tab) && !tab.inbox.some(one => JSON.stringify(one) === text)) tab.inbox.push(notice)
  }
}

function announce(world: World, at: number): void {
  const tab = world.tabs[at]!
  const type = tab.state.isLocal ? 'servingLocal' : 'serving'
  broadcast(world, { type, holder: holderName(world, at), ...releaseOf(tab) }, at)
}

function run(world: World, at: number, effect: TabEffect): void {
  const tab = world.tabs[at]!
  switch (effect.type) {
    case 'queue':
      must(!world.queue.includes(at), 'a tab queues once')
      return void world.queue.push(at)
    case 'unqueue':
      world.queue = world.queue.filter(one => one !== at)
      return
    case 'start':
      tab.starts++
      tab.peer = 'starting'
      return
    case 'stop':
      tab.peer = undefined
      return
    case 'link':
      must(tab.link === undefined, 'a tab has one link')
      tab.link = effect.holder
      return
    case 'unlink':
      tab.link = undefined
      return
    case 'post':
      return broadcast(world, { ...effect.notice, ...releaseOf(tab) }, at)
  }
}

function explorer(machine: Machine) {
  function send(world: World, at: number, event: TabEvent): void {
    const tab = world.tabs[at]!
    const [state, effects] = machine(tab.state, event)
    tab.state = state
    for (const effect of effects) run(world, at, effect)
    if (!isRunning(tab)) tab.inbox = []
  }

  function deliver(world: World, at: number): void {
    const tab = world.tabs[at]!
    const notice = tab.inbox.shift()!
    if (notice.type === 'seeking' && tab.peer === 'serving') announce(world, at)
    send(world, at, { type: 'heard', notice })
  }

  /** What happens by itself, sooner or later. A seeking tab gets no tick: it must not need one. */
  function due(world: World): Move[] {
    return world.tabs.flatMap((tab, at) => {
      const moves: Move[] = []
      const sending = (event: TabEvent) => moves.push(next => send(next, at, event))
      const { is } = tab.state.role
      if (tab.inbox.length > 0) moves.push(next => deliver(next, at))
      if (world.queue[0] === at && tab.peer === undefined) sending({ type: 'granted' })
      if (tab.link !== undefined && serverOf(world, tab.link) === undefined) sending({ type: 'unlinked' })
      else if (is === 'linking') sending({ type: 'linked' })
      if (is === 'resting' || isPassedOver(world, tab)) sending({ type: 'tick' })
      if (tab.peer === 'starting') {
        moves.push(next => {
          next.tabs[at]!.peer = 'serving'
          announce(next, at)
          send(next, at, { type: 'started' })
        })
      }
      return moves
    })
  }

  function disturbances(world: World): Move[] {
    if (world.budget === 0) return []
    return world.tabs.flatMap(({ state, peer }, at) => {
      if (state.role.is === 'closed') return []
      const events: TabEvent[] = [{ type: 'end' }, { type: state.role.is === 'frozen' ? 'resume' : 'freeze' }]
      if (!state.announcesFreeze) events.push({ type: 'visibility', isVisible: !state.isVisible })
      if (peer !== undefined) events.push({ type: 'failed' })
      return events.map(event => (next: World) => {
        next.budget--
        send(next, at, event)
      })
    })
  }

  /** Returns the number of states. @throws The rule that one of them breaks. */
  return (states: readonly TabState[], budget: number): number => {
    const first: World = { tabs: states.map(state => ({ state, inbox: [], starts: 0 })), queue: [], budget }
    for (const at of states.keys()) send(first, at, { type: 'resume' })
    const seen = new Map<string, 'on the path' | 'done'>()
    const visit = (world: World): void => {
      const key = JSON.stringify(world)
      must(seen.get(key) !== 'on the path', 'SHARE3: the tabs come to rest')
      if (seen.has(key)) return
      seen.set(key, 'on the path')
      const moves = due(world)
      checkAlways(world)
      if (moves.length === 0) checkAtRest(world)
      for (const move of [...moves, ...disturbances(world)]) {
        const tabs = world.tabs.map(tab => ({ ...tab, inbox: [...tab.inbox] }))
        const next = { ...world, tabs, queue: [...world.queue] }
        move(next)
        visit(next)
      }
      seen.set(key, 'done')
    }
    visit(first)
    return seen.size
  }
}

function checkAlways(world: World): void {
  for (const [at, tab] of world.tabs.entries()) {
    const { role, level, announcesFreeze, isVisible } = tab.state
    must(tab.peer === undefined || world.queue[0] === at, 'SHARE1: only the tab with the lock runs a peer')
    const isIdle = tab.peer === undefined && tab.link === undefined && !world.queue.includes(at)
    must(isRunning(tab) || isIdle, 'SHARE2: a tab that does not run has nothing')
    const maySleep = role.is === 'client' && (announcesFreeze || !isVisible)
    must(!maySleep || !world.queue.includes(at), 'SHARE2: a client that may be frozen does not queue')
    must(tab.state.isLocal || !serverOf(world, tab.link)?.state.isLocal, 'LOCAL4: only local tabs link to a store')
    must(
      Math.abs((serverOf(world, tab.link)?.state.level ?? level) - level) <= 1,
      'SHARE4: linked releases are neighbours',
    )
  }
}

function checkAtRest(world: World): void {
  const running = world.tabs.filter(isRunning)
  if (running.length === 0) return
  const [holder, ...others] = running.filter(({ state }) => state.role.is === 'holder')
  must(holder !== undefined && others.length === 0, 'SHARE3: there is one holder')
  for (const tab of running.filter(tab => tab !== holder)) {
    const { announcesFreeze, isVisible, isLocal } = tab.state
    if (holder!.state.isLocal && !isLocal) {
      must(!announcesFreeze && !isVisible && holder!.state.isVisible, 'LOCAL4: a store yields')
      continue
    }
    must(tab.state.role.is === 'client' && serverOf(world, tab.link) === holder, 'SHARE3: the others are its clients')
    must(announcesFreeze || !isVisible || holder!.state.isVisible, 'SHARE3: in Safari, a visible tab holds')
  }
}

const inChromium = (level = 5): TabState =>
  newTab({ level, oldest: level - 1, announcesFreeze: true, isVisible: true, isLocal: false })
const inSafari = (isVisible: boolean): TabState =>
  newTab({ level: 5, oldest: 4, announcesFreeze: false, isVisible, isLocal: false })
const local = (tab: TabState): TabState => ({ ...tab, isLocal: true })

const setups = {
  'two tabs': [[inChromium(), inChromium()], 3],
  'three tabs': [[inChromium(), inChromium(), inChromium()], 1],
  'two tabs in Safari': [[inSafari(false), inSafari(true)], 2],
  'two releases in a row': [[inChromium(5), inChromium(6)], 3],
  'a release and the one after next': [[inChromium(5), inChromium(7)], 3],
  'two local tabs': [[local(inChromium()), local(inChromium())], 2],
  'a local tab and another': [[local(inChromium(6)), inChromium(5)], 3],
  'two local tabs and another': [[local(inChromium()), local(inChromium()), inChromium()], 0],
  'a local tab and another in Safari': [[local(inSafari(true)), inSafari(false)], 2],
} as const

describe('the machine of a shared tab', () => {
  it.each(Object.entries(setups))('keeps SHARE1 to SHARE4 and LOCAL4 in every order: %s', (_, [tabs, budget]) => {
    expect(explorer(step)(tabs, budget)).toBeGreaterThan(100)
  })

  const without =
    (event: TabEvent['type'], effect: TabEffect['type']): Machine =>
    (state, given) => {
      const [next, effects] = step(state, given)
      return [next, effects.filter(({ type }) => given.type !== event || type !== effect)]
    }

  it.each([
    ['freeze', 'stop', 'two tabs', 'SHARE1'],
    ['freeze', 'unqueue', 'two tabs', 'SHARE2'],
    ['unlinked', 'post', 'two tabs', 'SHARE3'],
    ['visibility', 'post', 'two tabs in Safari', 'SHARE3'],
    ['visibility', 'unqueue', 'two tabs in Safari', 'SHARE2'],
    ['heard', 'stop', 'a release and the one after next', 'SHARE1'],
  ] as const)('is found out if %s lacks the effect %s', (event, effect, setup, rule) => {
    const [tabs, budget] = setups[setup]
    expect(() => explorer(without(event, effect))(tabs, budget)).toThrow(rule)
  })

  const hearing =
    (change: (notice: Notice) => Notice): Machine =>
    (state, event) =>
      step(state, event.type === 'heard' ? { ...event, notice: change(event.notice) } : event)

  const asLocal = (notice: Notice): Notice => (notice.type === 'seeking' ? { ...notice, isLocal: true } : notice)
  const asWhole = (notice: Notice): Notice => (notice.type === 'servingLocal' ? { ...notice, type: 'serving' } : notice)

  it.each<[string, (notice: Notice) => Notice]>([
    ['a store yields', asLocal],
    ['only local tabs link to a store', notice => asWhole(asLocal(notice))],
  ])('is found out unless %s', (rule, change) => {
    const [tabs, budget] = setups['a local tab and another']
    expect(() => explorer(hearing(change))(tabs, budget)).toThrow(`LOCAL4: ${rule}`)
  })

  it('tells each waiting tab once that another holder keeps the slot', () => {
    const told = (events: readonly TabEvent[]): number => {
      let state = inChromium()
      return events.filter(event => {
        const [next, effects] = step(state, event)
        state = next
        return effects.some(({ type }) => type === 'blocked')
      }).length
    }
    const heard: TabEvent = { type: 'heard', notice: { type: 'starting', isBlocked: true, protocol: 17, level: 5 } }
    expect(told([{ type: 'resume' }, { type: 'granted' }, { type: 'blocked' }, { type: 'blocked' }])).toBe(1)
    expect(told([{ type: 'resume' }, heard, { type: 'tick' }, heard])).toBe(1)
  })
})
