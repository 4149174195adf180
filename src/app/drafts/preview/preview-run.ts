/**
 * Records what one run of a draft in a preview has generated: its defaults, such as random ids, and
 * the documents that it creates. Later runs reuse the defaults. A later draft that edits such a
 * document fails if the draft that creates it does (`failureOfCreator`).
 */

import type { DocumentRef } from '../../../kv/database/layers/collection-layer.ts'
import type { AuthorCheck, Insert, TransactionDefaults } from '../../../kv/database/transaction/defaults.ts'
import { Inheritance } from '../format/inheritance.ts'
import type { Call } from '../lifecycle/call.ts'
import { absent, displaced, hasFailed, withLostId } from '../lifecycle/machine.ts'
import { insertedOf, isDisplaced } from '../lifecycle/predictions.ts'
import type { Refusal, State } from '../lifecycle/state.ts'
import type { DraftsElsewhere } from '../send/channel.ts'
import type { Execution, Executions } from './executions.ts'

export interface RecordingDeps {
  readonly elsewhere: DraftsElsewhere | undefined
  /** `Outbox.id` */
  readonly outbox: Uint8Array
  readonly state: Readonly<State<Call>>
  /** A unique name for the document. */
  nameOf(document: DocumentRef): string
  /**
   * Whether a guest's preview assumes this id to be unused, although the page has read its
   * document.
   */
  isTaken(document: DocumentRef): boolean
  /** Looks for a waiting mutator that creates the draft's document, as only a preview can tell. */
  onPreview(call: Call): void
  /** The check for one run of a draft whose author declares other fields. */
  authorCheckOf(call: Call): AuthorCheck | undefined
}

const failedCreator = (): Refusal => absent('the draft that creates its document fails')

/**
 * D24: why the draft's document is not the one that its user meant.
 * @param executions They overrule `Call.created` and `Call.inserted` of a *creator*, a draft that
 * creates the document. Those may be from another preview.
 * @param former The result for an earlier run.
 */
export function failureOfCreator(
  { creators, target, prediction }: Call,
  executions: Executions,
  { state }: RecordingDeps,
  former?: Execution['ofCreator'],
): Execution['ofCreator'] {
  const runOf = (id: string) => executions.outcomeOf(id) ?? state.drafts.get(id)
  if (prediction && isDisplaced(prediction, runOf(prediction.creator)?.inserted)) return displaced
  for (const id of creators) {
    const [creator, created] = [state.drafts.get(id), runOf(id)?.created]
    if (hasFailed(state, id) || created === null) return failedCreator
    // The creator is committed, which does not bring back the id that it had shown.
    if (creator === undefined && former && former !== failedCreator) return former
    if (target === undefined || created?.has(target.name) !== false) continue
    // A put would bring back a document under a generated id that its creator no longer uses.
    if (creator?.isOfApp && creator.defaults.some(value => value === target.id)) return withLostId
  }
  return undefined
}

export class PreviewRun {
  /** The documents that this run may have created by an upsert. */
  upserted: DocumentRef[] = []
  private readonly call: Call
  private readonly deps: RecordingDeps
  private readonly inheritance = new Inheritance()
  private created = new Set<string>()
  private inserts: Insert[] = []
  private takeDefaults = (): boolean => true

  constructor(call: Call, deps: RecordingDeps) {
    this.call = call
    this.deps = deps
  }

  /** Call it before the mutator. */
  begin(defaults: TransactionDefaults): void {
    const { call, deps } = this
    const { isOfApp, stored, target } = call
    const shared = isOfApp ? stored && deps.elsewhere?.sharedIds?.(deps.outbox, stored.serial) : undefined
    const created = new Set(target?.write === 'insert' ? [target.name] : [])
    this.created = created
    call.attempted = created
    deps.onPreview(call)
    this.inserts = []
    defaults.onInsert = (insert, wasAbsent) => {
      if (wasAbsent) created.add(deps.nameOf(insert))
      if (isOfApp && !(wasAbsent && deps.isTaken(insert))) this.inserts.push(insert)
    }
    this.upserted = target?.write === 'upsert' ? [target] : []
    defaults.onUpsert = document => this.upserted.push(document)
    defaults.author = deps.authorCheckOf(call)
    this.takeDefaults = call.defaults.lend(defaults, this.inheritance, shared)
  }

  /** Returns false if the run has to be repeated, with this object. */
  end(outcome: 'shown' | 'refused' | 'unknown'): boolean {
    // The writes of a part of a run would pass for all of them (D22).
    if (outcome === 'shown' && !this.takeDefaults()) return false
    if (outcome !== 'unknown') this.call.created = outcome === 'shown' ? this.created : null
    if (outcome === 'shown') this.call.inserted = insertedOf(this.inserts)
    return true
  }
}
