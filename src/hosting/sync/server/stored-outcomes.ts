/**
 * Stores the outcomes of pipelined writes (those sent without waiting for earlier answers) until
 * their client has acknowledged them. A write that is repeated after a lost connection then gets
 * the same answer. Each commit stores one row, which has the version of its writes.
 * `VisitorTab.outcomes` lists the rows.
 *
 *   60 000d 02 | visitor | run | last serial, in decimal   an `OutcomeRow`, encoded as a value
 *
 * These rows are deleted after 30 days, as results are (`old-rows.ts`).
 *
 * A refusal alone needs no commit. The exception is that of a repeated write, whose first attempt
 * may still wait on a broken connection.
 */
import { concatBytes } from '../../../base/bytes.ts'
import { encodeText } from '../../../base/text.ts'
import type { CoreTransaction } from '../../../kv/database/transaction/transaction.ts'
import { encodeValue } from '../../../kv/encoding/value-encode.ts'
import { readDefaults } from '../../../kv/options/options.ts'
import { EntryReader } from '../../../kv/ports/entries.ts'
import { nextRow } from '../../../kv/rows/own-row.ts'
import { type Answer, decodeHostMessage, encodeHostMessage } from '../protocol/answers.ts'
import { resultRows } from './call-results.ts'
import type { OutcomeSpan, VisitorTab } from './guest-rows.ts'

export type WriteAnswer = Answer & { readonly type: 'written' | 'error' }

/**
 * The answer is encoded as on the wire, with 0 for its number and its version. What the write has
 * inserted is stored beside the answer.
 */
export type StoredOutcome = readonly [serial: number, answer: Uint8Array, inserted?: readonly number[]]

interface OutcomeRow {
  readonly day: number
  readonly outcomes: readonly StoredOutcome[]
}

/** A refusal costs its writer no quota, so a long one is stored without its issues. */
const refusalBytesMax = 2_048
const shortMessageMax = 500

export function storedOutcome(serial: number, answer: WriteAnswer): StoredOutcome {
  const encode = (one: Answer): Uint8Array => encodeHostMessage({ type: 'answer', number: 0, answer: one })
  if (answer.type === 'written' && answer.inserted)
    return [serial, encode({ ...answer, inserted: undefined }), answer.inserted]
  const bytes = encode(answer)
  if (answer.type === 'written' || bytes.length <= refusalBytesMax) return [serial, bytes]
  return [serial, encode({ ...answer, issues: undefined, message: answer.message.slice(0, shortMessageMax) })]
}

const rowOf = (visitor: string, run: string, last: number): Uint8Array =>
  concatBytes(resultRows.from, Uint8Array.of(2), encodeText(visitor + run + last))

export async function findOutcome(
  tx: CoreTransaction,
  visitor: string,
  { run, outcomes = [] }: VisitorTab,
  serial: number,
): Promise<WriteAnswer | undefined> {
  for (const [first, last] of outcomes) {
    if (serial < first || serial > last) continue
    const rows = await tx.entriesOf([rowOf(visitor, run, last)], readDefaults, undefined)
    const { at, value } = nextRow(new EntryReader(rows))
    const [, bytes, inserted] = (value as OutcomeRow | undefined)?.outcomes.find(([one]) => one === serial) ?? []
    const message = bytes && decodeHostMessage(bytes)
    if (message?.type !== 'answer') continue
    if (message.answer.type === 'written') return { ...message.answer, version: at, inserted }
    if (message.answer.type === 'error') return message.answer
  }
  return undefined
}

/** @param row Has at least one outcome, in the order of the serials. */
export function putOutcomes(tx: CoreTransaction, visitor: string, run: string, row: OutcomeRow): OutcomeSpan {
  const { outcomes } = row
  const [last] = outcomes.at(-1)!
  tx.change({ type: 'put', key: rowOf(visitor, run, last), value: encodeValue(row) })
  return [outcomes[0]![0], last, outcomes.length]
}

/**
 * Deletes the acknowledged rows, and those before the newest `max` outcomes. Returns the others.
 */
export function trimOutcomes(
  tx: CoreTransaction,
  visitor: string,
  { run, outcomes = [] }: VisitorTab,
  max: number,
  acknowledged = { after: 0, upTo: 0 },
): OutcomeSpan[] {
  let newer = outcomes.reduce((sum, [, , count]) => sum + count, 0)
  return outcomes.filter(([, last, count]) => {
    newer -= count
    const stays = (last <= acknowledged.after || last > acknowledged.upTo) && newer < max
    if (!stays) tx.change({ type: 'delete', key: rowOf(visitor, run, last) })
    return stays
  })
}
