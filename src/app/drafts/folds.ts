/**
 * Each keystroke in a `useField` makes a draft, so typing offline would fill the outbox with texts
 * that are already outdated. A *fold* takes the unsent drafts of a field out of the outbox, except
 * for the newest, their successor (`heir`): of "M", "Mi" and "Milk", only "Milk" stays. The page
 * that types does this in one pass under the outbox lock. A guest's *window* limits its drafts in
 * flight (D45), and a *creator* is a draft that creates the document of later ones.
 *
 * D44  Only a field that is behind is folded: the device is cut off, or a guest's window holds its
 *      drafts with `editText`. The successor overwrites the others, and no pending draft,
 *      export or write by query lies between them. Creators stay. A successor whose preview fails
 *      replaces only drafts that fail, too. One that can get no preview replaces all.
 *      Plain values that were typed while connected stay: a rule may refuse only a later one.
 *
 *   state     meaning                                         next
 *   idle      a pass begins when there is something to fold   running
 *   running   a pass waits for the lock, or has it            outdated, yielding, idle
 *   outdated  likewise, and there may be more to fold by now  yielding, running, idle
 *   yielding  the sender has its turn, or it would starve     idle, when it has made progress
 */

import { partitionPoint } from '../../base/search.ts'
import type { DriverParts } from './driver-parts.ts'
import type { Call } from './lifecycle/call.ts'
import { isCutOff } from './lifecycle/machine.ts'
import { serialOf } from './lifecycle/ordered.ts'
import { overwrites } from './lifecycle/overwrite.ts'
import type { Outbox } from './outbox/outbox.ts'

interface Fold {
  readonly heir: Call
  /** At least one, in order. */
  readonly replaced: readonly Call[]
}

export class Folds {
  private state: 'idle' | 'running' | 'outdated' | 'yielding' = 'idle'
  /** `Outbox.attempted` in the last pass. It never falls below that again. */
  private attempted = 0
  private readonly driver: DriverParts
  private readonly outbox: Outbox
  private readonly typed: ReadonlySet<Call>

  /** @param typed The undecided drafts of this page's fields, in order. */
  constructor(driver: DriverParts, outbox: Outbox, typed: ReadonlySet<Call>) {
    this.driver = driver
    this.outbox = outbox
    this.typed = typed
  }

  /** A draft was sent or decided, or the connection has changed. */
  onProgress(): void {
    if (this.state === 'yielding') this.state = 'idle'
  }

  /** Begins a pass if one is due. */
  review(): void {
    if (this.state === 'running') this.state = 'outdated'
    if (this.state !== 'idle' || this.typed.size < 2) return
    const { state, sender } = this.driver
    // A pass pauses the sender, which must not hold up other drafts.
    if (!isCutOff(state) && state.undecided.all[0]?.keystroke?.run.pace !== 'behind') return
    if (this.plan().length === 0) return
    this.state = 'running'
    // After a failure the drafts stay, which loses nothing.
    const end = (): void => this.onEnd()
    sender.between(() => this.pass()).then(end, end)
  }

  private onEnd(): void {
    const isOutdated = this.state === 'outdated'
    this.state = isCutOff(this.driver.state) ? 'idle' : 'yielding'
    if (isOutdated) this.review()
  }

  private async pass(): Promise<void> {
    const { driver, outbox } = this
    const { state, bases, continuations } = driver
    this.attempted = await outbox.attempted()
    const first = this.plan()[0]?.replaced[0]
    if (first === undefined) return
    // Another tab may have added or decided drafts, and does not announce the bases that it stores.
    const pending = (await outbox.drafts(serialOf(first) - 1)).filter(({ reason }) => reason === undefined)
    for (const draft of pending) driver.find(draft, 'read')
    await Promise.all([bases.settled, driver.untilSettled()])
    const wasCutOff = isCutOff(state)
    for (const { heir, replaced } of this.plan(new Set(pending.map(({ id }) => id)))) {
      const later = new Set(replaced.slice(1))
      const rest = this.draftsOfDocument(heir).filter(call => !later.has(call))
      await bases.revert(replaced[0]!, rest)
      outbox.assertTurn?.()
      await continuations.remove(replaced, wasCutOff ? undefined : heir)
    }
  }

  /**
   * The folds that are possible now (D44).
   * @param pending The ids of the drafts that the outbox has, once it is read.
   */
  private plan(pending?: ReadonlySet<string>): Fold[] {
    const { state } = this.driver
    if (state.database !== 'open') return []
    const { all } = state.undecided
    const isUnsent = (call: Call): boolean =>
      call.phase.type === 'queued' && serialOf(call) > this.attempted && pending?.has(call.id) !== false
    const folds: Fold[] = []
    let planned = Number.POSITIVE_INFINITY
    for (const heir of [...this.typed].reverse()) {
      if (serialOf(heir) >= planned || !isUnsent(heir) || !this.mayInherit(heir)) continue
      const end = partitionPoint(all, call => serialOf(call) < serialOf(heir))
      let start = end
      while (start > 0 && isUnsent(all[start - 1]!) && this.mayReplace(heir, all[start - 1]!, all[start]!)) start--
      if (start < end) folds.unshift({ heir, replaced: all.slice(start, end) })
      planned = serialOf(all[start]!)
    }
    return folds
  }

  private mayInherit({ id, keystroke, texts }: Call): boolean {
    const { state, screen, sender } = this.driver
    const { told, run, wasCutOff } = keystroke!
    // A guest without a loaded state gets no preview before its host is back.
    if (isCutOff(state)) return told !== undefined || (wasCutOff && sender.isGuest() && screen?.shown === undefined)
    // A guest whose every key loads rows, as for a unique index, tells its field only in a pause.
    const isPreviewed = told !== undefined || Boolean(screen?.shown?.executions.outcomeOf(id)?.ops.length)
    return isPreviewed && run.pace === 'behind' && texts.length > 0
  }

  /** @param next The draft just after `call`: the successor, or one that it replaces. */
  private mayReplace(heir: Call, call: Call, next: Call): boolean {
    if (call.keystroke?.run !== heir.keystroke!.run || !overwrites(next, call)) return false
    // An export or a write by query between them waits for the one, and holds back the other (K31).
    const { queries } = this.driver.state
    if (next.after.some(one => one.document === undefined && queries.has(one) && !call.after.includes(one)))
      return false
    if (call.texts.length === 0 && !call.keystroke.wasCutOff) return false
    if (heir.wouldBeRefused !== undefined && call.wouldBeRefused === undefined) return false
    return call.target!.write === 'update' || !this.draftsOfDocument(call).some(one => one.creators.includes(call.id))
  }

  private draftsOfDocument({ target }: Call): readonly Call[] {
    return this.driver.state.documents.get(target!.name)?.drafts.all ?? []
  }
}
