/**
 * Decides about the operations of a guest.
 *
 * U6  What a rule reads is read by the transaction of the write. If it has changed when that
 *     commits, the rules run again. So two guests cannot both take the last seat.
 * U7  Only `true` allows. A text is the reason that the guest is told. What a rule throws refuses,
 *     and is told to the operator alone.
 */
import { HarmonyError } from '../base/errors.ts'
import { keyText } from '../base/key-map.ts'
import type { CoreOp } from '../database/core.ts'
import { decodeKey, encodeKey } from '../database/encoding/key.ts'
import { decodeValue } from '../database/encoding/value-decode.ts'
import { shownKey } from '../database/reader.ts'
import type { Key, KeyPart, Range, Reader, Who } from '../database/types.ts'
import type { Clock } from '../platform.ts'
import type { DocumentOp } from './document-writes.ts'
import { ForGuest, isPassing } from './errors.ts'
import { inTime } from './in-time.ts'
import type { GuestLimits } from './limits.ts'
import { RuleReader } from './rule-reader.ts'
import { type Change, prefixBytes, type RuleRead, type Rules, type WriteRule } from './rules.ts'

interface Named {
  readonly name: string
  /** Undefined for a rule about documents. */
  readonly prefix: Uint8Array | undefined
  readonly rule: WriteRule
}

export interface Verdict {
  /** For a document: its id. */
  readonly key: readonly KeyPart[]
  readonly collection?: string
  readonly allowed: boolean
  /** The rule that has decided. Undefined: there is none for this key. */
  readonly rule: string | undefined
  /** Why it is not allowed. */
  readonly reason: string | undefined
  /** The keys and ranges that the rule has read. */
  readonly reads: readonly (Key | Range)[]
}

export class WriteRules {
  private readonly rules: readonly Named[]
  private readonly limits: GuestLimits
  private readonly clock: Pick<Clock, 'now' | 'after'>
  private readonly report: (error: unknown) => void

  constructor(
    rules: Rules,
    limits: GuestLimits,
    clock: Pick<Clock, 'now' | 'after'>,
    report: (error: unknown) => void,
  ) {
    this.limits = limits
    this.clock = clock
    this.report = report
    this.rules = Object.entries(rules.write ?? {})
      .map(([name, rule]) => ({
        name,
        rule,
        prefix: rule.prefix === undefined ? undefined : prefixBytes(rule.prefix, name),
      }))
      // The longest prefix decides.
      .sort((a, b) => (b.prefix?.length ?? 0) - (a.prefix?.length ?? 0))
  }

  /** @throws ForGuest with FORBIDDEN, and the errors of the database. */
  async check(who: Who, ops: readonly CoreOp[], state: Reader, documents: readonly DocumentOp[] = []): Promise<void> {
    for await (const { key, collection, allowed, rule, reason } of this.decide(who, ops, state, documents)) {
      if (allowed) continue
      const shown = collection === undefined ? shownKey(key) : `${collection} ${shownKey(key)}`
      throw forbidden(
        rule === undefined ? `no rule lets guests write ${shown}` : `rule "${rule}": ${reason} (${shown})`,
      )
    }
  }

  /** Decides about each operation, in order. @throws The errors of the database. */
  async *decide(
    who: Who,
    ops: readonly CoreOp[],
    state: Reader,
    documents: readonly DocumentOp[] = [],
  ): AsyncGenerator<Verdict> {
    const all = [...ops.map(changeOf), ...documents.map(documentChange)]
    const reader = new WriteReader(state, this.limits.ruleReads * all.length, ops)
    let beganMs = this.clock.now()
    for (const [i, one] of all.entries()) {
      if (this.clock.now() - beganMs >= this.limits.turnMs) {
        // Members have their turn between the operations of a large write.
        await new Promise<void>(resolve => void this.clock.after(0, resolve))
        beganMs = this.clock.now()
      }
      const { key, collection } = one
      const bytes = ops[i]?.key
      const named = this.rules.find(({ prefix, rule }) =>
        bytes === undefined ? rule.collection === collection : prefix?.every((byte, at) => bytes[at] === byte),
      )
      const about = collection === undefined ? { key } : { key, collection }
      if (named === undefined) {
        yield { ...about, allowed: false, rule: undefined, reason: 'there is no rule for this key', reads: [] }
        continue
      }
      const before = reader.reads.length
      const verdict = await this.ask(named, who, { ...one, all }, reader)
      const allowed = verdict === true
      const reason = allowed ? undefined : typeof verdict === 'string' ? verdict : 'not allowed'
      yield { ...about, allowed, rule: named.name, reason, reads: reader.reads.slice(before) }
    }
  }

  private async ask({ name, rule }: Named, who: Who, change: Change, reader: WriteReader): Promise<unknown> {
    try {
      return await inTime(this.clock, this.limits.ruleMs, `the rule "${name}"`, async () =>
        rule.allow(who, change, reader),
      )
    } catch (error) {
      // The state has expired, or there is no leader: the rule has not decided.
      if (isPassing(error)) throw error
      if (error instanceof ForGuest) {
        this.report(error)
        throw error
      }
      this.report(new Error(`the rule "${name}" has thrown`, { cause: error }))
      return 'the rule has failed'
    }
  }
}

class WriteReader extends RuleReader implements RuleRead {
  private readonly written = new Map<string, CoreOp>()

  constructor(state: Reader, max: number, ops: readonly CoreOp[]) {
    super(state, max)
    for (const op of ops) this.written.set(keyText(op.key), op)
  }

  async after<V = unknown>(key: Key): Promise<V | undefined> {
    const op = this.written.get(keyText(encodeKey(key)))
    return op === undefined ? this.get<V>(key) : (changeOf(op).value as V | undefined)
  }
}

function changeOf(op: CoreOp): Omit<Change, 'all'> {
  const key = decodeKey(op.key)
  if (!key.ok) throw key.error
  const parts: readonly KeyPart[] = key.value
  if (op.type === 'delete') return { type: 'delete', key: parts, value: undefined }
  if (op.value.length === 0) return { type: 'put', key: parts, value: undefined }
  const value = decodeValue(op.value)
  if (!value.ok) throw value.error
  return { type: 'put', key: parts, value: value.value }
}

const documentChange = ({ definition, id, document, before }: DocumentOp): Omit<Change, 'all'> => ({
  type: document === undefined ? 'delete' : 'put',
  key: [id],
  value: document,
  before,
  collection: definition.name,
})

const forbidden = (message: string): ForGuest => new ForGuest(new HarmonyError('FORBIDDEN', message))
