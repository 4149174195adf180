/**
 * Compares the staged data with the room that the peer is in, and so finds the next batch to add.
 * Each batch gets a new comparison, because the room may go back meanwhile.
 */
import { HarmonyError } from '../../base/errors.ts'
import { keyText } from '../../base/key-map.ts'
import type { Life } from '../../cluster/life/driver.ts'
import { isUsers } from '../../core-ports/backup-rows.ts'
import { latestVersion } from '../../core-ports/latest-version.ts'
import type { Item, PlacedBatch } from '../../core-ports/merge-batch.ts'
import { type Divergence, isShared } from '../../core-ports/merge-branch.ts'
import { readDefaults } from '../../core-ports/options.ts'
import type { Data, Spaces } from '../../core-ports/ports.ts'
import { timerIdOf } from '../../core-ports/timer-rows.ts'
import { isApart, keepSplits, splitsRow } from '../move/splits.ts'
import { finderIn } from './former-state.ts'
import { divergenceOf, lacksCommitsOf, unknownTo } from './provenance.ts'
import type { StagingFile } from './staging-file.ts'

interface ComparisonHost {
  readonly core: Data & Spaces
  readonly life: Life
  /** The peer is getting its data back (STAGE6). */
  readonly isAlone: boolean
}

/** How one space of the device stands to that of the room. */
interface Relation {
  /** Undefined: the two have no common past. */
  readonly fork: Divergence | undefined
  /** The room's newest version. After a fork it is 0, because versions may have been used twice. */
  readonly sureUpTo: number
  /**
   * What becomes of the device's changes since then.
   * - `repeated`: its edits overwrite, and its deletions delete (FORK8).
   * - `offered`: the room takes only what it lacks (FORK10).
   * - `refused`: they become conflicts (SEAL7).
   */
  readonly changes: 'repeated' | 'offered' | 'refused'
}

/** The watermark after the deletions of a three-way merge. */
const endOffset = Number.MAX_SAFE_INTEGER
const none = new Uint8Array()

const refusal = {
  code: 'ROOM_CONFLICT',
  message: 'the moved room lacks this change, and a lost device may have made it',
} as const

export class Comparison {
  private readonly host: ComparisonHost
  private readonly file: StagingFile
  private readonly needsProof: boolean
  private readonly relations = new Map<string, Promise<Relation>>()

  constructor(host: ComparisonHost, file: StagingFile, needsProof: boolean) {
    this.host = host
    this.file = file
    this.needsProof = needsProof
  }

  /** Returns undefined once all items are added. */
  async nextBatch(from: number): Promise<PlacedBatch | undefined> {
    return (await this.nextUnknown(from)) ?? this.lastBatch(from)
  }

  /** Whether the room lacks commits that were not allowed to come along. */
  async hasRefused(): Promise<boolean> {
    return (await this.allRelations()).some(({ changes }) => changes === 'refused')
  }

  /** FORK6 */
  private async nextUnknown(from: number): Promise<PlacedBatch | undefined> {
    const { file } = this
    for (let batch = await file.open(from); batch !== undefined; batch = await file.open(batch.next)) {
      if (batch.items[0]?.written === undefined) return batch
      const { fork, changes, sureUpTo } = await this.relationOf(batch.space)
      const isOld = ({ written, edited }: Item): boolean =>
        fork !== undefined && (isShared(fork, written) || (changes !== 'repeated' && isShared(fork, edited)))
      const items = unknownTo(this.host.life.peer, batch.space, batch.items, sureUpTo).filter(item => !isOld(item))
      // Also unrelated data have rows of the room, if it has moved during their merge.
      if (items.length === 0) continue
      if (changes === 'offered') return { ...batch, items: items.map(withoutProvenance) }
      if (changes === 'repeated') return { ...batch, items, forks: fork ? [fork] : [] }
      // The rows of drafts stay behind with their effects.
      const isData = ({ key }: Item) => batch.collection.length > 0 || isUsers(key) || timerIdOf(key) !== undefined
      await file.setBackIn(
        batch.at,
        items.filter(isData).map(({ index }) => ({ index, refusal })),
      )
    }
    return undefined
  }

  /** The last batch stands for the deletions. A tab of 0.4 skips it. */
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
    const { core, life, isAlone } = this.host
    const { peer } = life
    // A replica that is behind lacks the epochs.
    const latest = await latestVersion(space.length === 0 ? core : core.space(space), readDefaults)
    const find = finderIn(file.pages.get(keyText(none)) ?? [], async at => (await file.page(at)).items)
    const splits = (await find(splitsRow))?.value
    // Data that come back stay a copy, and keep their provenance.
    if (isAlone && splits !== undefined) await keepSplits(core, splits)
    const isCopy = await isApart(splits, core)
    if (peer !== life.peer)
      throw new HarmonyError('CONFLICT', 'the peer has restarted during a merge', { retryable: true })
    const branch = file.branches.get(keyText(space))
    if (branch === undefined) return { fork: undefined, sureUpTo: 0, changes: 'repeated' }
    const sureUpTo = branch.isForked ? 0 : latest
    const found = divergenceOf(peer, { ...branch, isWhole: branch.isWhole && file.isSealed }, latest)
    // Data that the peer gets back keep their provenance for the next attempt.
    const isRelated = isAlone || (branch.isForked && space.length === 0) || found.shared.some(at => at > 0)
    const fork = isRelated ? found : undefined
    if (this.needsProof && lacksCommitsOf(peer, branch, latest)) return { fork, sureUpTo, changes: 'refused' }
    return { fork, sureUpTo, changes: isCopy || (!branch.isForked && !isRelated) ? 'offered' : 'repeated' }
  }
}

const withoutProvenance = (item: Item): Item => ({ ...item, written: undefined, edited: undefined })
