/**
 * Everything around the screen's machine, as a model: a room with a few numbered cells, drafts that
 * compute one cell from another, and a page. Effects end in any order, or fail.
 */
import { expect } from 'vitest'
import { rangeOfKey } from '../../../src/app/drafts/screen/known-reads.ts'
import { KnownRows } from '../../../src/app/drafts/screen/known-rows.ts'
import {
  type Answer,
  type DraftChange,
  type Effect,
  type Frame,
  headOf,
  type Input,
  initial,
  type Origin,
  type State,
  step,
} from '../../../src/app/drafts/screen/machine.ts'
import { HarmonyError } from '../../../src/base/errors.ts'
import type { SeededRandom } from '../../../src/base/random.ts'
import { RangeSet } from '../../../src/kv/encoding/range-set.ts'
import type { CoreOp } from '../../../src/kv/ports/ports.ts'
import type { CoreBatch } from '../../../src/kv/ports/watch-batches.ts'

/** 0 stands for an absent row. The last cell is the watermark. */
type Cells = readonly number[]
const watermark = 8
const keyOf = (cell: number) => Uint8Array.of(cell)
const rangesOf = (cells: Iterable<number>) => new RangeSet([...cells].map(cell => rangeOfKey(keyOf(cell))))
const opOf = (cell: number, value: number): CoreOp =>
  value === 0 ? { type: 'delete', key: keyOf(cell) } : { type: 'put', key: keyOf(cell), value: Uint8Array.of(value) }

interface Draft {
  readonly stored: { readonly serial: number }
  readonly from: number
  readonly to: number
  /** What the room has decided, and what the device has heard. */
  outcome: DraftChange
  heard: DraftChange
}

interface ModelFrame extends Frame<Draft> {
  readonly written: ReadonlyMap<number, number>
  /** All drafts that were neither refused nor blocked when the run began, committed ones too. */
  readonly counted: readonly Draft[]
}

const resultOf = ({ stored }: Draft, input: number): number => (3 * input + stored.serial) % 13

export class ScreenWorld {
  readonly state: State<Draft, ModelFrame>
  readonly snapshots = new Set<object>()
  /** The cells of the results, with what they show. Undefined: they have to be read. */
  readonly shown = new Map<number, number | undefined>()
  readonly history: Cells[] = [Array(watermark + 1).fill(0)]
  readonly writes: number[] = []
  resolved = 0
  private readonly random: SeededRandom
  private readonly drafts: Draft[] = []
  /** Work in flight. `end` returns false if it has to wait. */
  private readonly work: { readonly ticket?: number; readonly isRemote?: boolean; end(): unknown }[] = []
  private watch = { ticket: 0, ranges: new RangeSet([]), at: 0, isFlushed: false }
  private origin: Origin
  private isDue = false
  private version = 0
  private changes = 0

  constructor(random: SeededRandom, isGuest: boolean) {
    this.random = random
    this.origin = { epoch: '', ...(isGuest && { guest: { rights: 0, connection: 0 } }) }
    const options = { watermark: rangeOfKey(keyOf(watermark)), bytesMax: 1 << 20, rangesMax: 6 }
    this.state = initial(this.origin, options.watermark, () => new KnownRows(options))
  }

  /** One thing happens. */
  event(): void {
    const { random, origin, drafts } = this
    const cell = (): number => random.below(watermark)
    const roll = random.below(200)
    if (roll < 12 && drafts.length < 250) {
      const stored = { serial: drafts.length + 1 }
      drafts.push({ stored, from: cell(), to: cell(), outcome: 'waiting', heard: 'waiting' })
      this.hear(drafts.at(-1)!)
    } else if (roll < 22) this.decide()
    else if (roll < 32) this.answerDraft()
    else if (roll < 40) this.commit([cell(), random.below(13)])
    else if (roll < 43 && this.state.page.type !== 'absent') {
      const version = this.commit([cell(), random.below(13)])
      this.dispatch({ type: 'written', write: this.writes.push(version), version })
    } else if (roll < 49) this.toggle(cell())
    else if (roll < 52 && origin.guest) this.connect(!this.isOnline)
    else if (roll < 53 && origin.guest) this.become({ ...origin, guest: { ...origin.guest, rights: ++this.changes } })
    else if (roll < 54 && random.chance(0.3)) this.become({ ...origin, epoch: `${++this.changes}` })
    else if (roll < 56) this.breakWork()
    else if (roll < 120) this.turnOfPage()
    else this.endWork()
  }

  /** No more faults: all drafts are decided, and all work ends. */
  quiesce(): void {
    if (!this.isOnline) this.connect(true)
    if (this.shown.size === 0) this.toggle(0)
    while (this.decide() || this.answerDraft());
    for (let steps = 0; this.turnOfPage() || this.endWork(); steps++) expect(steps).toBeLessThan(5000)
  }

  private get isOnline(): boolean {
    return this.origin.guest === undefined || this.origin.guest.connection !== undefined
  }

  private connect(isOnline: boolean): void {
    this.become({ ...this.origin, guest: { ...this.origin.guest!, connection: isOnline ? ++this.changes : undefined } })
  }

  private become(origin: Origin): void {
    const { base } = this.state
    const keepsRows = origin.epoch === this.origin.epoch && base.version !== undefined
    this.origin = origin
    this.dispatch({ type: 'origin', origin })
    if (keepsRows) expect(this.state.base, 'SCREEN5').toBe(base)
  }

  private commit(...changes: readonly (readonly [number, number])[]): number {
    const cells = [...this.history.at(-1)!]
    for (const [cell, value] of changes) cells[cell] = value
    return this.history.push(cells) - 1
  }

  private decide(): boolean {
    const draft = this.drafts.find(({ outcome }) => outcome === 'waiting')
    if (draft === undefined) return false
    const value = resultOf(draft, this.history.at(-1)![draft.from]!)
    draft.outcome = this.random.chance(0.15) ? 'gone' : this.commit([draft.to, value], [watermark, draft.stored.serial])
    return true
  }

  private answerDraft(): boolean {
    const draft = this.drafts.find(({ outcome, heard }) => outcome !== heard)
    if (draft !== undefined) this.hear(draft)
    return draft !== undefined
  }

  private hear(draft: Draft): void {
    draft.heard = draft.outcome
    this.dispatch({ type: 'drafts', changes: new Map([[draft, draft.heard]]), isUrgent: draft.heard === 'waiting' })
  }

  private toggle(cell: number): void {
    if (this.shown.size > 2 && this.random.chance(0.3)) this.shown.clear()
    else if (!this.shown.delete(cell)) this.shown.set(cell, undefined)
    this.wake()
  }

  private wake(): void {
    this.isDue = true
    if (this.state.page.type === 'waiting') this.dispatch({ type: 'page', page: 'busy' })
  }

  private turnOfPage(): boolean {
    const { type } = this.state.page
    const isEmpty = this.shown.size === 0
    if (type === 'waiting' || type === 'asking' || (type === 'absent' && isEmpty)) return false
    if (type === 'reading') this.read()
    else this.dispatch({ type: 'page', page: isEmpty ? 'absent' : this.isDue ? 'asking' : 'waiting' })
    return true
  }

  private read(): void {
    const { shown } = this
    const frame = this.state.frame?.value
    if (frame !== undefined) {
      this.isDue = false
      for (const [cell, value] of shown)
        if (value === undefined && this.below(cell) !== undefined)
          shown.set(cell, frame.written.get(cell) ?? this.below(cell))
      this.check()
      this.dispatch({
        type: 'ranges',
        ranges: rangesOf([...shown.keys()].filter(cell => shown.get(cell) !== undefined)),
      })
    }
    this.dispatch({ type: 'page', page: 'busy' })
    this.want()
  }

  private want(): void {
    const { frame, base } = this.state
    if (frame === undefined || base.known === undefined) return
    const lacks = [...this.shown.keys(), ...frame.value.drafts.map(({ from }) => from)]
    const want = { seen: 0, isShown: this.random.chance(0.3) }
    this.dispatch({ type: 'want', want: lacks.some(cell => this.below(cell) === undefined) ? want : undefined })
  }

  /** The committed value as the device reads it. Undefined: a guest does not know it. */
  private below(cell: number): number | undefined {
    const { base, pin } = this.state
    if (base.known === undefined) return this.history[(pin as { version: number }).version]![cell]
    const row = base.known.get(keyOf(cell))
    return row === null ? 0 : row?.value?.[0]
  }

  /** The replay from scratch. It knows the room's history, and nothing that the machine keeps. */
  private check(): void {
    const { frame, base } = this.state
    const cells = [...this.history[base.version!]!]
    for (const draft of frame!.value.counted)
      if (draft.stored.serial > cells[watermark]!) cells[draft.to] = resultOf(draft, cells[draft.from]!)
    for (const [cell, value] of this.shown) if (value !== undefined) expect(value, 'SCREEN1').toBe(cells[cell])
    expect(base.version).toBeGreaterThanOrEqual(this.version)
    this.version = base.version!
  }

  private endWork(): boolean {
    const start = this.random.below(this.work.length + 1)
    for (const one of [...this.work.slice(start), ...this.work.slice(0, start)]) {
      if ((one.isRemote && !this.isOnline) || one.end() === false) continue
      this.work.splice(this.work.indexOf(one), 1)
      return true
    }
    return false
  }

  private breakWork(): void {
    const at = this.random.below(this.work.length + 1)
    if (!this.work[at]?.isRemote) return
    const ticket = this.work.splice(at, 1)[0]!.ticket!
    const { feed } = this.state
    if (feed.type === 'pulling' && feed.ticket === ticket && this.random.chance(0.5)) {
      this.watch.at = this.history.length - 1
      this.dispatch({ type: 'commits', ticket, commits: [{ version: this.watch.at, resync: true, ops: [] }] })
    } else {
      const error = new HarmonyError(this.random.pick(['TIMEOUT', 'SNAPSHOT_TOO_OLD', 'FORBIDDEN'] as const), 'broken')
      this.dispatch({ type: 'failed', ticket, error })
    }
    this.want()
  }

  private dispatch(input: Input<Draft, ModelFrame>): void {
    const { state } = this
    for (const effect of step(state, input)) this.perform(effect)
    for (const { known, version = 0 } of [state.base, headOf(state)])
      for (const [cell, value] of this.history[version]!.entries()) {
        const row = known?.get(keyOf(cell))
        if (row !== undefined && (row?.value?.[0] ?? 0) !== value) throw new Error(`SCREEN2: cell ${cell} is outdated`)
      }
  }

  private perform(effect: Effect<Draft>): void {
    const later = (ticket: number, isRemote: boolean, answer: () => Answer<ModelFrame> | undefined): void => {
      const end = (): boolean => {
        const given = answer()
        if (given !== undefined) this.dispatch({ ...given, ticket })
        if (given?.type === 'ran' || given?.type === 'loaded') this.want()
        return given !== undefined
      }
      this.work.push({ ticket, isRemote, end })
    }
    switch (effect.type) {
      case 'pin': {
        const oldest = this.history.length - 1
        return later(effect.ticket, true, () => {
          const version = oldest + this.random.below(this.history.length - oldest)
          const snapshot = { name: '', version: '' }
          this.snapshots.add(snapshot)
          return { type: 'pinned', pinned: { snapshot, version, seen: Number.MAX_SAFE_INTEGER } }
        })
      }
      case 'release':
        return expect(this.snapshots.delete(effect.snapshot)).toBe(true)
      case 'watch':
        this.watch = { ...effect, at: effect.since, isFlushed: false }
        return later(effect.ticket, true, () => ({ type: 'watching' }))
      case 'pull': {
        const { watch } = this
        watch.isFlushed = false
        return later(effect.ticket, true, () => this.commitsFor(watch))
      }
      case 'flush':
        this.watch.isFlushed = true
        return
      case 'load': {
        const cells = this.history[headOf(this.state).version!]!
        const left = [watermark, ...effect.drafts.map(({ from }) => from), ...this.shown.keys()]
        const next = (): void =>
          later(effect.ticket, true, () => {
            const some = left.splice(0, 1 + this.random.below(left.length + 1))
            if (some.length === 0) {
              this.wake()
              return { type: 'loaded' }
            }
            next()
            for (let rounds = this.random.below(5); rounds > 0; rounds--)
              this.dispatch({ type: 'round', ticket: effect.ticket })
            const present = some.filter(cell => cells[cell] !== 0)
            const rows = present.map(cell => ({ key: keyOf(cell), version: 1, value: Uint8Array.of(cells[cell]!) }))
            return { type: 'rows', rows: { ranges: rangesOf(some).ranges, rows } }
          })
        return next()
      }
      case 'run': {
        const ran = this.run(effect.drafts)
        return later(effect.ticket, false, () => ran)
      }
      case 'timer':
        return later(effect.ticket, false, () => ({ type: 'timer' }))
      case 'publish':
        return this.onPublish(effect.commits)
      case 'resolve':
        this.resolved = effect.write
        if (this.isOnline) this.checkWrite(this.writes[effect.write - 1]!)
        return
      case 'fail':
        this.isDue = true
        return
      default:
    }
  }

  private checkWrite(version: number): void {
    if (version <= this.state.base.version!) return
    const [now, then] = [this.history[this.state.base.version!]!, this.history[version]!]
    for (const [cell, value] of this.shown) if (value !== undefined) expect(now[cell], 'L5').toBe(then[cell])
  }

  private commitsFor(watch: ScreenWorld['watch']): Answer<ModelFrame> | undefined {
    const { history } = this
    const commits: CoreBatch[] = []
    for (const most = 1 + this.random.below(4); commits.length < most && watch.at + 1 < history.length;) {
      const version = ++watch.at
      const ops = history[version]!.flatMap((value, cell) =>
        value !== history[version - 1]![cell] && watch.ranges.has(keyOf(cell)) ? opOf(cell, value) : [],
      )
      if (ops.length > 0) commits.push({ version, resync: false, ops })
    }
    return commits.length > 0 || watch.isFlushed || watch !== this.watch ? { type: 'commits', commits } : undefined
  }

  private run(given: readonly Draft[]): Answer<ModelFrame> {
    const mark = this.below(watermark)
    const drafts = given.filter(({ stored }) => stored.serial > (mark ?? 0))
    const written = new Map<number, number>()
    const blocked = drafts.filter(draft => {
      const input = mark === undefined ? undefined : (written.get(draft.from) ?? this.below(draft.from))
      if (input !== undefined) written.set(draft.to, resultOf(draft, input))
      return input === undefined
    })
    const former = this.state.frame?.value.written ?? written
    const cells = [...new Set([...former.keys(), ...written.keys()])]
    const frame: ModelFrame = {
      drafts,
      written,
      counted: this.drafts.filter(draft => draft.heard !== 'gone' && !blocked.includes(draft)),
      writes: { get: ([cell]) => (written.has(cell!) ? opOf(cell!, written.get(cell!)!) : undefined) },
      reads: rangesOf([watermark, ...drafts.map(({ from }) => from)]),
      isBlocked: blocked.length > 0,
    }
    const changes = cells.map(cell => opOf(cell, written.get(cell) ?? this.below(cell) ?? 0))
    return { type: 'ran', frame, changes, tookMs: this.random.below(30) }
  }

  private onPublish(commits: readonly CoreBatch[]): void {
    const { shown, state } = this
    for (const { resync, ops } of commits) {
      this.isDue ||= resync
      if (resync) for (const cell of shown.keys()) shown.set(cell, undefined)
      for (const op of ops)
        if (shown.get(op.key[0]!) !== undefined) shown.set(op.key[0]!, op.type === 'put' ? op.value[0]! : 0)
    }
    // The same step may have moved on to the next frame.
    if (state.frame !== undefined && commits.at(-1)!.version === state.base.version) this.check()
  }
}
