/**
 * Keeps a draft from changing another document than its user saw. When a device joins a room, its
 * data may be replaced with those of an unrelated room, where the same id means another document
 * (D40, D41). This file applies the check of `../send/own-data.ts`, both when a draft is sent and
 * when it is previewed. It is all that drafts need in rooms only, so a store has none of it.
 *
 * The id of a draft says which data it was made on, and whether the page had read its document.
 * That tells nothing of a mutator (a function of the app, which may write anything), or of a
 * document that was not read. So while a join may discard the data, the drafts are previewed on
 * them, and each one that changes a stored row notes that in its record (`KeptBase.isOnStored`).
 */

import { keyText } from '../../../base/key-map.ts'
import type { CollectionLayer } from '../../../kv/database/layers/collection-layer.ts'
import { asTrialError } from '../../../kv/database/transaction/large-writes.ts'
import { type CoreTransaction, withoutCommit } from '../../../kv/database/transaction/transaction.ts'
import { inState, readOptions } from '../../../kv/options/options.ts'
import { historyIn, historyShownBy } from '../../../kv/ports/conflicts.ts'
import type { Backend, StatusSnapshot } from '../../../kv/ports/ports.ts'
import { catalogRow, isUsers } from '../../../kv/rows/backup-rows.ts'
import { rawRows } from '../../../kv/rows/own-row.ts'
import { seenBy } from '../format/draft-id.ts'
import { refusalOf } from '../format/refusal.ts'
import type { Call } from '../lifecycle/call.ts'
import type { Executions } from '../preview/executions.ts'
import { holdsUpDeletion } from '../preview/freed-space.ts'
import { groundOf, Preview, type PreviewDeps } from '../preview/preview.ts'
import { isOfOtherData } from '../send/other-data.ts'
import { changesStored, type DataIn, type ForeignRun, isOfDropped, isOfEmptied, runChecked } from '../send/own-data.ts'
import { assertOwnRoom } from '../send/own-room.ts'
import type { SenderOptions } from '../send/sender.ts'
import { Passes } from './passes.ts'

const local = { ...readOptions({ consistency: 'local', timeoutMs: 1000 }), isLive: true }
const trial = { retries: 0, timeoutMs: local.timeoutMs }

const rowName = (space: string, key: Uint8Array): string => JSON.stringify([space, keyText(key)])

type LayoutOf = CollectionLayer<unknown>['layoutOf'] | undefined

type Store = Pick<SenderOptions, 'db'> & { readonly core: Backend }

export type NewRoomChecks = (store: Store, deps: PreviewDeps, layoutOf: LayoutOf) => RoomChecks

export const newRoomChecks: NewRoomChecks = (...given) => new RoomChecks(...given)

export class RoomChecks {
  private readonly db: Store['db']
  private readonly core: Backend
  private readonly deps: PreviewDeps
  private readonly layoutOf: LayoutOf
  private isDiscarding = false
  /** The rows written in the room by drafts that were made on discarded or emptied data. */
  private readonly drafted = new Set<string>()
  /** The preview of the last pass. The next one builds on it. */
  private latest: Preview | undefined
  // If the data are gone already, the ids of the drafts are all that is known.
  readonly checks = new Passes<Call>(calls => this.check(calls).catch(() => {}))

  readonly assertOwnRoom = assertOwnRoom

  constructor({ db, core }: Store, deps: PreviewDeps, layoutOf: LayoutOf) {
    this.db = db
    this.core = core
    this.deps = deps
    this.layoutOf = layoutOf
  }

  onListed(call: Call): void {
    if (this.isDiscarding) this.checks.add(call)
  }

  onStatus(status: StatusSnapshot | undefined): void {
    if (status === undefined || this.deps.elsewhere !== undefined) return
    const isDiscarding = status.draftData?.isDiscarding === true
    if (isDiscarding === this.isDiscarding) return
    this.isDiscarding = isDiscarding
    this.latest = undefined
    if (isDiscarding) this.drafted.clear()
    for (const call of this.deps.state.undecided.all) this.onListed(call)
  }

  /** Runs, for the sender, a draft that was made on another cluster's data. @throws ABSENT */
  async runForSender(tx: CoreTransaction, call: Call, run: ForeignRun): Promise<void> {
    await runChecked(tx, call, run, this.dataIn, (space, key) => this.drafted.has(rowName(space, key)))
    if (!isOfDropped(call, run.status) && !isOfEmptied(call)) return
    for (const { ref, writes } of tx.parts) for (const { key } of writes.ops) this.drafted.add(rowName(ref.name, key))
  }

  /**
   * Refuses in a preview what the sender will refuse. Otherwise the room's document would show text
   * that was typed into the device's former document, and the next keystroke would store it there.
   * @throws ABSENT
   */
  async assertShowable(tx: CoreTransaction, call: Call, earlier: Executions): Promise<void> {
    const status = this.core.statusSnapshot()
    if (!isOfOtherData(call, status)) return
    const run = { status, checked: new Set<object>(), write: () => tx.finishDocuments() }
    const isDrafted = (space: string, key: Uint8Array): boolean =>
      earlier.get(key) !== undefined || this.drafted.has(rowName(space, key))
    await runChecked(tx, call, run, this.dataIn, isDrafted)
  }

  /** Whether a draft behind this one frees space in a full room. Without an id: any draft. */
  holdsUpDeletion(id: string | undefined): Promise<boolean> {
    return holdsUpDeletion(id, this.core, this.deps)
  }

  private readonly dataIn: DataIn = catalog => {
    const layout = catalog && this.layoutOf?.(catalog)
    return key => isUsers(key) || layout?.isDocument(key) === true
  }

  private async check(calls: ReadonlySet<Call>): Promise<void> {
    const { core, deps } = this
    const snapshot = await core.snapshot(local)
    try {
      const history = historyShownBy(snapshot.name)
      const isOpen = (call: Call): boolean => {
        const seen = seenBy(call.id)
        return calls.has(call) && seen?.history === history && !seen.hasDocument && !call.defaults.base.isOnStored
      }
      if (![...calls].some(isOpen)) return
      const read = async (keys: readonly Uint8Array[]) =>
        rawRows(await core.getMany(keys, inState(local, snapshot.name)))
      this.latest = await Preview.of(groundOf(core, snapshot), deps.state.undecided.all, deps, this.latest)
      // This fails if the data have gone during the preview, which then proves nothing.
      const isData = this.dataIn((await read([catalogRow]))[0]?.value)
      const executions = new Map(this.latest.executions.slice().map(execution => [execution.call, execution]))
      for (const call of [...calls].filter(isOpen)) {
        const execution = executions.get(call)
        const isOnStored = execution?.hasNamedSpace
          ? await this.checkInSpaces(call, history)
          : (await read(execution?.ops.map(({ key }) => key).filter(isData) ?? [])).some(Boolean)
        if (isOnStored === undefined || (!isOnStored && !call.isOfApp)) continue
        call.defaults.base = { ...call.defaults.base, isOnStored }
        if (!call.isDecided) void deps.saveDefaults(call)
      }
    } finally {
      core.release(snapshot.name)
    }
  }

  /**
   * Whether the draft changes a stored row. A preview has no other spaces (shards), so this runs
   * the mutator in a transaction that is rolled back. Undefined if it could not read these data.
   */
  private async checkInSpaces(call: Call, history: string): Promise<boolean | undefined> {
    const { db, core, deps } = this
    let isOnStored: boolean | undefined
    const run = async (tx: CoreTransaction): Promise<void> => {
      const mutator = call.codeIn(deps.mutators)!
      await call.inContext(() => tx.runWhole(() => mutator(tx, deps.argumentOf(call))))
      await tx.documentsWritten()
      isOnStored = await changesStored(tx, this.dataIn)
      throw new Error('only a trial')
    }
    const end = await db
      .transaction(tx => run(withoutCommit(tx as CoreTransaction)), trial)
      .catch(error => refusalOf(asTrialError(error)))
    const isKnown = end !== undefined && historyIn(core.statusSnapshot().cluster.clusterId) === history
    return isKnown ? isOnStored === true : undefined
  }
}
