/**
 * Runs the rules for a write that is not made: for tests of rules, and to find out why one fails.
 */

import type { AddOp, Database, Key, Op, Reader, Who } from '../../../api/types.ts'
import { byKey, decodeInteger } from '../../../engine/raft-group/additions/addition.ts'
import type { CoreTransaction } from '../../../kv/database/transaction/transaction.ts'
import { additionOf, opAfter, separated } from '../../../kv/database/writes/additions.ts'
import { encodeKey, partsOf } from '../../../kv/encoding/key.ts'
import { encodeValue, encodeWithGaps } from '../../../kv/encoding/value-encode.ts'
import type { CoreOp, Data } from '../../../kv/ports/ports.ts'
import { ForGuest } from '../protocol/errors.ts'
import { limitsOf } from './limits.ts'
import { ReadRule } from './read-rule.ts'
import { RuleCrash } from './rule-crash.ts'
import type { Verdict, Write } from './ruled-write.ts'
import { checkedRules, type Rules } from './rules.ts'
import { identityOf, isVisitor } from './strict/identity.ts'
import { WriteRules } from './write-rules.ts'

export interface RulesTest {
  /** The id that the rules see, or also the claims of its token and its room (default: `test`). */
  readonly who: string | Who
  /** The keys and values that exist before the write. */
  readonly state?: Iterable<readonly [key: Key, value: unknown]>
  /** Only the write rules judge it. An `ifVersion` is not checked, as `state` has no versions. */
  readonly write: Op | AddOp | readonly (Op | AddOp)[]
}

export interface RulesResult {
  readonly allowed: boolean
  /** The rule that refused the first refused operation, and its reason. */
  readonly rule: string | undefined
  readonly reason: string | undefined
  /** One for each operation. */
  readonly verdicts: readonly Verdict[]
}

export interface Explained {
  readonly rules: Rules
  readonly who: Who
  readonly write: readonly (Op | AddOp)[]
  readonly state: Reader & Pick<Database, 'begin'>
  readonly clock: Data['clock']
  /** Receives what rules throw. */
  readonly report: (error: unknown) => void
}

/** @throws VALIDATION, BOUND, and the errors of keys, values and reads. */
export async function explainWrite({ rules, who: user, write, state, clock, report }: Explained): Promise<Verdict[]> {
  const checked = checkedRules(rules)
  const { ops: plain, additions = [] } = separated(
    write.map(op => {
      const key = encodeKey(op.key)
      if (op.type === 'add') return additionOf(key, op.delta, op)
      return op.type === 'put' ? { type: 'put', key, value: encodeWithGaps(op.value) } : { type: 'delete', key }
    }),
  )
  const ops: CoreOp[] = []
  for (const ofKey of byKey(additions)) {
    const stored = await state.getEntry(partsOf(ofKey[0].key))
    ops.push(opAfter(stored === undefined ? 0 : decodeInteger(encodeValue(stored.value)), ofKey))
  }
  ops.push(...plain)
  const host = { rules: checked, limits: limitsOf(checked.guests?.limits), clock, report, documents: undefined }
  const dryRun: Write['dryRun'] = async work => {
    const tx = (await state.begin()) as unknown as CoreTransaction
    await work(tx).finally(() => tx.rollback())
  }
  try {
    // The verdict says why claims do not fit.
    const reportCrash = (error: unknown) => (error instanceof RuleCrash ? report(error) : undefined)
    const who = await identityOf({ ...host, report: reportCrash }, user, { by: 'app' })
    const isMember = (await new ReadRule(host).admits(who, state)) === 'member'
    return await new WriteRules(host).decide({ who, isMember, ops, state, pause: async () => {}, dryRun })
  } catch (error) {
    if (!(error instanceof ForGuest)) throw error
    const { code } = error.error
    if (code !== 'FORBIDDEN' && code !== 'UNAUTHORIZED') throw error.error
    return ops.map(({ key }) => ({
      key: partsOf(key),
      allowed: false,
      rule: code === 'FORBIDDEN' ? 'access' : isVisitor(user) ? 'visitors' : 'claims',
      reason: error.message,
      reads: [],
    }))
  }
}
