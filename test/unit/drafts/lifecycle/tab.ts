/**
 * A model of `driver.ts` and `other-tabs.ts`. What they await is a task, which may end any time.
 */
import { dependentsOf, withdrawal } from '../../../../src/app/drafts/lifecycle/machine.ts'
import type { Decision, Effect, Input } from '../../../../src/app/drafts/lifecycle/state.ts'
import type { OutboxChange, StoredDraft } from '../../../../src/app/drafts/outbox/outbox.ts'
import { rule } from '../../cluster/lifecycle/kit.ts'
import type { Memory, Source } from './memory.ts'
import { including, type Trouble, type World } from './world.ts'

/** Its functions get a copy of the tab. Its name has to tell all that they have captured. */
export interface Task {
  readonly name: string
  readonly run: (tab: Tab) => void
  readonly when?: (tab: Tab) => boolean
  readonly or?: readonly [Trouble, (tab: Tab) => void]
}

export const isSettled = (tab: Tab): boolean => tab.state.unsettled === 0
const isFree = (tab: Tab): boolean => tab.world.holder === undefined

export class Tab {
  world: World<Tab>
  readonly number: number
  memory: Memory
  tasks: readonly Task[] = []
  inbox: readonly OutboxChange[] = []
  isAsleep = false
  isWoken = false
  lock: string | undefined = undefined

  // What the rules need.
  shown: readonly string[] = []
  kept: readonly string[] = []
  /** The drafts whose outcomes the app has got. */
  told: readonly string[] = []
  leftToAuthor: readonly string[] = []

  constructor(world: World<Tab>, number: number, memory: Memory) {
    this.world = world
    this.number = number
    this.memory = memory
  }

  copyInto(world: World<Tab>): Tab {
    return Object.assign(new Tab(world, this.number, this.memory), this, { world })
  }

  get key(): string {
    const work = `${this.tasks.map(({ name }) => name).sort()}|${this.inbox.map(nameOf)}|${+this.isAsleep}${+this.isWoken}`
    return `${this.memory.number}|${work}|${this.lock}|${this.shown}|${this.kept}|${this.told}|${this.leftToAuthor};`
  }

  get state() {
    return this.memory.state
  }

  get other(): Tab {
    return this.world.tabs[1 - this.number]!
  }

  later(name: string, run: Task['run'], more?: Pick<Task, 'when' | 'or'>): void {
    this.tasks = [...this.tasks, { name, run, ...more }]
  }

  awaits(name: string): boolean {
    return this.tasks.some(task => task.name === name)
  }

  /** @param source The input brings a new record. */
  dispatch(input: Input<string>, source?: Source): void {
    const fresh = source && 'draft' in input ? this.world.recordOf(input.draft, this.number, source) : undefined
    const [memory, effects] = this.memory.after(input, fresh)
    this.memory = memory
    for (const effect of effects) this.perform(effect)
  }

  wake(): void {
    if (this.state.reach !== 'nowhere' && this.state.database !== 'closed') this.isWoken = true
  }

  connect(): void {
    this.dispatch({ type: 'reach', reach: 'room' })
    this.wake()
  }

  find(stored: StoredDraft, type: 'read' | 'heard', source: Source = 'new'): void {
    this.dispatch({ type, draft: stored.id, stored }, this.state.drafts.has(stored.id) ? undefined : source)
  }

  hear(): void {
    const change = this.inbox[0]!
    this.inbox = this.inbox.slice(1)
    if ('draft' in change) this.find(change.draft, 'heard')
    else if (change.type === 'removed') {
      const { id, version, inserted } = change
      this.dispatch(
        version ? { type: 'committed elsewhere', commits: [{ id, version, inserted }] } : { type: 'dropped', id },
      )
    }
    this.wake()
  }

  readAgain(): void {
    const known = this.state.listed.all.flatMap(({ stored }) => stored?.id ?? [])
    this.later(`looks for ${known} in the outbox`, tab => {
      const { rows, dropped } = tab.world
      for (const row of rows) tab.find(row, 'heard')
      for (const id of dropped) tab.dispatch({ type: 'dropped', id })
      tab.dispatch({ type: 'missed', drafts: known.filter(id => !rows.some(row => row.id === id)) })
      tab.wake()
    })
  }

  withdraw(id: string): void {
    const end = (tab: Tab): void => {
      tab.world.holder = undefined
      tab.dispatch({ type: 'resume' })
    }
    const begin = (tab: Tab): void => {
      const { world } = tab
      const draft = world.pending.find(row => row.id === id)
      if (draft === undefined || world.attempted >= draft.serial) return end(tab)
      world.holder = tab.number
      world.withdrawing = id
      for (const row of world.pending) tab.find(row, 'read')
      const refuse = (tab: Tab): void => {
        tab.refuseAll(dependentsOf(tab.state, [{ draft, outcome: withdrawal }], [], 0))
        tab.later(`removes ${id}`, tab => {
          tab.world.decide(tab, draft, undefined)
          tab.dispatch({ type: 'dropped', id })
          end(tab)
        })
      }
      tab.later(`refuses the dependents of ${id}`, refuse, { when: isSettled })
    }
    this.dispatch({ type: 'pause' })
    this.later(`gets the lock to withdraw ${id}`, begin, { when: isFree })
  }

  private refuseAll(decisions: readonly Decision[]): void {
    for (const { draft, outcome } of decisions) this.world.decide(this, draft, outcome)
    this.dispatch({ type: 'decided', decisions })
  }

  private perform(effect: Effect<string>): void {
    const { world } = this
    switch (effect.type) {
      case 'listed':
        return this.onListed(effect.draft)
      case 'kept': {
        const id = effect.draft
        rule('D18', world.added.includes(id) && !this.awaits(`records the base of ${id}`), `${id} is kept too early`)
        if (this.memory.records.get(id)!.isOwn) this.kept = including(this.kept, id)
        return
      }
      case 'pass base on':
      case 'take base out': {
        const next = effect.run[effect.run.indexOf('draft' in effect ? effect.draft : effect.drafts.at(-1)!) + 1]
        if (next !== undefined) world.bases = including(world.bases, next)
        return
      }
      case 'refused':
        world.refused = including(world.refused, effect.draft)
        return this.tell(effect.draft)
      case 'show':
        for (const id of effect.drafts) {
          rule('D2', world.effects.includes(id), `${id} is reported as committed, and has no effect`)
          this.tell(id)
        }
        return this.answer(`shows ${effect.drafts}`, { type: 'shown', drafts: effect.drafts })
      case 'store vetoes':
        return this.storeVetoes(effect.drafts)
      case 'retry vetoes':
        return this.answer(`retries the vetoes of ${effect.drafts}`, { type: 'veto due', drafts: effect.drafts })
      case 'trace':
        return this.trace(effect.drafts, effect.where)
      case 'look up':
        return this.answer(`looks up ${effect.ids.map(({ id }) => id)}`, {
          type: 'looked up',
          lost: effect.ids,
          asked: effect.ids,
        })
      case 'await author':
        return this.later(`has waited for the author of ${effect.draft}`, tab => {
          if (!tab.awaits('connects')) tab.leftToAuthor = tab.leftToAuthor.filter(id => !tab.shown.includes(id))
          tab.dispatch({ type: 'author late', draft: effect.draft })
        })
      case 'await news':
        // The model assumes that messages and reads take less than this time.
        return this.later(
          `has waited for news of ${effect.drafts}`,
          tab => tab.dispatch({ ...effect, type: 'news late' }),
          {
            when: tab => tab.inbox.length === 0 && !tab.tasks.some(({ name }) => name.startsWith('looks for')),
          },
        )
      case 'read again':
        return this.readAgain()
      case 'await opening':
        return this.awaitOpening(effect.name)
      case 'lock':
      case 'unlock':
        this.lock = effect.type === 'lock' ? `lock ${++world.locksTaken}` : undefined
        return
      case 'wake':
        return this.wake()
      default:
        // The others concern only the screen, and reports.
        effect.type satisfies 'numbered' | 'sending' | 'left' | 'lost id named' | 'pass texts on' | 'held'
    }
  }

  private answer(name: string, input: Input<string>): void {
    this.later(name, tab => tab.dispatch(input))
  }

  private tell(id: string): void {
    rule('D2', !this.told.includes(id), `the app gets a second outcome of ${id}`)
    this.told = including(this.told, id)
  }

  private onListed(id: string): void {
    const { isOwn, base, creator } = this.state.drafts.get(id)!
    this.shown = including(this.shown, id)
    if (isOwn) this.store(id, this.lock)
    if (creator === 'likely') this.answer(`checks the creator of ${id}`, { type: 'creator recorded', drafts: [id] })
    if (base === 'recorded') return
    this.later(`records the base of ${id}`, tab => {
      if (tab.state.undecided.all.find(({ target }) => target)?.id === id)
        tab.world.bases = including(tab.world.bases, id)
      tab.dispatch({ type: 'base recorded', drafts: [id] })
    })
  }

  private store(id: string, opening: string | undefined): void {
    const name = `adds ${id}${opening ? ` under ${opening}` : ''}`
    const add = (tab: Tab): void => {
      const stored = tab.world.add(tab, id, opening)
      if (tab.world.scene.kind === 'peer') tab.other.leftToAuthor = including(tab.other.leftToAuthor, id)
      tab.later(`learns the serial of ${id}`, tab => {
        tab.dispatch({ type: 'read', draft: id, stored })
        tab.wake()
      })
    }
    this.later(name, add, {
      when: tab => tab.tasks.find(task => task.name.startsWith('adds'))!.name === name,
      or: [
        'full disk',
        tab => tab.dispatch({ type: 'not stored', draft: id, refusal: { reason: 'full', cause: undefined } }),
      ],
    })
  }

  private storeVetoes(drafts: readonly string[]): void {
    const end = (tab: Tab, type: 'veto stored' | 'veto failed'): void => {
      tab.dispatch({ type: 'resume' })
      tab.dispatch({ type, drafts })
    }
    const store = (tab: Tab): void => {
      const unsent = tab.state.undecided.all.filter(
        one => drafts.includes(one.id) && one.stored!.serial > tab.world.attempted,
      )
      tab.refuseAll(unsent.map(({ stored, veto }) => ({ draft: stored!, outcome: veto!.refusal })))
      end(tab, 'veto stored')
    }
    this.dispatch({ type: 'pause' })
    this.later(`vetoes ${drafts}`, store, {
      when: isFree,
      or: ['full disk', tab => end(tab, 'veto failed')],
    })
  }

  private trace(drafts: readonly string[], where: 'here' | 'room'): void {
    this.later(`traces ${drafts} (${where})`, tab => {
      const { watermark, attempted, scene } = tab.world
      // The copy of a peer has slept with its tab.
      const serial = where === 'here' && scene.kind === 'peer' ? 0 : watermark
      tab.dispatch({
        type: 'traced',
        drafts,
        found: { where, serial, attempted, version: serial > 0 ? `${serial}` : undefined },
      })
    })
  }

  private awaitOpening(name: string): void {
    const note = (tab: Tab): void => {
      tab.dispatch({ type: 'opening released', name })
      tab.wake()
    }
    this.later(`finds ${name} released`, note, {
      when: tab => isFree(tab) && tab.lock !== name && tab.other.lock !== name,
    })
  }
}

export const nameOf = (change: OutboxChange): string =>
  `${change.type} ${'draft' in change ? change.draft.id : 'id' in change && change.id}`
