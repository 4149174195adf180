/**
 * Shrinks what a host sends to one member's replica. It turns pages of rows, and commits, into the
 * answer `compact`, with compression and deltas. A large answer becomes an *offer*: a list of
 * parts, of which the member fetches those that it lacks.
 *
 * PART1  A delta has as its base only a value that this connection has carried, in the unbroken
 *        sequence of commits before it. So it tells nothing that USER3 withholds.
 * PART2  A member fetches only from the last offer of its connection, and no byte of it twice.
 */
import { copyBytes, isInRange } from '../../../base/bytes.ts'
import { encodeDelta } from '../../../base/compression/delta.ts'
import { partBytesMax, partsOf, stagedBytesMin } from '../../../base/compression/parts.ts'
import { keyText } from '../../../base/key-map.ts'
import { EntryReader, type PackedEntries } from '../../../kv/ports/entries.ts'
import type { CoreOp } from '../../../kv/ports/ports.ts'
import type { CoreBatch } from '../../../kv/ports/watch-batches.ts'
import type { Answer, Compact } from '../protocol/answers.ts'
import {
  type CompactCommit,
  type CompactOp,
  downloadParts,
  encodeCommits,
  offeredValueBytesMin,
} from '../protocol/compact-commits.ts'
import { deltaBytesMin, encodeManifest, toPayload } from '../protocol/payload.ts'
import { replicatedRanges } from '../protocol/replicated-rows.ts'
import type { ValueTable } from '../protocol/value-table.ts'
import type { Lane } from './guest-queue.ts'
import { Held, type HeldDeps } from './held.ts'

export interface CompactDeps extends HeldDeps {
  readonly compresses: boolean
  readonly bytesBurst: number
  /** Values and deltas that were sent lately, of all rooms. */
  readonly recent: ValueTable<string, Uint8Array>
  /** Identifies the room and its history. Within a scope, a key and a version name one value. */
  readonly scope: string
  /** Counts bytes against `bytesPerSecond`, as they would be without compression. */
  charge(bytes: number): void
  dataBytes(): number
  readonly queue: Pick<Lane, 'add'>
}

const basesMax = 256
const queuedBytesMin = 64 * 1024
const fetchesAhead = { min: 2, max: 128 } as const
/** A larger body is offered without an attempt to compress it whole. */
const wholeBytesMax = 4 * stagedBytesMin

export class CompactAnswers {
  readonly compresses: boolean
  private readonly deps: CompactDeps
  /** By key, the version of the large value that the replica has after `through`. */
  private readonly bases = new Map<string, number>()
  private through: number | undefined
  private readonly offer: Held<{ readonly body: Uint8Array; readonly fetchedTo: number }>

  constructor(deps: CompactDeps) {
    this.deps = deps
    this.compresses = deps.compresses
    this.offer = new Held(deps)
  }

  page(version: number, last: Compact['last'], entries: PackedEntries): Promise<Compact> {
    const rows: CompactCommit[] = []
    for (const reader = new EntryReader(entries); reader.next();) {
      const value = reader.bytes.subarray(reader.valueFrom, reader.valueTo)
      rows.push({ version: reader.timestamp(), ops: [{ type: 'put', key: reader.key(), value }] })
    }
    this.through = undefined
    const dataBytes = this.deps.dataBytes()
    return this.encode(entries.bytes.length, () => ({
      type: 'compact',
      version,
      last,
      dataBytes,
      ...this.bodyOf(rows, version),
    }))
  }

  changes(since: number, through: number, batches: readonly CoreBatch[]): Promise<Compact> {
    if (since !== this.through) this.bases.clear()
    this.through = through
    let bytes = 0
    for (const { ops } of batches)
      for (const op of ops) bytes += op.key.length + (op.type === 'put' ? op.value.length : 0)
    return this.encode(bytes, () => {
      const commits = this.compresses
        ? batches.map(({ version, ops }) => ({ version, ops: ops.map(op => this.asDelta(op, version)) }))
        : batches
      const body = this.bodyOf(commits, through, offeredValueBytesMin / 2)
      return { type: 'compact', version: through, last: undefined, dataBytes: 0, ...body }
    })
  }

  /** Undefined: PART2 forbids it, or the offer has expired. */
  fetch(from: number, length: number): Answer | undefined {
    const { body, fetchedTo = 0 } = this.offer.value ?? {}
    const to = from + length
    if (body === undefined || from < fetchedTo || to > body.length || length > partBytesMax) return undefined
    if (length < downloadParts.bytesMin && to < body.length) return undefined
    if (to === body.length) this.endOffer()
    else this.offer.set({ body, fetchedTo: to }, body.length)
    return { type: 'fetched', payload: toPayload(body.subarray(from, to), this.compresses) }
  }

  endOffer(): void {
    this.offer.set(undefined)
  }

  /** Encodes a small answer at once. A large one waits for this user's turn in the queue. */
  private async encode(bytes: number, work: () => Compact): Promise<Compact> {
    this.deps.charge(bytes)
    if (bytes < queuedBytesMin) return work()
    return new Promise(resolve => this.deps.queue.add(() => resolve((async () => work())())))
  }

  /** @param similarBytesMin Above this, a payload with a large value becomes an offer, too. */
  private bodyOf(commits: readonly CompactCommit[], through: number, similarBytesMin = stagedBytesMin) {
    const { compresses } = this
    const body = encodeCommits(commits, through, compresses)
    const isLarge = (op: CompactOp): boolean => op.type === 'put' && op.value.length >= offeredValueBytesMin
    const keys = compresses ? commits.flatMap(({ ops }) => ops.filter(isLarge)).map(({ key }) => key) : []
    const bytes = body.length > wholeBytesMax ? body : toPayload(body, compresses)
    if (bytes.length <= (keys.length > 0 ? similarBytesMin : stagedBytesMin)) return { bytes, offer: undefined }
    this.offer.set({ body, fetchedTo: 0 }, body.length)
    const fitting = Math.floor(this.deps.bytesBurst / partBytesMax / 2)
    const window = Math.min(fetchesAhead.max, Math.max(fetchesAhead.min, fitting))
    return { bytes: encodeManifest(partsOf(body, downloadParts)), offer: { window, keys } }
  }

  private asDelta(op: CoreOp, version: number): CompactOp {
    const { bases } = this
    // Other rows differ from one member to the next.
    if (op.type !== 'put' || op.value.length < deltaBytesMin || !replicatedRanges.some(one => isInRange(op.key, one))) {
      if (bases.size > 0) bases.delete(keyText(op.key))
      return op
    }
    const key = keyText(op.key)
    const before = bases.get(key)
    bases.delete(key)
    if (bases.set(key, version).size > basesMax) bases.delete(bases.keys().next().value!)
    const base = before === undefined ? undefined : this.cached(`${before} ${key}`, () => undefined)
    const delta = base && this.cached(`${before}-${version} ${key}`, () => encodeDelta(base, op.value))
    this.cached(`${version} ${key}`, () => copyBytes(op.value))
    // A large delta could not resume on another connection, which has no base.
    const pays = delta !== undefined && delta.length < Math.min(op.value.length / 2, offeredValueBytesMin)
    return pays ? { type: 'delta', key: op.key, value: delta } : op
  }

  private cached(name: string, make: () => Uint8Array | undefined): Uint8Array | undefined {
    const { recent, scope } = this.deps
    const known = recent.use(`${scope} ${name}`)
    const bytes = known ?? make()
    if (bytes !== undefined && known === undefined) recent.add(`${scope} ${name}`, bytes)
    return bytes
  }
}
