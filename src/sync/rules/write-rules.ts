/**
 * Decides about the operations of a guest.
 *
 * U6  What a rule reads is read by the transaction of the write. If it has changed when that
 *     commits, the rules run again. So two guests cannot both take the last seat.
 * U7  Only `true` allows. A text is the reason that the guest is told. What a rule throws refuses,
 *     and is told to the operator alone.
 */

import type { Key, KeyPart, Range, Reader, Who } from '../../api/types.ts'
import { HarmonyError, unwrap } from '../../base/errors.ts'
import { keyText } from '../../base/key-map.ts'
import { isPermanentDamage } from '../../base/permanent-damage.ts'
import { encodeKey, partsOf } from '../../core-ports/encoding/key.ts'
import { decodeValue } from '../../core-ports/encoding/value-decode.ts'
import { shownKey } from '../../core-ports/options.ts'
import type { CoreOp } from '../../core-ports/ports.ts'
import type { CoreTransaction } from '../../database/transaction/transaction.ts'
import { ForGuest, isTransient, withReason } from '../protocol/errors.ts'
import type { DocumentWrites } from './document-writes.ts'
import { policyOf } from './policy.ts'
import type { ReadRights } from './read-rights.ts'
import { Replay, type Step } from './replay.ts'
import type { ReplayedOp } from './replay-state.ts'
import { RuleCrash } from './rule-crash.ts'
import { type Fetched, type Queried, RuleReader } from './rule-reader.ts'
import { type Change, prefixBytes, type RuleRead, type RulesHost, type WriteRule } from './rules.ts'
import { warnOnce } from './warn-once.ts'

interface Named {
  readonly name: string
  /** Undefined for a rule about documents. */
  readonly prefix: Uint8Array | undefined
  readonly rule: WriteRule
}

/** `onSeen` is called when a rule looks at the value (ADD12). */
export type RuledOp = CoreOp & { readonly onSeen?: () => void }

/** One attempt of a guest's write. */
export interface Write {
  readonly who: Who
  /** `members.write` then decides about what no rule covers. */
  readonly isMember?: boolean
  /** The operations on keys. Those on documents are not included. */
  readonly ops: readonly RuledOp[]
  /** The state before the write. */
  readonly state: Reader
  /** Peers have their turn between the operations of a large write. */
  readonly pause: () => Promise<void>
  /** Runs `work` in a transaction over `state` that is rolled back. */
  readonly dryRun: (work: (tx: CoreTransaction) => Promise<void>) => Promise<void>
}

export interface Verdict {
  /** For a document: its id. */
  readonly key: readonly KeyPart[]
  readonly collection?: string
  readonly allowed: boolean
  /** The rule that has decided. Undefined: there is none for this key. */
  readonly rule: string | undefined
  /** Why the operation is refused. */
  readonly reason: string | undefined
  /** The keys and ranges that the rule has read. */
  readonly reads: readonly (Key | Range)[]
}

interface Decision extends Verdict {
  /** What the rule has returned. `reason` may also be a text of the host. */
  readonly returned?: unknown
  /** What the rule has thrown in a replay. The operator is told only if this refusal counts. */
  readonly crash?: unknown
  /** Undefined if no rule has run. */
  readonly seen?: Seen
}

/** How a rule has looked at the rest of the write. */
interface Looks {
  /** `change.all` */
  all: boolean
  /** `change.all`, after the rule has listed the fields of its change. */
  listed: boolean
  /** `read.after` */
  after: boolean
}

/** What a rule has looked at for one operation. */
interface Seen extends Readonly<Looks> {
  readonly queried: readonly Queried[]
  readonly fetched: readonly Fetched[]
}

const noLooks = (): Looks => ({ all: false, listed: false, after: false })

interface RunOptions {
  /** Whether the rule has looked at a document that is not validated yet. */
  readonly isEarly?: () => boolean
  readonly report?: RulesHost['report']
  /** `change.all` has only the operation itself. */
  readonly isAlone?: boolean
}

/** Stands for the result of a rule that has thrown. */
const failed = Symbol('failed')

const replayAdvice =
  '; it refuses this only after other operations of the same write. If they are valid together, let the rule read change.all before it copies its change'
const searchAdvice =
  '; the host has run out of time or reads while it looked for an order in which the operations pass. Let the rule read change.all before it copies its change, or make smaller writes'

export class WriteRules {
  private readonly rules: readonly Named[]
  private readonly host: RulesHost

  constructor(host: RulesHost) {
    this.host = host
    this.rules = Object.entries(host.rules.write ?? {})
      .map(([name, rule]) => ({
        name,
        rule,
        prefix: rule.prefix === undefined ? undefined : prefixBytes(rule.prefix, name),
      }))
      // The longest prefix decides.
      .sort((a, b) => (b.prefix?.length ?? 0) - (a.prefix?.length ?? 0))
  }

  /**
   * Validates the documents, unless a rule refuses the write without a look at them (U14).
   * @param rights Tells what the guest may read before the write.
   * @throws ForGuest with FORBIDDEN, those of `validate`, and the errors of the database.
   */
  async check(write: Write, documents: DocumentWrites, rights: () => Promise<ReadRights>): Promise<void> {
    const all = [...write.ops.map(changeOf), ...documents.changes]
    let reader = this.readerOf(write, all)
    const decisions: Decision[] = []
    const run = async (i: number) => {
      const { missed } = documents
      const isEarly = (): boolean => documents.missed > missed
      const verdict = await this.verdictOn(write, all, i, reader, { isEarly })
      decisions[i] = verdict
      documents.assertMigrated()
      return { verdict, isEarly: isEarly() }
    }
    const again: number[] = []
    for (const i of all.keys()) {
      const { verdict, isEarly } = await run(i)
      if (isEarly) again.push(i)
      else assertAllowed(verdict, write.isMember)
    }
    await documents.validate()
    reader = this.readerOf(write, all)
    for (const i of again) assertAllowed((await run(i)).verdict)
    await this.checkReferences(documents, rights)
    if (all.length < 2) return
    const { refusals, advice } = await this.replay(write, all, decisions, documents.validated)
    for (const refusal of refusals.values()) assertAllowed(refusal, write.isMember, advice)
  }

  /** Returns the refusals of U16. A rule that looks at `change.all` adds the operations itself. */
  private async replay(
    write: Write,
    all: Change['all'],
    decisions: readonly Decision[],
    documents: readonly ReplayedOp[],
  ): Promise<{ readonly refusals: ReadonlyMap<number, Decision>; readonly advice: string }> {
    const adding = new Set(decisions.filter(({ seen }) => seen?.all).map(({ rule }) => rule))
    const steps = [...write.ops.map(row => ({ row })), ...documents].map((op, i): Step => {
      const { allowed, collection, rule, seen } = decisions[i]!
      const group = collection === undefined ? `keys of ${rule}` : `documents of ${collection}`
      const { queried = [], fetched = [] } = (allowed && !adding.has(rule) && seen) || {}
      return { ...op, group, queried, fetched: seen?.after ? [] : fetched }
    })
    // Few writes need a reader of the state before them, and it indexes all operations.
    let readerBefore: WriteReader | undefined
    const before = (): WriteReader => (readerBefore ??= this.readerOf(write, all))
    const allowsAlone = async (i: number, reader: WriteReader): Promise<boolean> =>
      (await this.verdictOn(write, all, i, reader, { isAlone: true, report: () => {} })).allowed
    const judgeIn = (tx: CoreTransaction) => {
      const reader = this.readerOf({ ...write, state: tx }, all)
      return async (i: number): Promise<Decision | undefined> => {
        const { rule, seen } = decisions[i]!
        const crashes: unknown[] = []
        const again = await this.verdictOn(write, all, i, reader, { report: crash => crashes.push(crash) })
        // A log changes no verdict. So a rule uses `all` if a shorter list changes its verdict.
        const usesAll =
          !again.allowed && again.seen!.listed && ((await allowsAlone(i, reader)) || !(await allowsAlone(i, before())))
        // The rule may have caught the error of a read.
        tx.assertOpen()
        if (tx.reads.hasOuterFailed) throw tooManyReads(rule!)
        if (again.allowed || again.seen!.all || usesAll) return undefined
        // The rule may allow for the rest of the write, as with `count + 1`.
        if (seen!.after) return void this.warnOfAfter(rule!)
        return { ...again, crash: crashes[0] }
      }
    }
    const replay = new Replay(steps, { ...write, judgeIn, clock: this.host.clock, ruleMs: this.host.limits.ruleMs })
    const refusals = await replay.refusals()
    const [first] = refusals.values()
    if (first?.crash !== undefined) this.host.report(first.crash)
    if (first === undefined) for (const i of replay.unchecked()) this.warnOfGet(decisions[i]!.rule!)
    return { refusals, advice: replay.hasGivenUp ? searchAdvice : replayAdvice }
  }

  private warnOfAfter(rule: string): void {
    warnOnce(
      this.host,
      `the rule "${rule}" counts or searches what the same write changes. It has allowed operations that it would refuse one by one, because a rule that uses read.after is judged only in the state before the write. If it is a limit, add the operations in change.all. A rule that reads change.all gets no warning.`,
    )
  }

  private warnOfGet(rule: string): void {
    warnOnce(
      this.host,
      `the rule "${rule}" reads with get what another operation of the same write changes. It sees only the state before the write, so it may allow operations that it would refuse one by one. If they exclude each other, check the operations in change.all. A rule that reads change.all gets no warning.`,
    )
  }

  /**
   * An unauthorized document gets the refusal of an absent one, so a guest cannot tell them apart.
   */
  private async checkReferences(documents: DocumentWrites, rightsOf: () => Promise<ReadRights>): Promise<void> {
    let rights: ReadRights | undefined
    for (const { name, rule } of this.rules) {
      const { collection, readableReferences: fields = false } = rule
      if (collection === undefined || fields === false) continue
      for (const reference of documents.newReferences(collection)) {
        const { id, field } = reference
        if (fields !== true && !fields.includes(field)) continue
        rights ??= await rightsOf()
        const allowed = await documents.isReadable(reference, rights)
        const reason = `${field} refers to no document that this guest may read`
        assertAllowed({ key: [id], collection, allowed, rule: name, reason, reads: [] })
      }
    }
  }

  /** Decides about each operation, in order. @throws The errors of the database. */
  async decide(write: Write): Promise<Verdict[]> {
    const all = write.ops.map(changeOf)
    const reader = this.readerOf(write, all)
    const decisions: Decision[] = []
    for (const i of all.keys()) decisions.push(await this.verdictOn(write, all, i, reader))
    for (const [i, refusal] of (await this.replay(write, all, decisions, [])).refusals) decisions[i] = refusal
    return decisions.map(({ returned: _, seen: __, crash: ___, ...verdict }) => verdict)
  }

  private readerOf(write: Write, all: Change['all']): WriteReader {
    const written = new Map(write.ops.map(op => [keyText(op.key), op]))
    return new WriteReader(write.state, written, this.host.limits.ruleReads * all.length)
  }

  private async verdictOn(
    { who, isMember, ops, pause }: Write,
    all: Change['all'],
    position: number,
    reader: WriteReader,
    { isEarly, isAlone, report = this.host.report }: RunOptions = {},
  ): Promise<Decision> {
    const one = all[position]!
    const { key, collection } = one
    const bytes = ops[position]?.key
    const named = this.rules.find(({ prefix, rule }) =>
      bytes === undefined ? rule.collection === collection : prefix?.every((byte, at) => bytes[at] === byte),
    )
    const about = collection === undefined ? { key } : { key, collection }
    if (named === undefined && isMember && this.host.rules.members?.write !== 'deny')
      return { ...about, allowed: true, rule: undefined, reason: undefined, reads: [] }
    if (named === undefined)
      return { ...about, allowed: false, rule: undefined, reason: 'there is no rule for this key', reads: [] }
    const { name, rule } = named
    await pause()
    const before = { reads: reader.reads.length, queried: reader.queried.length, fetched: reader.fetched.length }
    reader.looks = noLooks()
    const verdict = await policyOf(this.host.rules)
      .runRule(this.host, who, reader, {
        kind: 'write',
        name,
        source: rule.allow,
        code: (user, read, isCloned) =>
          rule.allow(user, withAll(one, isAlone ? [one] : all, read.looks, isCloned), read),
      })
      .catch(error => !isEarly?.() && this.failureOf(error, name, report))
    const allowed = verdict === true
    const fallback = verdict === failed ? 'the rule has failed' : 'not allowed'
    const reason = allowed ? undefined : typeof verdict === 'string' ? verdict : fallback
    const seen = {
      queried: reader.queried.slice(before.queried),
      fetched: reader.fetched.slice(before.fetched),
      ...reader.looks,
    }
    return { ...about, allowed, rule: name, reason, reads: reader.reads.slice(before.reads), returned: verdict, seen }
  }

  /** @throws The error, if the rule has not decided. */
  private failureOf(error: unknown, name: string, report: RulesHost['report']): typeof failed {
    // The state has expired, or there is no leader.
    if (isTransient(error) || isPermanentDamage(error)) throw error
    if (error instanceof ForGuest) {
      this.host.report(error)
      throw error
    }
    report(new RuleCrash(`the rule "${name}" has thrown`, error))
    return failed
  }
}

/**
 * A spread or a log lists the fields of a change, and then reads `all` like any other. That must
 * not switch a limit off, so such a look counts only as `listed`.
 * @param isCloned `structuredClone` lists the fields too, but refuses the proxy that notices it.
 */
function withAll(one: Omit<Change, 'all'>, all: Change['all'], looks: Looks, isCloned: boolean): Change {
  let isListed = isCloned
  const others = {
    get all() {
      looks[isListed ? 'listed' : 'all'] = true
      return all
    },
  }
  const ownKeys = (change: object): (string | symbol)[] => {
    isListed = true
    return Reflect.ownKeys(change)
  }
  // A spread would look at the document.
  const change = Object.defineProperties(others, Object.getOwnPropertyDescriptors(one)) as Change
  return isCloned ? change : new Proxy<Change>(change, { ownKeys })
}

function assertAllowed(
  { key, collection, allowed, rule, reason, returned }: Decision,
  isMember = false,
  advice = '',
): void {
  if (allowed) return
  const shown = collection === undefined ? shownKey(key) : `${collection} ${shownKey(key)}`
  const users = isMember ? 'members' : 'guests'
  const message =
    rule === undefined
      ? `no rule lets ${users} write ${shown}; add one to write in defineRules`
      : `rule "${rule}": ${reason} (${shown})${advice}`
  throw new ForGuest(withReason(new HarmonyError('FORBIDDEN', message), returned))
}

const tooManyReads = (rule: string): ForGuest =>
  new ForGuest(new HarmonyError('TOO_LARGE', `the rule "${rule}" cannot read all that this write needs; split it`))

class WriteReader extends RuleReader implements RuleRead {
  private readonly written: ReadonlyMap<string, RuledOp>
  /** The looks for the current operation. */
  looks = noLooks()

  constructor(state: Reader, written: ReadonlyMap<string, RuledOp>, max: number) {
    super(state, max)
    this.written = written
  }

  override another(): WriteReader {
    return new WriteReader(this.reader, this.written, this.max)
  }

  /** A look exempts a rule from the replay, so it counts only if each run has taken it. */
  override adopt(other: WriteReader): void {
    super.adopt(other)
    const [own, { all, listed, after }] = [this.looks, other.looks]
    this.looks = { all: own.all && all, listed: own.listed || listed || own.all !== all, after: own.after && after }
  }

  async after<V = unknown>(key: Key): Promise<V | undefined> {
    this.looks.after = true
    const op = this.written.get(keyText(encodeKey(key)))
    return op === undefined ? this.get<V>(key) : (changeOf(op).value as V | undefined)
  }
}

function changeOf(op: RuledOp): Omit<Change, 'all'> {
  const key = partsOf(op.key)
  const value = op.type === 'put' && op.value.length > 0 ? unwrap(decodeValue(op.value)) : undefined
  const { type, onSeen } = op
  if (onSeen === undefined) return { type, key, value }
  return {
    type,
    key,
    get value() {
      onSeen()
      return value
    },
  }
}
