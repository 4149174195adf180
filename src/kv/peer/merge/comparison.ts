/**
 * Decides what a merge adds to the room. It compares the data that the device has staged in a file
 * with the room's history, and returns the next batch of rows that the room lacks.
 *
 * Each space (shard) is compared by itself. An epoch is one leader's stretch of a history, so the
 * last epoch that both sides have shows where they diverged. Rows from before that point are left
 * out. `Relation.changes` says what happens to the later ones. Each batch gets a new comparison,
 * because the room may lose commits meanwhile, for example by a recovery.
 *
 * FORK11  A merge adds nothing to a space that the room has dropped. If the device may have later
 *       commits, its rows become conflicts. A space that a recovery may have lost does not count as
 *       dropped.
 * FORK12  If the room has forgotten the epochs of a device that follows a move, a row that differs
 *       may be stale, or a lost commit. So it is neither added nor deleted, but becomes a conflict.
 */
import { concatBytes, equalBytes } from '../../../base/bytes.ts'
import { HarmonyError } from '../../../base/errors.ts'
import { keyText } from '../../../base/key-map.ts'
import type { Lifecycle } from '../../../engine/cluster/lifecycle/driver.ts'
import { readSpaces, type SpaceRows } from '../../../engine/raft-group/space-rows.ts'
import { mayHaveLostSpaces, unknownVersions } from '../../../engine/recovery/lost-spaces.ts'
import type { FormerRoom } from '../../encoding/link.ts'
import type { Item, PlacedBatch } from '../../merge/batch.ts'
import { type Divergence, historyUpTo, isShared } from '../../merge/branch.ts'
import { collectionName, prefixIn } from '../../merge/own-batches.ts'
import { readDefaults, storeReads } from '../../options/options.ts'
import { latestVersion } from '../../ports/latest-version.ts'
import type { Data, Spaces } from '../../ports/ports.ts'
import { catalogRow, isUsers } from '../../rows/backup-rows.ts'
import { rawRows } from '../../rows/own-row.ts'
import { timerIdOf } from '../../rows/timer-rows.ts'
import { isApart, isCopyFor, keepSplits, splitsRow } from '../move/splits.ts'
import { outcome } from '../outcome.ts'
import { finderIn } from './former-state.ts'
import { divergenceOf, endOf, isForgotten, lacksCommitsOf, type SpaceBranch, unknownTo } from './provenance.ts'
import type { StagingFile } from './staging-file.ts'

interface ComparisonDeps {
  readonly core: Data & Spaces
  readonly lifecycle: Lifecycle
  /** The peer is the only member of its cluster. */
  readonly isAlone: boolean
  /** The rooms from which the peer's room has moved, as its link lists them. */
  readonly former: readonly FormerRoom[]
}

/** How the device's history of one space relates to the room's. */
interface Relation {
  /** Undefined: the two have no common past. */
  readonly fork: Divergence | undefined
  /** The room's newest version. After a fork it is 0, because versions may have been used twice. */
  readonly sureUpTo: number
  /**
   * What becomes of the changes that the device has made since the histories diverged.
   * - `repeated`: its edits overwrite, and its deletions delete (FORK8).
   * - `offered`: the room takes only what it lacks (FORK10).
   * - `refused`: they become conflicts (SEAL7).
   * - `unproven`: the same, but there may be none (FORK11, FORK12).
   * - `dropped`: there are none, and the room has dropped the space (FORK11).
   */
  readonly changes: 'repeated' | 'offered' | keyof typeof reasons | 'dropped'
}

/** The progress that a merge records after its last step, which repeats the device's deletions. */
const endOffset = Number.MAX_SAFE_INTEGER
const none = new Uint8Array()

const reasons = {
  refused: 'the moved room lacks this change, and a lost device may have made it',
  unproven: 'the room lacks this value, and may have changed or deleted it while this device was away',
}

export class Comparison {
  private readonly deps: ComparisonDeps
  private readonly file: StagingFile
  private readonly needsProof: boolean
  private readonly relations = new Map<string, Promise<Relation>>()

  constructor(deps: ComparisonDeps, file: StagingFile, needsProof: boolean) {
    this.deps = deps
    this.file = file
    this.needsProof = needsProof
  }

  /** The branch of space 0. */
  private get home(): SpaceBranch | undefined {
    return this.file.branches.get(keyText(none))
  }

  /** Where the device's old room has ended. Undefined unless the device follows a move. */
  private get end(): FormerRoom | undefined {
    return this.deps.former.find(({ cluster }) => cluster === this.file.origin)
  }

  /** Returns undefined once all items are added. */
  async nextBatch(from: number): Promise<PlacedBatch | undefined> {
    return (await this.nextUnknown(from)) ?? this.lastBatch(from)
  }

  /** Whether the room lacks commits that were not allowed to come along. */
  async hasRefused(): Promise<boolean> {
    const all = (await this.allRelations()).map(({ changes }) => changes)
    if (all.includes('refused')) return true
    return this.needsProof && all.includes('unproven') && (await this.file.conflicts(0)) !== undefined
  }

  /** The data share a history with the room, but come from an independent copy of it (FORK10). */
  async isOfCopy(): Promise<boolean> {
    const all = await this.allRelations()
    return all.some(({ fork, changes }) => changes === 'offered' && fork?.shared.some(at => at > 0))
  }

  /** The next batch, without the rows whose commits the room's history already has (FORK6). */
  private async nextUnknown(from: number): Promise<PlacedBatch | undefined> {
    const { file } = this
    for (let batch = await file.open(from); batch !== undefined; batch = await file.open(batch.next)) {
      if (batch.items[0]?.written === undefined) return batch
      const { fork, changes, sureUpTo } = await this.relationOf(batch.space)
      const isOld = ({ written, edited }: Item): boolean =>
        fork !== undefined && (isShared(fork, written) || (changes !== 'repeated' && isShared(fork, edited)))
      const items = unknownTo(this.deps.lifecycle.peer, batch.space, batch.items, sureUpTo).filter(item => !isOld(item))
      // Even unrelated data can contain rows of the room, if the room has moved during their merge.
      if (items.length === 0 || changes === 'dropped') continue
      if (changes === 'offered') return { ...batch, items: items.map(withoutProvenance) }
      if (changes === 'repeated') return { ...batch, items, forks: fork ? [fork] : [] }
      // Only data become conflicts. The rows that track drafts are left behind with those drafts'
      // writes.
      const isData = ({ key }: Item) => batch.collection.length > 0 || isUsers(key) || timerIdOf(key) !== undefined
      const refusal = { code: 'ROOM_CONFLICT', message: reasons[changes] } as const
      const differing = await this.differing({ ...batch, items: items.filter(isData) })
      await file.setBackIn(
        batch.at,
        differing.map(({ index }) => ({ index, refusal })),
      )
    }
    return undefined
  }

  /** The items for which the room has no equal row. */
  private async differing({ space, collection, items }: PlacedBatch): Promise<readonly Item[]> {
    const read = async (keys: readonly Uint8Array[]) => rawRows(await this.roomIn(space).getMany(keys, storeReads))
    const prefix = prefixIn((await read([catalogRow]))[0]?.value, collectionName(collection))
    const rows = prefix === undefined ? [] : await read(items.map(({ key }) => concatBytes(prefix, key)))
    return items.filter(({ value }, n) => rows[n] === undefined || !equalBytes(rows[n].value, value))
  }

  private roomIn(space: Uint8Array): Data {
    return space.length === 0 ? this.deps.core : this.deps.core.space(space)
  }

  /** An empty last batch, which tells the caller to repeat the deletions. */
  private async lastBatch(from: number): Promise<PlacedBatch | undefined> {
    if (from === endOffset) return undefined
    const relations = await this.allRelations()
    const forks = relations.flatMap(({ fork, changes }) => (changes === 'repeated' && fork) || [])
    if (forks.length > 0)
      return { space: none, collection: none, source: 0, items: [], at: from, next: endOffset, forks }
    return undefined
  }

  private allRelations(): Promise<readonly Relation[]> {
    return Promise.all([...this.file.branches.values()].map(({ space }) => this.relationOf(space)))
  }

  private relationOf(space: Uint8Array): Promise<Relation> {
    const name = keyText(space)
    if (!this.relations.has(name)) this.relations.set(name, this.compare(space))
    return this.relations.get(name)!
  }

  private async compare(space: Uint8Array): Promise<Relation> {
    const { file } = this
    const { core, lifecycle } = this.deps
    const { peer } = lifecycle
    const isBack = await this.isComingBack()
    // This waits until the replica has caught up, because one that is behind lacks the epochs.
    const latest = await latestVersion(this.roomIn(space), readDefaults)
    const find = finderIn(file.pages.get(keyText(none)) ?? [], async at => (await file.page(at)).items)
    const splits = (await find(splitsRow))?.value
    // Data that return to their own device are still an independent copy, so that record is kept.
    if (isBack && splits !== undefined) await keepSplits(core, splits)
    const isCopy = await isApart(splits, core)
    const branch = file.branches.get(keyText(space))
    const drop = branch && space.length > 0 && !isBack ? await this.dropOf(branch, splits) : undefined
    if (peer !== lifecycle.peer)
      throw new HarmonyError('CONFLICT', 'the peer has restarted during a merge', { retryable: true })
    if (branch === undefined || drop !== undefined) return { fork: undefined, sureUpTo: 0, changes: drop ?? 'repeated' }
    const sureUpTo = branch.isForked ? 0 : latest
    const found = divergenceOf(peer, { ...branch, isWhole: branch.isWhole && file.isSealed }, latest)
    // Data that the peer gets back keep their provenance for the next attempt.
    const isRelated = isBack || (branch.isForked && space.length === 0) || found.shared.some(at => at > 0)
    const fork = isRelated ? found : undefined
    if (this.needsProof && lacksCommitsOf(peer, branch, latest)) return { fork, sureUpTo, changes: 'refused' }
    if (found.shared[0] === 0 && (this.needsProof || (!isBack && this.isLongBehind(branch))))
      return { fork, sureUpTo, changes: 'unproven' }
    return { fork, sureUpTo, changes: isCopy || (!branch.isForked && !isRelated) ? 'offered' : 'repeated' }
  }

  /**
   * Whether the merge has failed, and the data return to a new cluster of this peer (STAGE6). Being
   * the only member does not prove that: the peer may have recovered or moved the room, or the
   * other members may have left.
   */
  private async isComingBack(): Promise<boolean> {
    const { home, deps } = this
    if (!deps.isAlone) return false
    const latest = await latestVersion(deps.core, readDefaults)
    // Only a recovery or a restore skips that many versions, so this cluster is not new.
    if (latest >= unknownVersions) return false
    return home === undefined || divergenceOf(deps.lifecycle.peer, home, latest).shared.every(at => at === 0)
  }

  /**
   * The new link says that the room has all of this device's commits, but the room has forgotten
   * the epochs that would prove it (FORK12).
   */
  private isLongBehind(branch: SpaceBranch): boolean {
    const { home, end, deps } = this
    if (!home?.isWhole || end === undefined) return false
    return endOf(home) <= end.at && [home, branch].some(one => isForgotten(deps.lifecycle.peer, one))
  }

  /**
   * Whether the room has dropped this space (FORK11). Undefined: it still has the space, has never
   * had it, or may have lost it in a recovery.
   */
  private async dropOf(
    branch: SpaceBranch,
    splits: Uint8Array | undefined,
  ): Promise<'dropped' | 'unproven' | undefined> {
    const { core, lifecycle } = this.deps
    const { home } = this
    const shared = (await this.relationOf(none)).fork?.shared[0]
    if (home === undefined || !shared || (branch.createdAt ?? endOf(home)) > shared) return undefined
    const list = await outcome<SpaceRows>(done =>
      lifecycle.peer.clients.read({ consistency: 'linearizable' }, readDefaults.timeoutMs, readSpaces, done),
    )
    const row = list.byName.get(keyText(branch.space))
    if (row !== undefined && row.at <= shared) return undefined
    // A copy begins with a recovery. What it has dropped since then may live on in the old room.
    if (list.floor >= unknownVersions && (await isCopyFor(splits, core))) return 'unproven'
    // Every removal of a space writes the list, so later versions do not matter.
    if (mayHaveLostSpaces(historyUpTo(lifecycle.peer.replica?.epochs ?? [], list.at), shared)) return undefined
    // A drop raises the floor to the last version of its space, so a device at or below the floor
    // has no later commit. After a fork that proves nothing, because versions were used twice.
    const isBehind = endOf(branch) <= list.floor && (!branch.isForked || this.end !== undefined)
    return isBehind && endOf(home) <= shared ? 'dropped' : 'unproven'
  }
}

const withoutProvenance = (item: Item): Item => ({ ...item, written: undefined, edited: undefined })
