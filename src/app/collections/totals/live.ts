/**
 * Runs `liveTotal`: a count or sum of documents that stays up to date. It takes each new sum from
 * the commit that writes it, without a read. While the total is not built, it sums the documents
 * again after each change.
 */
import { type ByteRange, equalBytes, keySuccessor } from '../../../base/bytes.ts'
import { isHarmonyError } from '../../../base/errors.ts'
import type { Integer } from '../../../engine/raft-group/additions/addition.ts'
import { type LiveEffect, type LiveQuery, type LiveResult, RangesGroup } from '../../../kv/database/live/live-result.ts'
import { CoreStateReader } from '../../../kv/database/reads/snapshot.ts'
import { RangeSet } from '../../../kv/encoding/range-set.ts'
import { readOptions } from '../../../kv/options/options.ts'
import type { CoreOp, CoreSnapshot, Data } from '../../../kv/ports/ports.ts'
import { catalogKey, rowsOf } from '../format/layout.ts'
import type { CollectionSpace } from '../space.ts'
import type { Asked } from './asked.ts'
import { locate, sumIn, totalOf, zeroOf } from './read.ts'

const local = readOptions({ consistency: 'local' })
const only = (key: Uint8Array): ByteRange => ({ from: key, to: keySuccessor(key) })

const groups = new WeakMap<CollectionSpace, RangesGroup>()

type Outcome =
  /** `key` is undefined if the documents were summed. */
  | { readonly value: Integer; readonly zero: Integer; readonly key: Uint8Array | undefined }
  | { readonly error: unknown }

export class LiveTotal implements LiveQuery {
  ranges = new RangeSet([only(catalogKey)])
  readonly result: LiveResult
  readonly group: RangesGroup
  private readonly space: CollectionSpace
  private readonly core: Data
  private readonly asked: Asked
  private outcome: Outcome | undefined

  constructor(space: CollectionSpace, core: Data, result: LiveResult, asked: Asked) {
    this.space = space
    this.core = core
    this.result = result
    this.asked = asked
    this.group = groups.get(space) ?? new RangesGroup()
    groups.set(space, this.group)
    this.group.all.add(this)
  }

  async read(snapshot: CoreSnapshot): Promise<boolean> {
    try {
      this.outcome = await this.space.noticed(this.asked.definition.name, this.readFrom(snapshot))
    } catch (error) {
      if (isHarmonyError(error, 'SNAPSHOT_TOO_OLD') || isHarmonyError(error, 'CLOSED')) return false
      this.outcome = { error }
      // Only a document that cannot be migrated is worth watching. A guest may not watch the rest.
      if (!isHarmonyError(error, 'VALIDATION')) this.ranges = new RangeSet([only(catalogKey)])
    }
    return true
  }

  private async readFrom(snapshot: CoreSnapshot): Promise<Outcome> {
    const { asked, space } = this
    const source = new CoreStateReader(this.core, snapshot, () => space.source.ended())
    const state = { source, options: local, lock: undefined, catalogs: space.catalogs, isOne: true }
    // Passes no cached catalog: the state that a guest shows may be older, and lack the sum's row.
    const located = await locate(state, asked)
    const { collection, sum } = located
    const watched = sum !== undefined ? [only(sum.key)] : collection !== undefined ? [rowsOf(collection.number)] : []
    this.ranges = new RangeSet([only(catalogKey), ...watched])
    return { value: await totalOf(state, asked, located), zero: await zeroOf(asked), key: sum?.key }
  }

  apply(op: CoreOp): LiveEffect {
    const { outcome } = this
    if (outcome === undefined || 'error' in outcome || outcome.key === undefined || !equalBytes(op.key, outcome.key))
      return 'due'
    const value = op.type === 'put' ? sumIn({ bytes: op.value, valueFrom: 0, valueTo: op.value.length }) : outcome.zero
    this.outcome = { ...outcome, value }
    return 'changed'
  }

  show(): boolean {
    const { outcome, result } = this
    if (outcome === undefined) return false
    if ('error' in outcome) return result.fail(outcome.error)
    if (result.isReady && result.error === undefined && result.value === outcome.value) return false
    result.show(outcome.value)
    return true
  }

  end(): void {
    this.group.all.delete(this)
  }
}
