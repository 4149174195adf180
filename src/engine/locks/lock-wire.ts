/**
 * The messages between a peer that wants locks and the leader that has the lock table, and their
 * encoding. `cluster/network/wire.ts` adds the message type and the group.
 *
 *   lock      to the leader    requests locks for a transaction
 *   locked    to the peer      the answer: granted, aborted, or the table is full
 *   unlock    to the leader    the transaction has ended
 *   locking   to the leader    lists the peer's running transactions, and shows that it is alive
 */

import type { ByteReader, ByteWriter } from '../../base/byte-codec.ts'
import { keyText } from '../../base/key-map.ts'
import { type DeadlockPolicy, deadlockPolicies, type LockMode, lockModes } from './lock-kinds.ts'
import type { Span } from './spans.ts'
import { lockSpansMax } from './spans.ts'

/**
 * The peer that runs a transaction numbers it, and never uses a number twice. Requests are numbered
 * within their transaction.
 */
export type LockMessage =
  | {
      readonly type: 'lock'
      readonly transaction: number
      readonly request: number
      readonly mode: LockMode
      readonly policy: DeadlockPolicy
      /** The transaction locks in other spaces, too. */
      readonly isAcross: boolean
      readonly startOrder: number
      readonly spans: readonly Span[]
      /** As in `LockParameters`. Both follow the group. */
      readonly isWay?: boolean | undefined
      readonly session?: string | undefined
    }
  /**
   * Unless `outcome` is `granted`, the transaction has lost all its locks. `why` is text for
   * people.
   */
  | {
      readonly type: 'locked'
      readonly transaction: number
      readonly request: number
      readonly startOrder: number
      readonly outcome: LockOutcome
      readonly why: string
    }
  | { readonly type: 'unlock'; readonly transaction: number }
  | { readonly type: 'locking'; readonly transactions: readonly number[] }

/** The bit for `isAcross`, in the policy's byte. Releases without spaces never receive it. */
const acrossFlag = 0x80

export const lockOutcomes = ['granted', 'aborted', 'full'] as const
export type LockOutcome = (typeof lockOutcomes)[number]

type Of<T extends LockMessage['type']> = Extract<LockMessage, { type: T }>

export function encodeLock(
  writer: ByteWriter,
  { transaction, request, mode, policy, isAcross, startOrder, spans }: Of<'lock'>,
): void {
  writer.varint(transaction).varint(request).u8(lockModes.indexOf(mode))
  writer.u8(deadlockPolicies.indexOf(policy) + (isAcross ? acrossFlag : 0))
  writer.varint(startOrder).varint(spans.length)
  for (const { from, to } of spans) {
    writer.bytes(keyBytes(from)).bool(to !== undefined)
    if (to !== undefined) writer.bytes(keyBytes(to))
  }
}

export function decodeLock(reader: ByteReader): Of<'lock'> | undefined {
  const transaction = reader.varint()
  const request = reader.varint()
  const mode = lockModes[reader.u8()]
  const flags = reader.u8()
  const isAcross = flags >= acrossFlag
  const policy = deadlockPolicies[flags % acrossFlag]
  const startOrder = reader.varint()
  const count = reader.count(2)
  if (mode === undefined || policy === undefined || count > lockSpansMax) return undefined
  const spans: Span[] = []
  for (let i = 0; i < count && !reader.failed; i++) {
    const from = keyText(reader.bytes())
    spans.push({ from, to: reader.bool() ? keyText(reader.bytes()) : undefined })
  }
  return { type: 'lock', transaction, request, mode, policy, isAcross, startOrder, spans }
}

export function encodeLocked(
  writer: ByteWriter,
  { transaction, request, startOrder, outcome, why }: Of<'locked'>,
): void {
  writer.varint(transaction).varint(request).varint(startOrder).u8(lockOutcomes.indexOf(outcome)).text(why)
}

export function decodeLocked(reader: ByteReader): Of<'locked'> | undefined {
  const transaction = reader.varint()
  const request = reader.varint()
  const startOrder = reader.varint()
  const outcome = lockOutcomes[reader.u8()]
  return outcome && { type: 'locked', transaction, request, startOrder, outcome, why: reader.text() }
}

export function encodeLocking(writer: ByteWriter, { transactions }: Of<'locking'>): void {
  writer.varint(transactions.length)
  for (const transaction of transactions) writer.varint(transaction)
}

export function decodeLocking(reader: ByteReader): Of<'locking'> {
  const count = reader.count(1)
  const transactions: number[] = []
  for (let i = 0; i < count; i++) transactions.push(reader.varint())
  return { type: 'locking', transactions }
}

function keyBytes(text: string): Uint8Array {
  const bytes = new Uint8Array(text.length)
  for (let i = 0; i < text.length; i++) bytes[i] = text.charCodeAt(i)
  return bytes
}
