/**
 * Searches all orders of what two tabs can do in a scene. It leaves out renumbering, tabs of former
 * releases, and a tab that is frozen while it has the outbox lock.
 */
import { type Found, type Move, rule, search } from '../../cluster/lifecycle/kit.ts'
import { Memory } from './memory.ts'
import { read } from './sender.ts'
import { nameOf, Tab, type Task } from './tab.ts'
import { type Scene, type Trouble, World } from './world.ts'

export function explore(scene: Scene): Found {
  const blank = [new Memory(), new Memory()]
  const movesOf = (tab: Tab): Move<World<Tab>>[] =>
    [...dueIn(tab), ...callsIn(tab), ...troublesOf(tab, blank[tab.number]!)].map(([name, make]) => [
      `${'AB'[tab.number]} ${name}`,
      world => make(world.tabs[tab.number]!),
    ])
  return search({
    starts: [startOf(scene, blank)],
    moves: world => world.tabs.flatMap(movesOf),
    copy: world => world.copy(),
    key: world => world.key,
    check,
  })
}

function startOf(scene: Scene, blank: readonly Memory[]): World<Tab> {
  const world = new World<Tab>(scene)
  world.tabs = blank.map((memory, number) => new Tab(world, number, memory))
  for (const plan of scene.plans.slice(0, scene.prepared ?? 0)) {
    const author = world.tabs[plan.tab]!
    callsIn(author)[0]![1](author)
    for (const tab of [author, author.other]) while (dueIn(tab).length > 0) dueIn(tab)[0]![1](tab)
  }
  for (const tab of world.tabs) tab.connect()
  return world
}

const readyIn = (tab: Tab): Task[] => tab.tasks.filter(({ when }) => when?.(tab) ?? true)

const ending = (task: Task, run: Task['run']) => (tab: Tab) => {
  tab.tasks = tab.tasks.filter(one => one !== task)
  run(tab)
}

/** What happens sooner or later. */
function dueIn(tab: Tab): Move<Tab>[] {
  if (tab.isAsleep) return [['wakes', tab => Object.assign(tab, { isAsleep: false }).readAgain()]]
  const moves = readyIn(tab).map((task): Move<Tab> => [task.name, ending(task, task.run)])
  if (tab.inbox.length > 0) moves.push([`hears "${nameOf(tab.inbox[0]!)}"`, tab => tab.hear()])
  if (tab.isWoken && tab.world.holder === undefined) moves.push(['takes the lock', read])
  return moves
}

/** The app may use all that its tab has ever shown, because a screen or a form can lag. */
function callsIn(tab: Tab): Move<Tab>[] {
  const { scene, made } = tab.world
  const plan = scene.plans[made]
  if (plan?.tab !== tab.number || tab.isAsleep || tab.state.database !== 'open') return []
  if (plan.needs !== undefined && !tab.shown.includes(plan.needs)) return []
  if (scene.hasOneScreen && plan.needs !== undefined && !tab.state.lostIds.has(plan.needs)) return []
  const make = (tab: Tab): void => {
    tab.world.made++
    tab.dispatch({ type: 'made', draft: plan.id }, 'own')
  }
  return [[`makes ${plan.id}`, make]]
}

const query = { space: '', collection: 'notes' }

function troublesOf(tab: Tab, blank: Memory): Move<Tab>[] {
  const { world, state } = tab
  const moves: Move<Tab>[] = []
  if (world.troublesLeft === 0 || tab.isAsleep || state.database !== 'open') return moves
  const offer = (trouble: Trouble, make: Task['run'], where = ''): void => {
    if (!world.scene.troubles.includes(trouble)) return
    const meet = (tab: Tab): void => {
      tab.world.troublesLeft--
      make(tab)
    }
    moves.push([`meets "${trouble}"${where}`, meet])
  }
  for (const task of readyIn(tab)) if (task.or) offer(task.or[0], ending(task, task.or[1]), ` as it ${task.name}`)
  offer('crash', tab => reopen(tab, blank))
  offer('silent crash', tab => {
    tab.other.inbox = tab.other.inbox.slice(0, -1)
    reopen(tab, blank)
  })
  offer('close', tab => {
    for (const type of ['closing', 'closed'] as const) tab.dispatch({ type })
    tab.later('opens again', tab => reopen(tab, blank))
  })
  if (world.holder !== tab.number) offer('sleep', tab => Object.assign(tab, { isAsleep: true, inbox: [] }))
  for (const reach of state.reach === 'room' ? (['nowhere', 'away'] as const) : [])
    offer(reach, tab => {
      tab.dispatch({ type: 'reach', reach })
      tab.wake()
      tab.later('connects', tab => tab.connect())
    })
  const next = world.scene.plans[world.made]
  if (next?.tab === tab.number)
    offer('write by query', tab => {
      tab.dispatch({ type: 'query began', query })
      tab.later('ends its write by query', tab => {
        rule('K31', !tab.world.effects.includes(next.id), `${next.id} has overtaken it`)
        tab.dispatch({ type: 'query ended', query })
      })
    })
  const { id } = world.scene.plans[0]!
  const { phase, stored } = state.drafts.get(id) ?? {}
  if (phase?.type === 'queued') offer('withdrawal', tab => tab.withdraw(id))
  if (phase?.type === 'refused' && stored !== undefined)
    offer('dismissal', tab => {
      tab.world.decide(tab, stored, undefined)
      tab.dispatch({ type: 'dropped', id })
    })
  return moves
}

function reopen({ world, number }: Tab, blank: Memory): void {
  const tab = new Tab(world, number, blank)
  world.tabs[number] = tab
  if (world.holder === number) world.holder = undefined
  for (const row of world.rows) tab.find(row, 'read', 'found')
  tab.connect()
}

function check(world: World<Tab>): void {
  const { effects, refused, pending, tabs } = world
  for (const id of refused) {
    const { fate, needs } = world.plan(id)
    const hasBadCreator =
      needs !== undefined &&
      (world.plan(needs).fate !== undefined || needs === world.withdrawing || refused.includes(needs))
    const isUnwanted = id === world.withdrawing || !world.added.includes(id)
    rule('D2', !effects.includes(id), `${id} is reported as refused, and has an effect`)
    rule('D2', fate === 'refuses' || hasBadCreator || isUnwanted, `${id} is refused without a cause`)
  }
  // Only the first draft of the document has no earlier one from which its base follows.
  const first = pending.find(({ id }) => world.plan(id).write)?.id
  if (first !== undefined && world.plan(first).write === 'update' && !world.bases.includes(first))
    for (const { kept, shown, told } of tabs) {
      const isInformed = shown.every(id => told.includes(id) || pending.some(row => row.id === id))
      rule('D18', !kept.includes(first) || !isInformed, `${first} has lost its base`)
    }
  if (tabs.every(tab => dueIn(tab).length === 0)) checkRest(world)
}

function checkRest({ pending, rows, holder, tabs }: World<Tab>): void {
  rule('Rest', pending.length === 0, `${pending[0]?.id} is never sent`)
  for (const { state, lock, tasks, shown, told, kept, memory } of tabs) {
    rule('Rest', holder === undefined && lock === undefined, 'a lock is kept')
    rule('Rest', tasks.length + state.pauses + state.unsettled === 0, 'some work never ends')
    for (const id of shown) rule('Rest', told.includes(id), `a tab never learns the outcome of ${id}`)
    for (const { id, isOwn, stored } of memory.records.values())
      rule('Rest', !isOwn || !stored || kept.includes(id), `${id} is never reported as kept`)
    const listed = state.listed.all.flatMap(({ stored }) => stored?.id ?? [])
    rule('Rest', `${listed}` === `${rows.map(({ id }) => id)}`, `a tab lists [${listed}], unlike the outbox`)
  }
}
