/**
 * Receives the rows and commits for a member's replica, by decoding the host's answer `compact`. A
 * large one is an offer: a list of parts. This device fetches only those that it lacks, and stores
 * them as they arrive, so that the download outlasts the page.
 *
 * PART5  Nothing of an answer is applied unless all its parts and deltas match their digests.
 *
 * A part has about 3 KiB. The device looks for it in an interrupted download, in its replica, and
 * in its own last large writes. The host holds only its last offer, for two minutes.
 */
import { concatAll, concatBytes, totalLength } from '../../../base/bytes.ts'
import { applyDelta } from '../../../base/compression/delta.ts'
import { partBytesMax, partsOf } from '../../../base/compression/parts.ts'
import { HarmonyError } from '../../../base/errors.ts'
import { keyOfText, keyText } from '../../../base/key-map.ts'
import { timeoutMsDefault } from '../../../kv/options/options.ts'
import { EntryReader } from '../../../kv/ports/entries.ts'
import type { CoreOp } from '../../../kv/ports/ports.ts'
import type { CoreBatch } from '../../../kv/ports/watch-batches.ts'
import { onlyOf } from '../../../kv/rows/own-row.ts'
import type { Compact } from '../protocol/answers.ts'
import {
  bodyBytesMax,
  type CompactCommit,
  decodeCommits,
  downloadParts,
  offeredValueBytesMin,
} from '../protocol/compact-commits.ts'
import { decodeManifest, fromPayload, isPart, type ListedPart } from '../protocol/payload.ts'
import { type Side, sideOf, versionBytes } from './replica-layout.ts'
import { locally, type Owned, type StoredReplica } from './stored-replica.ts'
import type { SenderDeps } from './upload-sender.ts'

/** Neighbouring parts, which one request fetches. */
interface Run {
  readonly from: number
  length: number
  readonly parts: ListedPart[]
}

const echoesMax = 2
const partsAtOnce = 1024

export const undecodable = (): HarmonyError =>
  new HarmonyError(
    'CORRUPT',
    'an answer of the host is damaged or too large; nothing of it was applied, and it is requested again',
  )

export class Downloads {
  private readonly deps: SenderDeps
  private readonly stored: StoredReplica
  /** Large writes of this tab, whose values will come back in their commits. */
  private echoes: Uint8Array[] = []
  /** The last offer, until it is applied. */
  private offered: { done: number; readonly total: number; readonly filled: number } | undefined
  /** The size of the room, if the last answer was a page. */
  private dataBytes = 0
  private storesParts = true

  constructor(deps: SenderDeps, stored: StoredReplica) {
    this.deps = deps
    this.stored = stored
  }

  get progress(): { readonly done: number; readonly total: number } | undefined {
    const { done = 0, total = 0, filled = this.filled } = this.offered ?? {}
    if (total === 0 && (filled === 0 || this.dataBytes === 0)) return undefined
    return { done: filled + done, total: Math.max(this.dataBytes, filled + total) }
  }

  expectEcho(write: Uint8Array): void {
    if (write.length >= offeredValueBytesMin && this.deps.link.compresses)
      this.echoes = [...this.echoes, write].slice(-echoesMax)
  }

  /** @throws CORRUPT, and as `HostLink.ask`. */
  async decode({ version, bytes, offer, dataBytes }: Compact, connectionId: number): Promise<readonly CompactCommit[]> {
    this.dataBytes = dataBytes
    const body = offer === undefined ? fromPayload(bytes, bodyBytesMax) : await this.gather(bytes, offer, connectionId)
    const commits = body && decodeCommits(body, version)
    if (commits === undefined) throw undecodable()
    return commits
  }

  /** Decodes a page of the replica into its rows, each as a commit of its own. */
  async rowsOf(page: Compact, connectionId: number): Promise<readonly Pick<CoreBatch, 'version' | 'ops'>[]> {
    const rows = await this.decode(page, connectionId)
    if (rows.some(({ ops }) => ops.some(({ type }) => type !== 'put'))) throw undecodable()
    return rows as readonly CoreBatch[]
  }

  /**
   * The commits after `since`, with values in place of deltas. Undefined if a delta does not fit
   * the value that this copy of the room (`side`) has.
   * @throws The errors of the store.
   */
  async resolve(commits: readonly CompactCommit[], side: Side, since: number): Promise<CoreBatch[] | undefined> {
    const newer = commits.filter(({ version }) => version > since)
    const values = new Map<string, Uint8Array | undefined>()
    const hasDeltas = newer.some(({ ops }) => ops.some(({ type }) => type === 'delta'))
    const resolved: CoreBatch[] = []
    let left = 2 * bodyBytesMax
    for (const commit of newer) {
      const ops: CoreOp[] = []
      for (let op of commit.ops) {
        if (op.type === 'delta') {
          const base = values.get(keyText(op.key)) ?? (await this.valueIn(side, op.key))
          const value = base?.length ? applyDelta(base, op.value, Math.min(left, bodyBytesMax)) : undefined
          if (value === undefined) return undefined
          left -= value.length
          op = { type: 'put', key: op.key, value }
        }
        if (hasDeltas && op.type === 'put') values.set(keyText(op.key), op.value)
        ops.push(op)
      }
      resolved.push({ version: commit.version, resync: false, ops })
    }
    return resolved
  }

  /** Deletes the stored parts, once their answer is applied. */
  async finish(): Promise<void> {
    this.storesParts = true
    if (this.offered === undefined) return
    this.offered = undefined
    this.deps.onProgress()
    await this.stored.clear(this.stored.state as Owned, this.side.parts)
  }

  /**
   * The disk may have space for an answer, but not for its parts as well. So the next attempt
   * stores none.
   */
  async onFullDisk(): Promise<void> {
    await this.finish().catch(() => {})
    this.storesParts = false
  }

  private get filled(): number {
    return this.stored.state.head?.filling?.bytes ?? 0
  }

  /**
   * Parts are stored with the copy that is shown (`replica-layout.ts`), because the spare side is
   * emptied before each first page.
   */
  private get side(): Side {
    return sideOf(this.stored.state.head?.generation ?? 0)
  }

  private async gather(manifest: Uint8Array, { keys, window }: NonNullable<Compact['offer']>, connectionId: number) {
    const listed = decodeManifest(manifest, bodyBytesMax)
    if (listed === undefined || window === 0) return undefined
    const known = await this.knownParts(listed, keys)
    const runs = runsOf(listed, known)
    const offered = { done: totalLength(listed) - totalLength(runs), total: totalLength(listed), filled: this.filled }
    this.offered = offered
    this.deps.onProgress()
    const writes: Promise<unknown>[] = []
    const fetchNext = async (): Promise<void> => {
      for (let run = runs.shift(); run !== undefined; run = runs.shift()) {
        const ops = await this.fetch(run, known, connectionId)
        // Without space, the download only cannot resume.
        if (this.storesParts)
          writes.push(
            this.stored.local
              .write({ ops, checks: [], idempotencyKey: undefined, timeoutMs: timeoutMsDefault })
              .catch(() => {}),
          )
        offered.done += run.length
        this.deps.onProgress()
      }
    }
    try {
      await Promise.all(runs.slice(0, window).map(fetchNext))
    } finally {
      runs.length = 0
      await Promise.all(writes)
    }
    return concatAll(listed.map(({ name }) => known.get(name)!))
  }

  /** Adds the parts to `known`, and returns their rows. */
  private async fetch({ from, length, parts }: Run, known: Map<string, Uint8Array>, connectionId: number) {
    const { payload } = await this.deps.link.ask('fetched', number => ({ type: 'fetch', number, from, length }), {
      connectionId,
    })
    const bytes = fromPayload(payload, length)
    let end = 0
    return parts.map((part): CoreOp => {
      end += part.length
      const value = bytes?.subarray(end - part.length, end)
      if (value === undefined || !isPart(value, part)) throw undecodable()
      known.set(part.name, value)
      return { type: 'put', key: this.rowOf(part), value }
    })
  }

  /**
   * Finds the parts that need no fetch: in an interrupted download, in the former values of these
   * keys, and in this tab's own writes.
   */
  private async knownParts(listed: readonly ListedPart[], keys: readonly Uint8Array[]) {
    const known = new Map<string, Uint8Array>()
    const names = new Set(listed.map(({ name }) => name))
    const takeFrom = (similar: Uint8Array): boolean => {
      const common = partsOf(similar, downloadParts).filter(({ digest }) => names.has(keyText(digest)))
      for (const { digest, bytes } of common) known.set(keyText(digest), bytes)
      return common.length > 0
    }
    for (let at = 0; at < listed.length; at += partsAtOnce) {
      const some = listed.slice(at, at + partsAtOnce)
      const rows = new EntryReader(
        await this.stored.local.getMany(
          some.map(part => this.rowOf(part)),
          locally,
        ),
      )
      for (const { name } of some)
        if (rows.next() && rows.present) known.set(name, rows.bytes.subarray(rows.valueFrom, rows.valueTo))
    }
    // Any stored parts are of a page whose rows have changed since, and would pile up.
    if (known.size === 0) await this.stored.clear(this.stored.state as Owned, this.side.parts)
    for (const key of keys) takeFrom((await this.valueIn(this.side, key)) ?? new Uint8Array(0))
    this.echoes = this.echoes.filter(echo => !takeFrom(echo))
    return known
  }

  private rowOf({ name }: ListedPart): Uint8Array {
    return concatBytes(this.side.parts.from, keyOfText(name))
  }

  private async valueIn(side: Side, key: Uint8Array): Promise<Uint8Array | undefined> {
    const row = onlyOf(await this.stored.local.getMany([side.row(key)], locally))
    return row?.bytes.subarray(row.valueFrom + versionBytes, row.valueTo)
  }
}

function runsOf(listed: readonly ListedPart[], known: ReadonlyMap<string, Uint8Array>): Run[] {
  const runs: Run[] = []
  let from = 0
  for (const part of listed) {
    if (known.get(part.name)?.length !== part.length) {
      const last = runs.at(-1)
      if (last === undefined || last.from + last.length < from || last.length + part.length > partBytesMax)
        runs.push({ from, length: 0, parts: [] })
      runs.at(-1)!.parts.push(part)
      runs.at(-1)!.length += part.length
    }
    from += part.length
  }
  return runs
}
