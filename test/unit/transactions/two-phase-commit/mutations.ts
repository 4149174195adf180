/** Deliberate bugs in commits across spaces, which the model has to find. */
import type { Mutation } from '../../../support/mutated-bundle.ts'

/** Lets a home forget rollbacks within a short run. */
export const shortMemory: Mutation = {
  file: 'src/engine/raft-group/state-machine/decision-records.ts',
  edits: [['rollbacksMax = 4096', 'rollbacksMax = 1']],
}

export const commitMutations: readonly (Mutation & { readonly name: string })[] = [
  {
    name: 'a write may depend on what an undecided transaction replaces',
    file: 'src/engine/raft-group/state-machine/prepared.ts',
    edits: [
      [
        'if (phase === undefined && this.undecidedCount === 0) return undefined',
        'if (phase === undefined) return undefined',
      ],
    ],
  },
  {
    name: 'the home answers before its entry is committed',
    file: 'test/unit/transactions/two-phase-commit/model-group.ts',
    edits: [
      [
        'const command = this.machine.prepared.filled(',
        `if (write.phase?.type === 'decideAtHome' && write.phase.commit && this.network.random.chance(0.05))
          return { type: 'committed', at: this.newest }
        const command = this.machine.prepared.filled(`,
      ],
    ],
  },
  {
    name: 'a participant rolls back by itself',
    file: 'src/engine/two-phase-commit/resolver.ts',
    edits: [
      ["commands.push({ type: 'abort', id, home })", "commands.push({ type: 'abortParticipant', id, to: undefined })"],
    ],
  },
  {
    name: 'a decision lacks what was prepared',
    file: 'src/engine/raft-group/state-machine/prepared.ts',
    edits: [
      ["if (decision === 'committed' && !areSame(held.write.ops, ops)) return { type: 'unready' }", ''],
      ['return { ...write, ops: held.write.ops }', 'return write'],
    ],
  },
  {
    name: 'the home forgets a commit before all participants have applied it',
    file: 'src/engine/two-phase-commit/coordinator.ts',
    edits: [['if (this.participants.size > 0) return nothing', 'if (this.participants.size > 1) return nothing']],
  },
  {
    name: 'the home is asked to commit before all have prepared',
    file: 'src/engine/two-phase-commit/coordinator.ts',
    edits: [['if (this.isAnyWaiting) return nothing', '']],
  },
  {
    name: 'a transaction is rolled back although the home may have committed it',
    file: 'src/engine/two-phase-commit/coordinator.ts',
    edits: [["if (reply !== 'unanswered') return this.conclude(reply === 'committed')", 'return this.conclude(false)']],
  },
  {
    name: 'the age of a transaction is taken after its first prepare',
    file: 'src/engine/cluster/spaces/coordinator-driver.ts',
    edits: [['const commit = { startTimestamp,', 'const commit = { startTimestamp: this.deps.newest(home.group),']],
  },
  {
    name: 'a checkpoint forgets how far rollbacks are forgotten',
    file: 'src/engine/raft-group/state-machine/apply-metadata.ts',
    edits: [['writer.u64(forgotten)', 'writer.u64(0)']],
  },
  {
    name: 'the idempotency key is not kept at the home',
    file: 'src/engine/cluster/clients/commit-requests.ts',
    edits: [['ops, idempotencyKey, phase: {', 'ops, idempotencyKey: idempotencyKey && undefined, phase: {']],
  },
  {
    name: 'a refused commit is not remembered',
    file: 'src/engine/raft-group/state-machine/phased-writes.ts',
    edits: [
      [
        "if (phase?.type === 'decideAtHome') this.decisionRecords.decide(phase, refusal !== undefined, at)",
        "if (phase?.type === 'decideAtHome') refusal ?? this.decisionRecords.decide(phase, false, at)",
      ],
    ],
  },
  {
    name: 'a read does not wait for a decision',
    file: 'src/engine/raft-group/undecided.ts',
    edits: [['if (met !== undefined) throw new MetUndecided(met[1])', 'void met']],
  },
  {
    name: 'a transaction that only read does not look whether its keys are being written',
    file: 'src/engine/cluster/clients/guarded-reads.ts',
    edits: [['this.deps.isInstalling() || undecided.keys.touches(reads)', 'false']],
  },
  {
    name: 'a transaction that only read ignores the ranges that it read',
    file: 'src/engine/raft-group/undecided.ts',
    edits: [[', ...ranges.map(({ from, to }) => rangeSpan(from, to))]', '].concat(ranges.length > 0 ? [] : [])']],
  },
  {
    name: 'a transaction that only read checks its reads before the last one',
    file: 'test/unit/transactions/two-phase-commit/client.ts',
    edits: [
      ['type Ending = ', 'const early = new WeakMap()\ntype Ending = '],
      [
        'parts.push(await this.carryOutIn(plan))',
        '{ early.set(this, await this.areCurrent(parts)); parts.push(await this.carryOutIn(plan)) }',
      ],
      ['(await this.areCurrent(parts))', 'early.get(this)'],
    ],
  },
]
