/**
 * Encrypts (*seals*) a room's timers and receipts for the replicas of members, and takes them back
 * in a merge. A *receipt* records that a timer has finished, or that a draft (a queued write) has
 * run. Members may neither read nor write these rows, but if the host loses a commit, their
 * replicas may be all that is left of it. So a replica also gets the idempotency keys of its user.
 * Those of all users would make every replica grow with every keyed call.
 *
 *   key     60 000e | 01 timer, 02 receipt, 06 idempotency key | 16 bytes: HMAC of the row's key
 *   value   nonce | XChaCha20-Poly1305 of: varint version | text epoch | bytes key | bytes value
 *
 * REPL7  A host takes back only rows that it has sealed for this database, and only those of
 *        commits that its history provably lacks.
 */

import { xchacha20poly1305 } from '@noble/ciphers/chacha.js'
import { hmac } from '@noble/hashes/hmac.js'
import { sha256 } from '@noble/hashes/sha2.js'
import { decodeArgument } from '../../../app/drafts/format/arguments.ts'
import { ByteReader, ByteWriter } from '../../../base/byte-codec.ts'
import { concatBytes } from '../../../base/bytes.ts'
import { nonceBytes } from '../../../base/encryption.ts'
import { HarmonyError, unwrap } from '../../../base/errors.ts'
import { hexEncode } from '../../../base/hex.ts'
import { encodeText } from '../../../base/text.ts'
import { epochAt } from '../../../engine/raft-group/state-machine/epochs.ts'
import { addTimerRow } from '../../../kv/database/merge/timers.ts'
import { type Receipt, receiptRow, timerKeys } from '../../../kv/database/timers/receipts.ts'
import type { CoreTransaction } from '../../../kv/database/transaction/transaction.ts'
import { decodeValue } from '../../../kv/encoding/value-decode.ts'
import { encodeValue } from '../../../kv/encoding/value-encode.ts'
import { readDefaults } from '../../../kv/options/options.ts'
import { clusterIn } from '../../../kv/ports/conflicts.ts'
import { EntryReader } from '../../../kv/ports/entries.ts'
import { latestVersion } from '../../../kv/ports/latest-version.ts'
import type { CoreOp, Data } from '../../../kv/ports/ports.ts'
import { nextRow, onlyOf } from '../../../kv/rows/own-row.ts'
import { isKeyedRow, withCallVersion } from '../../../kv/rows/result-rows.ts'
import { hasPassed, mergedWatermark, type Watermark } from '../../../kv/rows/serial-gaps.ts'
import { timerIdOf } from '../../../kv/rows/timer-rows.ts'
import { ForGuest } from '../protocol/errors.ts'
import { returnedRowsMax, sealedKeys, sealedReceipts, sealedTimers } from '../protocol/replicated-rows.ts'
import type { CallRequest } from '../protocol/requests.ts'
import {
  afterWrite,
  dayOf,
  hasForgotten,
  newVisitor,
  type RulesInForce,
  rulesRow,
  type VisitorRecord,
  visitorRow,
} from './guest-rows.ts'

interface DraftReceipt extends Receipt {
  readonly draft: readonly [visitor: string, run: string, serial: number]
  /** The watermark of the outbox, including this draft. A host of 0.4 records none. */
  readonly watermark?: Watermark
}

interface OpenedRow {
  readonly key: Uint8Array
  readonly value: Uint8Array
  readonly written: { readonly at: number; readonly epoch: string }
}

export class SealedRows {
  private readonly core: Data
  private readonly seed: Uint8Array

  /** @param seed A secret of the room. */
  constructor(core: Data, seed: Uint8Array) {
    this.core = core
    this.seed = seed
  }

  /** @param at The version of its commit. */
  seal<Op extends CoreOp>(op: Op, at: number): Op {
    const { from } = isKeyedRow(op.key) ? sealedKeys : timerIdOf(op.key) === undefined ? sealedReceipts : sealedTimers
    const key = concatBytes(from, this.mac('row', op.key).subarray(0, 16))
    if (op.type === 'delete') return { ...op, key }
    const plain = new ByteWriter().varint(at).text(this.epochIdAt(at)).bytes(op.key).bytes(op.value).finish()
    const nonce = this.mac('nonce', plain).subarray(0, nonceBytes)
    return { ...op, key, value: concatBytes(nonce, this.cipher(nonce).encrypt(plain)) }
  }

  /**
   * Restores the sealed rows that a member returns, if the host has lost their commits (REPL7).
   * Returns how many rows are of another database, encoded. @throws ForGuest
   */
  async takeBack(tx: CoreTransaction, { args }: CallRequest): Promise<Uint8Array> {
    const all = decodeArgument(args)
    if (!Array.isArray(all) || all.length > returnedRowsMax || !all.every(one => one instanceof Uint8Array))
      throw new ForGuest(new HarmonyError('VALIDATION', `a merge returns a list of up to ${returnedRowsMax} rows`))
    const rows = all.flatMap(sealed => this.open(sealed) ?? [])
    const latest = await latestVersion(this.core)
    for (const row of rows) {
      const { at, epoch } = row.written
      const present = this.epochIdAt(at)
      // A new epoch (`epochs.ts`) begins only with the first commit after a restart.
      const isLost = at > latest || (epoch !== '' && present !== '' && epoch !== present)
      if (isLost) await (isKeyedRow(row.key) ? restoreKey : restoreTimerRow)(tx, row)
    }
    return encodeValue(all.length - rows.length)
  }

  /**
   * Writes the receipt of a draft. Call it before the draft's function runs. The draft's answer may
   * be lost with its commit, while another member has the effect, and merges it. The receipt of an
   * outbox is a watermark (its highest committed serial): it also stands for the earlier drafts
   * whose outcomes the host has lost.
   */
  recordDraft(
    tx: CoreTransaction,
    visitor: string,
    { run, serial, name, args }: CallRequest,
    watermark: Watermark,
  ): void {
    const call = new ByteWriter().text(visitor).text(run).varint(serial).text(name).bytes(args).finish()
    const key = hexEncode(this.mac('draft', call), 0, 16)
    const receipt: DraftReceipt = { key, atMs: tx.nowMs, draft: [visitor, run, serial], watermark }
    tx.change({ type: 'put', key: receiptRow(visitor + run), value: encodeValue(receipt) })
    tx.defaults.timerKey = timerKeys(key)
  }

  /** Decrypts a sealed row. Never throws. */
  private open(sealed: Uint8Array): OpenedRow | undefined {
    try {
      const reader = new ByteReader(this.cipher(sealed.subarray(0, nonceBytes)).decrypt(sealed.subarray(nonceBytes)))
      return { written: { at: reader.varint(), epoch: reader.text() }, key: reader.bytes(), value: reader.bytes() }
    } catch {
      return undefined
    }
  }

  /** The id of the epoch of this version, or empty if it is unknown. */
  private epochIdAt(at: number): string {
    return epochAt(this.core.epochs?.() ?? [], at)?.id ?? ''
  }

  private cipher(nonce: Uint8Array) {
    return xchacha20poly1305(this.mac('key', encodeText(clusterIn(this.core.timeline?.()))), nonce.slice())
  }

  private mac(purpose: 'row' | 'nonce' | 'key' | 'draft', bytes: Uint8Array): Uint8Array {
    return hmac(sha256, this.seed, concatBytes(encodeText(`harmonydb sealed ${purpose}\0`), bytes))
  }
}

/** If the key has been used again since, the room's row wins. */
async function restoreKey(tx: CoreTransaction, { key, value, written }: OpenedRow): Promise<void> {
  const present = onlyOf(await tx.entriesOf([key], readDefaults, undefined))
  if (present === undefined) tx.change({ type: 'put', key, value: withCallVersion(key, value, written.at) })
}

async function restoreTimerRow(tx: CoreTransaction, row: OpenedRow): Promise<void> {
  await addTimerRow(tx, row)
  const { draft, watermark } = unwrap(decodeValue(row.value)) as Partial<DraftReceipt>
  if (draft !== undefined) await markAsMerged(tx, draft, watermark)
}

/** Marks a draft as merged, so that it does not run again, and its page stops previewing it. */
async function markAsMerged(
  tx: CoreTransaction,
  [visitor, run, serial]: DraftReceipt['draft'],
  lost: Watermark = { serial },
): Promise<void> {
  const key = visitorRow(visitor)
  const rows = new EntryReader(await tx.entriesOf([key, rulesRow], readDefaults, undefined))
  const { at, value } = nextRow(rows)
  const rules = nextRow(rows).value as RulesInForce | undefined
  const record = (value as VisitorRecord | undefined) ?? newVisitor
  const tab = record.tabs.find(one => one.run === run)
  if (tab !== undefined && hasPassed(tab, serial)) return
  // D26. Without a tab, the host may have forgotten what this outbox has run since the fork.
  const ours = tab ?? { serial: hasForgotten(record, rules) ? lost.serial : 0 }
  const watermark = mergedWatermark(ours, lost)
  const next = afterWrite(record, at, { ...tab, run, ...watermark, at: 0, isMerged: true }, dayOf(tx.nowMs), 0)
  tx.change({ type: 'put', key, value: encodeValue(next) })
}
