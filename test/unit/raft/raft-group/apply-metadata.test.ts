/**
 * The part of a checkpoint that belongs to the state machine: encoding, decoding that never throws,
 * and a restart from it that continues as if nothing had happened.
 */
import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { type ClusterId, clusterId, groupId, index, term, timestamp } from '../../../../src/base/ids.ts'
import { type Applied, ApplyMachine } from '../../../../src/engine/raft-group/state-machine/apply.ts'
import {
  type ApplyMetadata,
  decodeMetadata,
  encodeMetadata,
} from '../../../../src/engine/raft-group/state-machine/apply-metadata.ts'
import { type Command, encodeBody, stampBody } from '../../../../src/engine/raft-group/state-machine/command.ts'
import {
  type DecisionRecordTable,
  noDecisionRecords,
} from '../../../../src/engine/raft-group/state-machine/decision-records.ts'
import { decisions } from '../../../../src/engine/raft-group/state-machine/phase.ts'
import type { Kept, PreparedTable } from '../../../../src/engine/raft-group/state-machine/prepared.ts'
import type { Outcome } from '../../../../src/engine/raft-group/state-machine/sessions.ts'
import type { Change, EngineSnapshot, GroupEngine, Update, View } from '../../../../src/engine/storage/engine.ts'
import { MemoryEngine } from '../../../../src/engine/storage/memory-engine.ts'
import type { Completion, Done } from '../../../../src/platform.ts'
import { damaged } from '../../../support/damaged.ts'

const id = fc.string({ unit: fc.constantFrom(...'0123456789abcdef'), minLength: 32, maxLength: 32 })
const count = fc.nat(2 ** 40)
const outcome: fc.Arbitrary<Outcome> = fc.oneof(
  fc.record({ type: fc.constant('committed' as const), at: count.map(timestamp) }),
  fc.record({ type: fc.constant('conflict' as const), check: fc.nat(500), found: count.map(timestamp) }),
  fc.constant({ type: 'noSession' as const }),
  fc.constant({ type: 'stale' as const }),
  fc.record({ type: fc.constant('held' as const), by: fc.string({ maxLength: 256 }) }),
  fc.constantFrom('exists' as const, 'full' as const, 'unknown' as const, 'unready' as const).map(type => ({ type })),
  fc.record({ type: fc.constant('decided' as const), decision: fc.constantFrom(...decisions) }),
  fc.record({ type: fc.constant('busy' as const), by: id }),
  fc.constant({ type: 'late' as const }),
  fc.record({ type: fc.constant('repeated' as const), at: count.map(timestamp) }),
)
const key = fc.uint8Array({ maxLength: 20 })
const kept: fc.Arbitrary<Kept> = fc.record({
  sinceMs: count,
  write: fc.record({
    serial: count,
    idempotencyKey: fc.constant(undefined),
    checks: fc.array(fc.record({ key, at: count.map(timestamp) }), { maxLength: 3 }),
    ranges: fc.array(
      fc.record({ from: fc.option(key, { nil: undefined }), to: key, at: count.map(timestamp), count: fc.nat() }),
      { maxLength: 2 },
    ),
    ops: fc.array(
      fc.oneof(
        fc.record({ type: fc.constant('put' as const), key, value: key }),
        fc.record({ type: fc.constant('delete' as const), key }),
      ),
      { maxLength: 4 },
    ),
    phase: fc.oneof(
      fc.record({
        type: fc.constant('prepare' as const),
        id: fc.string({ minLength: 1, maxLength: 256 }),
        holdMs: count,
      }),
      fc.record({ type: fc.constant('prepareParticipant' as const), id, home: fc.nat(100).map(groupId) }),
    ),
  }),
})
const prepared: fc.Arbitrary<PreparedTable> = fc
  .record({
    kept: fc.uniqueArray(kept, { maxLength: 5, selector: ({ write }) => write.phase.id }),
    decided: fc.uniqueArray(
      fc.tuple(fc.string(), fc.record({ decision: fc.constantFrom(...decisions), at: count.map(timestamp) })),
      { maxLength: 5, selector: ([one]) => one },
    ),
  })
  .filter(table => table.decided.every(([one]) => !table.kept.some(({ write }) => write.phase.id === one)))
const decisionRecords: fc.Arbitrary<DecisionRecordTable> = fc
  .record({
    commits: fc.uniqueArray(
      fc.tuple(
        id,
        fc.record({ at: count.map(timestamp), others: fc.array(fc.nat(100).map(groupId), { maxLength: 4 }) }),
      ),
      { maxLength: 4, selector: ([one]) => one },
    ),
    rollbacks: fc.uniqueArray(fc.tuple(id, count.map(timestamp)), { maxLength: 4, selector: ([one]) => one }),
    forgotten: count.map(timestamp),
  })
  .filter(({ commits, rollbacks }) => rollbacks.every(([one]) => !commits.some(([other]) => one === other)))
const anyMetadata: fc.Arbitrary<ApplyMetadata> = fc.record({
  cluster: id.map(clusterId),
  applied: count.map(index),
  timestamp: count.map(timestamp),
  everWritten: fc.boolean(),
  dissolved: fc.boolean(),
  fingerprint: fc.nat(0xffff_ffff),
  sessions: fc.record({
    sessions: fc.array(
      fc.record({
        id,
        floor: count,
        outcomes: fc.uniqueArray(fc.tuple(count, outcome), { maxLength: 5, selector: ([serial]) => serial }),
      }),
      {
        maxLength: 5,
      },
    ),
    keys: fc.array(fc.tuple(fc.string(), outcome), { maxLength: 5 }),
  }),
  idle: fc
    .tuple(fc.nat(), fc.array(fc.tuple(fc.nat(1000), fc.integer({ min: 1, max: 1000 })), { maxLength: 9 }))
    .map(([behind, steps]) => {
      let at = { index: index(behind + 1), at: timestamp(0) }
      const writes = steps.map(([entries, stamps]) => {
        at = { index: index(at.index + entries), at: timestamp(at.at + stamps) }
        return at
      })
      return { behind: index(behind), writes }
    }),
  prepared,
  decisionRecords: fc.option(decisionRecords, { nil: noDecisionRecords }),
})
/** Without transactions across spaces, as earlier builds write it. */
const earlier = anyMetadata.filter(value => encodeMetadata(value)[0] === 5)

describe('the metadata of a checkpoint', () => {
  it('is decoded as it was encoded', async () => {
    await fc.assert(
      fc.property(anyMetadata, value => {
        expect(decodeMetadata(encodeMetadata(value))).toEqual({ ok: true, value })
      }),
    )
  })

  it('from an earlier release knows nothing of the entries before it', async () => {
    await fc.assert(
      fc.property(earlier, value => {
        const nothing = { kept: [], decided: [] }
        const bytes = encodeMetadata({ ...value, idle: { behind: index(0), writes: [] }, prepared: nothing })
        const before = bytes.slice(0, bytes.length - 11)
        before[0] = 1
        expect(decodeMetadata(before)).toEqual({
          ok: true,
          value: { ...value, idle: { behind: value.applied, writes: [] }, prepared: nothing },
        })
        const lately = bytes.slice(0, bytes.length - 2)
        lately[0] = 4
        const { idle } = { idle: { behind: index(0), writes: [] } }
        expect(decodeMetadata(lately)).toEqual({ ok: true, value: { ...value, idle, prepared: nothing } })
      }),
    )
  })

  it('has no more prepared transactions than a state machine keeps', async () => {
    const withKept = async (from: Kept['write'][]) => {
      const base = (await fc.sample(anyMetadata, { numRuns: 1, seed: 1 }))[0] as ApplyMetadata
      const value = { ...base, prepared: { kept: from.map(write => ({ sinceMs: 1, write })), decided: [] } }
      return decodeMetadata(encodeMetadata(value)).ok
    }
    const one = (n: number, ranges: number, keys: number): Kept['write'] => ({
      serial: 1,
      idempotencyKey: undefined,
      checks: Array.from({ length: keys }, (_, i) => ({ key: Uint8Array.of(1, n, i >> 8, i & 255), at: timestamp(1) })),
      ranges: Array.from({ length: ranges }, (_, i) => ({
        from: Uint8Array.of(2, n, i >> 8, i & 255, 0),
        to: Uint8Array.of(2, n, i >> 8, i & 255, 1),
        at: timestamp(1),
        count: 0,
      })),
      ops: [],
      phase: { type: 'prepare', id: `id ${n}`, holdMs: 1 },
    })
    expect(await withKept([one(1, 1000, 0), one(2, 24, 0)])).toBe(true)
    expect(await withKept([one(1, 1000, 0), one(2, 25, 0)])).toBe(false)
    expect(await withKept([one(1, 0, 40_000), one(2, 0, 25_536)])).toBe(true)
    expect(await withKept([one(1, 0, 40_000), one(2, 0, 25_537)])).toBe(false)
    const many = Array.from({ length: 1024 }, (_, n) => one(n, 0, 0))
    expect([await withKept(many), await withKept([...many, one(1024, 0, 0)])]).toEqual([true, false])
  })

  it('decodes any bytes to a value, CORRUPT or VERSION_MISMATCH', async () => {
    const changed = damaged(anyMetadata, encodeMetadata)
    await fc.assert(
      fc.property(fc.oneof(changed, fc.uint8Array({ maxLength: 300 })), bytes => {
        const result = decodeMetadata(bytes)
        if (!result.ok) expect(['CORRUPT', 'VERSION_MISMATCH']).toContain(result.error.code)
      }),
      { numRuns: 500 },
    )
  })
})

/** An engine with earlier state, as after opening a checkpoint. */
class Reopened implements GroupEngine {
  readonly metadata: Uint8Array
  readonly loadsBeside = false
  private readonly inner: MemoryEngine
  constructor(inner: MemoryEngine, metadata: Uint8Array) {
    this.inner = inner
    this.metadata = metadata
  }
  metadataRow(metadata: Uint8Array): Change {
    return this.inner.metadataRow(metadata)
  }
  get applied() {
    return this.inner.applied
  }
  read<T>(operation: (view: View) => T, done: Completion<T>): void {
    this.inner.read(operation, done)
  }
  peek<T>(operation: (view: View) => T) {
    return this.inner.peek(operation)
  }
  update<T>(operation: (view: View) => Update<T>, applied: GroupEngine['applied'], done: Completion<T>): void {
    this.inner.update(operation, applied, done)
  }
  load(changes: readonly Change[], done: Done): void {
    this.inner.load(changes, done)
  }
  snapshot(done: Completion<EngineSnapshot>): void {
    this.inner.snapshot(done)
  }
  reset(): void {
    this.inner.reset()
  }
  restored(): void {}
  close(): void {
    this.inner.close()
  }
  status() {
    return this.inner.status()
  }
}

describe('a restart from a checkpoint', () => {
  const session = 'a'.repeat(32)
  const cluster = clusterId('c'.repeat(32))

  function run(machine: ApplyMachine, command: Command): Applied | undefined {
    const at = machine.timestamp + 1
    const data = stampBody({ at: timestamp(at), wallMs: 0 }, encodeBody(command))
    let answer: Applied | undefined
    machine.apply([{ index: index(machine.applied + 1), term: term(1), kind: 'command', data }], 0, result => {
      if (!result.ok) throw result.error
      answer = result.value[0]
    })
    return answer
  }

  const put = (serial: number, key: string | undefined = undefined): Command => ({
    type: 'writes',
    session,
    floor: 0,
    writes: [
      {
        serial,
        idempotencyKey: key,
        checks: [],
        ranges: [],
        ops: [{ type: 'put', key: Uint8Array.of(serial), value: Uint8Array.of(serial) }],
      },
    ],
  })

  function withPast(): { engine: MemoryEngine; machine: ApplyMachine } {
    const engine = new MemoryEngine()
    const machine = new ApplyMachine(engine, cluster)
    run(machine, { type: 'openSession', session })
    run(machine, put(1))
    run(machine, put(2, 'once'))
    return { engine, machine }
  }

  const reopen = ({ engine, machine }: ReturnType<typeof withPast>, as: ClusterId = cluster): ApplyMachine =>
    new ApplyMachine(new Reopened(engine, machine.metadata(cluster)), as)

  it('pitfall 27: answers a repeated request with its first answer, by serial and by key', () => {
    const again = reopen(withPast())
    expect(again.applied).toBe(3)
    expect(again.hasData).toBe(true)
    expect(run(again, put(1))).toMatchObject({ writes: [{ outcome: { type: 'committed', at: 2 } }] })
    expect(run(again, put(9, 'once'))).toMatchObject({ writes: [{ outcome: { type: 'committed', at: 3 } }] })
    expect(run(again, put(3))).toMatchObject({ writes: [{ outcome: { type: 'committed', at: 6 } }] })
  })

  it('pitfall 19: reaches the same fingerprint as a peer that never stopped', () => {
    const never = withPast()
    const again = reopen(withPast())
    expect(again.fingerprint).toBe(never.machine.fingerprint)
    for (const machine of [never.machine, again]) for (const serial of [3, 4]) run(machine, put(serial))
    expect(again.fingerprint).toBe(never.machine.fingerprint)
    expect(again.metadata(cluster)).toEqual(never.machine.metadata(cluster))
  })

  it("another cluster's checkpoint is not taken over", () => {
    const past = withPast()
    const again = reopen(past, clusterId('d'.repeat(32)))
    expect(again.applied).toBe(0)
    expect(again.hasData).toBe(false)
    expect(past.engine.status()).toMatchObject({ keys: 0, bytes: 0 })
  })
})
