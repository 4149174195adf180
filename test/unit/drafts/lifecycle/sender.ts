/**
 * A model of `sender.ts` and `pipeline.ts`, with one batch in flight. `attempted` is the serial up
 * to which drafts may have run.
 */
import { dependentsOf, gate, mayHaveDependents, unknownCreators } from '../../../../src/app/drafts/lifecycle/machine.ts'
import type { Decision } from '../../../../src/app/drafts/lifecycle/state.ts'
import type { StoredDraft } from '../../../../src/app/drafts/outbox/outbox.ts'
import { reached } from './memory.ts'
import { isSettled, type Tab } from './tab.ts'

type Drafts = readonly StoredDraft[]
const idsOf = (drafts: Drafts): string[] => drafts.map(({ id }) => id)

export function read(tab: Tab, attempted = tab.world.attempted): void {
  const queue = tab.world.pending
  tab.world.holder = tab.number
  tab.isWoken = false
  const gone = tab.state.undecided.all.filter(({ id, stored }) => stored && !idsOf(queue).includes(id))
  if (gone.length > 0) tab.dispatch({ type: 'not found', drafts: gone.map(({ id }) => id) })
  for (const draft of queue) tab.find(draft, 'read')
  const creators = unknownCreators(tab.state, queue)
  for (const row of tab.world.rows) if (creators.has(row.id)) tab.find(row, 'heard')
  for (const id of tab.world.dropped) if (creators.has(id)) tab.dispatch({ type: 'dropped', id })
  if (queue.length === 0) end(tab, attempted)
  else tab.later(`considers ${idsOf(queue)} after ${attempted}`, tab => fill(tab, queue, attempted))
}

function end({ world }: Tab, attempted: number): void {
  world.holder = undefined
  world.attempted = attempted
}

function fill(tab: Tab, queue: Drafts, attempted: number): void {
  const canRecall = tab.world.scene.kind !== 'member of an old host'
  const statusOf = gate(tab.state, { inFlight: [], attempted, canRecall })
  const batch: StoredDraft[] = []
  for (const draft of queue) {
    const status = statusOf(draft)
    reached.add(status.type === 'held' ? status.hold : status.type)
    if (status.type === 'ready') batch.push(draft)
    else if (batch.length > 0) break
    else if (status.type === 'doomed') return store(tab, [draft], [{ draft, outcome: status.refusal }], attempted)
    else if (status.type === 'recording')
      return tab.later(`reconsiders ${idsOf(queue)} after ${attempted}`, tab => fill(tab, queue, attempted), {
        when: isSettled,
      })
    else {
      tab.dispatch({ type: 'stalled', id: draft.id })
      return end(tab, attempted)
    }
  }
  send(tab, batch, attempted)
}

function send(tab: Tab, drafts: Drafts, attempted: number): void {
  tab.dispatch({ type: 'sent', drafts, attempted })
  tab.world.attempted = Math.max(tab.world.attempted, drafts.at(-1)!.serial)
  const answer = (tab: Tab): void => {
    const decisions = tab.world.run(tab, drafts).map((outcome, i) => ({ draft: drafts[i]!, outcome }))
    store(tab, drafts, decisions, Math.max(attempted, decisions.at(-1)!.draft.serial))
  }
  const lose = (tab: Tab): void => {
    tab.world.run(tab, drafts)
    tab.dispatch({ type: 'returned', drafts })
    end(tab, tab.world.attempted)
    tab.wake()
  }
  tab.later(`has ${idsOf(drafts)} run after ${attempted}`, answer, { or: ['lost answer', lose] })
}

function store(tab: Tab, batch: Drafts, decisions: readonly Decision[], attempted: number): void {
  const what = `${decisions.length} of ${idsOf(batch)} after ${attempted}`
  const lost = decisions.flatMap(({ draft, outcome }) =>
    'version' in outcome ? tab.state.drafts.get(draft.id)!.shownIds : [],
  )
  const finish = (tab: Tab, dependents: readonly Decision[]): void =>
    tab.later(`stores ${what}, with ${dependents.length} dependents`, tab => {
      for (const { draft, outcome } of decisions) tab.world.decide(tab, draft, outcome)
      tab.dispatch({ type: 'decided', decisions: [...decisions, ...dependents] })
      tab.dispatch({ type: 'returned', drafts: batch.slice(decisions.length) })
      read(tab, attempted)
    })
  const refuse = (tab: Tab): void => {
    const dependents = dependentsOf(tab.state, decisions, lost, Math.max(attempted, batch.at(-1)!.serial))
    for (const { draft, outcome } of dependents) tab.world.decide(tab, draft, outcome)
    finish(tab, dependents)
  }
  tab.dispatch({ type: 'answered', decisions })
  tab.dispatch({ type: 'looked up', lost })
  if (lost.length === 0 && !mayHaveDependents(tab.state, decisions)) finish(tab, [])
  else tab.later(`refuses the dependents of ${what}`, refuse, { when: isSettled })
}
