/** One page of the app, from its opening to its end. It records what its user types and sees. */

import type { Draft } from '../../../src/api/types.ts'
import { isHarmonyError } from '../../../src/base/errors.ts'
import type { SeededRandom } from '../../../src/base/random.ts'
import { type AppDatabase, sharedNotes, type Typed, View } from './app.ts'
import { type Context, codeOf, said } from './context.ts'
import type { Course } from './course.ts'
import { userOf } from './login.ts'
import type { Excuse } from './oracle/excuses.ts'
import type { Delay, Edit, Outcome, Screen, Viewer } from './oracle/history.ts'
import { hasNotes } from './oracle/presence.ts'
import { type Release, versionOf } from './releases.ts'
import { EssayTypist } from './typist.ts'

/** What a page needs to know of its device. */
export interface Surroundings {
  /** It is not in the room yet, or its user has signed out. */
  readonly isOutside: boolean
  readonly course: Course
  readonly onConflict: string | undefined
  /** Nothing that it does now can take effect. */
  readonly isCutOff: boolean
  /**
   * `openDatabase` waits for a hosted merge that makes progress, and the line makes that take long.
   */
  readonly isMergingSlowly: boolean
  readonly isMergingIntoHost: boolean
  readonly delays: ReadonlyMap<Excuse, number>
  isEndedByLeave(error: unknown): boolean
  onDraft(edit: Edit): void
}

type State =
  | { readonly type: 'opening' | 'ended' }
  | { readonly type: 'open'; readonly db: AppDatabase; readonly view: View }
  | { readonly type: 'failed'; readonly error: unknown }

/** How long an opening may wait for a silent host during a merge. */
const silenceMsMax = 10_000

export class Page {
  readonly viewer: Viewer & { readonly release: Release }
  state: State = { type: 'opening' }
  private readonly context: Context
  private readonly device: Surroundings
  /** Until when its opening has rightly waited for a merge. */
  private readonly waits = new Map<Excuse, number>()
  private typist: EssayTypist | undefined
  private isFrameDue = false
  private readonly directWrites: Edit[] = []
  private readonly followed = new Set<string>()

  constructor(context: Context, device: Surroundings, viewer: Page['viewer'], opening: Promise<AppDatabase>) {
    this.context = context
    this.device = device
    this.viewer = viewer
    opening.then(db => this.show(db), this.fail).catch(context.crash)
  }

  get db(): AppDatabase | undefined {
    return this.state.type === 'open' ? this.state.db : undefined
  }

  /** What its user types now gets into the room by a merge. */
  get isApart(): boolean {
    // A newcomer commits to its own data until it has found its room.
    const isLooking = this.device.onConflict === 'merge' && this.db?.cluster.status().health === 'solo'
    return this.device.isOutside || this.device.course.type === 'away' || isLooking
  }

  get waiting(): Draft[] {
    return this.db?.drafts.current?.filter(({ state }) => state !== 'refused') ?? []
  }

  /** A write that is no draft, and whose call has not returned. */
  get unanswered(): Edit | undefined {
    return this.directWrites.find(({ outcome }) => outcome === undefined)
  }

  readonly fail = (error: unknown): void => {
    if (this.state.type === 'ended') return
    if (!isHarmonyError(error)) this.context.crash(error)
    this.context.failure('page', this.viewer.name)(error)
    this.state = { type: 'failed', error }
  }

  /** @param draw Gets the number of the edit. */
  type(draw: (edit: number, view: View) => Typed): void {
    if (this.state.type !== 'open') return
    const { context } = this
    const { name, device, user, queue, release } = this.viewer
    const number = context.history.edits.length + 1
    const { text, writes, aim, run } = draw(number, this.state.view)
    let made: Draft | Promise<unknown>
    try {
      made = run(this.state.db)
    } catch (error) {
      if (!isHarmonyError(error)) throw error
      return context.failure('page', `${text} on ${name}`)(error)
    }
    context.tell(`${name} makes edit ${number}: ${text}`)
    const edit: Edit = {
      number,
      text,
      device,
      page: this.viewer,
      user,
      writes,
      aim,
      release,
      queue: 'kept' in made ? queue : `write ${number}`,
      isApart: this.isApart,
      madeMs: context.nowMs,
      exposedMs: this.device.isCutOff ? Number.POSITIVE_INFINITY : context.nowMs,
      excuses: new Set(),
    }
    context.history.edits.push(edit)
    for (const { excuse, covers } of context.grants) if (covers(edit)) edit.excuses.add(excuse)
    const isDraft = 'kept' in made
    if ('kept' in made) {
      context.drafts.set(made.id, { edit, args: made.args })
      this.device.onDraft(edit)
      this.follow(made)
    } else this.directWrites.push(edit)
    ;('kept' in made ? made.kept : made).then(
      () => {
        edit.keptMs = context.nowMs
        if (!isDraft) this.decide(edit, { type: 'committed', atMs: context.nowMs })
      },
      error => {
        if (isDraft || !this.device.isEndedByLeave(error)) context.failure('page', `edit ${number}`, edit)(error)
        edit.outcome = { type: 'unknown', atMs: context.nowMs }
      },
    )
  }

  pressKey(random: SeededRandom): void {
    // A merge reports a conflict for a document that two sides have written.
    if (this.state.type !== 'open' || this.isApart) return
    this.typist ??= new EssayTypist(this.context, this, this.state.view)
    this.typist.press(random)
  }

  withdraw(draft: Draft): void {
    const { context } = this
    const { edit } = context.drafts.get(draft.id)!
    if (edit.outcome !== undefined) return
    context.tell(`${this.viewer.name} tries to withdraw edit ${edit.number}`)
    // The page may end before it hears whether that has worked.
    const asked: Outcome = { type: 'unknown', atMs: Number.POSITIVE_INFINITY }
    edit.outcome = asked
    draft.withdraw().then(
      () => {
        edit.outcome = { type: 'withdrawn', atMs: context.nowMs }
      },
      error => {
        context.failure('call', `the withdrawal of edit ${edit.number}`)(error)
        if (isHarmonyError(error, 'CONFLICT') && edit.outcome === asked) delete edit.outcome
      },
    )
  }

  /** Undefined if the page has ended. */
  get screen(): Screen | undefined {
    const { state, viewer, context } = this
    if (state.type === 'ended') return undefined
    this.noteWait()
    const missing = state.type === 'open' ? state.view.missing : undefined
    const error = state.type === 'failed' ? state.error : missing?.error
    const code = error === undefined ? undefined : codeOf(error)
    let shown: Screen['shown'] = 'does not open'
    if (state.type === 'failed') shown = `fails with ${said(state.error)}`
    else if (missing !== undefined) shown = `its result "${missing.name}" gives ${said(missing.error ?? 'nothing')}`
    else if (state.type === 'open') shown = { ...state.view.values, ...state.view.cards?.faults(context.isSerial) }
    const doubted = this.waiting.filter(draft => draft.wouldBeRefused !== undefined)
    return {
      viewer,
      shown,
      items: state.type === 'open' ? state.view.items : [],
      atMs: context.nowMs,
      code,
      excuse: this.excuseOfError(code) ?? this.excuseOfLack(shown),
      delays: [...this.waits, ...this.device.delays].map(([excuse, untilMs]): Delay => ({ excuse, untilMs })),
      doubted: doubted.flatMap(({ id }) => context.drafts.get(id)?.edit.number ?? []),
      isMerging: this.db?.cluster.status().merge === 'adding',
      isAway: this.device.course.type === 'away',
    }
  }

  look(): void {
    const { screen } = this
    if (screen !== undefined) this.context.history.screens.push(screen)
  }

  private readonly requestFrame = (): void => {
    if (this.isFrameDue) return
    this.isFrameDue = true
    void this.context.sleep(0).then(() => {
      this.isFrameDue = false
      this.typist?.render()
      this.look()
    })
  }

  /** Its user opens a view of the cards, or closes one. */
  browse(random: SeededRandom): void {
    const cards = this.state.type === 'open' ? this.state.view.cards : undefined
    if (cards === undefined || random.chance(0.5)) return
    this.context.tell(`${this.viewer.name} ${cards.toggle(random, this.requestFrame)}`)
  }

  /** Why the page may still lack the data of its room. */
  private excuseOfLack(shown: Screen['shown']): Excuse | undefined {
    const { state, context, viewer } = this
    const hasShown = (matches: (screen: Screen) => boolean): boolean =>
      context.history.screens.some(one => one.excuse === undefined && matches(one))
    const isEmptied =
      context.history.discarding.has(viewer.device) &&
      !(state.type === 'open' && sharedNotes.every(id => state.view.ids.includes(id)))
    // A join that is given up after it has dropped the data leaves an empty database.
    const keepsValues =
      hasShown(one => one.viewer === viewer && typeof one.shown !== 'string') && this.device.course.type !== 'rejoins'
    if (isEmptied && !keepsValues) return 'discarded data'
    const { health, leader, guest } = this.db?.cluster.status() ?? {}
    // A peer that has found its leader is `electing` until it has the room's data.
    const hasLeader = health === 'ok' || (health === 'electing' && leader !== undefined)
    if (!hasLeader || guest !== undefined || hasNotes(shown)) return undefined
    return hasShown(one => one.viewer.store === viewer.store && hasNotes(one.shown)) ? undefined : 'first download'
  }

  /** `run.ts` checks that the page recovers. */
  private excuseOfError(code: string | undefined): Excuse | undefined {
    const { state, viewer, context } = this
    const { events } = context.history
    const hasExpired = code === 'UNAUTHORIZED' && events.has('token-expires')
    if (state.type === 'failed')
      return hasExpired && viewer.openedMs <= context.hostAheadUntilMs ? 'refused token' : undefined
    if (code === 'VERSION_MISMATCH' && versionOf(viewer.release) < versionOf(context.newest)) return 'outdated page'
    if (!viewer.isGuest) return undefined
    if (hasExpired) return 'guest without data'
    if (code === 'TIMEOUT' && events.has('room-imported')) return 'guest without data'
    if (code !== 'FORBIDDEN') return undefined
    if (context.removed.has(viewer.user!)) return 'removed user'
    // After a rollback, the rules may lack a collection that the page still has.
    const hasIt = (release: Release): boolean => release.includes('adds a collection')
    const mayLackIt =
      !hasIt(context.published) || (context.rolledBack.has('adds a collection') && !hasIt(context.deployed))
    return hasIt(viewer.release) && mayLackIt ? 'older schema' : undefined
  }

  private noteWait(): void {
    if (this.state.type !== 'opening') return
    const { device, context, viewer, waits } = this
    const isEarly = context.nowMs - viewer.openedMs <= silenceMsMax
    // A merge holds up the opening until the silence of its host is noticed.
    if (device.isMergingSlowly || (isEarly && device.isMergingIntoHost)) waits.set('wait for a merge', context.nowMs)
  }

  private show(db: AppDatabase): void {
    this.noteWait()
    if (this.state.type !== 'opening') return
    const { context, viewer } = this
    const owner = db.cluster.status().guest?.id
    if (owner !== undefined && userOf(owner) !== viewer.user)
      context.crash(`${viewer.user} has opened the copy of ${userOf(owner)}`)
    const view = new View(db, viewer.release, context.traits, viewer.isGuest)
    this.state = { type: 'open', db, view }
    view.subscribe(this.requestFrame)
    db.drafts.subscribe(drafts => {
      for (const draft of drafts ?? []) this.follow(draft)
      if (hasDeletion(context, drafts ?? [])) context.probes.add(this.noteHeldDeletion)
      else context.probes.delete(this.noteHeldDeletion)
    })
  }

  /** A pending deletion lets a merge give way in a full room (`oracle/full-room.ts`). */
  private readonly noteHeldDeletion = (): void => {
    const { context, viewer, db } = this
    if (db !== undefined) {
      // Reading the status delivers its changes early, so other runs do not read it.
      const mayMerge = this.device.onConflict === 'merge' || context.history.merging.has(viewer.device)
      if (!context.isFull || !mayMerge || db.cluster.status().merge !== 'adding') return
      context.history.heldDeletions.push({ device: viewer.device, atMs: context.nowMs })
    }
    context.probes.delete(this.noteHeldDeletion)
  }

  private follow({ id, state, code = 'REFUSED', reason = '', args, committed }: Draft): void {
    const { context } = this
    const made = context.drafts.get(id)
    if (made === undefined) return
    if (state === 'refused' && !this.followed.has(`refusal of ${id}`)) {
      this.followed.add(`refusal of ${id}`)
      const hasArguments = textOf(args) === textOf(made.args)
      this.decide(made.edit, { type: 'refused', code, reason, hasArguments, atMs: context.nowMs })
    }
    if (this.followed.has(id)) return
    this.followed.add(id)
    committed.then(
      ({ result }) => {
        if (result !== undefined) made.edit.results = [...(made.edit.results ?? []), result]
        this.decide(made.edit, { type: 'committed', atMs: context.nowMs })
      },
      // A refusal counts only if it is listed.
      () => {},
    )
  }

  private decide(edit: Edit, outcome: Outcome): void {
    if (Number.isFinite(edit.outcome?.atMs)) return
    edit.outcome = outcome
    if (outcome.type === 'committed' && this.db?.cluster.status().access === false)
      this.context.history.afterRemoval.add(edit)
    const why = outcome.type === 'refused' ? ` with ${outcome.code}` : ''
    this.context.tell(`  edit ${edit.number} is ${outcome.type}${why}`)
  }
}

/** Whether one of the pending drafts deletes a document, and so would free space. */
function hasDeletion(context: Context, drafts: readonly Draft[]): boolean {
  const pending = drafts.filter(({ state }) => state === 'kept' || state === 'sending')
  const edits = pending.map(({ id }) => context.drafts.get(id)?.edit)
  // The room does not have a document whose insert waits, too. Its name has that edit's number.
  const isNew = (name: string) => edits.some(one => one?.number === Number(/\d+/.exec(name)?.[0]))
  return edits.some((edit, at) => {
    if (edit === undefined) return pending[at]!.mutator.endsWith('.delete')
    if (edit.aim !== undefined) return edit.aim.type === 'delete' && !isNew(edit.aim.name)
    return /\bdelete/.test(edit.text) && !Object.keys(edit.writes).every(isNew)
  })
}

const textOf = (args: unknown): string =>
  JSON.stringify(args, (_, value) => (value instanceof Uint8Array ? value.length : value))
