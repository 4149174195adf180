/** What two tabs share: a scene, an outbox, and a room that judges each draft that it gets. */
import type { Lifecycle, Outcome, ShownId } from '../../../../src/app/drafts/lifecycle/state.ts'
import type { OutboxChange, StoredDraft } from '../../../../src/app/drafts/outbox/outbox.ts'
import { rule } from '../../cluster/lifecycle/kit.ts'
import type { Source } from './memory.ts'

/** A draft that the app makes. All built-in ones write the same document. */
export interface Plan {
  readonly id: string
  readonly tab: 0 | 1
  /** Default: it calls a mutator. */
  readonly write?: 'insert' | 'update'
  /** What the room does. Default: it commits what the preview has shown. */
  readonly fate?: 'refuses' | 'takes another id' | 'draws the id again'
  /** The draft whose document it edits, or whose drawn id it passes to its mutator. */
  readonly needs?: string
  /** The other tab lacks its mutator. */
  readonly isPrivate?: boolean
}

export type Trouble =
  | 'crash'
  /** The tab ends between a write to the outbox and its message about that. */
  | 'silent crash'
  | 'close'
  | 'sleep'
  | 'nowhere'
  | 'away'
  | 'withdrawal'
  | 'dismissal'
  | 'write by query'
  | 'lost answer'
  | 'full disk'

export interface Scene {
  /** They are made in this order. */
  readonly plans: readonly Plan[]
  /** A member checks creators in its copy. An old host cannot recall drafts. */
  readonly kind: 'peer' | 'guest' | 'member of an old host'
  /** This many drafts are made offline, and both tabs know them when the search begins. */
  readonly prepared?: number
  /** Only the first tab has shown the drawn ids, and names one only after finding it lost. */
  readonly hasOneScreen?: boolean
  readonly troubles: readonly Trouble[]
  /** How many of them may happen in one run. Default: one. */
  readonly troublesMax?: number
}

const [previewed, another] = [1, 2]

/** What the world needs of a tab. */
interface Inhabitant<Tab extends Inhabitant<Tab>> {
  readonly key: string
  readonly other: Tab
  readonly isAsleep: boolean
  readonly leftToAuthor: readonly string[]
  inbox: readonly OutboxChange[]
  copyInto(world: World<Tab>): Tab
}

export class World<Tab extends Inhabitant<Tab>> {
  readonly scene: Scene
  tabs: Tab[] = []
  troublesLeft: number
  made = 0

  rows: readonly StoredDraft[] = []
  /** The ids of all drafts that the outbox has had, in the order of their serials. */
  added: readonly string[] = []
  dropped: readonly string[] = []
  /** The drafts whose bases are stored. */
  bases: readonly string[] = []
  attempted = 0
  /** The tab with the outbox lock. */
  holder: number | undefined = undefined
  locksTaken = 0

  /** The drafts that have taken effect. */
  effects: readonly string[] = []
  /** A crash may end a withdrawal after the refusal of the dependents, so that the draft runs. */
  withdrawing: string | undefined = undefined
  /** The drafts that some tab has reported as refused. */
  refused: readonly string[] = []

  constructor(scene: Scene) {
    this.scene = scene
    this.troublesLeft = scene.troublesMax ?? 1
  }

  copy(): World<Tab> {
    const world = Object.assign(new World<Tab>(this.scene), this)
    world.tabs = this.tabs.map(tab => tab.copyInto(world))
    return world
  }

  get key(): string {
    const rows = this.rows.map(({ id, reason, opening }) => `${id} ${reason?.length} ${opening}`)
    const outbox = `${rows}|${this.added}|${this.dropped}|${this.bases}|${this.attempted}|${this.holder}|${this.locksTaken}`
    return `${this.troublesLeft}|${this.made}|${outbox}|${this.effects}|${this.refused}|${this.withdrawing}|${this.tabs.map(tab => tab.key)}`
  }

  get pending(): StoredDraft[] {
    return this.rows.filter(({ reason }) => reason === undefined)
  }

  get watermark(): number {
    return this.added.indexOf(this.effects.at(-1)!) + 1
  }

  plan(id: string): Plan {
    return this.scene.plans.find(plan => plan.id === id)!
  }

  recordOf(id: string, tab: number, source: Source): Lifecycle {
    const { write, fate, needs, isPrivate, tab: author } = this.plan(id)
    const { kind } = this.scene
    const creator = write && needs
    const hasPrediction = creator !== undefined && this.plan(creator).write === undefined
    return {
      id,
      isOwn: source === 'own',
      isOfApp: write === undefined,
      isSendable: !isPrivate || tab === author,
      target: write && { collection: 'notes', id: 1, name: 'note', write },
      creators: creator ? [creator] : [],
      prediction: hasPrediction ? { creator, checksum: previewed, at: 0, count: 1, previewed: [previewed] } : undefined,
      author: { handle: `${author}` },
      names: new Set(needs && !write ? [needs] : []),
      shownIds: fate === 'draws the id again' && !(this.scene.hasOneScreen && tab > 0) ? [shownId(id)] : [],
      wouldBeRefused: undefined,
      stored: undefined,
      phase: { type: 'storing' },
      base: source === 'own' && write === 'update' ? 'reading' : 'recorded',
      creator: creator && source !== 'found' && kind !== 'guest' ? 'likely' : 'recorded',
      after: [],
      runner: source === 'new' && kind === 'peer' ? 'author' : 'any',
      veto: undefined,
    }
  }

  add(by: Tab, id: string, opening: string | undefined): StoredDraft {
    this.added = [...this.added, id]
    const draft = { id, serial: this.added.length, reason: undefined, opening } as StoredDraft
    this.rows = [...this.rows, draft]
    this.tell(by, { type: 'added', draft })
    return draft
  }

  /** @param outcome Undefined: the draft is withdrawn or dismissed. */
  decide(by: Tab, stored: StoredDraft, outcome: Outcome | undefined): void {
    const { id } = stored
    if (outcome !== undefined && 'reason' in outcome) {
      const draft = { ...stored, reason: outcome.reason }
      this.rows = this.rows.map(row => (row.id === id ? draft : row))
      return this.tell(by, { type: 'refused', draft })
    }
    this.rows = this.rows.filter(row => row.id !== id)
    if (outcome === undefined) this.dropped = including(this.dropped, id)
    this.tell(by, { type: 'removed', id, version: undefined, ...outcome })
  }

  private tell({ other }: Tab, change: OutboxChange): void {
    if (!other.isAsleep) other.inbox = [...other.inbox, change]
  }

  /** Returns the outcomes of the first drafts. The others come back without a run. */
  run(by: Tab, batch: readonly StoredDraft[]): Outcome[] {
    const outcomes: Outcome[] = []
    for (const { id, serial } of batch) {
      const { fate, needs, write } = this.plan(id)
      if (batch.some(one => one.id === needs) && this.plan(needs!).fate === 'takes another id') break
      if (fate === 'refuses') {
        outcomes.push({ reason: 'no', cause: undefined })
        if (this.scene.kind === 'member of an old host') continue
        break
      }
      if (serial > this.watermark) this.commit(by, id)
      const inserted = write ? undefined : [fate === 'takes another id' ? another : previewed]
      outcomes.push({ version: `${serial}`, inserted })
    }
    return outcomes
  }

  /** These rules use the scene and what has happened, but nothing that a machine believes. */
  private commit(by: Tab, id: string): void {
    const { needs, write } = this.plan(id)
    const fate = needs && this.plan(needs).fate
    const hasCreator = needs !== undefined && this.effects.includes(needs)
    rule('D2', !this.effects.includes(id), `${id} takes effect twice`)
    rule('D23', !hasCreator || fate !== 'draws the id again', `${id} runs with a lost id`)
    rule('D24', !needs || !write || hasCreator, `${id} runs without its creator`)
    rule('D30', fate !== 'takes another id', `${id} edits another document than the shown one`)
    rule('D31', !by.leftToAuthor.includes(id), `${id} is run by a tab that has not waited for its author`)
    this.effects = [...this.effects, id]
  }
}

const shownId = (id: string): ShownId => ({
  ...{ collection: 'notes', id, value: id, name: id, isUnique: true, isDrawnAgain: true },
})

export const including = (ids: readonly string[], id: string): readonly string[] =>
  ids.includes(id) ? ids : [...ids, id].sort()
