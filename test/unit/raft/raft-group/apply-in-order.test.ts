import { expect, it } from 'vitest'
import { clusterId, groupId, index, term, timestamp } from '../../../../src/base/ids.ts'
import type { Entry } from '../../../../src/engine/raft/types.ts'
import { ApplyMachine } from '../../../../src/engine/raft-group/state-machine/apply.ts'
import { applyInOrder } from '../../../../src/engine/raft-group/state-machine/apply-in-order.ts'
import { type Command, encodeBody, stampBody } from '../../../../src/engine/raft-group/state-machine/command.ts'
import type { Phase } from '../../../../src/engine/raft-group/state-machine/phase.ts'
import { Undecided } from '../../../../src/engine/raft-group/undecided.ts'
import { MemoryEngine } from '../../../../src/engine/storage/memory-engine.ts'

const session = 'a'.repeat(32)
const id = '7'.repeat(32)
const ops = [{ type: 'put', key: Uint8Array.of(40), value: Uint8Array.of(1) }] as const

it('a replica that is behind takes the decision that counts, not a late one after it', () => {
  const machine = new ApplyMachine(new MemoryEngine(), clusterId('c'.repeat(32)))
  const undecided = new Undecided()
  let last = 0
  const entry = (command: Command): Entry => {
    const at = ++last
    const data = stampBody({ at: timestamp(at), wallMs: 0 }, encodeBody(command))
    return { index: index(at), term: term(1), kind: 'command', data }
  }
  const written = (serial: number, phase: Phase, changes: typeof ops | readonly [] = []): Entry => {
    const write = { serial, idempotencyKey: undefined, checks: [], ranges: [], ops: changes, phase }
    return entry({ type: 'writes', session, floor: 1, writes: [write] })
  }
  const apply = (...entries: Entry[]): void =>
    applyInOrder(machine, entries, {
      stopped: () => false,
      mayContinue: () => true,
      onPhases: phases => undecided.applied(phases, machine.prepared.undecided),
      onApplied: () => {},
      onStep: () => {},
      onEnd: () => {},
      onError: error => {
        throw error
      },
    })
  apply(entry({ type: 'openSession', session }), written(1, { type: 'prepareParticipant', id, home: groupId(3) }, ops))
  // As a snapshot of this moment keeps them.
  const { keys } = undecided
  expect(keys.size).toBe(1)
  apply(
    written(2, { type: 'decide', id, decision: 'committed', isParticipant: true }, ops),
    // The home has forgotten the commit, and answers a late question of a participant.
    written(3, { type: 'decide', id, decision: 'rolledBack', isParticipant: true }),
  )
  expect(keys.some(({ decision }) => decision === 'committed')).toBe(true)
})
