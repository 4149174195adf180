/**
 * Judges a write for rules without `strict`. It infers from a rule's looks at `change.all` and
 * `read.after` whether the rule considers the rest of the write, and replays the others (U16).
 */

import type { Key, Reader } from '../../../../api/types.ts'
import type { CoreTransaction } from '../../../../kv/database/transaction/transaction.ts'
import { type Fetched, type Queried, RuleReader } from '../rule-reader.ts'
import {
  assertAllRead,
  type Decision,
  type LateRefusal,
  type NamedRule,
  type RuledWrite,
  type RunOptions,
  type WriteJudge,
} from '../ruled-write.ts'
import type { Change, RuleRead } from '../rules.ts'
import { warnOnce } from '../warn-once.ts'
import { Replay, type Step } from './replay.ts'
import { runGuardedRule } from './rule-runs.ts'

/** How a rule has looked at the rest of the write. */
interface Looks {
  /** `change.all` */
  all: boolean
  /** `change.all`, after the rule has listed the fields of its change. */
  listed: boolean
  /** `read.after` */
  after: boolean
}

/** The decision about one operation, and what its rule has looked at. */
interface Run extends Readonly<Looks> {
  readonly decision: Decision
  readonly queried: readonly Queried[]
  readonly fetched: readonly Fetched[]
}

interface Refusal {
  readonly decision: Decision
  readonly reason: string | undefined
  /** What the rule has thrown. The operator is told only if this refusal counts. */
  readonly crash: unknown
}

const noLooks = (): Looks => ({ all: false, listed: false, after: false })

const replayAdvice =
  '; it refuses this only after other operations of the same write. If they are valid together, let the rule read change.all before it copies its change'
const searchAdvice =
  '; the host has run out of time or reads while it looked for an order in which the operations pass. Let the rule read change.all before it copies its change, or make smaller writes'

export class GuessingJudge implements WriteJudge {
  readonly order: readonly number[]
  private readonly ruled: RuledWrite
  /** In the state before the write, by position. */
  private readonly runs: Run[] = []
  private reader: WriteReader

  constructor(ruled: RuledWrite) {
    this.ruled = ruled
    this.order = [...ruled.changes.keys()]
    this.reader = new WriteReader(ruled.write.state, ruled)
  }

  async decide(position: number, isEarly?: RunOptions['isEarly']): Promise<Decision> {
    const run = await this.run(position, this.reader, { isEarly })
    this.runs[position] = run
    return run.decision
  }

  restart(): void {
    this.reader = this.reader.another()
  }

  /** A rule that looks at `change.all` adds the operations itself. */
  async replay(refuse: (refusal: LateRefusal) => void): Promise<void> {
    const { ruled, runs } = this
    const { deps, write, documents } = ruled
    const adding = new Set(runs.filter(({ all }) => all).map(({ decision }) => decision.rule))
    const steps = [...write.ops.map(row => ({ row })), ...(documents?.validated ?? [])].map((op, i): Step => {
      const run = runs[i]!
      const { allowed, collection, rule } = run.decision
      const group = collection === undefined ? `keys of ${rule}` : `documents of ${collection}`
      const { queried = [], fetched = [] } = (allowed && !adding.has(rule) && run) || {}
      return { ...op, group, queried, fetched: run.after ? [] : fetched }
    })
    const before = this.reader.another()
    const allowsAlone = async (i: number, reader: WriteReader): Promise<boolean> =>
      (await this.run(i, reader, { report: () => {} }, [ruled.changes[i]!])).decision.allowed
    const judgeIn = (tx: CoreTransaction) => {
      const reader = new WriteReader(tx, ruled)
      return async (i: number): Promise<Refusal | undefined> => {
        const crashes: unknown[] = []
        const { decision, listed, all } = await this.run(i, reader, { report: crash => crashes.push(crash) })
        const { allowed, rule, reason } = decision
        // A log changes no verdict. So a rule uses `all` if a shorter list changes its verdict.
        const usesAll = !allowed && listed && ((await allowsAlone(i, reader)) || !(await allowsAlone(i, before)))
        assertAllRead(tx, rule)
        if (allowed || all || usesAll) return undefined
        // The rule may allow for the rest of the write, as with `count + 1`.
        if (runs[i]!.after) return void this.warnOfAfter(rule!)
        return { decision, reason, crash: crashes[0] }
      }
    }
    const replay = new Replay(steps, { ...write, judgeIn, clock: deps.clock, ruleMs: deps.limits.ruleMs })
    const refusals = await replay.refusals()
    const [first] = refusals.values()
    if (first?.crash !== undefined) deps.report(first.crash)
    if (first === undefined) for (const i of replay.unchecked()) this.warnOfGet(runs[i]!.decision.rule!)
    const advice = replay.hasGivenUp ? searchAdvice : replayAdvice
    for (const [position, { decision }] of refusals) refuse({ position, decision, advice })
  }

  private async run(
    position: number,
    reader: WriteReader,
    options: RunOptions,
    all = this.ruled.changes,
  ): Promise<Run> {
    const { deps, write, changes } = this.ruled
    const [queried, fetched] = [reader.queried.length, reader.fetched.length]
    reader.looks = noLooks()
    const run = ({ name, rule }: NamedRule) =>
      runGuardedRule(deps, write.who, reader, {
        kind: 'write',
        name,
        source: rule.allow,
        code: (user, read, isCloned) => rule.allow(user, withAll(changes[position]!, all, read.looks, isCloned), read),
      })
    const decision = await this.ruled.decide(position, reader, run, options)
    return { decision, queried: reader.queried.slice(queried), fetched: reader.fetched.slice(fetched), ...reader.looks }
  }

  private warnOfAfter(rule: string): void {
    warnOnce(
      this.ruled.deps,
      `the rule "${rule}" counts or searches what the same write changes. It has allowed operations that it would refuse one by one, because a rule that uses read.after is judged only in the state before the write. If it is a limit, add the operations in change.all. A rule that reads change.all gets no warning.`,
    )
  }

  private warnOfGet(rule: string): void {
    warnOnce(
      this.ruled.deps,
      `the rule "${rule}" reads with get what another operation of the same write changes. It sees only the state before the write, so it may allow operations that it would refuse one by one. If they exclude each other, check the operations in change.all. A rule that reads change.all gets no warning.`,
    )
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

class WriteReader extends RuleReader implements RuleRead {
  private readonly ruled: RuledWrite
  /** The looks for the current operation. */
  looks = noLooks()

  constructor(state: Reader, ruled: RuledWrite) {
    super(state, ruled.readsMax)
    this.ruled = ruled
  }

  override another(): WriteReader {
    return new WriteReader(this.reader, this.ruled)
  }

  /** A look exempts a rule from the replay, so it counts only if each run has taken it. */
  override adopt(other: WriteReader): void {
    super.adopt(other)
    const [own, { all, listed, after }] = [this.looks, other.looks]
    this.looks = { all: own.all && all, listed: own.listed || listed || own.all !== all, after: own.after && after }
  }

  async after<V = unknown>(key: Key): Promise<V | undefined> {
    this.looks.after = true
    return this.ruled.after<V>(key, this)
  }
}
