/**
 * The base of an update or put of `db.draft`: the document as this device had it. Newer code needs
 * it to migrate the draft (D11).
 *
 * D18  A draft is kept only when its base is. A draft stores its base unless that follows from the
 *      waiting drafts before it, and a draft that leaves passes its base on to the next one.
 *
 * The draft itself is stored first, because a page that is being left cannot wait for a read.
 */

import { gapsIn } from '../../core-ports/encoding/blobs.ts'
import { readOptions } from '../../core-ports/options.ts'
import { pause } from '../../core-ports/pause.ts'
import type { Backend } from '../../core-ports/ports.ts'
import type { DraftTarget, DraftTargets, Fields } from '../../database/collection-layer.ts'
import { hasBase, parseBuiltIn } from '../built-in.ts'
import type { Call } from '../draft.ts'
import { OrderedCalls } from '../ordered-calls.ts'
import type { Outbox } from '../outbox/outbox.ts'
import { groundOf, Preview, type PreviewHost } from '../screen/preview.ts'
import { decodeArgument } from './arguments.ts'

/** A member whose replica is not whole reads from its host, which may be away. */
const local = readOptions({ consistency: 'local', timeoutMs: 1000 })

/** A tab has stored the base of its draft after this time, unless it was closed first. */
const storedMs = local.timeoutMs + 200

/** A draft is kept all the same if its base cannot be read. */
const unknown = (): undefined => undefined

/** No base with such a Blob can be stored, and its reading may fail. */
const hasUnreadBlob = (call: Call): boolean => gapsIn(call.bytes) !== undefined

export class Bases {
  private readonly core: Backend
  private readonly targetOf: DraftTargets | undefined
  private readonly host: PreviewHost
  private readonly targets = new WeakMap<Call, DraftTarget | undefined>()
  /** The undecided drafts of each document. */
  private readonly byDocument = new Map<string, OrderedCalls>()
  /** The undecided drafts of the app's own mutators. */
  private readonly ofApp = new Set<Call>()
  /** The drafts for the next pass. */
  private readonly queued = new Set<Call>()
  /** The drafts of other tabs whose bases are not read yet, with the time when they are stored. */
  private readonly expected = new WeakMap<Call, number>()
  /** The bases of the drafts that have left. Previews of earlier states still run those. */
  private readonly ofDecided = new WeakMap<Call, Fields | undefined>()
  private completing: Promise<void> = Promise.resolve()
  private preview: Preview | undefined
  /** Resolves when the bases of the drafts so far are stored. Never rejects. */
  settled: Promise<void> = Promise.resolve()

  constructor(core: Backend, targetOf: DraftTargets | undefined, host: PreviewHost) {
    this.core = core
    this.targetOf = targetOf
    this.host = host
  }

  /** Call it for an undecided draft, and again when it has got its serial. */
  add(call: Call): void {
    if (this.isOfApp(call.mutator)) this.ofApp.add(call)
    const document = this.target(call)?.document
    if (document === undefined) return
    if (!this.byDocument.has(document)) this.byDocument.set(document, new OrderedCalls())
    this.byDocument.get(document)!.add(call)
  }

  /** Call it when a draft is decided. */
  delete(call: Call): void {
    this.ofApp.delete(call)
    const document = this.target(call)?.document
    if (document === undefined) return
    const run = this.byDocument.get(document)
    run?.delete(call)
    if (run?.size === 0) this.byDocument.delete(document)
  }

  /** Reads and stores the base of a draft. Undefined if it needs none. */
  keep(call: Call): Promise<void> | undefined {
    if (!hasBase(call.mutator) || this.target(call) === undefined) return undefined
    if (this.queued.size === 0) this.settled = this.settled.then(() => this.keepQueued())
    this.queued.add(call)
    return this.settled
  }

  /** As `CreatorsHost.runBefore`. */
  runBefore(calls: ReadonlySet<Call>): Promise<unknown> {
    this.settled = this.settled.then(() => this.previewed(this.host.undecided(), calls)).then(unknown, unknown)
    return this.settled
  }

  /** For the drafts of release 0.3, and after a crash between a draft and its base. */
  keepMissing(): void {
    for (const run of this.runs(this.host.undecided()))
      for (const [i, base] of this.basesOf(run).entries()) if (base === undefined) void this.keep(run[i]!)
  }

  /**
   * Call it for a new draft of another tab, which stores the base later and without notice.
   * @returns Resolves when `isAwaited` is false. Undefined: previews need no base for this draft.
   */
  expect(call: Call, outbox: Pick<Outbox, 'drafts'>): Promise<void> | undefined {
    if (!hasBase(call.mutator)) return undefined
    this.expected.set(call, this.core.clock.now() + storedMs)
    if (!this.isOld(call)) return undefined
    // In turns, so that one read of the outbox serves all drafts of a burst.
    this.completing = this.completing
      .then(() => (call.isDecided ? undefined : this.complete(call, outbox)))
      .catch(unknown)
    return this.completing
  }

  /** A preview would have to guess the base, which is about to come. */
  isAwaited(call: Call): boolean {
    return this.expected.has(call) && this.isOld(call) && this.baseOf(call) === undefined
  }

  /** Waits until `withBase` has all that the author of the draft stores. @throws As the outbox. */
  async complete(call: Call, outbox: Pick<Outbox, 'drafts'>): Promise<void> {
    const { clock } = this.core
    const dueMs = this.expected.get(call)
    if (dueMs !== undefined) {
      if (dueMs > clock.now()) await pause(clock, dueMs - clock.now())
      const readMs = Math.max(dueMs, clock.now())
      const stored = new Map((await outbox.drafts()).map(({ id, defaults }) => [id, defaults]))
      for (const one of this.host.undecided()) {
        one.defaults.read(stored.get(one.id))
        if ((this.expected.get(one) ?? 0) <= readMs) this.expected.delete(one)
      }
    }
    await this.settled
  }

  /** Whether the draft stores a base, or has one from the first waiting draft of its document. */
  isStored(call: Call): boolean {
    const document = this.target(call)?.document
    const first = document === undefined ? undefined : this.byDocument.get(document)?.oldest
    return (call.defaults.base.document ?? first?.defaults.base.document) !== undefined
  }

  /** Whether this code has to migrate the draft. */
  isOld(call: Call): boolean {
    return this.target(call)?.isOld === true
  }

  /** The argument of a draft, for a receiver with a newer version. */
  withBase(call: Call): unknown {
    return { ...(decodeArgument(call.bytes) as object), base: this.baseOf(call), made: call.defaults.base.made }
  }

  private baseOf(call: Call): Fields | undefined {
    const run = this.runOf(call)
    return this.basesOf(run.slice(0, run.indexOf(call) + 1)).at(-1) ?? this.ofDecided.get(call)
  }

  /**
   * Call it before drafts are committed or refused. Their successors were made on their results.
   */
  passOn(calls: readonly Call[]): Promise<unknown> {
    const lasts = new Map(calls.map(call => [this.target(call)?.document, call]))
    return Promise.all([...lasts.values()].flatMap(call => this.passOnFrom(call) ?? []))
  }

  private passOnFrom(call: Call): Promise<void> | undefined {
    const run = this.runOf(call)
    const at = run.indexOf(call)
    const bases = this.basesOf(run.slice(0, at + 1))
    for (const [i, base] of bases.entries()) if (this.isOld(run[i]!)) this.ofDecided.set(run[i]!, base)
    const result = at < 0 ? undefined : this.after(call, bases[at])
    if (result === undefined) return undefined
    const next = run[at + 1]
    if (next === undefined) this.target(call)!.remember(result)
    return next !== undefined && next.defaults.base.document === undefined ? this.store(next, result) : undefined
  }

  /** Call it before a draft is withdrawn. The bases of its successors lose its change. */
  async takeOut(call: Call): Promise<void> {
    const run = this.runOf(call)
    const at = run.indexOf(call)
    if (at < 0) return
    const target = this.target(call)!
    const bases = this.basesOf(run)
    const saving: Promise<void>[] = []
    let base = bases[at]
    for (let i = at + 1; i < run.length && base !== undefined; i++) {
      const next = run[i]!
      // Another write lies between the two.
      if (!target.isSame(bases[i], this.after(run[i - 1]!, bases[i - 1]))) break
      if (i === at + 1 || next.defaults.base.document !== undefined) saving.push(this.store(next, base))
      base = this.after(next, base)
    }
    if (base !== undefined) target.remember(base)
    await Promise.all(saving)
  }

  /** Call it after a draft was withdrawn here. Its mutator may have written any document. */
  async readAgainAfter({ mutator }: Call): Promise<void> {
    if (!this.isOfApp(mutator) || !this.hasData) return
    for (const call of this.host.undecided()) void this.keep(call)
    await this.settled
  }

  private isOfApp(mutator: string): boolean {
    return this.host.mutators.has(mutator) && parseBuiltIn(mutator) === undefined
  }

  private async keepQueued(): Promise<void> {
    const wanted = new Set(this.queued)
    this.queued.clear()
    // Before the reads: a draft committed meanwhile may count twice, but must not be missed.
    const runs = this.runs([...wanted])
    const previewed = await this.previewed(this.ofApp.size > 0 ? this.host.undecided() : [], wanted).catch(unknown)
    const found = new Map<Call, { readonly document: Fields; readonly made: Fields | undefined }>()
    // The read of each document begins with the catalog, which one message fetches for all.
    const fetched = new Map<Uint8Array, ReturnType<Backend['getMany']>>()
    const entriesOf = (keys: readonly Uint8Array[]) => {
      if (keys.length > 1) return this.core.getMany(keys, local)
      const entries = fetched.get(keys[0]!) ?? this.core.getMany(keys, local)
      if (entries instanceof Promise) fetched.set(keys[0]!, entries)
      return entries
    }
    const reading = runs.map(async run => {
      const [shown] = run.filter(call => wanted.has(call)).map(call => this.target(call)!.takeShown())
      const stored = this.hasData ? await this.target(run[0]!)!.read(entriesOf).catch(unknown) : undefined
      let document = stored ?? run[0]!.defaults.base.document ?? (await shown?.().catch(unknown))
      for (const call of run) {
        if (hasUnreadBlob(call)) await call.added.catch(unknown)
        if (hasUnreadBlob(call)) continue
        const target = this.target(call)!
        let { made } = call.defaults.base
        document = previewed?.get(call) ?? document
        if (wanted.has(call) && document !== undefined) {
          made = (await target.madeOn(document).catch(unknown)) ?? made
          found.set(call, { document, made })
        }
        document = target.after(document, made)
      }
    })
    await Promise.all(reading)
    const saving: Promise<void>[] = []
    for (const run of runs) {
      let implied: Fields | undefined
      for (const call of run.filter(({ isDecided }) => !isDecided)) {
        const base = found.get(call)
        const isImplied = base !== undefined && this.target(call)!.isSame(base.document, implied)
        if (base !== undefined && (!isImplied || base.made !== undefined || call.defaults.base.document !== undefined))
          saving.push(this.store(call, isImplied ? undefined : base.document, base.made))
        implied = this.after(call, call.defaults.base.document ?? implied)
      }
    }
    await Promise.all(saving)
  }

  /** A mutator may write any document, so only a preview has the bases of the drafts after it. */
  private async previewed(waiting: readonly Call[], wanted: ReadonlySet<Call>): Promise<Map<Call, Fields | undefined>> {
    const { core, host } = this
    const found = new Map<Call, Fields | undefined>()
    const calls = waiting.slice(0, waiting.map(call => wanted.has(call)).lastIndexOf(true) + 1)
    const former = this.preview
    this.preview = undefined
    if (!this.hasData || !calls.some(({ mutator }) => this.isOfApp(mutator))) return found
    const before: PreviewHost['before'] = async (call, state) => {
      if (wanted.has(call)) found.set(call, await this.target(call)!.read(keys => state.getMany(keys, local)))
    }
    const state = await core.snapshot(local)
    const previewing = Preview.of(groundOf(core, state), calls, { ...host, before }, former)
    this.preview = await previewing.finally(() => core.release(state.name))
    return found
  }

  private get hasData(): boolean {
    return this.core.statusSnapshot().cluster.access !== 'guest'
  }

  private store(call: Call, document: Fields | undefined, made = call.defaults.base.made): Promise<void> {
    call.defaults.base = { ...call.defaults.base, document, made }
    return this.host.saveDefaults(call)
  }

  private target(call: Call): DraftTarget | undefined {
    if (!this.targets.has(call)) {
      const builtIn = parseBuiltIn(call.mutator)
      this.targets.set(call, builtIn && this.targetOf?.(builtIn.collection, builtIn.write, call.argument()))
    }
    return this.targets.get(call)
  }

  /** All undecided drafts of the documents that these write, in order. */
  private runs(calls: readonly Call[]): (readonly Call[])[] {
    return [...new Set(calls.map(call => this.runOf(call)))].filter(run => run.length > 0)
  }

  private runOf(call: Call): readonly Call[] {
    const document = this.target(call)?.document
    return (document !== undefined && this.byDocument.get(document)?.all) || []
  }

  private basesOf(run: readonly Call[]): (Fields | undefined)[] {
    let implied: Fields | undefined
    return run.map(call => {
      const base = call.defaults.base.document ?? implied
      implied = this.after(call, base)
      return base
    })
  }

  private after(call: Call, base: Fields | undefined): Fields | undefined {
    return hasUnreadBlob(call) ? base : this.target(call)!.after(base, call.defaults.base.made)
  }
}
