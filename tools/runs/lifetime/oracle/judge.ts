/**
 * Judges a history by the seven promises (`docs/start/promises.md`). It imports nothing of the
 * product.
 *
 * Users do not see the order of all commits, only a part of it: an edit *precedes* the later ones
 * of its queue, and all that were made after it was known to be committed. A page's drafts and
 * direct updates of one register are in order, too. A register is right if it has the value of an
 * edit that precedes none of the edits that its reader is *owed*.
 */

import type { Allowance } from './allowance.ts'
import { faultsOfAudience } from './audience.ts'
import { faultsOfBills } from './bills.ts'
import { ErrorJudge } from './errors.ts'
import {
  crossesConversion,
  described,
  type Edit,
  type End,
  type History,
  type Item,
  isMeant,
  type Loss,
  type Screen,
  type Values,
  type Viewer,
} from './history.ts'
import { ItemJudge, type Standing } from './items.ts'
import { faultsOfJoins } from './joins.ts'
import { faultOfLedger, syncMs } from './ledger.ts'
import { faultsOfPayments } from './payments.ts'
import { faultsOfAnswers, faultsOfMerges } from './presence.ts'
import { earlyJobs } from './timers.ts'
import { faultsOfTurns } from './turns.ts'
import { faultsOfWords } from './words.ts'

/** The time that a page may take to open, to show a draft, or to report what it shows. */
const patienceMs = 4000
const never = Number.POSITIVE_INFINITY

const disagreements = ({ room, items, screens }: End): string[] =>
  screens.flatMap(({ viewer, shown, items: listed }) => {
    const differs =
      typeof shown === 'string' ? shown : difference({ ...shown, ...marksOf(listed) }, { ...room, ...marksOf(items) })
    return differs === undefined ? [] : `Agreement: ${viewer.name} reports ok, but ${differs}`
  })

const marksOf = (items: readonly Item[]): Values =>
  Object.fromEntries(items.map(({ id, name, mark }) => [`item ${name} as ${id}`, mark]))

export class Judge implements Standing {
  private readonly history: History
  private readonly allowance: Allowance
  private readonly errors: ErrorJudge
  private readonly writers = new Map<string, Edit[]>()
  /** The losses that may have undone an edit, or its refusal. */
  private readonly risks = new Map<Edit, readonly Loss[]>()
  /** The edits that a merge may undo, because it brings their deleted note back. */
  private readonly overruled: ReadonlySet<Edit>
  private readonly committedMs = new Map<Edit, number>()
  /** When each page first showed an edit. A page that never showed data has no entry. */
  private readonly seen = new Map<Viewer, { readonly firstMs: number; readonly edits: Map<Edit, number> }>()

  constructor(history: History, allowance: Allowance) {
    this.history = history
    this.allowance = allowance
    this.errors = new ErrorJudge(history, this, allowance)
    this.overruled = new Set([...overruledByMerges(history)].filter(() => allowance.allows('edit beats deletion')))
    const losses = history.losses.filter(({ device }) =>
      allowance.allows(device === undefined ? 'lost commits' : 'lost drafts'),
    )
    for (const edit of history.edits) {
      for (const register of Object.keys(edit.writes))
        this.writers.set(register, [...(this.writers.get(register) ?? []), edit])
      if (edit.outcome?.type === 'committed' && !edit.isApart) this.committedMs.set(edit, edit.outcome.atMs)
      this.risks.set(
        edit,
        losses.filter(loss => isAtRisk(edit, loss)),
      )
    }
  }

  /** Each begins with the name of its promise. */
  *violations(): Iterable<string> {
    const { edits, screens, end, stuck, restores } = this.history
    const broken = new Set<string>()
    for (const screen of screens) {
      const { store, name } = screen.viewer
      const fault = broken.has(store) ? undefined : this.faultOfScreen(screen)
      if (fault === undefined) continue
      broken.add(store)
      yield `${this.promiseOf(screen)}: at ${(screen.atMs / 1000).toFixed(3)} s, ${name} ${fault}`
    }
    for (const fault of faultsOfAnswers(this.history, this.allowance)) yield `No deletion on doubt: ${fault}`
    if (end !== undefined) for (const fault of faultsOfMerges(this.history, this, end)) yield `Intent: ${fault}`
    yield* faultsOfJoins(this.history, this, this.allowance)
    const disorder = faultOfLedger(this.history, this.allowance)
    if (disorder !== undefined) yield `Strict serializability: ${disorder}`
    for (const fault of faultsOfPayments(this.history, this.allowance)) yield `Intent: ${fault}`
    for (const fault of faultsOfBills(this.history, this.allowance)) yield `Intent: ${fault}`
    for (const fault of faultsOfTurns(this.history, this.allowance)) yield `Strict serializability: ${fault}`
    for (const fault of faultsOfAudience(this.history)) yield `Intent: ${fault}`
    for (const fault of earlyJobs(this.history.jobStarts, order => this.writers.get(order)?.[0]))
      yield `Intent: ${fault}`
    for (const what of stuck) yield `Progress: ${what}`
    yield* this.errors.violations()
    for (const edit of edits) yield* this.faultsOfSender(edit)
    for (const fault of new Set(new ItemJudge(this.history, this, this.allowance).faults())) yield `Intent: ${fault}`
    if (end !== undefined) yield* [...this.faultsOfEnd(end.room), ...this.unsettled(end)]
    if (end !== undefined)
      for (const fault of faultsOfWords(this.history, this, end.essay)) yield `Intent: in the end the essay ${fault}`
    for (const what of this.history.silences) yield `Restore: ${what}`
    for (const { room, restored } of restores) {
      const fault = typeof restored === 'string' ? `fails with ${restored}` : difference(restored, room)
      if (fault !== undefined) yield `Restore: nothing was unsent, but the restored room ${fault}`
    }
  }

  /** The violations that more time could end. */
  *unsettled(end: End): Iterable<string> {
    const { history, allowance } = this
    yield* disagreements(end)
    for (const [order, runs] of Object.entries(end.jobRuns)) {
      const isReported = history.lostTimers.size > 0 && this.writers.get(order)?.some(edit => this.mayBeLost(edit))
      if (runs === 0 && ((isReported && allowance.allows('partial merge')) || allowance.allows('wrong clock'))) continue
      yield `Progress: the job of ${order} has run ${runs} times`
    }
  }

  private promiseOf({ viewer, atMs, shown }: Screen): string {
    if (typeof shown === 'string') return this.seen.has(viewer) ? 'Screen' : 'Offline'
    const hadError = this.history.storageErrors.some(one => one.device === viewer.device && one.atMs <= atMs)
    return hadError ? 'No deletion on doubt' : 'Screen'
  }

  private faultOfScreen(screen: Screen): string | undefined {
    const { viewer, atMs, shown, excuse, delays } = screen
    if (excuse !== undefined && this.allowance.allows(excuse)) return undefined
    const excused = delays.filter(delay => this.allowance.allows(delay.excuse))
    const undisturbedMs = Math.max(viewer.openedMs, ...excused.map(({ untilMs }) => untilMs))
    const earlier = [...this.seen].filter(
      ([other, { firstMs }]) => other === viewer || (other.store === viewer.store && firstMs <= viewer.openedMs),
    )
    if (typeof shown === 'string')
      return earlier.length > 0 && atMs - undisturbedMs > patienceMs ? `has data, but ${shown}` : undefined
    if (screen.isAway) return undefined
    const own = this.seen.get(viewer) ?? { firstMs: atMs, edits: new Map<Edit, number>() }
    this.seen.set(viewer, own)
    const foreign: Edit[] = []
    for (const [register, value] of Object.entries(shown)) {
      const [edit, rival] = this.writers.get(register)?.filter(({ writes }) => writes[register] === value) ?? []
      if (edit === undefined || rival !== undefined) continue
      if (!own.edits.has(edit)) own.edits.set(edit, atMs)
      if (edit.device === viewer.device || edit.isApart) continue
      foreign.push(edit)
      this.committedMs.set(edit, Math.min(atMs, this.committedMs.get(edit) ?? never))
    }
    const wasShown = (edit: Edit): boolean =>
      earlier.some(([other, { edits }]) => (edits.get(edit) ?? never) <= (other === viewer ? atMs : viewer.openedMs))
    const isOwed = (edit: Edit): boolean => {
      if (!isMeant(edit) || this.overruled.has(edit) || this.isForgiven(edit, screen)) return false
      if (edit.queue === viewer.queue && atMs - Math.max(edit.keptMs ?? never, undisturbedMs) > patienceMs) return true
      // A committed state has all that precedes any of its edits.
      return wasShown(edit) || (this.isSure(edit) && !edit.isApart && foreign.some(next => this.precedes(edit, next)))
    }
    const isPreviewed = ({ device, outcome }: Edit): boolean =>
      device === viewer.device && atMs - Math.max(outcome?.atMs ?? never, undisturbedMs) <= patienceMs
    const isPossible = (edit: Edit): boolean => edit.madeMs <= atMs && (this.mayStand(edit) || isPreviewed(edit))
    return this.faultOfValues(shown, viewer.hidden, isPossible, new Set(this.history.edits.filter(isOwed)))
  }

  /** Whether the page has a reason, which its user can know, not to show this edit. */
  private isForgiven(edit: Edit, { viewer, atMs, doubted, isMerging }: Screen): boolean {
    const { history, allowance } = this
    const isOwn = edit.device === viewer.device
    if (doubted.includes(edit.number) && allowance.allows('doubted draft')) return true
    if (((isMerging && isOwn) || this.mayReturnInPart(edit, viewer, atMs)) && allowance.allows('partial merge'))
      return true
    const isUnheard = isOwn && history.afterRemoval.has(edit) && atMs >= edit.outcome!.atMs - patienceMs
    if (isUnheard && allowance.allows('removed user')) return true
    const mayWait = isOwn && (edit.outcome?.atMs ?? never) > atMs - patienceMs
    if (mayWait && edit.release.some(change => !viewer.release.includes(change)) && allowance.allows('older schema'))
      return true
    // Older code has committed a draft that this page cannot preview, and its data are on their
    // way.
    const isArriving = mayWait && edit.outcome?.type === 'committed'
    const conversions = history.conversions.filter(change => viewer.release.includes(change))
    if (isArriving && crossesConversion(edit, conversions) && allowance.allows('doubted draft')) return true
    const failures = history.powerFailures.filter(one => one.device === viewer.device && one.atMs <= atMs)
    const isUnsynced = failures.some(
      one => this.learnedMs(edit, one.device) > one.atMs - syncMs && edit.madeMs <= one.atMs,
    )
    if (isUnsynced && allowance.allows('power failure')) return true
    if (!this.mayBeLost(edit)) return false
    const notices = history.notices.filter(one => one.device === viewer.device && one.atMs <= atMs + patienceMs)
    // A guest's page knows no history from before its first screen.
    if (viewer.isGuest) notices.push({ device: viewer.device, atMs: this.seen.get(viewer)!.firstMs })
    return this.risks
      .get(edit)!
      .some(loss => (loss.device === undefined ? notices.some(one => one.atMs >= loss.atMs) : mayWait))
  }

  /** A merge decides for each document, so it may bring back only some of those of a lost edit. */
  private mayReturnInPart(edit: Edit, { device }: Viewer, atMs: number): boolean {
    if (this.history.merging.size === 0) return false
    const documents = new Set(Object.keys(edit.writes).map(register => register.split('.')[0]))
    if (documents.size < 2) return false
    return this.history.losses.some(loss => loss.atMs <= atMs && mayBeOfOtherHistory(edit, loss, device))
  }

  /** When the device first knew that the edit was committed. */
  private learnedMs(edit: Edit, device: string): number {
    if (edit.device === device) return edit.outcome?.atMs ?? never
    const pages = [...this.seen].filter(([viewer]) => viewer.device === device)
    return Math.min(...pages.map(([, { edits }]) => edits.get(edit) ?? never))
  }

  private faultOfValues(
    values: Values,
    hidden: readonly string[],
    isPossible: (edit: Edit) => boolean,
    owed: ReadonlySet<Edit>,
  ): string | undefined {
    for (const register of new Set([...Object.keys(values), ...this.writers.keys()])) {
      if (hidden.some(name => register.endsWith(name))) continue
      const value = values[register]
      const writers = this.writers.get(register) ?? []
      const due = writers.filter(edit => owed.has(edit))
      if (value === undefined && due.length === 0) continue
      const sources = writers.filter(edit => edit.writes[register] === value)
      if (sources.some(source => isPossible(source) && !due.some(edit => this.precedes(source, edit)))) continue
      const has = `has ${register} = ${value}`
      if (value === undefined || sources.some(isPossible)) return `${has}, and so lacks ${described(due.at(-1)!)}`
      return sources[0] === undefined ? `${has}, which no edit has written` : `${has} of ${described(sources[0])}`
    }
    return undefined
  }

  private *faultsOfSender(edit: Edit): Iterable<string> {
    const sender = this.history.senders.get(edit.number) ?? edit.user
    if (edit.user === undefined || sender === edit.user) return
    yield `Intent: ${edit.user} has made ${described(edit)}, but it was sent in the name of ${sender}`
  }

  private *faultsOfEnd(room: Values): Iterable<string> {
    const sure = this.history.edits.filter(edit => this.isSure(edit))
    const fault = this.faultOfValues(room, [], edit => this.mayStand(edit), new Set(sure))
    if (fault !== undefined) yield `Intent: in the end the room ${fault}`
    for (const [register, writers] of this.writers) {
      const [first, second] = register.endsWith('.seat') ? writers.filter(edit => sure.includes(edit)) : []
      if (first && second) yield `Intent: ${register} went to ${described(first)} and to ${described(second)}`
    }
  }

  /** It has to take effect, and to last. */
  isSure(edit: Edit): boolean {
    const hasRun =
      this.errors.isOvertakenByCopy(edit) &&
      edit.excuses.size === 0 &&
      this.errors.codeOfConflict(edit) === undefined &&
      !this.history.losses.some(({ device }) => device === edit.device)
    return (isMeant(edit) || hasRun) && !this.mayBeLost(edit) && !this.overruled.has(edit)
  }

  isCommittedBefore(edit: Edit, ms: number): boolean {
    return (this.committedMs.get(edit) ?? never) < ms
  }

  mayBeLost(edit: Edit): boolean {
    return this.risks.get(edit)!.length > 0
  }

  mayStand(edit: Edit): boolean {
    const { outcome, excuses } = edit
    if (this.mayBeLost(edit)) return true
    if (outcome?.type !== 'refused') return outcome?.type !== 'withdrawn'
    // A removed user cannot ask what became of a draft whose answer was lost.
    return (
      outcome.code === 'COMMIT_UNKNOWN' ||
      (excuses.has('removed user') && this.allowance.allows('removed user', outcome.code))
    )
  }

  precedes(first: Edit, next: Edit): boolean {
    if (first.queue === next.queue) return first.number < next.number
    // After a loss, an edit may take effect a second time.
    return (this.isCommittedBefore(first, next.madeMs) || keepOrder(first, next)) && !this.mayBeLost(first)
  }
}

/** A page's drafts and its successful direct updates keep their order if they share a register. */
function keepOrder(first: Edit, next: Edit): boolean {
  if (first.page === undefined || first.page !== next.page || first.number >= next.number) return false
  const [direct, draft] = first.queue === first.page.queue ? [next, first] : [first, next]
  if (draft.queue !== first.page.queue || direct.outcome?.type !== 'committed') return false
  return direct.text.startsWith('collections ') && Object.keys(direct.writes).some(name => name in draft.writes)
}

function isAtRisk({ device, madeMs, exposedMs, outcome, isApart }: Edit, loss: Loss): boolean {
  if (loss.device !== undefined && loss.device !== device) return false
  // No user hears when a merge has added it.
  if (isApart) return madeMs <= loss.untilMs
  if ((outcome?.atMs ?? never) < loss.fromMs) return false
  return loss.device === undefined ? exposedMs <= loss.untilMs : madeMs <= loss.untilMs && outcome?.type !== 'committed'
}

/** Whether this loss may have left the edit in a history that the device does not have. */
const mayBeOfOtherHistory = (edit: Edit, loss: Loss, device: string): boolean =>
  loss.device === undefined && isAtRisk(edit, loss) && (edit.madeMs <= loss.atMs || edit.device !== device)

/**
 * In a merge, an edit of a lost history beats a deletion in the room. The note returns as that
 * history had it, so also without what the room wrote before the deletion.
 */
function* overruledByMerges({ edits, losses, merging }: History): Iterable<Edit> {
  if (merging.size === 0) return
  for (const loss of losses) {
    for (const deletion of edits.filter(edit => /\bdelete/.test(edit.text))) {
      const writers = edits.filter(({ writes }) =>
        Object.keys(deletion.writes).some(name => writes[name] !== undefined),
      )
      if (!writers.some(edit => mayBeOfOtherHistory(edit, loss, deletion.device))) continue
      const endMs = deletion.outcome?.atMs ?? never
      yield* [deletion, ...writers].filter(edit => (edit.outcome?.atMs ?? never) >= loss.atMs && edit.madeMs <= endMs)
    }
  }
}

function difference(values: Values, room: Values): string | undefined {
  const register = Object.keys({ ...values, ...room }).find(name => values[name] !== room[name])
  return register && `has ${register} = ${values[register]}, and the room has ${room[register]}`
}
