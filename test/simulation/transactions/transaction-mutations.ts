/**
 * Mutations of transactions: deliberate bugs that the simulation has to find. As in `mutations.ts`,
 * each edit replaces a text that occurs exactly once in its file, which the test checks.
 */

import type { Isolation } from '../../../src/index.ts'
import type { WorkloadName } from '../../../tools/runs/workloads/names.ts'
import type { NamedMutation } from '../raft/mutations.ts'

export interface TransactionMutation extends NamedMutation {
  /** The workload that reveals it. */
  readonly workload: WorkloadName
  readonly isolation: Isolation
}

export const transactionMutations: readonly TransactionMutation[] = [
  {
    name: 'ranges that were read are not validated',
    file: 'src/kv/database/transaction/transaction-reads.ts',
    edits: [['ranges: seen.ranges }', 'ranges: [] }']],
    workload: 'range-insert',
    isolation: 'serializable',
  },
  {
    name: 'newer keys in a range are not noticed',
    file: 'src/engine/raft-group/state-machine/validation.ts',
    edits: [['if (found > at) newer = found', '']],
    workload: 'bank',
    isolation: 'serializable',
  },
  {
    name: 'deleted keys in a range are not noticed',
    file: 'src/engine/raft-group/state-machine/validation.ts',
    edits: [['(over && this.seen !== range.count)', '(over && this.seen > range.count)']],
    workload: 'bank',
    isolation: 'serializable',
  },
  {
    name: 'keys that were read are not validated',
    file: 'src/kv/database/transaction/transaction-reads.ts',
    edits: [['checks: seen.checks, ranges: seen.ranges }', 'checks: [], ranges: seen.ranges }']],
    workload: 'list-append',
    isolation: 'serializable',
  },
  {
    name: 'a leader reports what a transaction has only read, without a round',
    file: 'src/kv/database/transaction/transaction.ts',
    edits: [['(this.writes.size === 0 || this.isAcross || ', '(this.isAcross || ']],
    workload: 'list-append',
    isolation: 'serializable',
  },
  {
    name: 'the first committer does not win',
    file: 'src/kv/database/transaction/transaction-reads.ts',
    edits: [['checks: seen.checksOf(changed.map(({ key }) => key))', 'checks: []']],
    workload: 'counter',
    isolation: 'snapshot',
  },
  {
    name: 'blind writes are not validated at snapshot isolation',
    file: 'src/kv/database/transaction/transaction.ts',
    edits: [['      if (isSnapshot) await reads.readUnread(writes.plainOps, readDefaults)\n', '']],
    workload: 'bank',
    isolation: 'snapshot',
  },
  {
    name: 'gets do not see own writes',
    file: 'src/kv/database/transaction/own-writes.ts',
    edits: [['return this.byKey.get(key)', 'return key && undefined']],
    workload: 'list-append',
    isolation: 'snapshot',
  },
  {
    name: 'scans do not see own writes',
    file: 'src/kv/database/transaction/own-writes.ts',
    edits: [['return this.sorted.slice(', 'return ([] as CoreOp[]).slice(']],
    workload: 'range-insert',
    isolation: 'serializable',
  },
  {
    name: 'each read sees the newest state',
    file: 'src/kv/database/transaction/transaction-reads.ts',
    edits: [
      [
        "if (this.options.isolation === 'read-committed') return undefined",
        'if (this.transaction.end === undefined) return undefined',
      ],
    ],
    workload: 'long-fork',
    isolation: 'snapshot',
  },
  {
    name: 'a transaction may read an old state',
    file: 'src/kv/database/transaction/transaction-reads.ts',
    edits: [
      [
        'const taken = this.takeFirst(options)',
        "const taken = this.core.snapshot({ ...options, consistency: 'local' })",
      ],
    ],
    workload: 'long-fork',
    isolation: 'serializable',
  },
  {
    name: 'a commit writes only a part',
    file: 'src/kv/database/transaction/transaction.ts',
    edits: [
      ['const { ops, additions } = this.writes', 'const [ops, additions] = [this.writes.ops.slice(0, 1), undefined]'],
    ],
    workload: 'bank',
    isolation: 'serializable',
  },
  {
    name: 'a rolled back transaction is committed',
    file: 'src/kv/database/transaction/transaction.ts',
    edits: [
      [
        "if (this.state.type === 'open') this.cancel()",
        "if (this.state.type === 'open') await this.commitAsOwner().catch(() => this.cancel())",
      ],
    ],
    workload: 'list-append',
    isolation: 'read-committed',
  },
  {
    name: 'a lock advances the snapshot under an open scan',
    file: 'src/kv/database/transaction/transaction-reads.ts',
    edits: [
      [
        "this.options.isolation !== 'read-committed' && this.isTracked",
        "this.options.isolation === 'serializable' && this.isTracked",
      ],
    ],
    workload: 'bank',
    isolation: 'snapshot',
  },
  {
    name: 'locks are not released',
    file: 'src/kv/database/transaction/own-locks.ts',
    edits: [['    for (const core of this.spaces) core.unlock(this.transaction)\n', '']],
    workload: 'bank',
    isolation: 'serializable',
  },
  {
    name: 'a repeated transaction with an idempotency key is executed again',
    file: 'src/kv/database/keyed-call.ts',
    edits: [['checks: [...request.checks, { key, at: absent }],', 'idempotencyKey: undefined,']],
    workload: 'list-append',
    isolation: 'snapshot',
  },
  {
    name: 'a write ignores prepared transactions',
    file: 'src/engine/raft-group/state-machine/phased-writes.ts',
    edits: [['isFree ? undefined : this.prepared', 'isFree || phase === undefined ? undefined : this.prepared']],
    workload: 'prepared-bank',
    isolation: 'snapshot',
  },
  {
    name: 'the reads of a prepared transaction are not locked',
    file: 'src/engine/raft-group/state-machine/prepared.ts',
    edits: [
      ['if (!written.has(keyText(key))) locks.push({ span: keySpan(key), ...owner, isExclusive: false })', ''],
      ['for (const span of mergedSpans(ranges)) locks.push({ span, ...owner, isExclusive: false })', ''],
    ],
    workload: 'prepared-list-append',
    isolation: 'serializable',
  },
  {
    name: 'a prepare may have read what another prepared transaction will write',
    file: 'src/engine/raft-group/state-machine/prepared.ts',
    edits: [
      [
        'if (phase === undefined && this.undecidedCount === 0) return undefined',
        'if (phase !== null) return undefined',
      ],
    ],
    workload: 'prepared-list-append',
    isolation: 'serializable',
  },
  {
    name: 'the first decision does not win',
    file: 'src/engine/raft-group/state-machine/prepared.ts',
    edits: [["const isSame = (known.decision === 'committed') === (decision === 'committed')", 'const isSame = true']],
    workload: 'prepared-list-append',
    isolation: 'snapshot',
  },
  {
    name: 'prepared transactions do not expire',
    file: 'src/engine/cluster/clients/prepared-deadlines.ts',
    edits: [['nowMs - sinceMs >= holdMs', 'nowMs - sinceMs >= Number.POSITIVE_INFINITY']],
    workload: 'prepared-bank',
    isolation: 'serializable',
  },
  {
    name: 'a transaction that only read in several spaces is not checked at its end',
    file: 'src/kv/database/transaction/across-spaces.ts',
    edits: [['if (isOneState || isolation', 'if (true || isOneState || isolation']],
    workload: 'spaces-bank',
    isolation: 'serializable',
  },
  {
    name: 'a read does not wait for the decision about a transaction across spaces',
    file: 'src/engine/raft-group/undecided.ts',
    edits: [['if (met !== undefined) throw new MetUndecided(met[1])', 'void met']],
    workload: 'spaces-list-append',
    isolation: 'serializable',
  },
  {
    name: 'a snapshot may lack a transaction that took effect before',
    file: 'src/engine/cluster/clients/guarded-reads.ts',
    edits: [['if (!keys.some(matters)) return done(taken)', 'if (keys !== undefined) return done(taken)']],
    workload: 'spaces-list-append',
    isolation: 'serializable',
  },
  {
    name: 'a snapshot from another peer hides that transactions across spaces are undecided',
    file: 'src/engine/cluster/clients/clients.ts',
    // They are looked up twice: when the state is there, and when it is durable. Until then, the
    // replica's status says that nothing is applied.
    edits: [
      ['  started(): void {\n', '  started(): void {\n    if (this.deps.replica()?.status().applied === 0) return\n'],
      ['  installed(): void {\n    this.started()\n', '  installed(): void {\n'],
    ],
    workload: 'spaces-list-append',
    isolation: 'serializable',
  },
  {
    name: 'the home does not keep the idempotency key of a transaction across spaces',
    file: 'src/kv/database/transaction/across-spaces.ts',
    edits: [['keyed.writeBy(atHome, commit)', 'commit({ ...atHome, idempotencyKey: undefined })']],
    workload: 'spaces-once',
    isolation: 'serializable',
  },
  {
    name: 'a checkpoint forgets prepared transactions',
    file: 'src/engine/raft-group/state-machine/prepared.ts',
    edits: [
      [
        'for (const { sinceMs, write } of kept) this.keep(',
        'for (const { sinceMs, write } of [] as typeof kept) this.keep(',
      ],
    ],
    workload: 'prepared-bank',
    isolation: 'serializable',
  },
  {
    name: 'a past version ends when it began',
    file: 'src/engine/storage/mvcc/superseded-rows.ts',
    edits: [
      [
        'const at = this.reserve(key, end, 1 + to - from)',
        'const at = this.reserve(key, Math.min(end, bytes[from + 1]! | (bytes[from + 2]! << 8)), 1 + to - from)',
      ],
    ],
    workload: 'past',
    isolation: 'serializable',
  },
]
