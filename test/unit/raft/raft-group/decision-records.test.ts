/** The home's memory of transactions across spaces (SET rules), and the formats that it needs. */
import { expect, it } from 'vitest'
import { clusterId, groupId, index, term, timestamp } from '../../../../src/base/ids.ts'
import { ApplyMachine } from '../../../../src/engine/raft-group/state-machine/apply.ts'
import { decodeMetadata } from '../../../../src/engine/raft-group/state-machine/apply-metadata.ts'
import {
  type Command,
  decodeCommand,
  encodeBody,
  stampBody,
  type Write,
} from '../../../../src/engine/raft-group/state-machine/command.ts'
import { commitsMax, rollbacksMax } from '../../../../src/engine/raft-group/state-machine/decision-records.ts'
import type { Phase } from '../../../../src/engine/raft-group/state-machine/phase.ts'
import type { Outcome } from '../../../../src/engine/raft-group/state-machine/sessions.ts'
import { MemoryEngine } from '../../../../src/engine/storage/memory-engine.ts'

const session = 'a'.repeat(32)
const cluster = clusterId('c'.repeat(32))
const id = (n: number): string => n.toString(16).padStart(32, '0')
const put = (key: number): Write['ops'] => [{ type: 'put', key: Uint8Array.of(key), value: Uint8Array.of(1) }]

function machine() {
  const apply = new ApplyMachine(new MemoryEngine(), cluster)
  let serial = 0
  const entry = (command: Command): Uint8Array =>
    stampBody({ at: timestamp(apply.timestamp + 1), wallMs: 0 }, encodeBody(command))
  const run = (command: Command): Outcome | undefined => {
    let outcome: Outcome | undefined
    const data = entry(command)
    apply.apply([{ index: index(apply.applied + 1), term: term(1), kind: 'command', data }], 0, result => {
      if (!result.ok) throw result.error
      const [applied] = result.value
      if (applied?.type === 'writes') outcome = applied.writes[0]?.outcome
    })
    return outcome
  }
  const commandOf = (write: Partial<Write>): Command => ({
    type: 'writes',
    session,
    floor: 0,
    writes: [{ serial: ++serial, idempotencyKey: undefined, checks: [], ranges: [], ops: [], ...write }],
  })
  run({ type: 'openSession', session })
  return {
    apply,
    entry: (write: Partial<Write>) => entry(commandOf(write)),
    write: (write: Partial<Write>) => run(commandOf(write)),
    drop: () => run({ type: 'dissolve', into: cluster }),
    commit: (n: number, startTimestamp: number, write: Partial<Write> = {}) => {
      const phase: Phase = {
        type: 'decideAtHome',
        id: id(n),
        commit: { startTimestamp: timestamp(startTimestamp), others: [groupId(1)], applied: [] },
      }
      return run(commandOf({ ...write, phase }))
    },
    rollBack: (n: number) => run(commandOf({ phase: { type: 'decideAtHome', id: id(n), commit: undefined } })),
  }
}

it('SET1 the first decision wins, and a refused commit counts as a rollback', () => {
  const { apply, commit, rollBack } = machine()
  expect(commit(1, 1, { ops: put(1) })).toEqual({ type: 'committed', at: 2 })
  expect(rollBack(1)).toEqual({ type: 'decided', decision: 'committed' })
  expect(commit(1, 1, { ops: put(1) })).toEqual({ type: 'committed', at: 2 })
  expect(rollBack(2)).toEqual({ type: 'committed', at: 5 })
  expect(commit(2, 1, { ops: put(2) })).toEqual({ type: 'decided', decision: 'rolledBack' })
  const outdated = { checks: [{ key: Uint8Array.of(1), at: timestamp(0) }] }
  expect(commit(3, 1, outdated)).toEqual({ type: 'conflict', check: 0, found: 2 })
  expect(commit(3, 1)).toEqual({ type: 'decided', decision: 'rolledBack' })
  expect([...apply.decisionRecords.open.keys()]).toEqual([id(1)])
})

it('SET2 commits are remembered until they are forgotten, up to a limit', () => {
  const { apply, commit, write } = machine()
  for (let n = 0; n < commitsMax; n++) commit(n, 1)
  expect(commit(commitsMax, 1)).toEqual({ type: 'full' })
  expect(write({ phase: { type: 'forget', ids: [id(0), id(1)] } })).toMatchObject({ type: 'committed' })
  expect(apply.decisionRecords.open.size).toBe(commitsMax - 2)
  expect(commit(commitsMax + 1, 1)).toMatchObject({ type: 'committed' })
})

it('SET3 a commit that may be older than a forgotten rollback is refused, also after a restart', () => {
  const { apply, commit, rollBack } = machine()
  const startTimestamp = apply.timestamp
  for (let n = 0; n <= rollbacksMax; n++) rollBack(n)
  const metadata = decodeMetadata(apply.metadata(cluster))
  if (!metadata.ok) throw metadata.error
  const again = new ApplyMachine(new MemoryEngine(), cluster)
  again.install(metadata.value, () => {})
  expect(again.metadata(cluster)).toEqual(apply.metadata(cluster))
  // The first rollback is forgotten.
  expect(commit(0, startTimestamp)).toEqual({ type: 'late' })
  expect(commit(rollbacksMax + 1, apply.timestamp)).toMatchObject({ type: 'committed' })
})

it('an idempotency key is kept at the home, whichever kind of transaction used it', () => {
  const { commit, write } = machine()
  const first = write({ ops: put(1), idempotencyKey: 'k' })
  expect(first).toEqual({ type: 'committed', at: 2 })
  expect(commit(1, 1, { ops: put(2), idempotencyKey: 'k' })).toEqual({ type: 'repeated', at: 2 })
  expect(commit(2, 1, { ops: put(2), idempotencyKey: 'other' })).toEqual({ type: 'committed', at: 4 })
  expect(write({ ops: put(3), idempotencyKey: 'other' })).toEqual({ type: 'committed', at: 4 })
})

it('a space is dropped only when no other one needs its decisions', () => {
  const { apply, commit, write, drop } = machine()
  commit(1, 1)
  drop()
  expect(apply.isDissolved).toBe(false)
  write({ phase: { type: 'forget', ids: [id(1)] } })
  write({ phase: { type: 'prepareParticipant', id: id(2), home: groupId(2) } })
  drop()
  expect(apply.isDissolved).toBe(false)
  write({ phase: { type: 'decide', id: id(2), decision: 'rolledBack', isParticipant: true } })
  drop()
  expect(apply.isDissolved).toBe(true)
})

it('without transactions across spaces, commands and metadata keep their shorter formats', () => {
  const { apply, entry, write, rollBack } = machine()
  write({ ops: put(1) })
  write({ ops: put(2), phase: { type: 'prepare', id: 'x', holdMs: 1 } })
  write({ phase: { type: 'decide', id: 'x', decision: 'rolledBack' } })
  expect([entry({ ops: put(1) })[0], apply.metadata(cluster)[0]]).toEqual([3, 5])
  const prepared = entry({ phase: { type: 'prepareParticipant', id: id(1), home: groupId(2) } })
  expect(prepared[0]).toBe(4)
  const older = prepared.slice()
  older[0] = 3
  expect([decodeCommand(prepared).ok, decodeCommand(older).ok]).toEqual([true, false])
  rollBack(1)
  expect(apply.metadata(cluster)[0]).toBe(6)
})

it('PREP5 PREP6 held parts become participants as they are, and are held again after a rollback', () => {
  const { apply, write } = machine()
  const partOf = { home: groupId(0), id: 'order' }
  const held = { id: id(7), holdMs: 5, partOf }
  const prepareParticipant = (n: number) =>
    write({ phase: { type: 'prepareParticipant', id: id(n), home: groupId(0), held } })
  const decide = (n: number, decision: 'committed' | 'rolledBack') => {
    const phase: Phase = { type: 'decide', id: id(n), decision, isParticipant: true }
    return write({ phase, ops: decision === 'committed' ? put(1) : [] })
  }
  /** The kept phases, as a restart reads them. */
  const phases = (): unknown[] => {
    const metadata = decodeMetadata(apply.metadata(cluster))
    if (!metadata.ok) throw metadata.error
    const again = new ApplyMachine(new MemoryEngine(), cluster)
    again.install(metadata.value, () => {})
    expect(again.metadata(cluster)).toEqual(apply.metadata(cluster))
    return again.prepared.export().kept.map(({ write: { phase } }) => phase)
  }
  expect(prepareParticipant(1)).toEqual({ type: 'unknown' })
  expect(write({ phase: { type: 'prepare', ...held }, ops: put(1) })).toMatchObject({ type: 'committed' })
  expect(write({ ops: put(1) })).toEqual({ type: 'held', by: 'order' })
  expect(write({ phase: { type: 'decide', id: id(7), decision: 'committed' }, ops: put(1) })).toEqual({
    type: 'unknown',
  })
  expect(phases()).toEqual([{ type: 'prepare', ...held }])
  expect([prepareParticipant(1), prepareParticipant(2)]).toMatchObject([
    { type: 'committed' },
    { type: 'busy', by: id(1) },
  ])
  expect(phases()).toEqual([{ type: 'prepareParticipant', id: id(1), home: 0, held }])
  expect(write({ ops: put(1) })).toEqual({ type: 'busy', by: id(1) })
  decide(1, 'rolledBack')
  expect(phases()).toEqual([{ type: 'prepare', ...held }])
  // A frozen group changes nothing.
  const ranges = [{ from: undefined, to: undefined, at: timestamp(0), count: 0 }]
  write({ phase: { type: 'prepareParticipant', id: id(3), home: groupId(0), freezes: true }, ranges })
  expect(prepareParticipant(4)).toEqual({ type: 'busy', by: id(3) })
  decide(3, 'rolledBack')
  expect([prepareParticipant(5), decide(5, 'committed')]).toMatchObject([{ type: 'committed' }, { type: 'committed' }])
  expect(apply.prepared.size).toBe(0)
  expect(write({ ops: put(1) })).toMatchObject({ type: 'committed' })
})

it('the home commits its part of a held transaction once, with the decision', () => {
  const { apply, write } = machine()
  const parts = { id: id(7), others: [groupId(3)], keys: 2 }
  const decideAtHome = (n: number, ops: Write['ops']) => {
    const commit = { startTimestamp: apply.timestamp, others: parts.others, applied: [], held: 'order' }
    return write({ phase: { type: 'decideAtHome', id: id(n), commit }, ops })
  }
  write({ phase: { type: 'prepare', id: 'order', holdMs: 5, parts }, ops: put(1) })
  expect(apply.metadata(cluster)[0]).toBe(6)
  expect(write({ phase: { type: 'decide', id: 'order', decision: 'committed' }, ops: put(1) })?.type).toBe('unknown')
  // The leader had to add the changes. Nothing is decided by this.
  expect(decideAtHome(1, [])).toEqual({ type: 'unready' })
  const at = apply.timestamp + 1
  expect(decideAtHome(1, put(1))).toEqual({ type: 'committed', at })
  expect(decideAtHome(2, put(1))).toEqual({ type: 'decided', decision: 'committed' })
  expect(write({ phase: { type: 'decide', id: 'order', decision: 'committed' } })).toEqual({ type: 'committed', at })
  expect([...apply.decisionRecords.open.keys()]).toEqual([id(1)])
})
