/**
 * The base of an update or put of `db.draft`: the document as this device had it. Newer code needs
 * it to migrate the draft (D11, D18).
 *
 * The draft itself is stored first, because a page that is being left cannot wait for a read.
 */

import { gapsIn } from '../../core-ports/encoding/blobs.ts'
import { readOptions } from '../../core-ports/options.ts'
import { pause } from '../../core-ports/pause.ts'
import type { Backend } from '../../core-ports/ports.ts'
import type { DraftedArgument, Fields } from '../../database/collection-layer.ts'
import { decodeArgument } from '../format/arguments.ts'
import { hasBase } from '../format/built-in.ts'
import type { Call } from '../life/call.ts'
import type { KeptBase } from '../life/kept-defaults.ts'
import { byDocument } from '../life/machine.ts'
import { serialOf } from '../life/ordered.ts'
import type { Machine } from '../life/state.ts'
import type { Outbox } from '../outbox/outbox.ts'
import { groundOf, Preview, type PreviewHost } from '../preview/preview.ts'
import { Passes } from './passes.ts'
import { basesIn, changedFields, type PreviewedBase, united } from './previewed-bases.ts'

/** A member whose replica is not whole reads from its host, which may be away. */
const local = readOptions({ consistency: 'local', timeoutMs: 1000 })

/** The time within which a tab stores the base of its draft, unless it is closed first. */
const storedMs = local.timeoutMs + 200

/** A draft is kept all the same if its base cannot be read. */
const unknown = (): undefined => undefined

/** A base with an unread Blob cannot be stored, and reading the Blob may fail. */
const hasUnreadBlob = (call: Call): boolean => gapsIn(call.bytes) !== undefined

/** Whether this code has to migrate the draft, and would use its base for that. */
export const needsBase = (call: Call): boolean => call.edit?.needsBase === true

/** A *run* has the undecided drafts of one document and one schema version, in order. */
type Run = readonly Call[]

const inVersionOf = ({ edit }: Call, ofDocument: readonly Call[] = []): Run =>
  edit === undefined ? [] : ofDocument.filter(one => one.edit?.document === edit.document)

/** The last draft of each schema version. */
const lastsOf = (ofDocument: readonly Call[]): Call[] => [
  ...new Map(ofDocument.map(call => [call.edit?.document, call])).values(),
]

const after = (call: Call, base: Fields | undefined): Fields | undefined =>
  hasUnreadBlob(call) ? base : call.edit!.after(base, call.defaults.base.made)

function basesOf(run: Run): (Fields | undefined)[] {
  let implied: Fields | undefined
  return run.map(call => {
    const base = call.defaults.base.document ?? implied
    implied = after(call, base)
    return base
  })
}

const mutatedIn = (base: KeptBase | undefined): KeptBase['mutated'] => (base?.isUnmutated ? [] : base?.mutated)

/** A base that is not stored follows from the last one that is. */
const mutatedAt = (run: Run, at: number): KeptBase['mutated'] =>
  mutatedIn(run.slice(0, at + 1).findLast(({ defaults }) => defaults.base.document !== undefined)?.defaults.base)

/** Undefined stands for all fields. */
const covers = (known: KeptBase['mutated'], fields: KeptBase['mutated']): boolean =>
  united(known, fields)?.length === known?.length

const keptAs = (document: Fields | undefined, mutated: KeptBase['mutated']): KeptBase => ({
  document,
  mutated: mutated?.length ? mutated : undefined,
  isUnmutated: mutated?.length === 0,
})

/** The fields that a draft may write into its document. Undefined: any. */
const namedBy = ({ target, args }: Call): string[] | undefined =>
  target?.write === 'update' ? Object.keys((args as DraftedArgument).change ?? {}) : undefined

/** The fields that these drafts may write into the document of a later update. True: any. */
function writtenBy(earlier: readonly Call[], { target }: Call): KeptBase['refused'] {
  if (target?.write !== 'update' && target?.write !== 'upsert') return undefined
  const names = united(...earlier.filter(one => one.isOfApp || one.target?.name === target.name).map(namedBy))
  return names?.length === 0 ? undefined : (names ?? true)
}

export class Bases {
  private readonly life: Machine<Call>
  private readonly core: Backend
  private readonly host: PreviewHost
  private readonly shownPreview: () => Preview | undefined
  private readonly passes = new Passes<Call>(calls => this.keepAll(calls))
  private completing: Promise<void> = Promise.resolve()
  private preview: Preview | undefined

  constructor(life: Machine<Call>, core: Backend, host: PreviewHost, shownPreview: () => Preview | undefined) {
    this.life = life
    this.core = core
    this.host = host
    this.shownPreview = shownPreview
  }

  /** Resolves when the bases of the drafts so far are stored. Never rejects. */
  get settled(): Promise<void> {
    return this.passes.settled
  }

  /** Reads and stores the base of a draft, if it needs one. */
  keep(call: Call): void {
    if (hasBase(call.mutator) && call.edit !== undefined) this.passes.add(call)
  }

  /** Runs the waiting mutators before these drafts. Never rejects. */
  runBefore(calls: ReadonlySet<Call>): Promise<void> {
    return this.passes.after(() => this.previewed(calls).then(unknown, unknown))
  }

  /** For the drafts of release 0.3, and after a crash between a draft and its base. */
  keepMissing(): void {
    for (const run of this.runs(this.life.state.undecided.all))
      for (const [i, base] of basesOf(run).entries()) if (base === undefined) this.keep(run[i]!)
  }

  /**
   * Call it for a new draft of another tab, which stores the base later and without notice.
   * @returns Resolves when `isAwaited` is false. Undefined: previews need no base for this draft.
   */
  expect(call: Call, outbox: Pick<Outbox, 'drafts'>): Promise<void> | undefined {
    if (!hasBase(call.mutator)) return undefined
    call.baseDueMs = this.core.clock.now() + storedMs
    if (!needsBase(call)) return undefined
    // In turns, so that one read of the outbox serves all drafts of a burst.
    this.completing = this.completing
      .then(() => (call.isDecided ? undefined : this.complete(call, outbox)))
      .catch(unknown)
    return this.completing
  }

  /** Whether previews should wait for the draft's base, which another tab is about to store. */
  isAwaited(call: Call): boolean {
    return call.baseDueMs !== undefined && needsBase(call) && this.baseOf(call) === undefined
  }

  /** Waits until `withBase` has all that the author of the draft stores. @throws As the outbox. */
  async complete({ baseDueMs }: Call, outbox: Pick<Outbox, 'drafts'>): Promise<void> {
    const { clock } = this.core
    if (baseDueMs !== undefined) {
      if (baseDueMs > clock.now()) await pause(clock, baseDueMs - clock.now())
      const readMs = Math.max(baseDueMs, clock.now())
      const stored = new Map((await outbox.drafts()).map(({ id, defaults }) => [id, defaults]))
      for (const one of this.life.state.undecided.added) {
        one.defaults.read(stored.get(one.id))
        if ((one.baseDueMs ?? 0) <= readMs) one.baseDueMs = undefined
      }
    }
    await this.settled
  }

  /** Whether the draft stores a base, or has one from the first waiting draft of its run. */
  isStored({ target, edit, defaults }: Call): boolean {
    if (defaults.base.document !== undefined) return true
    for (const one of (edit && this.life.state.documents.get(target!.name)?.drafts.added) ?? [])
      if (one.edit?.document === edit!.document) return one.defaults.base.document !== undefined
    return false
  }

  /** The argument of a draft, for a receiver with a newer version. */
  withBase(call: Call): object {
    const { made, refused } = call.defaults.base
    return { ...(decodeArgument(call.bytes) as object), base: this.baseOf(call), made, ...(refused && { refused }) }
  }

  /** As `withBase`, for a host, which may have refused drafts that are undecided here. */
  forHost(call: Call): object {
    const { all } = this.life.state.undecided
    const undecided = writtenBy(all.slice(0, Math.max(0, all.indexOf(call))), call)
    return { ...this.withBase(call), ...(undecided && { undecided }) }
  }

  /** For a draft that is refused. The bases of its successors may have its writes. */
  doubt(refused: Call): Promise<void>[] {
    const { documents, undecided } = this.life.state
    const drafts = refused.target === undefined ? undecided : documents.get(refused.target.name)?.drafts
    /** For each run, the base from which the next ones follow. */
    const origins = new Map<string | undefined, KeptBase>()
    const changed = refused.isOfApp ? undefined : this.changedBy(refused)
    return [...(drafts?.added ?? [])].flatMap(call => {
      if (call.defaults.base.document !== undefined) origins.set(call.edit?.document, call.defaults.base)
      const fields = refused.isOfApp ? call.edit && mutatedIn(origins.get(call.edit.document)) : changed
      return serialOf(call) > serialOf(refused) ? this.doubtIn(call, fields) : []
    })
  }

  /** A form that saves all its fields changes only some of them. Undefined: any. */
  private changedBy(call: Call): readonly string[] | undefined {
    // A field that equals a doubted base may differ from the stored one.
    const base = call.defaults.base.refused === undefined ? this.baseOf(call) : undefined
    return (base && changedFields(call.edit!, base, after(call, base))) ?? namedBy(call)
  }

  /** @param fields Undefined: any. */
  private doubtIn(call: Call, fields: readonly string[] | undefined): Promise<void>[] {
    const known = call.defaults.base.refused ?? []
    if (known === true || !hasBase(call.mutator)) return []
    return covers(known, fields) ? [] : [this.store(call, { refused: united(known, fields) ?? true })]
  }

  private baseOf(call: Call): Fields | undefined {
    const [run = []] = this.runs([call])
    return basesOf(run.slice(0, run.indexOf(call) + 1)).at(-1) ?? call.lastBase
  }

  /** For drafts that are committed or refused. Their successors were made on their results. */
  passOn(calls: readonly Call[], ofDocument: readonly Call[]): Promise<void>[] {
    return lastsOf(calls).flatMap(call => this.passOnFrom(call, inVersionOf(call, ofDocument)) ?? [])
  }

  private passOnFrom(call: Call, run: Run): Promise<void> | undefined {
    const at = run.indexOf(call)
    const bases = basesOf(run.slice(0, at + 1))
    for (const [i, base] of bases.entries()) run[i]!.lastBase = base
    const result = at < 0 ? undefined : after(call, bases[at])
    if (result === undefined) return undefined
    const next = run[at + 1]
    if (next === undefined) call.edit!.remember(result)
    if (next === undefined || next.defaults.base.document !== undefined) return undefined
    return this.store(next, keptAs(result, mutatedAt(run, at)))
  }

  /** For a draft that is withdrawn. The bases of its successors lose its change. */
  async takeOut(call: Call, ofDocument = this.runs([call])[0]): Promise<void> {
    const run = inVersionOf(call, ofDocument)
    const at = run.indexOf(call)
    if (at < 0) return
    const edit = call.edit!
    const bases = basesOf(run)
    const saving: Promise<void>[] = []
    let base = bases[at]
    for (let i = at + 1; i < run.length && base !== undefined; i++) {
      const next = run[i]!
      // Another write lies between the two, so the change cannot be taken out of the other bases.
      if (!edit.isSame(bases[i], after(run[i - 1]!, bases[i - 1]))) {
        saving.push(...run.slice(i).flatMap(one => this.doubtIn(one, namedBy(call))))
        break
      }
      if (i === at + 1 || next.defaults.base.document !== undefined)
        saving.push(this.store(next, keptAs(base, mutatedAt(run, i))))
      base = after(next, base)
    }
    if (base !== undefined) edit.remember(base)
    await Promise.all(saving)
  }

  /** Call it after a draft was withdrawn here. Its mutator may have written any document. */
  async readAgainAfter(withdrawn: Call): Promise<void> {
    if (!withdrawn.isOfApp) return
    if (!this.hasData || !this.isOfKnownMutator(withdrawn)) return void (await Promise.all(this.doubt(withdrawn)))
    for (const call of this.life.state.undecided.all) this.keep(call)
    await this.settled
  }

  private readonly isOfKnownMutator = ({ isOfApp, mutator }: Call): boolean =>
    isOfApp && this.host.mutators.has(mutator)

  private async keepAll(wanted: ReadonlySet<Call>): Promise<void> {
    // Before the reads: a draft committed meanwhile may count twice, but must not be missed.
    const runs = this.runs(wanted)
    const mutators = [...this.life.state.ofApp]
    const previewed = await this.previewed(wanted).catch(unknown)
    // A mutator that has not run here, such as one that only the host has, is in no base of ours.
    const hasRun = mutators.some(({ attempted }) => attempted !== undefined)
    const found = new Map<Call, { readonly document: Fields; readonly made: Fields | undefined }>()
    // The read of each document begins with the catalog, which one message fetches for all.
    const fetched = new Map<Uint8Array, ReturnType<Backend['getMany']>>()
    const entriesOf = (keys: readonly Uint8Array[]) => {
      if (keys.length > 1) return this.core.getMany(keys, local)
      const entries = fetched.get(keys[0]!) ?? this.core.getMany(keys, local)
      if (entries instanceof Promise) fetched.set(keys[0]!, entries)
      return entries
    }
    const { hasData } = this
    const reading = runs.map(async run => {
      const [shown] = run.filter(call => wanted.has(call)).map(call => call.edit!.takeShown())
      const stored = hasData ? await run[0]!.edit!.read(entriesOf).catch(unknown) : undefined
      // What the page has shown before a pending insert may have been deleted since.
      // After an upsert without a base, it shows `orInsert`, which must not become that base.
      const isCreated = run[0]!.target!.write === 'upsert' ? !wanted.has(run[0]!) : hasData && !hasBase(run[0]!.mutator)
      const first = stored ?? run[0]!.defaults.base.document ?? (isCreated ? undefined : await shown?.().catch(unknown))
      let document = first
      for (const call of run) {
        if (hasUnreadBlob(call)) await call.added.catch(unknown)
        if (hasUnreadBlob(call)) continue
        let { made } = call.defaults.base
        const seen = previewed?.get(call)
        // A guest's preview lacks the drafts that wait for rows from the host.
        if (hasData || seen?.isMutated) document = seen?.document ?? document
        if (wanted.has(call) && document !== undefined) {
          made = (await call.edit!.madeOn(document, first).catch(unknown)) ?? made
          found.set(call, { document, made })
        }
        document = call.edit!.after(document, made)
      }
    })
    await Promise.all(reading)
    const saving: Promise<void>[] = []
    for (const run of runs) {
      let implied: Fields | undefined
      let origin: KeptBase | undefined
      const mayBeMutated = hasRun || (mutators.length > 0 && run.some(({ isOwn }) => !isOwn))
      for (const call of run.filter(({ isDecided }) => !isDecided)) {
        const [base, seen] = [found.get(call), previewed?.get(call)]
        if (base !== undefined) {
          const edit = call.edit!
          const unexplained = changedFields(edit, seen?.document, base.document)
          const mutated = mayBeMutated ? united(seen?.mutated, unexplained) : []
          // Mutators whose writes cancel out count too, because only one of them may be refused.
          const isImplied = edit.isSame(base.document, implied) && covers(mutatedIn(origin), seen ? seen.mutated : [])
          if (!isImplied) saving.push(this.store(call, { ...base, ...keptAs(base.document, mutated) }))
          else if (base.made !== undefined || call.defaults.base.document !== undefined)
            saving.push(this.store(call, { ...base, ...keptAs(undefined, undefined) }))
        }
        if (call.defaults.base.document !== undefined) origin = call.defaults.base
        implied = after(call, call.defaults.base.document ?? implied)
      }
    }
    await Promise.all(saving)
    this.life.dispatch({ type: 'base recorded', drafts: wanted })
  }

  /** Undefined if no mutator is pending before these drafts. */
  private async previewed(wanted: ReadonlySet<Call>): Promise<Map<Call, PreviewedBase> | undefined> {
    const { core, host } = this
    const { ofApp, undecided } = this.life.state
    const waiting = ofApp.size > 0 ? undecided.all : []
    const calls = waiting.slice(0, waiting.map(call => wanted.has(call)).lastIndexOf(true) + 1)
    const former = this.preview
    this.preview = undefined
    if (!calls.some(this.isOfKnownMutator)) return undefined
    if (!this.hasData) {
      const shown = this.shownPreview()
      return shown && basesIn(shown, calls, wanted, local)
    }
    const state = await core.snapshot(local)
    try {
      this.preview = await Preview.of(groundOf(core, state), calls, host, former)
      return await basesIn(this.preview, calls, wanted, local)
    } finally {
      core.release(state.name)
    }
  }

  private get hasData(): boolean {
    return this.core.statusSnapshot().cluster.access !== 'guest'
  }

  private store(call: Call, parts: KeptBase): Promise<void> {
    call.defaults.base = { ...call.defaults.base, ...parts }
    return this.host.saveDefaults(call)
  }

  /** The runs (see `Run`) that contain these drafts. */
  private runs(calls: Iterable<Call>): Run[] {
    return [...byDocument(this.life.state, calls)]
      .flatMap(([all, own]) => lastsOf(own).map(call => inVersionOf(call, all)))
      .filter(run => run.length > 0)
  }
}
