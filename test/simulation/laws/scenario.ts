/**
 * Plays one case beside the model. A user makes calls online, then drafts that stay pending while
 * another user writes. Some page sends those drafts, and the user makes more calls.
 */
import type { Draft } from '../../../src/index.ts'
import type { Build } from '../releases/mixed-builds.ts'
import { appOf, releaseOf } from './draw/apps.ts'
import { callFor } from './draw/calls.ts'
import type { Case, Step } from './draw/cases.ts'
import { Judge, type Law, lawOf, outcomeOf, Violation } from './judge.ts'
import { type App, newName, nextApp, type Release, widened } from './model/app.ts'
import { isOperator, namesTag, replacesObject } from './model/change.ts'
import { type Call, Defaults, listOf, migrated, type State, type Verdict, verdictOn } from './model/collection.ts'
import { mayCreate, type Pending, Queue } from './model/queue.ts'
import type { Leaf, ObjectShape } from './model/schema.ts'
import { contains, differOnlyInTime, isFields, isGenerated } from './model/values.ts'
import { Refusal } from './model/verdict.ts'
import { byQuery, draftOf, type Handle, isRead, needsMutator, perform } from './paths.ts'
import { isHosted, type Page, Site } from './site.ts'
import { appText, callText } from './text.ts'

/** The device changes from one to the other while its drafts are pending. */
export type Builds = readonly [author: Build, sender: Build]

export interface Played extends Pick<Judge, 'lines' | 'decisions'> {
  readonly violation: Violation | undefined
}

const pollMs = 50
/** Longer than any tab waits for the author of a draft. */
const patienceMs = 20_000

/** If it runs in one tick with an earlier mutator, an operand may equal that mutator's element. */
function dependsOnTick(call: Call, verdict: Verdict): boolean {
  if (verdict instanceof Refusal) return verdict.cause === 'an element to remove lacks a generated default'
  const unites = contains(call, part => isOperator(part) && part.$ === 'arrayUnion')
  return unites && contains(listOf(verdict.state), part => Array.isArray(part) && differOnlyInTime(part))
}

class Scenario {
  readonly judge = new Judge()
  readonly site: Site
  private readonly drawn: Case
  private readonly builds: Builds
  private readonly release: Release
  private readonly first: App
  private readonly second: App
  private readonly pending = new Map<string, Pending & { readonly step: Step }>()
  private state: State
  private lastUpdate: Call | undefined
  private page!: Page

  constructor(drawn: Case, builds: Builds) {
    this.drawn = drawn
    this.builds = builds
    this.site = new Site(drawn.role, builds[0])
    this.release = releaseOf(drawn)
    this.first = appOf(drawn)
    this.second = nextApp(this.first, this.release)
    this.state = { app: this.first, documents: new Map() }
  }

  async play(): Promise<void> {
    const { drawn, site } = this
    const writer = drawn.areNewer ? { ...this.first, shape: widened(this.first.shape) } : this.first
    this.state = { ...this.state, app: writer }
    await site.start(writer)
    for (const seed of drawn.documents) await this.make(site.other, { method: 'insert', path: 'direct', seed })
    await this.compareStored('Effect')
    if (drawn.areNewer) await site.deploy(this.first)
    this.state = { ...this.state, app: this.first }
    await this.open(this.first)
    for (const step of drawn.online) await this.call(this.page.db, step)
    if (drawn.sender === 'older tab') await this.upgrade()
    await site.settle()
    const send = this.page.hold()
    let screen = this.state
    for (const step of drawn.offline) screen = await this.draft(screen, step)
    for (const step of drawn.rival) await this.call(site.other, step)
    site.generator.tick()
    for (const step of await this.deliver(send)) await this.call(this.page.db, step)
  }

  /** Has the pending drafts sent and judged. Returns the steps that are left. */
  private async deliver(send: () => void): Promise<readonly Step[]> {
    const { sender, later } = this.drawn
    if (sender === 'same page') return this.reconnect(send)
    if (sender === 'next release' && this.release.failsFor !== undefined) {
      send()
      await this.judgeDrafts()
      // The model learns the generated values now, because nobody can read them after the failure.
      await this.compareStored('Effect')
      await this.upgrade()
    } else if (sender === 'older tab') {
      this.judge.note('a tab of the first release opens, while the author cannot send')
      await this.site.open(this.first)
      await this.areDecided()
      send()
      await this.judgeDrafts()
    } else {
      const app = sender === 'next release' ? this.second : this.first
      await this.reload(app)
      await this.judgeDrafts(app.convert && this.release)
      this.state = migrated(this.state, app, undefined)
    }
    await this.compareStored('Effect')
    return later
  }

  /** A direct write by query must wait for the drafts, so the user need not do that. */
  private async reconnect(send: () => void): Promise<readonly Step[]> {
    const { later } = this.drawn
    const step = later.find(({ method }) => method.endsWith('Many'))
    const call = step && this.callFor(step, this.state, this.isForeseeable)
    const isEarly = call?.method === 'deleteMany' && !('afterPage' in call.query)
    const early = isEarly ? outcomeOf(() => perform(this.page.db, call, 'direct')) : undefined
    if (isEarly) this.judge.note(`without waiting for the drafts: ${callText(call)}`)
    await this.site.settle()
    send()
    await this.judgeDrafts()
    if (step && call && early)
      this.state =
        this.judge.decide('called before', step, call, verdictOn(this.state, call), await early) ?? this.state
    await this.compareStored(isEarly ? 'Selection' : 'Effect')
    return later.filter(one => !isEarly || one !== step)
  }

  private async open(app: App): Promise<void> {
    const { role, isWatched } = this.drawn
    this.judge.note(`a page opens (${role}${isWatched ? ', with a live query' : ''}): ${appText(app)}`)
    this.page = await this.site.open(app)
    if (isWatched) this.page.db.collections.things.live().subscribe(() => {})
    await this.site.settle()
  }

  private async reload(app: App): Promise<void> {
    await this.page.close()
    await this.site.deploy(app, this.builds[1])
    await this.open(app)
  }

  private async upgrade(): Promise<void> {
    await this.reload(this.second)
    this.state = migrated(this.state, this.second, this.release.failsFor)
    if (this.state.unmigrated) this.judge.note(`the conversion fails for ${this.release.failsFor}`)
  }

  private callFor(step: Step, seen: State, isUsable?: (leaf: Leaf) => boolean): Call {
    const call = callFor(step, seen, this.lastUpdate, isUsable)
    if (call.method === 'update') this.lastUpdate = call
    return call
  }

  private async call(db: Handle, step: Step): Promise<void> {
    const call = await this.make(db, step)
    if (!isRead(call)) await this.compareStored(lawOf(call))
  }

  private async make(db: Handle, step: Step): Promise<Call> {
    this.site.generator.tick()
    const plain = this.callFor(step, this.state)
    const call =
      step.path === 'by query' && 'id' in plain && this.state.documents.has(plain.id) ? byQuery(plain) : plain
    // Only the user's own writes are certain to be on the screen at once.
    if (isRead(call) && this.drawn.role !== 'alone') await this.site.settle()
    const outcome = await outcomeOf(() => perform(db, structuredClone(call), step.path))
    const label = db === this.site.other ? 'another user' : step.path
    this.state = this.judge.decide(label, step, call, verdictOn(this.state, call), outcome) ?? this.state
    return call
  }

  /** A pending query may meet defaults that no screen has shown, or a field with a new meaning. */
  private readonly isForeseeable = ({ way }: Leaf): boolean =>
    (way.at(-1)!.inVariant ?? way.at(-1)!.presence) !== 'generated' &&
    (this.drawn.sender !== 'next release' || way[0]!.name !== this.release.path.split('.')[0])

  /** An older tab keeps such a field (K6), because its own mutator may be what omits it. */
  private mayOmitNewField(call: Call, screen: State): boolean {
    const { sender, rival } = this.drawn
    const isThere = rival.length > 0 || contains(listOf(screen), part => isFields(part) && newName in part)
    if (sender !== 'older tab' || !isThere) return false
    if (!('change' in call)) return call.method === 'put'
    const hasItInVariant = (part: unknown): boolean =>
      (part as ObjectShape | undefined)?.variants?.flat().includes(this.release.field) === true
    return replacesObject(call.change) || (namesTag(call.change) && contains(this.first.shape, hasItInVariant))
  }

  /** Returns the screen after the step. */
  private async draft(screen: State, step: Step): Promise<State> {
    const [{ judge, site }, { db }, defaults] = [this, this.page, new Defaults()]
    site.generator.tick()
    const call = this.callFor(step, screen, this.isForeseeable)
    const verdict = verdictOn(screen, call, defaults)
    if (isRead(call)) {
      if (this.drawn.isWatched && 'query' in call && !('afterPage' in call.query))
        judge.decide('live', step, call, verdict, await outcomeOf(() => perform(db, call, 'draft')))
      return screen
    }
    const isMutator = needsMutator(call, step.path)
    if (isMutator && this.mayOmitNewField(call, screen)) return screen
    // The next release runs a mutator, and its schema no longer checks the former field.
    if (isMutator && this.release.isConditional && verdict instanceof Refusal) return screen
    const earlier = [...this.pending.values()]
    if (earlier.some(one => one.isMutator) && dependsOnTick(call, verdict)) return screen
    const made = await outcomeOf(() => draftOf(db, structuredClone(call), step.path))
    if ('code' in made) return judge.decide('draft', step, call, verdict, made) ?? screen
    const draft = made.result as Draft
    judge.note(`pending ${isMutator ? 'mutator' : 'draft'}: ${callText(call)}`)
    this.pending.set(draft.id, { step, call, isMutator, defaults, screen })
    // Without a screen, the drafts come in a burst.
    if (this.drawn.isWatched) await site.settle()
    const isOrphan = draft.wouldBeRefused?.code === 'ABSENT' && mayCreate(earlier, call, screen)
    const isRefused =
      verdict instanceof Refusal || isOrphan || (verdict.doubts.length > 0 && draft.wouldBeRefused !== undefined)
    const next = isRefused ? screen : verdict.state
    if (draft.wouldBeRefused) judge.note(`it would be refused: ${draft.wouldBeRefused.reason}`)
    if (this.drawn.isWatched)
      judge.compare('Same', 'the screen', listOf(next), { result: db.collections.things.live().current })
    return next
  }

  private async areDecided(): Promise<boolean> {
    for (let waitedMs = 0; waitedMs < patienceMs; waitedMs += pollMs) {
      if (this.page.db.drafts.current!.every(({ state }) => state === 'refused')) return true
      await this.site.pause(pollMs)
    }
    return false
  }

  private async judgeDrafts(release?: Release): Promise<void> {
    const [{ judge }, { role, rival, isWatched }] = [this, this.drawn]
    if (!(await this.areDecided())) judge.fail('Effect', 'a draft stays pending')
    // A peer has to keep the defaults by which a later draft finds its element (D9).
    const namesElement = (part: unknown) => isOperator(part) && 'elements' in part && contains(part, isGenerated)
    const mustKeep = [...this.pending.values()].some(({ call }) => contains(call, namesElement))
    const renamesDefault = release?.kind === 'rename' && release.field.presence === 'generated'
    const regenerates = isHosted(role) || renamesDefault || (!mustKeep && (rival.length > 0 || release !== undefined))
    const queue = new Queue({ release, isWatched, regenerates, hasRival: rival.length > 0 })
    for (const [id, draft] of this.pending) {
      const refused = this.page.db.drafts.current!.find(one => one.id === id)
      const outcome = refused ? { code: refused.code, message: `${refused.reason}` } : { result: undefined }
      const verdict = queue.next(this.state, draft, refused !== undefined)
      this.state = judge.decide('sent', draft.step, draft.call, verdict, outcome) ?? this.state
    }
  }

  private async compareStored(law: Law): Promise<void> {
    const [{ things }, { unmigrated }, all] = [this.site.other.collections, this.state, listOf(this.state)]
    const query = unmigrated && all.includes(unmigrated) ? { where: { id: { not: unmigrated.id } } } : {}
    const readable = all.filter(one => one !== unmigrated)
    this.judge.compare(law, 'what is stored', readable, await outcomeOf(() => things.find(query)))
    if (unmigrated) this.judge.compare(law, 'the count', all.length, await outcomeOf(() => things.count({})))
  }
}

export async function play(drawn: Case, builds: Builds): Promise<Played> {
  const scenario = new Scenario(drawn, builds)
  const { lines, decisions } = scenario.judge
  const violation = await scenario.site.run(scenario.play()).then(
    () => undefined,
    error => (error instanceof Violation ? error : new Violation('Cause', `${error.stack ?? error.cause}`, lines)),
  )
  return { lines, decisions, violation }
}
