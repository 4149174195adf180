/**
 * One attempt to upload a snapshot to a witness, or to download one. A *witness* is a server that
 * votes and keeps the Raft log for the *devices*, the peers that have the data. It stores only
 * ciphertext, so it cannot compact its log itself: it drops entries only once a device has given it
 * a complete snapshot (WIT4). A device that is behind those entries downloads that snapshot.
 *
 * The snapshot passes through a file (`spool.ts`). A *manifest* describes it. Its rows are read in
 * *pieces*, whose bytes are cut into encrypted *chunks* of one size for the wire. An attempt ends
 * with its connection, and the next one continues with the chunks that the file and the witness
 * already have.
 */

import { type ErrorCode, HarmonyError, unwrap } from '../../../base/errors.ts'
import { formatLevels } from '../../../base/levels.ts'
import { fatalError } from '../../../engine/cluster/peer-errors.ts'
import { encryptManifest, notAuthentic } from '../../../engine/cluster/witness/manifest.ts'
import {
  type StartTransfer,
  type Transfer,
  type TransferDeps,
  type TransferKind,
  WitnessError,
} from '../../../engine/cluster/witness/transfer.ts'
import { levelOf } from '../../../engine/raft/configuration.ts'
import type { WitnessConfiguration } from '../../../engine/raft/types.ts'
import type { TakenSnapshot } from '../../../engine/raft-group/replica.ts'
import { packRows, type SnapshotPiece, unpackRows } from '../../../engine/raft-group/snapshot/wire.ts'
import { decodeMetadata } from '../../../engine/raft-group/state-machine/apply-metadata.ts'
import { randomId } from '../../../engine/recovery/store.ts'
import { type Answer, chunkBytes, chunksAhead } from '../../../engine/witness/wire.ts'
import type { Completion, Result } from '../../../platform.ts'
import { Spool, spoolFile } from './spool.ts'

const pieceBytes = 512 * 1024
const codes: Record<Answer<'declined'>['why'], ErrorCode> = {
  later: 'LOCKED',
  outdated: 'ABORTED',
  quota: 'QUOTA',
  limit: 'FORBIDDEN',
}

const asked = <T>(ask: (done: Completion<T>) => void): Promise<T> => new Promise<Result<T>>(ask).then(unwrap)

export const startTransfer: StartTransfer = (kind, deps, done) => {
  const transfer = new SpooledTransfer(kind, deps)
  transfer.run().then(
    () => done(undefined),
    error => done(fatalError(error)),
  )
  return transfer
}

class SpooledTransfer implements Transfer {
  readonly kind: TransferKind
  readonly deps: TransferDeps
  storedBytes: number | undefined
  /** `installing` has dropped the old state, so it is cancelled only if its replica stops. */
  private stage: 'moving' | 'installing' | 'cancelled' = 'moving'
  private readonly spool: Spool
  private readonly inbox: Answer<'stored' | 'declined' | 'chunk'>[] = []
  private wake: () => void = () => {}

  constructor(kind: TransferKind, deps: TransferDeps) {
    this.kind = kind
    this.deps = deps
    this.spool = new Spool(deps.directory, deps.keys)
  }

  get bytes(): number {
    return this.spool.bytes
  }

  async run(): Promise<void> {
    const { spool, kind } = this
    if (
      kind === 'resume' &&
      !(await asked<readonly string[]>(done => this.deps.directory.list(done))).includes(spoolFile)
    )
      return
    try {
      await spool.open()
      await (kind === 'download' ? this.download() : this.upload())
      await spool.remove()
    } catch (cause) {
      const { code } = fatalError(cause)
      // The file is of no more use, or takes the space that the database needs.
      if (code === 'QUOTA' || code === 'CORRUPT' || (cause instanceof WitnessError && code === 'ABORTED'))
        await spool.remove().catch(() => {})
      throw cause
    } finally {
      await spool.close()
    }
  }

  receive(answer: Answer<'stored' | 'declined' | 'chunk'>): void {
    if (answer.snapshot !== this.spool.manifest?.snapshot || this.inbox.length > 4 * chunksAhead) return
    this.inbox.push(answer)
    this.wake()
  }

  cancel(): void {
    if (this.stage === 'moving' || this.deps.replica.isStopped) this.stage = 'cancelled'
    this.wake()
  }

  private assertWanted(): void {
    if (this.stage === 'cancelled') throw new HarmonyError('ABORTED', 'the transfer of a snapshot was interrupted')
  }

  private async until(isDone: () => boolean): Promise<void> {
    for (this.assertWanted(); !isDone(); this.assertWanted())
      await new Promise<void>(resolve => {
        this.wake = resolve
      })
  }

  private async next<T extends 'stored' | 'chunk'>(type: T): Promise<Answer<T>> {
    for (;;) {
      if (this.inbox.length === 0) this.deps.connection.awaitAnswer()
      await this.until(() => this.inbox.length > 0)
      const answer = this.inbox.shift()!
      if (answer.type === 'declined') throw new WitnessError(codes[answer.why], answer.message)
      if (answer.type === type) return answer as Answer<T>
    }
  }

  private async upload(): Promise<void> {
    const { spool } = this
    const { connection, report, replica } = this.deps
    const { witness } = replica.status().configuration
    if (witness === undefined || (this.kind === 'resume' && !this.isSpooled(witness))) return
    if (!this.isSpooled(witness)) await this.fillSpool(witness)
    this.assertWanted()
    const { snapshot, log, position: base } = spool.manifest!
    const manifest = spool.encryptedManifest!
    connection.send({
      type: 'upload',
      snapshot,
      log,
      replaces: report.state.log?.id,
      base,
      bytes: spool.bytes,
      manifest,
    })
    for (let number = 0; ;) {
      const { chunks: stored } = await this.next('stored')
      this.storedBytes = Math.min(spool.bytes, stored * chunkBytes)
      if (stored >= spool.chunks) {
        if (report.state.log?.snapshot === snapshot) return
        throw new WitnessError('ABORTED', 'the witness has not kept the snapshot')
      }
      for (number = Math.max(number, stored); number < Math.min(spool.chunks, stored + chunksAhead); number++) {
        const data = await spool.chunk(number)
        this.assertWanted()
        connection.send({ type: 'chunk', snapshot, number, data })
      }
    }
  }

  /**
   * Whether the file has a complete snapshot that is still worth uploading. The witness or this
   * replica must have the entries that follow it.
   */
  private isSpooled({ id }: WitnessConfiguration): boolean {
    const { manifest, isComplete } = this.spool
    const { log } = this.deps.report.state
    if (manifest?.log !== id || !isComplete) return false
    if (log?.id === id && manifest.position.index <= log.base.index) return false
    return (log?.id === id && log.votes) || this.deps.replica.has(manifest.position)
  }

  private async fillSpool(witness: WitnessConfiguration): Promise<void> {
    const { replica, keys, random } = this.deps
    let result: Result<TakenSnapshot> | undefined
    replica.takeSnapshot(taken => {
      result = taken
      if (taken.ok && this.stage === 'cancelled') taken.value.snapshot.release()
      else this.wake()
    })
    try {
      await this.until(() => result !== undefined)
      const taken = unwrap(result!)
      const manifest = { ...witness, ...taken, cluster: replica.cluster, log: witness.id, snapshot: randomId(random) }
      const level = levelOf(taken.base.configuration)
      await this.spool.begin(encryptManifest(keys, level, manifest))
      await this.spool.write(this.piecesOf(taken), this.deps.packs && level >= formatLevels.packedPiece)
    } finally {
      if (result?.ok) result.value.snapshot.release()
    }
  }

  /** Filling the file needs no connection, so it continues even if the attempt is cancelled. */
  private async *piecesOf({ snapshot, base, metadata }: TakenSnapshot): AsyncGenerator<SnapshotPiece> {
    for (let after: Uint8Array | undefined; ;) {
      if (this.deps.replica.isStopped) this.assertWanted()
      const pack = packRows(after, pieceBytes)
      const { lastKey, ...rows } = await asked<ReturnType<typeof pack>>(done => snapshot.read(pack, done))
      yield { snapshot: 1, base, after, metadata: after === undefined ? metadata : undefined, ...rows }
      if (rows.last) return
      after = lastKey
    }
  }

  private async download(): Promise<void> {
    const { spool } = this
    const { connection, report } = this.deps
    this.assertWanted()
    const { snapshot, snapshotBytes } = report.state.log!
    if (spool.manifest?.snapshot !== snapshot) await spool.begin(report.encryptedManifest!)
    for (let number = spool.chunks; !spool.isComplete;) {
      this.assertWanted()
      const end = Math.min(spool.chunks + chunksAhead, Math.max(spool.chunks + 1, snapshotBytes / chunkBytes))
      for (; number < end; number++) connection.send({ type: 'download', snapshot, number })
      const chunk = await this.next('chunk')
      // An earlier attempt may have asked for it.
      if (chunk.number !== spool.chunks) continue
      if (!spool.add(chunk.data)) throw new WitnessError('CORRUPT', notAuthentic('a part of a snapshot').message)
      if (this.inbox.length === 0 || spool.chunks % chunksAhead === 0) await spool.sync()
    }
    await this.install()
  }

  private async install(): Promise<void> {
    const { replica } = this.deps
    const first = (await this.spool.pieces().next()).value!
    const metadata = unwrap(decodeMetadata(first.metadata!))
    const pieces = this.spool.pieces()
    const { base } = first
    this.assertWanted()
    if (base.index <= replica.status().commit) return
    this.stage = 'installing'
    replica.install({
      base,
      metadata,
      next: done =>
        void pieces.next().then(
          ({ value }) => replica.isStopped || done({ ok: true, value: value && unpackRows(value.rows)! }),
          error => replica.isStopped || done({ ok: false, error: fatalError(error) }),
        ),
    })
    replica.whenApplied(base.index, () => this.wake())
    await this.until(() => replica.hasApplied(base.index))
  }
}
